//! `cargo xtask kubernetes`: tests the Helm chart on an existing Kubernetes, including everything that replaces pods.
//!
//! Like an operator, it only needs kubectl, helm and `KUBECONFIG`.

mod release;
mod repositories;
mod searches;

use std::path::PathBuf;

use anyhow::Result;

use self::release::Release;
use self::searches::while_searching;
use crate::children;

/// Number of nodes before the cluster grows, and after it has shrunk again.
const NODES: usize = 3;
const MORE_NODES: usize = 5;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The chart's values for this Kubernetes: image, database, bucket and storage class
    #[arg(long, value_name = "FILE")]
    values: PathBuf,
    /// Namespace with the Secrets that the values name
    #[arg(long, value_name = "NAME", default_value = "default")]
    namespace: String,
    /// Tag of an earlier release's image, which the pods run until they are upgraded
    #[arg(long, value_name = "TAG")]
    upgrade_from: Option<String>,
    /// Shell command that kills the Kubernetes node $NODE. Default: no node is killed
    #[arg(long, value_name = "COMMAND", requires = "start_node")]
    kill_node: Option<String>,
    /// Shell command that starts the Kubernetes node $NODE again
    #[arg(long, value_name = "COMMAND", requires = "kill_node")]
    start_node: Option<String>,
}

/// Installs the chart, runs each scenario that replaces pods, and removes the release. After a failure, the release
/// stays for inspection.
pub(crate) fn run(options: &Options) -> Result<()> {
    let release = Release::new(&options.namespace, &options.values)?;
    step("three pods form a cluster", || {
        release.install(NODES, options.upgrade_from.as_deref())?;
        release.wait_until_ready(NODES)
    })?;
    step("repositories are found through the service", || {
        release.start_client()?;
        release.add_repositories()?;
        while_searching(&release, || Ok(()))
    })?;
    let under_load = |title: &str, work: &dyn Fn() -> Result<()>| {
        step(title, || while_searching(&release, work))
    };
    under_load("a deleted pod returns", &|| {
        release.replace_pod(1)?;
        release.wait_until_ready(NODES)
    })?;
    under_load("an upgrade replaces every pod", &|| {
        release.upgrade(NODES)?;
        release.wait_until_ready(NODES)
    })?;
    under_load("three nodes become five", &|| {
        release.upgrade(MORE_NODES)?;
        release.wait_until_ready(MORE_NODES)
    })?;
    under_load("five nodes become three", &|| {
        release.upgrade(NODES)?;
        release.wait_until_ready(NODES)?;
        release.forget(NODES..MORE_NODES)
    })?;
    match (&options.kill_node, &options.start_node) {
        (Some(kill), Some(start)) => step("a Kubernetes node is lost and returns", || {
            let node = release.lose_node(kill)?;
            while_searching(&release, || Ok(()))?;
            release.return_node(&node, start)?;
            while_searching(&release, || release.wait_until_ready(NODES))
        })?,
        _ => println!("\nno Kubernetes node is killed: --kill-node and --start-node say how"),
    }
    step("removing the release", || release.remove())
}

fn step(title: &str, work: impl FnOnce() -> Result<()>) -> Result<()> {
    let section = children::section(title);
    work()?;
    section.done();
    Ok(())
}
