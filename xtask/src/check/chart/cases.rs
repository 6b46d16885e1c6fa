//! Checks the chart's output for certain values, and for objects that already exist in Kubernetes.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;

use anyhow::{Result, bail};
use serde_json::{Value, json};

use super::Chart;
use super::installed::Installed;
use crate::children;

/// Values to add to the required ones, and the expected output.
struct Case {
    values: &'static str,
    arguments: &'static [&'static str],
    has: &'static [&'static str],
    lacks: &'static [&'static str],
}

const CASES: &[Case] = &[
    Case {
        values: "settings: {openid.roles: [a, b]}",
        arguments: &[],
        has: &[r#""openid.roles=[\"a\",\"b\"]""#],
        lacks: &[],
    },
    Case {
        values: "replicas: 3",
        arguments: &[],
        has: &["name: AETERNA_CLUSTER_MACHINE", "fieldPath: spec.nodeName"],
        lacks: &[],
    },
    // Helm parses all numbers as floats.
    Case {
        values: "settings: {traces.ratio: 0.1, http.max_body_bytes: 5000000, web.x: true}",
        arguments: &[],
        has: &["\"traces.ratio=0.1\"", "\"http.max_body_bytes=5000000\"", "\"web.x=true\""],
        lacks: &[],
    },
    Case {
        values: "backup: {enabled: true, image: a, existingSecret: b}",
        arguments: &["--api-versions", "security.openshift.io/v1"],
        has: &["runAsNonRoot: true"],
        lacks: &["runAsUser", "runAsGroup", "fsGroup"],
    },
    Case {
        values: "podSecurityContext: {runAsUser: 1000660000}\nsecurityContext: {privileged: false}",
        arguments: &[],
        has: &["runAsUser: 1000660000", "fsGroup: 65532", "privileged: false", "drop:"],
        lacks: &["runAsUser: 65532"],
    },
    Case {
        values: "coldStorage: {provider: gcs}\nbackup: {enabled: true, image: a, existingSecret: b}",
        arguments: &[],
        has: &["RCLONE_CONFIG_BUCKET_BUCKET_POLICY_ONLY"],
        lacks: &[],
    },
    Case {
        values: "ingress: {enabled: true, host: example.com, path: /code/, className: nginx}",
        arguments: &[],
        has: &["value: https://example.com/code\n", "path: /code/", "proxy-body-size: 64m"],
        lacks: &[],
    },
    Case {
        values: "httpRoute: {enabled: true, parentRefs: [{name: a}], hostnames: [example.com, b.example], \
                 path: /code/, timeout: null}",
        arguments: &[],
        has: &["value: https://example.com/code\n", "value: \"/code/\"", "request: 3600s"],
        lacks: &["kind: Ingress"],
    },
    Case {
        values: "{database: {caKey: ca.pem, proxy: {image: b}}, initContainers: [{name: own}]}",
        arguments: &[],
        has: &["path: database-ca.pem", "- image: b\n", "restartPolicy: Always", "- name: own"],
        lacks: &[],
    },
    // A parent chart passes `enabled` and `global` on.
    Case {
        values: "{enabled: true, global: {a: b}, httpRoute: null, database: {caKey: null, proxy: null}}",
        arguments: &[],
        has: &["appProtocol: tcp"],
        lacks: &["HTTPRoute", "initContainers", "database-ca"],
    },
    // Kubernetes would refuse a duplicate annotation.
    Case {
        values: "ingress: {enabled: true, host: example.com, annotations: \
                 {nginx.ingress.kubernetes.io/proxy-body-size: 1g}}",
        arguments: &[],
        has: &["value: https://example.com\n", "path: /\n", "proxy-body-size: 1g"],
        lacks: &["64m"],
    },
    // The indentation tells the pods of nodes from those of backups.
    Case {
        values: "{priorityClassName: high, runtimeClassName: kata, schedulerName: own, dnsPolicy: None, \
                 dnsConfig: {searches: [lan]}, hostAliases: [{ip: 192.0.2.1}], commonLabels: {team: a}, \
                 imagePullSecrets: [{name: new}], image: {pullSecrets: [old], digest: 'sha256:1'}, \
                 backup: {enabled: true, image: a, existingSecret: b, resources: {limits: {cpu: 7}}}}",
        arguments: &[],
        has: &[
            "\n      priorityClassName: high\n      runtimeClassName: kata\n      schedulerName: own\n",
            "\n          priorityClassName: high\n",
            "- ip: 192.0.2.1\n      dnsPolicy: None\n      dnsConfig:\n",
            "\n    team: a\n",
            "\n        team: a\n",
            "- name: old\n        - name: new\n",
            "aeterna@sha256:1",
            "cpu: 7",
        ],
        lacks: &["256Mi"],
    },
    Case {
        values: "{topologySpreadConstraints: [{topologyKey: rack}], startupProbe: {failureThreshold: 300}, \
                 initContainers: [{name: first}], extraContainers: [{name: beside}], extraArgs: [--config=a], \
                 extraEnvFrom: [{configMapRef: {name: more}}], lifecycle: {preStop: {exec: {command: [a]}}}, \
                 terminationGracePeriodSeconds: 600, updateStrategy: {type: OnDelete}}",
        arguments: &[],
        has: &[
            "app.kubernetes.io/name: aeterna\n          topologyKey: rack",
            "failureThreshold: 300\n            httpGet:",
            "initContainers:\n        - name: first",
            "\n        - name: beside\n      volumes:",
            "- \"--config=a\"",
            "name: search-bucket\n            - configMapRef:",
            "terminationGracePeriodSeconds: 600",
            "type: OnDelete",
        ],
        lacks: &["ScheduleAnyway", "sleep:"],
    },
    Case {
        values: "{fullnameOverride: code, serviceAccount: {create: false, name: own, automount: true}, \
                 networkPolicy: {enabled: false}, podDisruptionBudget: {enabled: false}}",
        arguments: &[],
        has: &["code-nodes:8082", "serviceAccountName: own", "automountServiceAccountToken: true"],
        lacks: &["search-aeterna", "kind: ServiceAccount", "NetworkPolicy", "PodDisruptionBudget"],
    },
    // `--reuse-values` leaves values null if the chart that installed the release did not have them.
    Case {
        values: "podSecurityContext: null\nsecurityContext: null\n\
                 ingress: {enabled: true, host: example.com, path: null, annotations: null}",
        arguments: &[],
        has: &["runAsUser: 65532", "value: https://example.com\n", "path: /\n"],
        lacks: &[],
    },
    Case {
        values: "{networkPolicy: null, podDisruptionBudget: null, commonLabels: null, lifecycle: null, \
                 startupProbe: null, imagePullSecrets: null, serviceAccount: {create: null}}",
        arguments: &[],
        has: &["kind: NetworkPolicy", "maxUnavailable: 1", "kind: ServiceAccount", "sleep:"],
        lacks: &[],
    },
];

pub(super) fn check(chart: &Chart, folder: &Path) -> Result<()> {
    for Case { values, arguments, has, lacks } in CASES {
        let file = folder.join("case.yaml");
        fs::write(&file, values)?;
        let mut options = vec![OsStr::new("--values"), file.as_os_str()];
        options.extend(arguments.iter().map(OsStr::new));
        let rendered = children::output(&mut chart.run(&["template", "search"], &options))?;
        if let Some(missing) = has.iter().find(|text| !rendered.contains(**text)) {
            bail!("the chart renders no {missing:?} for these values:\n{values}\n\n{rendered}");
        }
        if let Some(extra) = lacks.iter().find(|text| rendered.contains(**text)) {
            bail!("the chart renders {extra:?} for these values:\n{values}\n\n{rendered}");
        }
    }
    check_upgrades(chart)
}

/// Checks that an upgrade keeps the number of nodes that an autoscaler has chosen, and never changes volume claims.
fn check_upgrades(chart: &Chart) -> Result<()> {
    let claim = json!({"spec": {"resources": {"requests": {"storage": "1Ti"}}}});
    // Helm only upgrades objects with this metadata.
    let metadata = json!({
        "labels": {"app.kubernetes.io/managed-by": "Helm"},
        "annotations": {
            "meta.helm.sh/release-name": "search",
            "meta.helm.sh/release-namespace": "default",
        },
    });
    let nodes = json!({
        "kind": "StatefulSet",
        "metadata": metadata,
        "spec": {"replicas": 7, "volumeClaimTemplates": [claim]},
    });
    let autoscaler = json!({
        "kind": "HorizontalPodAutoscaler",
        "metadata": metadata,
        "spec": {"minReplicas": 3},
        "status": {"currentReplicas": 5},
    });
    let installed = [
        ("statefulsets", &nodes, "autoscaling.enabled=true,persistence.size=1024Gi", 7),
        ("horizontalpodautoscalers", &autoscaler, "autoscaling.enabled=true", 5),
    ];
    for (kind, object, values, nodes) in installed {
        let output = upgrade(chart, kind, object, values)?;
        let [rendered, stderr] =
            [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
        if !rendered.contains(&format!("\n  replicas: {nodes}\n")) {
            bail!("an upgrade does not keep {nodes} nodes of an autoscaler:\n{stderr}{rendered}");
        }
    }
    for value in ["persistence.size=2Ti", "persistence.size=1Ti,persistence.storageClass=fast"] {
        let refused = upgrade(chart, "statefulsets", &nodes, value)?;
        let stderr = String::from_utf8_lossy(&refused.stderr);
        if refused.status.success() || !stderr.contains("\"Larger disks\" in docs/kubernetes.md") {
            bail!("the error for the value {value} does not link to the manual: {stderr}");
        }
    }
    Ok(())
}

fn upgrade(
    chart: &Chart,
    kind: &str,
    object: &Value,
    values: &str,
) -> Result<std::process::Output> {
    let installed = Installed::new(kind, object)?;
    let options = [
        "--dry-run=server",
        "--disable-openapi-validation",
        "--kube-apiserver",
        installed.url(),
        "--set",
        values,
    ];
    let options = options.map(OsStr::new);
    let mut command = chart.run(&["template", "search"], &options);
    children::any_output(command.env("KUBECONFIG", "/dev/null"))
}
