//! An answer is complete if the shards that it lacks have no repository that it selects.

use serde_json::{Value, json};

use super::{NEVER_DEAD, PATIENT_PEERS, give, repositories};
use crate::access::{ADMINISTRATOR, LOCAL_PATHS, signed, token_file};
use crate::harness::{Cluster, Git, escape, run};

const SETTINGS: [&str; 4] = [NEVER_DEAD, PATIENT_PEERS, "cluster.shards=4", "rebalance.auto=false"];

fn shard_of(cluster: &Cluster, repository: &str) -> Value {
    let about = cluster.get(0, &format!("/api/v1/repos/{}", escape(repository))).json();
    cluster.get(0, &format!("/api/v1/cluster/shards/{}", about["shard"])).json()
}

/// Adds repositories without matches until one is in a wanted shard. Returns its name, and all origins.
pub(super) fn add_in(
    cluster: &Cluster,
    prefix: &str,
    is_wanted: impl Fn(&Value) -> bool,
) -> (String, Vec<Git>) {
    let mut origins = Vec::new();
    loop {
        assert!(origins.len() < 60, "no repository was placed in a wanted shard");
        let name = format!("{prefix}{}", origins.len());
        let git = Git::with_files(&name, &[("filler.txt", name.as_bytes())]);
        cluster.add_whole(0, &git.url());
        origins.push(git);
        let name = format!("owner/{name}");
        if is_wanted(&shard_of(cluster, &name)) {
            return (name, origins);
        }
    }
}

/// Gives a node a new repository, and leaves the shard of `other` where it is.
pub(super) fn add_apart(
    cluster: &Cluster,
    prefix: &str,
    other: &str,
    node: usize,
) -> (String, Vec<Git>) {
    let taken = shard_of(cluster, other);
    let (name, origins) = add_in(cluster, prefix, |shard| shard["shard"] != taken["shard"]);
    if cluster.owner_of(0, &name) != node {
        give(cluster, 0, &name, node);
    }
    (name, origins)
}

/// Moves a shard until the node serves it. A move is refused if the node owns the shard, or is no member yet.
fn place(cluster: &Cluster, shard: u64, node: &str, token: Option<&str>) {
    let target = format!("/api/v1/cluster/shards/{shard}");
    cluster.wait_until("moved", || {
        let mut command = cluster.client(0, &["shard", "move", &shard.to_string(), node]);
        run(command.envs(token.map(|token| ("AETERNA_TOKEN", token))));
        let now = match token {
            Some(token) => signed("GET", &target, token).send(cluster.nodes[0].http).json(),
            None => cluster.get(0, &target).json(),
        };
        now["owner"] == node && now["state"] == "serving"
    });
}

/// On a busy machine, the catalog may be too slow for the first answers.
#[track_caller]
fn wait_until_complete(cluster: &Cluster, target: &str) {
    cluster.wait_until(&format!("complete: {target}"), || {
        let answer = cluster.get(0, target).json();
        answer["complete"] == true && answer["skipped"] == json!([])
    });
}

#[test]
fn a_dead_node_is_missed_only_for_the_repositories_that_a_search_selects() {
    let mut cluster = Cluster::start(2, &SETTINGS);
    cluster.settled(0, 2);
    let gits = repositories(1);
    cluster.add_whole(0, &gits[0].url());
    if cluster.owner_of(0, "owner/repository0") != 0 {
        give(&cluster, 0, "owner/repository0", 0);
    }
    let empty = (shard_of(&cluster, "owner/repository0")["shard"].as_u64().unwrap() + 1) % 4;
    place(&cluster, empty, "node-2", None);
    cluster.all_settled();
    cluster.kill(1);

    for target in [
        "search?q=needle",
        "search?q=needle&requireComplete=true",
        "search?q=type:any+needle",
        "search?q=type:diff+needle",
        "search?q=type:repo",
        "search?q=repo:has.path(lib.rs)+needle",
        "search?q=submodules:yes+needle",
        "search/counts?by=repo&q=needle",
        "search/trend?q=needle",
    ] {
        wait_until_complete(&cluster, &format!("/api/v1/{target}"));
    }
    cluster.wait_until("counted exactly", || {
        let answer = cluster.search(0, "needle count:all", "").json();
        answer["stats"]["documentCount"] == json!({"value": 2, "relation": "eq"})
    });
    let first = cluster.search(0, "needle", "&pageSize=1").json();
    let cursor = escape(first["nextCursor"].as_str().unwrap());
    wait_until_complete(&cluster, &format!("/api/v1/search?q=needle&pageSize=1&cursor={cursor}"));
    cluster.wait_until("piped", || {
        let piped = cluster.cli(0, &["search", "--require-complete", "needle"]);
        piped.code == 0 && piped.stdout.lines().count() == 2
    });
    cluster.wait_until("the revision is known to be missing", || {
        let answer = cluster.search(0, "rev:nothing needle", "").json();
        answer["skipped"][0]["reason"] == "revisionNotIndexed"
    });

    cluster.start_again(1);
    cluster.all_settled();
    let (name, _origins) = add_apart(&cluster, "filler", "owner/repository0", 1);
    cluster.kill(1);
    let answer = cluster.search(0, "needle", "").json();
    assert_eq!(answer["complete"], false, "{answer}");
    cluster.search(0, "needle", "&requireComplete=true").assert_problem(503, "incomplete");
    cluster.wait_until("named", || {
        let answer = cluster.search(0, "needle", "").json();
        answer["skipped"][0]["repositories"]["names"] == json!([name])
    });
    wait_until_complete(&cluster, "/api/v1/search?q=needle+-repo:filler&requireComplete=true");
}

#[test]
fn a_hidden_repository_on_a_dead_node_leaves_an_answer_complete() {
    let folder = tempfile::tempdir().unwrap();
    let token = token_file(folder.path());
    let mut cluster = Cluster::start(2, &[&SETTINGS[..], &[LOCAL_PATHS, &token]].concat());
    let address = cluster.nodes[0].http;
    let get = |target: &str, token: &str| signed("GET", target, token).send(address).json();
    let administer = |arguments: &[&str]| {
        let ran = run(cluster.client(0, arguments).env("AETERNA_TOKEN", ADMINISTRATOR));
        assert_eq!(ran.code, 0, "{ran:?}");
        ran.stdout
    };
    cluster.wait_until("green with two nodes", || {
        let status = get("/api/v1/cluster", ADMINISTRATOR);
        let is_alive = |node: usize| status["nodes"][node]["state"] == "alive";
        status["status"] == "green" && is_alive(0) && is_alive(1)
    });
    let git = Git::with_files("secret", &[("a.txt", b"needle\n")]);
    administer(&["repo", "add", &git.url(), "--wait"]);
    let secret = get("/api/v1/repos/owner%2Fsecret", ADMINISTRATOR)["shard"].as_u64().unwrap();
    place(&cluster, secret, "node-2", Some(ADMINISTRATOR));
    place(&cluster, (secret + 1) % 4, "node-1", Some(ADMINISTRATOR));
    let forbidden = "forbid (principal, action, resource is CodeSearch::Repository) \
                     when { resource.name == \"owner/secret\" };";
    let file = folder.path().join("policies.cedar");
    std::fs::write(&file, administer(&["policy", "show", "0"]) + forbidden).unwrap();
    let ann = administer(&["token", "create", "x", "--principal", "ann", "--role", "developer"]);
    let target = "/api/v1/search?q=needle";
    cluster.wait_until("found", || get(target, ann.trim())["results"][0]["path"] == "a.txt");
    administer(&["policy", "set", file.to_str().unwrap()]);
    cluster.kill(1);

    cluster.wait_until("complete", || {
        let answer = get(target, ann.trim());
        assert!(answer["complete"] != true || answer["results"] == json!([]), "{answer}");
        answer["complete"] == true
    });
    let answer = get(target, ADMINISTRATOR);
    assert_eq!(answer["complete"], false, "{answer}");
}
