//! Lints and renders the Helm chart with each example of values in `docs/kubernetes.md`, and validates the output
//! against the schemas of the Kubernetes API. [`cases`] checks the output for specific values.

mod cases;
mod installed;

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::servers::Folder;
use crate::{children, paths, tools};

const CHART: &str = "deploy/helm/aeterna";
const PAGE: &str = "docs/kubernetes.md";
/// The oldest and the newest supported Kubernetes.
const VERSIONS: [&str; 2] = ["1.30", "1.37"];
const HELM: tools::CondaTool =
    tools::CondaTool { program: "helm", package: "kubernetes-helm", version: "4.2.0" };
const VALIDATOR: &str = "kubernetes-validate==1.37.0";
/// Objects of the Prometheus Operator and the Gateway API, for which Kubernetes has no schema.
const WITHOUT_SCHEMA: [&str; 2] = ["kind ServiceMonitor ", "kind HTTPRoute "];
/// Wrong values, and the text that the error must contain.
const MISTAKES: [(&str, &str); 4] = [
    ("replica=3", "replica"),
    ("service.port=http", "/service/port"),
    ("image.tagg=1", "tagg"),
    ("httpRoute.enabled=true", "is required"),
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
    for (number, values) in std::iter::once(base).chain(additions).enumerate() {
        let file = folder.join(format!("rendered-{number}.yaml"));
        let values = [OsStr::new("--values"), values.as_os_str()];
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
    validate(&rendered)?;
    println!("{} sets of values", rendered.len());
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
    paths::program(HELM.program).map_or_else(|| tools::conda_tool(&HELM), Ok)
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
