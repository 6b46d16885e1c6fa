//! Later pages survive faults, and a search of named repositories needs only their holders.

use std::collections::BTreeSet;
use std::time::Instant;

use serde_json::{Value, json};

use super::empty_shards::add_apart;
use super::{NEVER_DEAD, PATIENCE, PATIENT_PEERS, give, repositories};
use crate::harness::{
    Cluster, Git, Request, back_off, comparable_answer, escape, wait_until_whole,
};

const FILES: usize = 70;
/// A node logs this if the catalog is too slow to name the shards of a search, as it may be on a busy machine.
const SLOW_LOOKUP: &str = "the catalog is slow; searches of named repositories ask all nodes";

/// Returns an answer that should be complete. Asks again only if a slow catalog may have made it incomplete.
#[track_caller]
fn answer_with_catalog(cluster: &Cluster, node: usize, target: &str) -> Value {
    let begun = Instant::now();
    loop {
        let reply = cluster.get(node, target);
        assert_eq!(reply.status, 200, "{target}: {}", reply.text());
        let answer = reply.json();
        if answer["complete"] == true || !cluster.log(node).contains(SLOW_LOOKUP) {
            return answer;
        }
        assert!(begun.elapsed() < PATIENCE, "{target}: {answer}");
        back_off(begun);
    }
}

/// A client that reads the pages of one query.
struct Reader {
    query: &'static str,
    size: usize,
    cursor: Option<String>,
    found: Vec<String>,
}

impl Reader {
    fn begin(cluster: &Cluster, query: &'static str, size: usize) -> Self {
        let mut reader = Self { query, size, cursor: None, found: Vec::new() };
        assert!(reader.read(cluster, 0), "{query} has one page");
        reader
    }

    /// Reads the next page, and returns whether another follows.
    fn read(&mut self, cluster: &Cluster, node: usize) -> bool {
        let cursor = self.cursor.as_ref().map(|cursor| format!("&cursor={cursor}"));
        let parameters = format!("&pageSize={}{}", self.size, cursor.unwrap_or_default());
        let target = format!("/api/v1/search?q={}{parameters}", escape(self.query));
        let answer = comparable_answer(&answer_with_catalog(cluster, node, &target));
        assert_eq!(answer["complete"], true, "{}: {}", self.query, answer["skipped"]);
        let results = answer["results"].as_array().unwrap();
        self.found
            .extend(results.iter().map(|one| format!("{}{}", one["repository"], one["path"])));
        self.cursor = answer["nextCursor"].as_str().map(str::to_owned);
        match &self.cursor {
            Some(cursor) => {
                assert!(cursor.len() <= 1_000 && results.len() == self.size, "{cursor}")
            }
            None => assert!(results.len() <= self.size),
        }
        self.cursor.is_some()
    }
}

#[test]
fn later_pages_survive_a_killed_node_a_push_and_a_removal() {
    let settings = [NEVER_DEAD, PATIENT_PEERS, "cluster.replicas=2", "rebalance.auto=false"];
    let mut cluster = Cluster::start(3, &settings);
    // The files are so large that a node ranks them in several windows.
    let repository = |name: &str| {
        let git = Git::new(name);
        for file in 0..FILES {
            let text =
                format!("def needle_{name}{file}():\n{}", "    pass # filler\n".repeat(1_000));
            git.write(&format!("f{file}.py"), text.as_bytes());
        }
        git.commit("first");
        git
    };
    let gits = ["a", "b", "c"].map(repository);
    let other = Git::with_files("other", &[("other.txt", b"unrelated\n")]);
    cluster.settled(0, 3);
    gits.iter().chain([&other]).for_each(|git| cluster.add_whole(0, &git.url()));
    cluster.copied(12);
    let victim = cluster.owner_of(0, "owner/a");
    let alive = [(victim + 1) % 3, (victim + 2) % 3];

    // Positions of up to 100 results are in the cursor, and others in the catalog.
    let queries = [("needle", 40), ("needle", 110), ("sym:needle", 60), ("type:any needle", 60)];
    let mut readers = queries.map(|(query, size)| Reader::begin(&cluster, query, size));
    let before = readers[1].cursor.clone().unwrap();

    gits[1].write("README", b"unrelated\n");
    gits[1].commit("second");
    assert_eq!(cluster.cli(0, &["repo", "sync", "owner/b", "--wait"]).code, 0);
    wait_until_whole("owner%2Fb", |target| cluster.get(0, target));
    let removed = Request::new("DELETE", "/api/v1/repos/owner%2Fother").send(cluster.nodes[0].http);
    assert!(removed.status < 300, "{}", removed.text());
    assert!(readers[0].read(&cluster, 0) && readers[2].read(&cluster, 0));
    cluster.copied(12);
    cluster.kill(victim);

    for reader in &mut readers {
        for node in alive.into_iter().cycle() {
            if !reader.read(&cluster, node) {
                break;
            }
        }
        let different: BTreeSet<&String> = reader.found.iter().collect();
        assert_eq!(
            (different.len(), reader.found.len()),
            (3 * FILES, 3 * FILES),
            "{}",
            reader.query
        );
    }
    for (query, cursor) in [("other", &*before), ("needle", &before[..before.len() - 4])] {
        let reply = cluster.search(alive[0], query, &format!("&cursor={cursor}"));
        reply.assert_problem(400, "invalid-cursor");
    }
}

#[test]
fn a_search_of_named_repositories_needs_only_their_holders() {
    let mut cluster = Cluster::start(2, &[NEVER_DEAD, "rebalance.auto=false"]);
    let gits = repositories(1);
    cluster.settled(0, 2);
    cluster.add_whole(0, &gits[0].url());
    if cluster.owner_of(0, "owner/repository0") != 0 {
        give(&cluster, 0, "owner/repository0", 0);
    }
    let _origins = add_apart(&cluster, "repository0-", "owner/repository0", 1);
    let saved = cluster.cli(0, &["set", "save", "mine", "owner/repository0", "owner/gone"]);
    assert_eq!(saved.code, 0, "{saved:?}");
    let search = |cluster: &Cluster, query: &str| cluster.search(0, query, "&facets=true").json();
    let history = "type:diff repo:owner/repository0 needle";
    cluster.wait_until("with history", || {
        let answer = search(&cluster, history);
        answer["complete"] == true && answer["results"] != json!([])
    });
    let broken =
        |cluster: &Cluster| cluster.metric(0, "code_search_search_parts_total{outcome=\"broken\"}");
    let before = broken(&cluster);
    cluster.kill(1);
    cluster.search(0, "repo:owner/repository0 needle", "&mode=exact");
    let is_spared = broken(&cluster) == before;
    assert!(is_spared || cluster.log(0).contains(SLOW_LOOKUP), "the other node was asked");

    let outcome = |answer: Value| {
        (
            answer["complete"] == true,
            answer["results"].as_array().is_some_and(|all| !all.is_empty()),
        )
    };
    for (query, expected) in [
        ("repo:owner/repository0 needle", (true, true)),
        ("repo:^OWNER/Repository0$ sym:needle", (true, true)),
        ("repo:owner/{repository0,gone} needle", (true, true)),
        ("set:mine needle", (true, true)),
        (history, (true, true)),
        ("repo:owner/gone needle", (true, false)),
        ("repo:repository0 needle", (false, true)),
        ("(repo:owner/repository0 needle) OR haystack", (false, true)),
    ] {
        let target = format!("/api/v1/search?q={}&facets=true", escape(query));
        let answer = match expected {
            (true, _) => answer_with_catalog(&cluster, 0, &target),
            (false, _) => search(&cluster, query),
        };
        assert_eq!(outcome(answer), expected, "{query}");
    }
    let query = "repo:owner/repository0 needle";
    let mut reader = Reader::begin(&cluster, query, 1);
    while reader.read(&cluster, 0) {}
    assert_eq!(reader.found.len(), 2);
    for route in ["counts?by=repo&", "trend?"] {
        let target = format!("/api/v1/search/{route}q={}", escape(query));
        let answer = answer_with_catalog(&cluster, 0, &target);
        assert_eq!(answer["complete"], true, "{route}: {answer}");
    }
}
