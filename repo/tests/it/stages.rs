use aeterna_repo::catalog::Catalog;
use aeterna_repo::{DEFAULT_TENANT, ListFilter, Stage, State};

use crate::catalog::Databases;
use crate::paging::execute;

/// States that an archived repository can have, by phase of the archive and whether it is cleared.
const ARCHIVES: [(&str, bool, &[State]); 5] = [
    ("archiving", false, &[State::Cloning, State::Indexing, State::Ready, State::Error]),
    ("archived", false, &[State::Archived]),
    ("archived", true, &[State::Archived]),
    ("restoring", true, &[State::Approved, State::Cloning, State::Indexing, State::Error]),
    ("restored", true, &[State::Cloning, State::Ready, State::Error]),
];

fn row(name: &str, state: State) -> String {
    format!(
        "INSERT INTO codesearch_repositories \
         (id, tenant, name, url, url_key, branches, state, created_at, updated_at) \
         VALUES (RANDOM_ID(), '{DEFAULT_TENANT}', '{name}', '{name}', '{name}', '[]', \
          '{}', 0, 0)",
        state.as_str()
    )
}

#[tokio::test]
async fn listing_by_stage_agrees_with_each_repositorys_stage() {
    for database in &Databases::new().await.urls {
        let catalog = Catalog::open(database, 1, 5).await.unwrap();
        for state in State::ALL {
            execute(database, &row(&format!("new/{}", state.as_str()), state)).await;
        }
        for (phase, cleared, states) in ARCHIVES {
            for state in states {
                let name = format!("{phase}-{cleared}/{}", state.as_str());
                execute(database, &row(&name, *state)).await;
                let archive = format!(
                    "INSERT INTO codesearch_archives (repository_id, phase, changed_at, cleared) \
                     SELECT id, '{phase}', 0, {cleared} FROM codesearch_repositories \
                     WHERE name = '{name}'"
                );
                execute(database, &archive).await;
            }
        }

        let filter = ListFilter {
            tenant: DEFAULT_TENANT.to_owned(),
            name: None,
            state: None,
            stage: None,
            after: None,
            limit: 100,
        };
        let all = catalog.list(&filter).await.unwrap();
        let ids: Vec<_> = all.iter().map(|record| record.repository.id).collect();
        let archive_statuses = catalog.archive_statuses(&ids).await.unwrap();
        let mut listed = 0;
        // Repositories that are being removed are in no list.
        for stage in Stage::ALL.into_iter().filter(|stage| *stage != Stage::Removing) {
            let shown = all.iter().map(|record| &record.repository).filter(|repository| {
                let keeping = archive_statuses.get(&repository.id).cloned().unwrap_or_default();
                keeping.stage(repository.state) == stage
            });
            let shown: Vec<_> = shown.map(|repository| &*repository.name).collect();
            let filter = ListFilter { stage: Some(stage), ..filter.clone() };
            let found = catalog.list(&filter).await.unwrap();
            let found: Vec<_> = found.iter().map(|record| &*record.repository.name).collect();
            assert_eq!(found, shown, "{stage:?}");
            listed += found.len();
        }
        assert_eq!(listed, all.len());
    }
}

#[tokio::test]
async fn a_later_request_outranks_the_archiving_of_a_history() {
    for database in &Databases::new().await.urls {
        let catalog = Catalog::open(database, 1, 5).await.unwrap();
        execute(database, &row("a/b", State::Ready)).await;
        execute(database, "UPDATE codesearch_repositories SET indexed_at = 1").await;
        let id = catalog.find_named(DEFAULT_TENANT, "a/b").await.unwrap().unwrap().repository.id;
        let keeps_text = async || catalog.archive(id).await.unwrap().unwrap().keeps_text();
        assert!(catalog.active_alert_queries(DEFAULT_TENANT).await.unwrap().is_empty());
        assert!(catalog.request_history_archive(id).await.unwrap());
        assert!(!catalog.request_history_archive(id).await.unwrap());
        let job = catalog.job(id).await.unwrap().unwrap();
        assert!(catalog.archives_history(&job).await.unwrap());
        assert!(catalog.set_history_archived(id, "key", 1).await.unwrap());
        assert!(keeps_text().await);
        catalog.set_history_restored(id, "key").await.unwrap();
        assert!(!keeps_text().await);

        catalog.request_archive(id, None, "requested").await.unwrap();
        assert!(!catalog.archives_history(&job).await.unwrap());
        assert!(!catalog.set_history_archived(id, "key", 1).await.unwrap());
    }
}
