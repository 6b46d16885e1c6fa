use aeterna_index::search::SearchRequest;
use aeterna_repo::{DEFAULT_TENANT, EventKind, RepoManager, Repository, State};

use crate::support::{Node, Origin, add, adding, sync, wait};

fn names(repository: &Repository) -> Vec<&str> {
    repository.revisions.iter().map(|revision| revision.name.as_str()).collect()
}

fn finds(manager: &RepoManager, word: &str) -> bool {
    let request = SearchRequest::new(word, manager.visible(DEFAULT_TENANT));
    !manager.index().find(&request).unwrap().results.is_empty()
}

async fn failed_sync(manager: &RepoManager, repository: &Repository) -> Repository {
    manager.for_tenant(DEFAULT_TENANT).sync(repository.id).await.unwrap();
    wait(manager, repository.id, |one| one.state == State::Error && one.attempts > 0).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_successor_of_a_default_branch_that_is_gone_is_indexed() {
    let node = Node::new();
    let manager = node.open().await;
    let origin = Origin::with_file("a", "findme");
    let repository = add(&manager, &origin.url(), &[]).await;
    origin.git(&["branch", "master"]);
    origin.git(&["update-ref", "-d", "refs/heads/main"]);
    let repository = sync(&manager, repository.id).await;
    assert_eq!(names(&repository), ["master"]);
    assert_eq!(repository.default_branch.as_deref(), Some("master"));
    assert!(finds(&manager, "findme"));
    let events = manager.for_tenant(DEFAULT_TENANT).events(repository.id, 100).await.unwrap();
    let notice = events.iter().find(|event| event.message.contains("HEAD names"));
    assert!(notice.is_some_and(|event| event.kind == EventKind::Notice), "{events:?}");
    manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_index_stays_when_no_branch_is_selected_any_more() {
    let node = Node::new();
    let manager = node.open().await;
    let origin = Origin::with_file("a", "findme");
    origin.git(&["branch", "release/1"]);
    let repository = add(&manager, &origin.url(), &["release/1"]).await;
    origin.git(&["branch", "-m", "release/1", "release/2"]);
    let failed = failed_sync(&manager, &repository).await;
    let error = failed.last_error.clone().unwrap();
    assert!(error.contains("release/1") && error.contains("release/2"), "{error}");
    assert_eq!(failed.last_error_code.as_deref(), Some("no-branch-selected"));
    assert_eq!(names(&failed), ["release/1"]);
    let request = SearchRequest::new("findme rev:release/1", manager.visible(DEFAULT_TENANT));
    assert_eq!(manager.index().find(&request).unwrap().results.len(), 1);
    manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistyped_branch_fails_and_an_empty_repository_does_not() {
    let node = Node::new();
    let manager = node.open().await;
    let origin = Origin::with_file("a", "x");
    origin.git(&["tag", "v1.0"]);
    let mut adding = adding(&origin.url());
    adding.branches = vec!["v1.0".to_owned()];
    let id = manager.for_tenant(DEFAULT_TENANT).add(adding).await.unwrap().repository.id;
    let failed = wait(&manager, id, |one| one.state == State::Error && one.attempts > 0).await;
    let error = failed.last_error.unwrap();
    assert!(error.contains("did you mean \"tags/v1.0\"?"), "{error}");
    let empty = add(&manager, &Origin::new().url(), &["main", "tags/*"]).await;
    assert!(names(&empty).is_empty());
    manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_revision_limit_keeps_the_default_and_newest_branches() {
    let node = Node::new();
    let mut config = node.config();
    config.max_revisions = 2;
    let manager = RepoManager::open(config).await.unwrap();
    let origin = Origin::with_file("a", "x");
    for branch in ["a1", "a2", "a3"] {
        origin.git(&["branch", branch]);
    }
    // The time of this commit is later than that of all others, whatever the clock says.
    let tree = origin.git(&["rev-parse", "HEAD^{tree}"]);
    let who = "T <t@example.org> 4102444800 +0000";
    let text = format!("tree {tree}\nauthor {who}\ncommitter {who}\n\nnew\n");
    origin.write(".git/new-commit", text.as_bytes());
    let commit = origin.git(&["hash-object", "-t", "commit", "-w", ".git/new-commit"]);
    origin.git(&["update-ref", "refs/heads/z-new", &commit]);
    let repository = add(&manager, &origin.url(), &["*"]).await;
    assert_eq!(names(&repository), ["main", "z-new"]);
    manager.shutdown().await;
}
