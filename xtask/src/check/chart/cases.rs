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
    // Kubernetes would refuse a duplicate annotation.
    Case {
        values: "ingress: {enabled: true, host: example.com, annotations: \
                 {nginx.ingress.kubernetes.io/proxy-body-size: 1g}}",
        arguments: &[],
        has: &["value: https://example.com\n", "path: /\n", "proxy-body-size: 1g"],
        lacks: &["64m"],
    },
    // `--reuse-values` leaves values null if the chart that installed the release did not have them.
    Case {
        values: "podSecurityContext: null\nsecurityContext: null\n\
                 ingress: {enabled: true, host: example.com, path: null, annotations: null}",
        arguments: &[],
        has: &["runAsUser: 65532", "value: https://example.com\n", "path: /\n"],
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
