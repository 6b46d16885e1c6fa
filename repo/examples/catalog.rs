//! Measures the catalog with many repositories. `DATABASE_URL` must name an empty PostgreSQL database.
//!
//! Prints a line of JSON for each operation and for the server's startup; `cargo xtask bench catalog` turns the lines
//! into a table.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a program for measurements")]

use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_repo::catalog::Catalog;
use aeterna_repo::{DEFAULT_TENANT, DatabaseUrl, ListFilter, ManagerConfig, RepoManager, State};
use sqlx::postgres::PgPool;
use tempfile::TempDir;
use uuid::Uuid;

const REPOSITORIES: i64 = 1_000_000;
const TIMES: u128 = 300;
const LIMIT: u32 = 100;

#[tokio::main]
async fn main() {
    let url = std::env::var("DATABASE_URL").expect("DATABASE_URL names a PostgreSQL database");
    let catalog = Catalog::open(&DatabaseUrl::new(&url), 4, 500).await.unwrap();
    fill(&url).await;
    let filter = |name: Option<String>, state, after: Option<String>| ListFilter {
        tenant: DEFAULT_TENANT.to_owned(),
        name,
        state,
        after,
        limit: LIMIT,
    };
    let somewhere = |time: u128| time * 7_919 % REPOSITORIES as u128;
    let id = |time| RepositoryId(Uuid::from_u128(somewhere(time) + 1));
    let list = async |filter: ListFilter, found: usize| {
        assert_eq!(catalog.list(&filter).await.unwrap().len(), found, "{filter:?}");
    };
    measure("first page of all repositories", async |_| list(filter(None, None, None), 100).await)
        .await;
    measure("a later page", async |time| {
        let after = format!("org{:03}/repository-{:07}", somewhere(time) % 990, 0);
        list(filter(None, None, Some(after)), 100).await;
    })
    .await;
    measure("repositories by part of a name", async |time| {
        list(filter(Some(format!("Y-{:07}", somewhere(time))), None, None), 1).await;
    })
    .await;
    measure("repositories in a rare state", async |_| {
        list(filter(None, Some(State::Error), None), 100).await;
    })
    .await;
    measure("one repository", async |time| {
        assert!(catalog.record(id(time)).await.unwrap().is_some());
    })
    .await;
    measure("one change of state", async |time| {
        catalog.set_state(id(time), State::Cloning).await.unwrap();
    })
    .await;
    measure("count of planned jobs", async |_| {
        assert_eq!(catalog.count_jobs().await.unwrap(), 0);
    })
    .await;
    catalog.close().await;
    start(&url).await;
}

/// Starts a server. The repositories are archived, so that it has nothing to fetch.
async fn start(url: &str) {
    let pool = PgPool::connect(url).await.unwrap();
    for statement in ["UPDATE codesearch_repositories SET state = 'archived'", "VACUUM ANALYZE"] {
        sqlx::query(statement).execute(&pool).await.unwrap();
    }
    pool.close().await;
    let folder = TempDir::new().unwrap();
    let database = DatabaseUrl::new(url);
    let config = ManagerConfig { database, ..ManagerConfig::new(folder.path()) };
    let started = Instant::now();
    let manager = RepoManager::open(config).await.unwrap();
    let seconds = started.elapsed().as_secs_f64();
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let most = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    let kilobytes: u64 = most.trim().trim_end_matches(" kB").parse().unwrap();
    println!("{{\"startSeconds\":{seconds:.1},\"megabytes\":{}}}", kilobytes / 1024);
    manager.shutdown().await;
}

async fn fill(url: &str) {
    let pool = PgPool::connect(url).await.unwrap();
    for statement in [
        "INSERT INTO codesearch_repositories \
         (id, tenant, name, url, url_key, branches, state, default_branch, created_at, updated_at, indexed_at) \
         SELECT CAST(LPAD(TO_HEX(n + 1), 32, '0') AS UUID), 'default', \
          'org' || LPAD(CAST(n % 1000 AS TEXT), 3, '0') || '/repository-' || LPAD(CAST(n AS TEXT), 7, '0'), \
          'https://example.com/' || n, 'https://example.com/' || n, '[]', \
          CASE WHEN n % 10000 = 0 THEN 'error' ELSE 'ready' END, 'main', 0, 0, 0 \
         FROM GENERATE_SERIES(CAST(0 AS BIGINT), $1 - 1) n",
        "INSERT INTO codesearch_revisions (repository_id, name, commit_id) \
         SELECT CAST(LPAD(TO_HEX(n + 1), 32, '0') AS UUID), 'main', REPEAT('0', 40) \
         FROM GENERATE_SERIES(CAST(0 AS BIGINT), $1 - 1) n",
    ] {
        sqlx::query(statement).bind(REPOSITORIES).execute(&pool).await.unwrap();
    }
    // Update the planner's statistics without waiting for autovacuum.
    sqlx::query("VACUUM ANALYZE").execute(&pool).await.unwrap();
    pool.close().await;
}

async fn measure(what: &str, work: impl AsyncFn(u128)) {
    let mut times = Vec::new();
    for time in 0..TIMES {
        let started = Instant::now();
        work(time).await;
        times.push(started.elapsed());
    }
    times.sort();
    let ms = |place: usize| Duration::as_secs_f64(&times[place]) * 1e3;
    let (p50, p95) = (ms(times.len() / 2), ms(times.len() * 95 / 100));
    println!("{{\"what\":\"{what}\",\"p50Ms\":{p50:.3},\"p95Ms\":{p95:.3}}}");
}
