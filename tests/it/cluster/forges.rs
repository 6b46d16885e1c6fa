use std::collections::BTreeSet;
use std::process::Command;

use serde_json::{Value, json};

use crate::credentials::{PLAIN, SECRETS, add_password};
use crate::forges::{Forge, succeeded};
use crate::harness::{Cluster, run};

/// Returns a repository with its own clone URL, because repositories with the same URL are added only once.
fn repository(forge: &Forge, id: u32) -> Value {
    let folder = format!("app{id}.git");
    let work_tree = forge.git.path();
    std::os::unix::fs::symlink(work_tree.join(".git"), work_tree.with_file_name(&folder)).unwrap();
    let mut repository = forge.repository(id, &format!("acme/app{id}"));
    repository["clone_url"] = json!(forge.host.url(&folder));
    repository
}

#[test]
fn each_node_adds_the_repositories_of_its_shards() {
    let forge = Forge::start();
    let all: Vec<Value> = (1..=6).map(|id| repository(&forge, id)).collect();
    forge.has(&all);
    let cluster = Cluster::start(2, &[PLAIN, "rebalance.auto=false"]);
    cluster.settled(0, 2);

    // The initial placement varies, so assign even shards to one node and odd shards to the other. The names of the
    // repositories hash to both kinds.
    for shard in 0..12 {
        let name = cluster.nodes[shard % 2].name.as_str();
        let target = format!("/api/v1/cluster/shards/{shard}");
        let is_placed = |via: usize| {
            let about = cluster.get(via, &target).json();
            about["owner"] == name && about["state"] == "serving"
        };
        if cluster.get(0, &target).json()["owner"] != name {
            succeeded(&cluster.cli(0, &["shard", "move", &shard.to_string(), name]));
        }
        cluster.wait_until("moved", || is_placed(0) && is_placed(1));
    }

    let host = forge.host.name();
    succeeded(&add_password(cluster.client(0, &["credential", "add", &host]), SECRETS[0]));
    // The other node may have cached the empty list of credentials.
    cluster.wait_until("shared", || cluster.cli(1, &["credential", "list"]).stdout.contains(&host));
    let connected = cluster.cli(0, &["connect", &forge.url(), "--wait"]);
    assert!(succeeded(&connected).contains("6 of 6 added"), "{connected:?}");

    let names: Vec<String> = (1..=6).map(|id| format!("acme/app{id}")).collect();
    for name in &names {
        let is_found = |via: usize| {
            let answer = cluster.search(via, &format!("plan repo:{name}"), "").json();
            answer["results"][0]["repository"] == name.as_str()
        };
        cluster.wait_until("searchable", || is_found(0) && is_found(1));
    }
    let owners: BTreeSet<usize> = names.iter().map(|name| cluster.owner_of(0, name)).collect();
    assert_eq!(owners, BTreeSet::from([0, 1]));
}

#[test]
fn a_node_with_a_wrong_clock_leaves_the_schedule_of_scans_alone() {
    let forge = Forge::start();
    forge.has(&[]);
    let (_database, _proxy, setting) = super::database::database();
    let mut cluster = Cluster::start(2, &[PLAIN, "cluster.shards=2", &setting]);
    cluster.all_settled();
    let add_credential = cluster.client(0, &["credential", "add", &forge.host.name()]);
    succeeded(&add_password(add_credential, SECRETS[0]));
    succeeded(&cluster.cli(0, &["connect", &forge.url()]));
    let year_of = |cluster: &Cluster, field: &str| {
        let list = cluster.get(0, "/api/v1/connections").json();
        list["connections"][0][field].as_str().map(|time| time[..4].parse::<u32>().unwrap())
    };
    cluster.wait_until("listed", || year_of(&cluster, "listedAt").is_some());
    let year = year_of(&cluster, "listedAt").unwrap();

    let folder = tempfile::tempdir().unwrap();
    let [source, library] = ["clock.c", "clock.so"].map(|name| folder.path().join(name));
    std::fs::write(&source, include_str!("../../../chaos/src/preload/clock.c")).unwrap();
    succeeded(&run(Command::new("cc").args(["-shared", "-fPIC", "-o"]).args([&library, &source])));
    cluster.kill(1);
    cluster.environment.extend([
        ("LD_PRELOAD".to_owned(), library.display().to_string()),
        ("CHAOS_CLOCK_SECONDS".to_owned(), (3 * 365 * 86_400).to_string()),
    ]);
    cluster.start_again(1);
    for work in ["scan forges", "apply the changes of forges", "evaluate alerts", "deliver alerts"]
    {
        cluster.wait_until(work, || {
            assert!(year_of(&cluster, "nextLookAt").unwrap() <= year + 1);
            cluster.log(1).contains(&format!("this node does not {work}, because its clock"))
        });
    }
}

#[test]
fn a_configured_connection_adds_repositories_while_any_node_has_its_entry() {
    let forge = Forge::start();
    forge.host.change_account("");
    forge.has(&[]);
    let entry = format!("connections=[{{url = '{}', kind = 'gitea'}}]", forge.url());
    let mut cluster = Cluster::start(2, &[PLAIN, "forges.interval_seconds=2", &entry]);
    let listed = |cluster: &Cluster| cluster.cli(1, &["connect", "list"]).stdout;
    cluster.settled(0, 2);
    cluster.wait_until("connected", || listed(&cluster).contains("0 of 0"));

    cluster.set_for_restarts("connections=[]");
    cluster.kill(1);
    cluster.start_again(1);
    cluster.settled(0, 2);
    let all: Vec<Value> = (1..=5).map(|id| repository(&forge, id)).collect();
    forge.has(&all[..4]);
    cluster.wait_until("added by both nodes", || listed(&cluster).contains("4 of 4"));

    cluster.kill(0);
    cluster.start_again(0);
    cluster.wait_until("the lease ends", || listed(&cluster).contains("entry is gone"));
    forge.has(&all);
    cluster.wait_until("the next is left alone", || {
        cluster.cli(1, &["connect", "show", &forge.url()]).stdout.contains("app5: left alone")
    });
    assert!(listed(&cluster).contains("4 of 5"));
    cluster.wait_until("a gate names it", || {
        let gate = cluster.cli(1, &["search", "--require-complete", "\"forbidden\""]);
        gate.code == 2 && gate.stderr.contains("app5")
    });
}
