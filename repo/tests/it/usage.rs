use aeterna_access::Actor;
use aeterna_repo::catalog::{Catalog, UsageCounts};
use aeterna_repo::{DEFAULT_TENANT, Repository};
use time::OffsetDateTime;

use crate::support::{Node, Origin, add};

#[tokio::test(flavor = "multi_thread")]
async fn usage_of_hidden_repositories_is_not_shown() {
    let node = Node::new();
    let manager = node.open().await;
    let origins = ["open", "secret", "removed"].map(|text| Origin::with_file("a", text));
    let mut ids = Vec::new();
    for origin in &origins {
        ids.push(add(&manager, &origin.url(), &[]).await.id);
    }
    let today = OffsetDateTime::now_utc().unix_timestamp() / 86_400;
    let of =
        |id, searches, reads| ((DEFAULT_TENANT.to_owned(), id), UsageCounts { searches, reads });
    let each = ids.iter().map(|id| of(Some(*id), 1, 2));
    let counts: Vec<_> = each.chain([of(None, 5, 6)]).collect();
    manager.catalog().add_usage(today, &counts).await.unwrap();
    manager.for_tenant(DEFAULT_TENANT).remove(ids[2]).await.unwrap();

    let caller = Actor::local();
    let repositories = manager.for_caller(&caller);
    let may_find = |one: &Repository| one.id == ids[0];
    let (days, used) = repositories.usage(None, 2, 10, Some(&may_find)).await.unwrap();
    let of_days =
        |days: Vec<(_, UsageCounts)>| days.into_iter().map(|(_, used)| used).collect::<Vec<_>>();
    assert_eq!(of_days(days), [UsageCounts { searches: 5, reads: 2 }]);
    assert_eq!(used.iter().map(|one| one.id).collect::<Vec<_>>(), ids[..1]);

    let one = async |id: usize| {
        let what = ids[id].to_string();
        repositories.usage(Some(&what), 2, 10, Some(&may_find)).await.map(|(days, _)| days)
    };
    assert_eq!(of_days(one(0).await.unwrap()), [UsageCounts { searches: 1, reads: 2 }]);
    assert_eq!(one(1).await.unwrap_err().code(), "repository-not-found");

    let (days, used) = repositories.usage(None, 2, 10, None).await.unwrap();
    assert_eq!((of_days(days), used.len()), (vec![UsageCounts { searches: 5, reads: 6 }], 3));
    manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_stores_the_counts_of_repositories_with_results() {
    let node = Node::new();
    let manager = node.open().await;
    let origins = ["needle", "hay"].map(|text| Origin::with_file("a", text));
    let matching = add(&manager, &origins[0].url(), &[]).await.id;
    add(&manager, &origins[1].url(), &[]).await;
    manager.count_found(DEFAULT_TENANT, matching);
    manager.shutdown().await;

    let catalog = Catalog::open(&node.config().database, 4, 5).await.unwrap();
    let usage = catalog.repository_usage(DEFAULT_TENANT, 2, 10).await.unwrap();
    let searches: Vec<_> = usage.iter().map(|one| (one.id, one.used.searches)).collect();
    assert_eq!(searches, [(matching, 1)]);
}
