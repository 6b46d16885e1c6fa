//! Lints and renders the Helm chart with each example of values in `docs/kubernetes.md`, and validates the output
//! and the plain manifest against the schemas of the Kubernetes API. [`cases`] checks the output for specific values,
//! and [`upgrades`] for objects that already exist.

mod cases;
mod installed;
mod upgrades;

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::servers::Folder;
use crate::{children, paths, tools};

const CHART: &str = "deploy/helm/aeterna";
const MANIFEST: &str = "deploy/kubernetes/statefulset.yaml";
const PAGE: &str = "docs/kubernetes.md";
/// The oldest and the newest supported Kubernetes.
const VERSIONS: [&str; 2] = ["1.30", "1.37"];
const VALIDATOR: &str = "kubernetes-validate==1.37.0";
/// Objects of the Prometheus Operator and the Gateway API, for which Kubernetes has no schema.
const WITHOUT_SCHEMA: [&str; 3] =
    ["kind ServiceMonitor ", "kind PrometheusRule ", "kind HTTPRoute "];
/// Replaces the manual's first values, which are those of a cluster.
const STANDALONE: &str =
    "standalone=true,database.existingSecret=,coldStorage.bucket=,coldStorage.existingSecret=";
const IMPORT: &str = "importStandalone=true";
/// Wrong values, and the text that the error must contain.
const MISTAKES: [(&str, &str); 6] = [
    ("replica=3", "replica"),
    ("service.port=http", "/service/port"),
    ("image.tagg=1", "tagg"),
    ("httpRoute.enabled=true", "is required"),
    ("standalone=true", "is for a cluster"),
    ("secretSettings.redis_url.name=a,secretSettings.redis_url.key=b", "redis.existingSecret"),
];

/// Fails if the chart does not work with documented values, or accepts wrong ones.
pub(super) fn check(root: &Path) -> Result<()> {
    let folder = Folder::new("aeterna-chart-")?;
    let page = fs::read_to_string(root.join(PAGE))?;
    let mut files = Vec::new();
    for (number, values) in blocks(&page).into_iter().enumerate() {
        let file = folder.join(format!("values-{number}.yaml"));
        fs::write(&file, values)?;
        files.push(file);
    }
    let [base, additions @ ..] = files.as_slice() else { bail!("{PAGE} has no values") };
    let chart = Chart { helm: helm()?, folder: root.join(CHART), base: base.clone() };
    let mut rendered = Vec::new();
    let documented = std::iter::once(base).chain(additions);
    let documented = documented.map(|file| [OsStr::new("--values"), file.as_os_str()]);
    let modes = [STANDALONE, IMPORT].map(|mode| ["--set", mode].map(OsStr::new));
    for (number, values) in documented.chain(modes).enumerate() {
        let file = folder.join(format!("rendered-{number}.yaml"));
        children::output(&mut chart.run(&["lint", "--strict"], &values))?;
        fs::write(&file, children::output(&mut chart.run(&["template", "search"], &values))?)?;
        rendered.push(file);
    }
    for (mistake, named) in MISTAKES {
        let values = [OsStr::new("--set"), OsStr::new(mistake)];
        let output = children::any_output(&mut chart.run(&["template", "search"], &values))?;
        let output_text = String::from_utf8_lossy(&output.stderr);
        if output.status.success() || !output_text.contains(named) {
            bail!("the error for the value {mistake} does not name {named}: {output_text}");
        }
    }
    cases::check(&chart, &folder)?;
    upgrades::check(&chart)?;
    check_package(&chart, root, &folder)?;
    println!("{} sets of values", rendered.len());
    rendered.push(root.join(MANIFEST));
    validate(&rendered)
}

/// Checks that the packaged chart installs the files in `deploy/alerts` and `deploy/dashboards` unchanged.
fn check_package(chart: &Chart, root: &Path, folder: &Path) -> Result<()> {
    let mut package = Command::new(&chart.helm);
    children::output(package.arg("package").arg(&chart.folder).arg("--destination").arg(folder))?;
    let archive = folder.join(concat!("aeterna-", env!("CARGO_PKG_VERSION"), ".tgz"));
    let packaged = Chart { helm: chart.helm.clone(), folder: archive, base: chart.base.clone() };
    let values = ["--set", "prometheusRule.enabled=true,dashboards.enabled=true"].map(OsStr::new);
    let rendered = children::output(&mut packaged.run(&["template", "search"], &values))?;
    let unindented = |text: &str| text.lines().map(str::trim_start).collect::<Vec<_>>().join("\n");
    let rendered = unindented(&rendered);
    let mut files = vec![root.join("deploy/alerts/aeterna.yaml")];
    for dashboard in fs::read_dir(root.join("deploy/dashboards"))? {
        files.push(dashboard?.path());
    }
    for file in files {
        if !rendered.contains(&unindented(&fs::read_to_string(&file)?)) {
            bail!("the packaged chart does not install {}", file.display());
        }
    }
    Ok(())
}

struct Chart {
    helm: PathBuf,
    folder: PathBuf,
    /// File with the values that every installation needs.
    base: PathBuf,
}

impl Chart {
    fn run(&self, command: &[&str], values: &[&OsStr]) -> Command {
        let mut helm = Command::new(&self.helm);
        helm.args(command).arg(&self.folder).args(["--kube-version", VERSIONS[0]]);
        helm.arg("--values").arg(&self.base).args(values);
        helm
    }
}

fn blocks(page: &str) -> Vec<&str> {
    let parts = page.split("\n```yaml\n").skip(1);
    parts.filter_map(|part| part.split("\n```").next()).collect()
}

fn validate(files: &[PathBuf]) -> Result<()> {
    let (python, packages) = tools::python_packages("kubernetes-validate-1.37.0", &[VALIDATOR])?;
    let mut command = Command::new(python);
    command.env("PYTHONPATH", packages).args(["-m", "kubernetes_validate", "--strict", "--quiet"]);
    for version in VERSIONS {
        command.args(["--kubernetes-version", version]);
    }
    let output = children::any_output(command.args(files))?;
    let output_text = String::from_utf8_lossy(&output.stdout);
    let problems: Vec<String> = output_text
        .lines()
        .filter(|line| !WITHOUT_SCHEMA.iter().any(|kind| line.contains(kind)))
        .map(str::to_owned)
        .collect();
    super::no_problems(&problems)?;
    children::succeeded(&command, output.status)
        .with_context(|| String::from_utf8_lossy(&output.stderr).into_owned())
}

/// Prefers the Helm in `PATH`.
fn helm() -> Result<PathBuf> {
    paths::program("helm").map_or_else(tools::helm, Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `appVersion` is the default tag of the image.
    #[test]
    fn the_chart_has_the_version_of_the_program() {
        let chart = fs::read_to_string(paths::workspace().unwrap().join(CHART).join("Chart.yaml"));
        let chart = chart.unwrap();
        for key in ["version: ", "appVersion: "] {
            let version = chart.lines().find_map(|line| line.strip_prefix(key));
            assert_eq!(version, Some(env!("CARGO_PKG_VERSION")), "{key}");
        }
    }

    #[test]
    fn values_are_the_blocks_of_yaml() {
        let page = "# A\n```sh\nls\n```\n```yaml\na: 1\nb: 2\n```\ntext\n\n```yaml\nc: 3\n```\n";
        assert_eq!(blocks(page), ["a: 1\nb: 2", "c: 3"]);
    }

    /// Azure allows only the PostgreSQL extensions that the Terraform module lists.
    #[test]
    fn azure_allows_the_extensions_of_migrations() {
        let root = paths::workspace().unwrap();
        let azure = fs::read_to_string(root.join("deploy/terraform/azure/main.tf")).unwrap();
        let (_, listed) = azure.split_once("\"azure.extensions\"").unwrap();
        let listed = listed.split('"').nth(1).unwrap().to_lowercase();
        let mut created = 0;
        for migration in fs::read_dir(root.join("migrations/postgres")).unwrap() {
            let sql = fs::read_to_string(migration.unwrap().path()).unwrap();
            for statement in sql.split("CREATE EXTENSION IF NOT EXISTS ").skip(1) {
                let name = statement.split([';', ' ']).next().unwrap();
                assert!(listed.split(',').any(|one| one == name), "{name} is not in {listed}");
                created += 1;
            }
        }
        assert!(created > 0);
    }
}
