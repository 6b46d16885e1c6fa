//! Tests of a cluster whose PostgreSQL server allows too few connections.

use super::{NEVER_DEAD, found, repositories};
use crate::harness::{Cluster, Database, POSTGRES, server};

#[test]
fn a_node_works_with_one_connection_and_the_status_asks_for_more() {
    let database = Database::new();
    let mut session = database.session();
    let id = session
        .run("SELECT CAST(oid AS BIGINT) FROM pg_database WHERE datname = current_database()")[0];
    let name = format!("limited_{id}");
    // The limits do not apply to superusers.
    session.execute(format!(
        "CREATE ROLE {name} LOGIN PASSWORD 'limited' CONNECTION LIMIT 1; GRANT ALL ON SCHEMA public TO {name}"
    ));
    let [user, password, ..] = server(POSTGRES);
    let url =
        database.url().replace(&format!("//{user}:{password}@"), &format!("//{name}:limited@"));
    let cluster = Cluster::start(1, &[NEVER_DEAD, &format!("database_url={url}")]);
    cluster.settled(0, 1);

    // While one background task waits for the lock, the others ask for a second connection.
    let repositories = repositories(2);
    cluster.add(0, &repositories[0].url());
    session.execute("BEGIN; LOCK TABLE codesearch_repositories".to_owned());
    cluster.wait_until("short of connections", || {
        let status = cluster.get(0, "/api/v1/cluster").json();
        status["status"] == "yellow"
            && status["reasons"].to_string().contains("refuses further connections")
    });
    session.execute("COMMIT".to_owned());
    cluster.add(0, &repositories[1].url());
    assert_eq!(found(&cluster.search(0, "haystack count:all", "").json()).len(), 2);
}
