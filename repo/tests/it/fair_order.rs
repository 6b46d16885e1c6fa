use aeterna_repo::catalog::Catalog;
use aeterna_repo::{ManagerConfig, State};

use crate::catalog::{inserted, new};
use crate::support::{Node, Origin, ready};

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_does_not_wait_for_all_jobs_of_another() {
    let node = Node::new();
    let config = ManagerConfig { workers: 1, ..node.config() };
    let catalog = Catalog::open(&config.database, 1, 5).await.unwrap();
    let mut repositories = Vec::new();
    for (tenant, number) in [("many", 5), ("few", 2)] {
        for name in 0..number {
            let origin = Origin::with_file("a", "b");
            let mut new = new(&format!("a/{name}"), &origin.url());
            (new.tenant, new.branches) = (tenant.to_owned(), Vec::new());
            assert_eq!(new.state, State::Approved);
            repositories.push((inserted(&catalog, &new).await.repository, origin));
        }
    }
    catalog.close().await;

    let manager = aeterna_repo::RepoManager::open(config).await.unwrap();
    let mut indexed = Vec::new();
    for (repository, _) in &repositories {
        let repository = ready(&manager, repository.id).await;
        indexed.push((repository.indexed_at.unwrap(), repository.tenant));
    }
    indexed.sort();
    let order: Vec<&str> = indexed.iter().map(|(_, tenant)| tenant.as_str()).collect();
    assert_eq!(order, ["many", "few", "many", "few", "many", "many", "many"]);
    manager.shutdown().await;
}
