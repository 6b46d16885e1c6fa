//! Tests of repositories whose background work has killed their node.

use std::time::{Duration, Instant};

use aeterna_repo::{DEFAULT_TENANT, State};

use crate::shared::{SharedStorage, activate_all, search, settled};
use crate::support::{Origin, TIMEOUT, add, sync, wait};

#[tokio::test(flavor = "multi_thread")]
async fn a_new_owner_sets_a_repository_aside_and_only_a_person_resumes_it() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origins = ["needle one", "needle two"].map(|text| Origin::with_file("a.rs", text));
    let fatal = add(&a, &origins[0].url(), &[]).await.id;
    let other = add(&a, &origins[1].url(), &[]).await.id;
    settled(&a).await;
    a.shutdown().await;

    let b = shared.open("b").await;
    // The counts that kills leave behind: the other repository never failed alone.
    b.catalog().set_attempts(fatal, "last-changes", 7, 48, false).await.unwrap();
    b.catalog().set_attempts(other, "job", 1, 0, false).await.unwrap();
    activate_all(&b, 2).await;
    let aside = wait(&b, fatal, |now| now.state == State::Error).await;
    assert_eq!(
        (aside.last_error_code.as_deref(), aside.next_attempt_at),
        (Some("set-aside"), None)
    );
    assert!(aside.last_error.unwrap().contains("last changes"));
    assert_eq!(search(&b, "needle").len(), 2);
    sync(&b, other).await;

    // A webhook requests a sync in this way.
    origins[0].write("b.rs", b"needle three");
    origins[0].commit("second");
    b.for_tenant(DEFAULT_TENANT).sync(fatal).await.unwrap();
    let refused = wait(&b, fatal, |now| now.next_attempt_at.is_none()).await;
    assert_eq!(refused.last_error_code.as_deref(), Some("set-aside"));

    b.for_tenant(DEFAULT_TENANT).resume(fatal).await.unwrap();
    sync(&b, fatal).await;
    settled(&b).await;
    assert_eq!(search(&b, "needle").len(), 3);
    let deadline = Instant::now() + TIMEOUT;
    while !b.catalog().unfinished_attempts().await.unwrap().is_empty() {
        assert!(Instant::now() < deadline, "{:?}", b.catalog().unfinished_attempts().await);
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_evaluation_is_counted_before_it_starts_and_an_orderly_stop_withdraws_it() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a.rs", "needle");
    let id = add(&a, &origin.url(), &[]).await.id;
    settled(&a).await;
    a.catalog().set_attempts(id, "alerts", 1, 0, false).await.unwrap();
    a.shutdown().await;

    let b = shared.open("b").await;
    activate_all(&b, 2).await;
    let mut evaluation =
        Box::pin(b.attempt_evaluation(id, std::future::pending::<Result<(), ()>>()));
    let counted = async {
        let running = (id, "alerts".to_owned(), 2, 1);
        while !b.catalog().unfinished_attempts().await.unwrap().contains(&running) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        _ = &mut evaluation => unreachable!(),
        counted = tokio::time::timeout(TIMEOUT, counted) => counted.unwrap(),
    }
    drop(evaluation);
    b.shutdown().await;

    let c = shared.open("c").await;
    assert_eq!(c.catalog().unfinished_attempts().await.unwrap(), [(id, "alerts".to_owned(), 1, 0)]);
    c.shutdown().await;
}

/// Elsewhere, a node cannot see that it has grown.
#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn new_work_that_took_much_memory_is_not_repeated_at_once_by_the_next_owner() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origins = ["needle one", "needle two"].map(|text| Origin::with_file("a.rs", text));
    let fatal = add(&a, &origins[0].url(), &[]).await.id;
    let other = add(&a, &origins[1].url(), &[]).await.id;
    settled(&a).await;
    let counted = (fatal, "alerts".to_owned());
    let grow = async || {
        let mut memory = Vec::new();
        while !a.catalog().grown_attempts().await.unwrap().contains(&counted) {
            if memory.len() < 100 {
                memory.push(vec![1u8; 4 << 20]);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok::<_, ()>(memory)
    };
    let survived = tokio::time::timeout(TIMEOUT, a.attempt_evaluation(fatal, grow())).await;
    let _memory = survived.unwrap().unwrap();
    assert!(!a.catalog().grown_attempts().await.unwrap().contains(&counted));

    // An attempt that never ends leaves what a kill leaves.
    tokio::select! {
        biased;
        _ = a.attempt_evaluation(fatal, std::future::pending::<Result<(), ()>>()) => unreachable!(),
        grown = tokio::time::timeout(TIMEOUT, grow()) => assert!(grown.is_ok()),
    }
    a.for_tenant(DEFAULT_TENANT).resume(fatal).await.unwrap();
    assert!(a.catalog().grown_attempts().await.unwrap().contains(&counted), "it may still run");
    a.shutdown().await;

    let b = shared.open("b").await;
    assert!(b.catalog().grown_attempts().await.unwrap().is_empty(), "the stop was orderly");
    b.catalog().set_attempts(fatal, "alerts", 5, 0, true).await.unwrap();
    origins[0].write("b.rs", b"needle three");
    origins[0].commit("second");
    activate_all(&b, 2).await;
    let waiting = wait(&b, fatal, |now| now.last_error_code.as_deref() == Some("postponed")).await;
    assert!(waiting.next_attempt_at.is_some() && waiting.state != State::Error);
    sync(&b, other).await;
    assert_eq!(search(&b, "needle").len(), 2);

    b.for_tenant(DEFAULT_TENANT).resume(fatal).await.unwrap();
    sync(&b, fatal).await;
    assert_eq!(search(&b, "needle").len(), 3);
    b.shutdown().await;
}
