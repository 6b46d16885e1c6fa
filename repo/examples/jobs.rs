//! Measures how fairly tenants share the workers when many jobs are due. `DATABASE_URL` must name an empty PostgreSQL
//! database.
//!
//! Prints a line of JSON, which `cargo xtask bench catalog` turns into a table. The jobs are removals, because indexing
//! jobs would take hours.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a program for measurements")]

use std::time::{Duration, Instant};

use aeterna_index::search::Visible;
use aeterna_repo::{DatabaseUrl, ManagerConfig, RepoManager};
use sqlx::postgres::PgPool;
use tempfile::TempDir;

/// Tenants with their numbers of jobs; the last one has the fewest.
const TENANTS: [(&str, usize); 3] = [("large", 6_600), ("medium", 3_300), ("small", 100)];
const WORKERS: usize = 4;
const LOOK_EVERY: Duration = Duration::from_millis(2);

#[tokio::main]
async fn main() {
    let url = std::env::var("DATABASE_URL").expect("DATABASE_URL names a PostgreSQL database");
    let database = DatabaseUrl::new(&url);
    aeterna_repo::catalog::Catalog::open(&database, 1, 500).await.unwrap().close().await;
    fill(&url).await;
    let folder = TempDir::new().unwrap();
    let config = ManagerConfig { database, workers: WORKERS, ..ManagerConfig::new(folder.path()) };
    let manager = RepoManager::open(config).await.unwrap();
    // Searches see a repository until its job starts.
    let waiting = |tenant| match manager.visible(tenant) {
        Visible::Only(ids) => ids.len(),
        Visible::All => unreachable!("a tenant sees its own"),
    };
    let (started, mut most) = (Instant::now(), 0);
    // When the smallest tenant's last job started, and how many jobs had started then.
    let mut last = None;
    let jobs: usize = TENANTS.iter().map(|(_, jobs)| jobs).sum();
    let (smallest, small) = TENANTS[TENANTS.len() - 1];
    loop {
        let waiting_now: usize = TENANTS.iter().map(|(tenant, _)| waiting(tenant)).sum();
        if last.is_none() && waiting(smallest) == 0 {
            last = Some((started.elapsed().as_secs_f64(), jobs - waiting_now));
        }
        if waiting_now == 0 {
            break;
        }
        most = most.max(manager.health().await.running);
        tokio::time::sleep(LOOK_EVERY).await;
    }
    let seconds = started.elapsed().as_secs_f64();
    let (small_seconds, within) = last.unwrap();
    println!(
        "{{\"jobs\":{jobs},\"tenants\":{},\"seconds\":{seconds:.1},\"small\":{small},\"smallSeconds\":{small_seconds:.1},\
         \"within\":{within},\"workers\":{WORKERS},\"most\":{most}}}",
        TENANTS.len()
    );
    manager.shutdown().await;
}

/// Inserts repositories that each have a due removal job.
async fn fill(url: &str) {
    let pool = PgPool::connect(url).await.unwrap();
    for (tenant, jobs) in TENANTS {
        sqlx::query(
            "WITH added AS (INSERT INTO codesearch_repositories \
             (id, tenant, name, url, url_key, branches, state, created_at, updated_at) \
             SELECT GEN_RANDOM_UUID(), $1, 'a/' || n, 'https://example.com/' || n, 'https://example.com/' || n, \
              '[]', 'ready', 0, 0 FROM GENERATE_SERIES(1, $2) n RETURNING id) \
             INSERT INTO codesearch_jobs (repository_id, kind, request, requested_at, next_attempt_at) \
             SELECT id, 'remove', 1, 0, 0 FROM added",
        )
        .bind(tenant)
        .bind(i64::try_from(jobs).unwrap())
        .execute(&pool)
        .await
        .unwrap();
    }
    sqlx::query("VACUUM ANALYZE").execute(&pool).await.unwrap();
    pool.close().await;
}
