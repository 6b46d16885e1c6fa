//! Tests for `pr:`, which searches the files that open pull requests change.

use std::collections::BTreeMap;
use std::sync::Arc;

use aeterna_index::search::{Finding, SearchRequest, Visible};
use aeterna_index::{
    CommitKey, CommitNode, CommitUpdate, FileDiff, FileStatus, NewCommit, NoProgress, OwnersFile,
    PullRequest, PullRequests, RepositoryInfo, RepositoryUpdate, RevisionChange, ShardSet,
};
use tempfile::TempDir;

use crate::support::{
    Memory, all, file, id_of, index, info, items, open, path, repository_id, request, sent, settle,
};

const BASE: &str = "fn kept() {}\nfn old_call() {}\n";
const SHARED: &str = "fn kept() {}\nfn needle() {}\n";

/// Indexes some code and four pull requests, of which 1 and 2 have the same file.
fn indexed() -> (TempDir, ShardSet) {
    let folder = tempfile::tempdir().unwrap();
    let set = open(folder.path());
    let source = Memory::default();
    index(&set, &source, &info(1, "o/r"), &[("code.rs", SHARED.as_bytes())]);
    let repository = RepositoryInfo { default_branch: None, ..info(2, "o/r") };
    let shard = set.shard_of(repository.id).unwrap();
    let mut list = PullRequests::default();
    let mut revisions = Vec::new();
    let mut tips = BTreeMap::new();
    let mut graph = Vec::new();
    let mut commits = Vec::new();
    for (number, author, name, text) in [
        (1, "Ann", "a.rs", SHARED),
        (2, "bob", "a.rs", SHARED),
        (3, "anna", "b.rs", "fn kept() {}\n// needle, thread\n"),
        (4, "eve", "CODEOWNERS", "# Owners\n* @eve\n"),
    ] {
        let id = id_of(&[number]);
        let one = PullRequest {
            number: number.into(),
            title: format!("title {number}"),
            author: author.to_owned(),
            head: format!("head{number}"),
            tip: id.to_string(),
            ..PullRequest::default()
        };
        let files = vec![file(name, source.put(text.as_bytes()))];
        revisions.push(RevisionChange::Replace {
            name: one.branch(),
            commit: one.tip.clone(),
            files,
        });
        tips.insert(one.branch(), (one.tip.clone(), Some(u32::from(number) - 1)));
        graph.push(CommitNode { key: CommitKey::new(id.as_bytes(), 1), parents: Vec::new() });
        let diff =
            FileDiff::new(b"", name.as_bytes(), FileStatus::Modified, BASE, text, &[(1..2, 1..2)]);
        let [author, committer, message] = ["internal"; 3].map(str::to_owned);
        commits.push(NewCommit {
            id,
            author,
            authored: 1,
            committer,
            committed: 1,
            message,
            files: vec![diff],
        });
        list.open.push(one);
    }
    let update = RepositoryUpdate { repository: repository.clone(), revisions };
    shard.apply(&update, &source, &NoProgress).unwrap();
    shard.set_pull_requests(repository.id, list).unwrap();
    let update =
        CommitUpdate { repository, tips, graph, keep: false, commits, limit: 10, cut: None };
    shard.apply_commits(&update).unwrap();
    settle(&set);
    (folder, set)
}

fn change_list(set: &ShardSet, change: impl FnOnce(&mut PullRequests)) {
    let id = repository_id(2);
    let shard = set.shard_of(repository_id(2)).unwrap();
    let mut list = Arc::unwrap_or_clone(shard.pull_requests(id).unwrap());
    change(&mut list);
    shard.set_pull_requests(id, list).unwrap();
}

fn number(found: &Finding) -> u64 {
    found.pull_request.as_ref().unwrap().number
}

fn numbers(set: &ShardSet, query: &str) -> Vec<u64> {
    let found = all(set, query);
    assert_eq!(found.counts.documents.value, found.results.len() as u64, "{query}");
    let mut numbers = Vec::from_iter(found.results.iter().map(number));
    numbers.sort_unstable();
    numbers
}

fn gaps(set: &ShardSet, query: &str) -> Vec<String> {
    let found = all(set, query);
    assert_eq!(found.complete, found.skipped.is_empty(), "{query}");
    found.skipped.iter().flat_map(items).collect()
}

#[test]
fn the_query_is_evaluated_for_each_pull_request_with_a_file() {
    let (_folder, set) = indexed();
    for (query, expected) in [
        ("pr:open needle", &[1, 2, 3][..]),
        ("pr:open", &[1, 2, 3, 4]),
        ("pr:open needle pr:2", &[2]),
        ("pr:open needle -pr:1", &[2, 3]),
        ("pr:open needle -pr:1 -pr:2", &[3]),
        ("pr:1 pr:2", &[]),
        ("(pr:1 thread) OR (pr:2 needle)", &[2]),
        ("pr:4 OR needle", &[1, 2, 3, 4]),
        ("pr:open author:@ann", &[1]),
        ("pr:2 author:ann", &[]),
        ("pr:open -(author:bob needle)", &[1, 3, 4]),
        ("pr:open sym:needle", &[1, 2]),
        ("pr:open type:symbol needle", &[1, 2]),
        ("pr:open in:comment needle", &[3]),
        ("pr:open added:needle -author:bob", &[1, 3]),
        ("pr:open added:kept", &[]),
        ("pr:3 removed:old_call", &[3]),
    ] {
        assert_eq!(numbers(&set, query), expected, "{query}");
    }
}

#[test]
fn results_show_no_internal_branch_or_commit() {
    let (folder, set) = indexed();
    drop(set);
    let set = open(folder.path());
    for query in ["pr:2 needle", "pr:2 added:needle"] {
        let found = all(&set, query).results.remove(0);
        assert_eq!(
            (path(&found).as_str(), found.commit.as_str(), found.branches.len()),
            ("a.rs", "head2", 0)
        );
    }
    let change = all(&set, "pr:2 added:needle").results.remove(0).change.unwrap();
    assert_eq!([change.author, change.subject], ["bob", "title 2"]);
    let repository = all(&set, "pr:open needle select:repo").results.remove(0);
    assert_eq!(
        (repository.commit.len(), repository.branches.len(), repository.match_count),
        (0, 0, 3)
    );
}

#[test]
fn pages_and_facets_have_each_pull_request() {
    let (_folder, set) = indexed();
    assert_eq!(sent(&set, &request("pr:open needle"), usize::MAX).len(), 3);
    let asked = SearchRequest { page_size: 1, facets: true, ..request("pr:open needle") };
    let first = set.find(&asked).unwrap();
    let second = set.find(&SearchRequest { cursor: first.next, ..asked }).unwrap();
    let mut found = Vec::from_iter(first.results.iter().chain(&second.results).map(number));
    found.sort_unstable();
    assert_eq!((found, second.next, first.counts.matches.value), (vec![1, 2, 3], None, 3));
    let facets = first.facets.unwrap();
    let authors = Vec::from_iter(facets.author.iter().map(|one| (one.value.as_str(), one.count)));
    assert_eq!(authors, [("Ann", 1), ("anna", 1), ("bob", 1)]);
    assert_eq!((facets.language[0].count, facets.repository[0].count), (3, 3));
}

#[test]
fn the_owners_of_the_code_apply() {
    let (_folder, set) = indexed();
    let id = repository_id(2);
    let shard = set.shard_of(repository_id(2)).unwrap();
    let revisions = (1..4).map(|number| RevisionChange::Remove { name: format!("pull/{number}") });
    let repository = RepositoryInfo { default_branch: None, ..info(2, "o/r") };
    let update = RepositoryUpdate { repository, revisions: revisions.collect() };
    shard.apply(&update, &Memory::default(), &NoProgress).unwrap();
    assert!(numbers(&set, "pr:open file:has.owner(@eve)").is_empty());
    shard.set_owners_file(id, Some(OwnersFile::new("CODEOWNERS", Some(b"* @team")))).unwrap();
    assert_eq!(numbers(&set, "pr:open file:has.owner(@team)"), [4]);
}

#[test]
fn an_answer_names_the_pull_requests_that_it_lacks() {
    let (_folder, set) = indexed();
    assert!(gaps(&set, "pr:open nothing -pr:9").is_empty());
    assert_eq!(gaps(&set, "pr:9"), ["pr:9"]);
    assert_eq!(gaps(&set, "pr:open repo:o/other"), ["pr:open"]);
    change_list(&set, |list| {
        list.open.remove(0);
        list.open[1].tip = "newer".to_owned();
        let left_out = Some("it is too large".to_owned());
        list.open.push(PullRequest { number: 9, left_out, ..PullRequest::default() });
        list.has_unlisted = true;
    });
    assert_eq!(numbers(&set, "pr:open needle"), [2]);
    assert_eq!(numbers(&set, "pr:open added:needle"), [2]);
    assert_eq!(gaps(&set, "pr:open needle"), ["o/r#9 (it is too large)", "o/r", "o/r#3"]);
    assert_eq!(gaps(&set, "pr:open author:bob"), ["o/r"]);
    assert!(gaps(&set, "pr:2").is_empty());

    let hidden = SearchRequest { visible: Visible::Only(Arc::default()), ..request("pr:9") };
    assert_eq!(set.find(&hidden).unwrap().skipped, all(&set, "pr:9 repo:o/other").skipped);
}

#[test]
fn segments_of_pull_requests_are_merged_only_with_each_other() {
    let folder = tempfile::tempdir().unwrap();
    let set = open(folder.path());
    let source = Memory::default();
    let shard = set.shard_of(repository_id(1)).unwrap();
    let neighbours = (1..).filter(|id| set.number_of(repository_id(*id)) == shard.number());
    for (place, id) in neighbours.take(20).enumerate() {
        index(&set, &source, &info(id, &format!("o/r{id}")), &[("a.rs", SHARED.as_bytes())]);
        if place % 2 == 0 {
            shard.set_pull_requests(repository_id(id), PullRequests::default()).unwrap();
        }
        settle(&set);
    }
    while let Some(due) = shard.next_quiet_merge() {
        shard.request_quiet_merge(due);
        settle(&set);
    }
    assert_eq!(shard.stats().segments, 2);
}
