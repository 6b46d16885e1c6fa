//! Tests that the program has lost no name that a release has shown to its users.
//! `tests/interface/README.md` describes the lists of these names.

mod help;
mod schema;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::harness::{Cluster, Git, Server, aeterna, run};

type Names = BTreeSet<String>;

/// Returns the names of the list `kind` that `present` lacks, and saves `present` for the next release.
fn lost(kind: &str, present: &Names) -> Vec<String> {
    let file = format!("interface/{kind}.txt");
    let saved = Path::new(env!("CARGO_TARGET_TMPDIR")).join(&file);
    fs::create_dir_all(saved.parent().unwrap()).unwrap();
    let lines: Vec<&str> = present.iter().map(String::as_str).collect();
    fs::write(saved, lines.join("\n") + "\n").unwrap();

    let released = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(&file)).unwrap();
    assert!(!released.trim().is_empty(), "tests/{file} is empty");
    released.lines().filter(|name| !present.contains(*name)).map(str::to_owned).collect()
}

#[track_caller]
fn assert_nothing_lost(kind: &str, present: &Names) {
    let lost = lost(kind, present);
    assert!(lost.is_empty(), "these names of tests/interface/{kind}.txt are lost: {lost:#?}");
}

#[test]
fn help_shows_all_released_commands_and_flags() {
    assert_nothing_lost("help", &help::names());
}

#[test]
fn openapi_has_all_released_routes_and_fields() {
    let document = Server::start().get("/openapi.json").json();
    assert_nothing_lost("openapi", &schema::openapi_names(&document));
}

#[test]
fn the_chart_takes_all_released_values() {
    let chart = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/helm/aeterna");
    let text = fs::read_to_string(chart.join("values.schema.json")).unwrap();
    let document: Value = serde_json::from_str(&text).unwrap();
    assert_nothing_lost("chart", &schema::chart_names(&document));
}

#[test]
fn the_reference_has_all_released_settings() {
    let reference = run(&mut aeterna(&["config", "reference"]));
    assert_eq!(reference.code, 0, "{reference:?}");
    let mut names = Names::new();
    for row in reference.stdout.lines().filter(|line| line.starts_with("| `")) {
        let mut cells = row.split('|').skip(1).map(|cell| cell.trim().replace('`', ""));
        let key = cells.next().unwrap();
        let variable = cells.next().unwrap();
        names.insert(format!("{key} {variable}"));
    }
    assert_nothing_lost("settings", &names);
}

#[test]
fn a_cluster_exports_all_released_metrics() {
    let cluster = Cluster::start(2, &[]);
    let git = Git::with_files("app", &[("plan.txt", b"a plan\n")]);
    cluster.add_whole(0, &git.url());
    cluster.uploaded(0);
    // One of the nodes forwards this to the owner.
    for node in 0..2 {
        let synced = cluster.cli(node, &["repo", "sync", &git.url()]);
        assert_eq!(synced.code, 0, "{synced:?}");
    }
    // A family is only exported once it has a value, and some get theirs in the background.
    cluster.wait_until("all names of tests/interface/metrics.txt", || {
        let mut names = Names::new();
        for node in 0..2 {
            cluster.search(node, "plan", "");
            names.extend(metric_names(&cluster.get(node, "/metrics").text()));
        }
        let lost = lost("metrics", &names);
        eprintln!("not exported: {lost:?}");
        lost.is_empty()
    });
}

/// Returns the name of each series, alone and with each of its labels.
fn metric_names(text: &str) -> Names {
    let mut names = Names::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let (name, rest) = line.split_at(line.find(['{', ' ']).unwrap());
        names.insert(name.to_owned());
        // Every second part is a label's value.
        for part in rest.split('"').step_by(2) {
            if let Some(label) = part.strip_suffix('=') {
                names.insert(format!("{name} {}", label.trim_start_matches(['{', ','])));
            }
        }
    }
    names
}
