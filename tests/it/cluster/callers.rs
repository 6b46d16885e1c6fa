//! Tests of tokens and sessions while some or all nodes lack the database.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{NEVER_DEAD, PATIENT_PEERS};
use crate::access::{ADMINISTRATOR, LOCAL_PATHS, signed, token_file};
use crate::harness::{Cluster, Database, Git, POSTGRES, Request, TcpProxy, run, server};

const SEARCH: &str = "/api/v1/search?q=needle";

/// Three nodes with access control, each with its own connection to the database.
struct Nodes {
    cluster: Cluster,
    connections: Vec<TcpProxy>,
    _git: Git,
    _database: Database,
    _folder: TempDir,
}

impl Nodes {
    fn start() -> Self {
        let [.., address, _] = server(POSTGRES);
        let database = Database::new();
        let folder = tempfile::tempdir().unwrap();
        let administrator = token_file(folder.path());
        let settings = [&administrator, LOCAL_PATHS, NEVER_DEAD, PATIENT_PEERS, "cluster.shards=3"];
        let mut cluster = Cluster::prepare(folder.path().join("cluster"), 3, &settings);
        let mut connections = Vec::new();
        for node in 0..3 {
            let proxy = TcpProxy::to(address.parse().unwrap());
            cluster.set_for_restarts(&format!("database_url={}", database.behind(&proxy)));
            cluster.begin_again(node, "127.0.0.1:0");
            connections.push(proxy);
        }
        (0..3).for_each(|node| cluster.opened(node));
        let git = Git::with_files("shop", &[("a.txt", b"needle\n")]);
        cluster.wait_until("indexed", || {
            let mut add = cluster.client(0, &["repo", "add", &git.url(), "--wait"]);
            run(add.env("AETERNA_TOKEN", ADMINISTRATOR)).code == 0
        });
        let nodes = Self { cluster, connections, _git: git, _database: database, _folder: folder };
        for node in 0..3 {
            nodes.cluster.wait_until("green", || {
                let status = signed("GET", "/api/v1/cluster", ADMINISTRATOR);
                status.send(nodes.cluster.nodes[node].http).json()["status"] == "green"
            });
        }
        nodes
    }

    /// Creates a token through the first node, and returns it with its id.
    fn token(&self, principal: &str) -> (String, String) {
        let body = json!({"description": "test", "principal": principal, "roles": ["developer"]});
        let request = signed("POST", "/api/v1/tokens", ADMINISTRATOR).json(&body);
        let created: Value = request.send(self.cluster.nodes[0].http).json();
        let token = created["secret"].as_str().unwrap_or_else(|| panic!("{created}"));
        (token.to_owned(), created["token"]["id"].as_str().unwrap().to_owned())
    }

    fn revoke(&self, id: &str) {
        let mut revoke = self.cluster.client(0, &["token", "revoke", id]);
        let revoked = run(revoke.env("AETERNA_TOKEN", ADMINISTRATOR));
        assert_eq!(revoked.code, 0, "{revoked:?}");
    }

    /// Signs in as a browser does, and returns a request for a page of results.
    fn browser(&self, token: &str) -> Request {
        let form = format!("token={token}");
        let sign_in = Request::new("POST", "/sign-in")
            .body("application/x-www-form-urlencoded", form.as_bytes());
        let reply = sign_in.send(self.cluster.nodes[0].http);
        let cookie = reply.header("set-cookie").unwrap().split(';').next().unwrap();
        Request::new("GET", "/search?q=needle").header("Cookie", cookie)
    }

    #[track_caller]
    fn wait_until_found(&self, node: usize, request: &Request) {
        self.cluster.wait_until("found", || {
            let reply = request.send(self.cluster.nodes[node].http);
            assert!([200, 503].contains(&reply.status), "{}", reply.text());
            reply.text().contains("a.txt")
        });
    }

    fn status(&self, node: usize, token: &str) -> u16 {
        signed("GET", SEARCH, token).send(self.cluster.nodes[node].http).status
    }
}

#[test]
fn unused_tokens_and_sessions_work_on_every_node_without_the_database() {
    let nodes = Nodes::start();
    let (ann, _) = nodes.token("ann");
    let (bob, _) = nodes.token("bob");
    let (revoked, id) = nodes.token("eve");
    let browser = nodes.browser(&bob);
    nodes.revoke(&id);
    let (latest, _) = nodes.token("joe");

    nodes.connections.iter().for_each(TcpProxy::cut);
    for node in 0..3 {
        nodes.wait_until_found(node, &signed("GET", SEARCH, &ann));
        nodes.wait_until_found(node, &signed("GET", SEARCH, &latest));
        nodes.wait_until_found(node, &browser);
        assert_eq!(nodes.status(node, &revoked), 503);
        let wrong_secret = format!("{}{}", &ann[..37], &bob[37..]);
        assert_eq!(nodes.status(node, &wrong_secret), 401);
    }
}

#[test]
fn a_node_without_the_database_learns_of_changes_from_the_others() {
    let nodes = Nodes::start();
    let (ann, id) = nodes.token("ann");
    nodes.wait_until_found(2, &signed("GET", SEARCH, &ann));

    nodes.connections[2].cut();
    let (bob, _) = nodes.token("bob");
    nodes.wait_until_found(2, &signed("GET", SEARCH, &bob));
    nodes.revoke(&id);
    nodes.cluster.wait_until("refused for good", || {
        let status = nodes.status(2, &ann);
        assert_ne!(status, 200);
        status == 401
    });

    // The third node's own copy still has Ann's token, and lacks Bob's.
    nodes.connections.iter().for_each(TcpProxy::cut);
    nodes.wait_until_found(2, &signed("GET", SEARCH, &bob));
    assert_eq!(nodes.status(2, &ann), 503);
}
