//! Tests of the check of a URL on a connected forge before its fetch.

use std::sync::mpsc;
use std::time::{Duration, Instant};

use aeterna_repo::catalog::resolver::UrlCheck;
use aeterna_repo::catalog::{NewConnection, now};
use aeterna_repo::git::RemoteUrl;
use aeterna_repo::{DEFAULT_TENANT, RemoteAccess, RemoteCall, RemoteObserver, RepoManager};
use aeterna_testkit::server::{Response, serve};

use crate::descriptions::forge;
use crate::remote::{RUN_LAST, fake_ssh};
use crate::support::{Node, Origin, add, sync, test_git};

#[tokio::test(flavor = "multi_thread")]
async fn a_fetch_over_ssh_waits_for_the_readers_after_a_refusal_over_http() {
    let (origin, node) = (Origin::with_file("a", "text"), Node::new());
    let (mut config, mut remotes) = (node.config(), RemoteAccess::default());
    config.git.ssh_program = fake_ssh(node.data.path(), RUN_LAST);
    let (sender, calls) = mpsc::channel();
    remotes.observer = RemoteObserver::new(move |call: RemoteCall| {
        _ = sender.send((call.operation, Instant::now() - call.elapsed));
    });
    let manager = RepoManager::open_with(config, remotes).await.unwrap();
    let added = add(&manager, &format!("ssh://git@localhost{}/.git", origin.url()), &[]).await;

    // The check is not due, so no round in the background meets the refusal first.
    let (catalog, url) = (manager.catalog(), RemoteUrl::parse(&added.url, &test_git()).unwrap());
    let (checked_at, due_at) = (now(), now() + 3_600_000);
    let public = UrlCheck { moved_to: None, needs_credential: Some(false), checked_at, due_at };
    catalog.record_url_check(DEFAULT_TENANT, &url, &public).await.unwrap();
    let refusing = serve(|_| Some(Response::new(403, "no"))).unwrap();
    let connection = NewConnection { url: format!("http://{refusing}/acme"), ..forge(true) };
    catalog.connect(&connection).await.unwrap();
    sync(&manager, added.id).await;

    let check = catalog.url_check(DEFAULT_TENANT, &url).await.unwrap().unwrap();
    assert_eq!(check.needs_credential, Some(true));
    let calls = Vec::from_iter(calls.try_iter());
    let [.., ("look", asked), ("fetch", fetched)] = calls[..] else { panic!("{calls:?}") };
    assert!(fetched - asked >= Duration::from_secs(1), "{calls:?}");
    manager.shutdown().await;
}
