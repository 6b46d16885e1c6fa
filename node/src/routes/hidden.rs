//! Tests that hidden repositories leave no trace: responses equal those of a server without them.

#![expect(clippy::disallowed_methods, reason = "the tests prepare servers without a caller")]

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use aeterna_access::{Action, Actor, SignInMethod};
use aeterna_index::RepositoryId;
use aeterna_node_config::Config;
use aeterna_node_http::access::resource_of;
use aeterna_node_search::state::SearchState;
use aeterna_repo::{NewUrl, Readiness, State};
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Request, header};
use axum::response::Response;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};
use tempfile::TempDir;
use tower::ServiceExt;
use uuid::Uuid;

use super::Components;
use super::tests::open;

const ADMINISTRATOR: &str = "0123456789abcdef0123456789abcdef";
const PATIENCE: Duration = Duration::from_secs(60);
const TENANTS: [&str; 2] = ["default", "umbrella"];
const GROUPS: [&str; 2] = ["payments", "search"];

/// Repositories with their files. There are eight, because eight segments trigger a merge.
const REPOSITORIES: [(&str, &[(&str, &str)]); 8] = [
    ("payments/api", &[("src/pay.rs", "pub fn needle() {}\n// alpha\n"), ("a.md", "alpha\n")]),
    ("payments/web", &[("app.ts", "export function needle() { return 1 }\n"), ("b.md", "beta\n")]),
    ("search/api", &[("main.go", "package main\n\nfunc needle() {}\n"), ("a.md", "alpha\n")]),
    ("search/web", &[("app.ts", "const alpha = needle\n"), ("c.sql", "SELECT gamma\n")]),
    // A text file with the same content as `run.py` below, whose definitions are indexed.
    ("search/texts", &[("needle.txt", "def needle():\n    gamma = 1\n")]),
    ("tools/api", &[("run.py", "def needle():\n    gamma = 1\n"), ("b.md", "beta needle\n")]),
    ("tools/new", &[("d.md", "delta and gamma\n")]),
    ("tools/old", &[("run.py", "needle = 'alpha'\n"), ("only.rb", "def delta; end\n")]),
];
/// Files whose git objects are missing from their repository, but present in other repositories.
const LACKING: (&str, &[(&str, &str)]) = (
    "search/texts",
    &[
        ("lacks.rb", "def delta; end\n"),
        ("lacks.md", "beta\n"),
        ("lacks.go", "package main\n\nfunc needle() {}\n"),
    ],
);
const CONDITIONS: [&str; 7] = [
    r#"resource.owner == "payments""#,
    r#"resource.name == "search/api""#,
    r#"resource.name like "*/web""#,
    r#"resource.name like "tools/*""#,
    "principal.groups.contains(resource.owner)",
    r#"["payments/web", "tools/old"].contains(resource.name)"#,
    r#"principal in Aeterna::Group::"search""#,
];
const QUERIES: [&str; 18] = [
    "needle",
    "alpha",
    "gamma+count:all",
    "delta",
    "nowhere",
    "needle+-alpha",
    "sym:needle",
    "/ne+dle/",
    "file:a.md",
    "lang:python",
    "lang:typescript+needle",
    "repo:payments+needle",
    "repo:tools/old+delta",
    "repo:search/api+type:path+main",
    "repo:absent+needle",
    "rev:main+beta",
    "type:repo+api",
    "type:repo+count:all",
];
const PARAMETERS: [&str; 6] =
    ["", "&facets=true", "&pageSize=1", "&requireComplete=true", "&chunks=false", "&explain=true"];

#[derive(Clone, Debug)]
struct Case {
    /// The tenant of each repository, as a number.
    tenants: Vec<usize>,
    groups: Vec<&'static str>,
    forbidden: String,
    targets: Vec<String>,
}

fn case() -> impl Strategy<Value = Case> {
    let tenants =
        prop::collection::vec(prop_oneof![4 => Just(0_usize), 1 => Just(1)], REPOSITORIES.len());
    let condition =
        select(&CONDITIONS[..]).prop_map(str::to_owned).prop_recursive(2, 4, 2, |inner| {
            prop_oneof![
                inner.clone().prop_map(|one| format!("!({one})")),
                (inner.clone(), inner.clone()).prop_map(|(one, two)| format!("({one} && {two})")),
                (inner.clone(), inner).prop_map(|(one, two)| format!("({one} || {two})")),
            ]
        });
    let search =
        (select(vec!["search", "search/stream"]), select(&QUERIES[..]), select(&PARAMETERS[..]))
            .prop_map(|(route, query, parameters)| format!("{route}?q={query}{parameters}"));
    let name = select(&REPOSITORIES[..]).prop_map(|(name, _)| name.replace('/', "%2F"));
    let below = select(vec!["", "/events", "/not-indexed", "/tree", "/file?path=a.md"]);
    let repository = (name, below).prop_map(|(name, below)| format!("repos/{name}{below}"));
    let list = select(vec!["repos", "repos?limit=1", "repos?name=api", "repos?state=ready"]);
    let target = prop_oneof![6 => search, 2 => repository, 1 => list.prop_map(str::to_owned)];
    let groups = subsequence(&GROUPS[..], 0..=GROUPS.len());
    (tenants, groups, condition, prop::collection::vec(target, 40)).prop_map(
        |(tenants, groups, forbidden, targets)| Case { tenants, groups, forbidden, targets },
    )
}

fn git(folder: &Path, arguments: &[&str]) -> String {
    let run = Command::new("git")
        .args(["-c", "user.name=A", "-c", "user.email=a@example.org"])
        .args(arguments)
        .current_dir(folder)
        .envs([("GIT_CONFIG_GLOBAL", "/dev/null"), ("GIT_CONFIG_NOSYSTEM", "1")])
        .output()
        .unwrap();
    assert!(run.status.success(), "{run:?}");
    String::from_utf8(run.stdout).unwrap().trim().to_owned()
}

fn create_repositories(folder: &Path) {
    for (name, files) in REPOSITORIES {
        let folder = folder.join(name);
        std::fs::create_dir_all(folder.join("src")).unwrap();
        git(&folder, &["init", "-q", "-b", "main"]);
        files.iter().for_each(|(path, text)| std::fs::write(folder.join(path), text).unwrap());
        git(&folder, &["add", "-A"]);
        if name == LACKING.0 {
            for (path, text) in LACKING.1 {
                let file = folder.with_extension("text");
                std::fs::write(&file, text).unwrap();
                let id = git(&folder, &["hash-object", file.to_str().unwrap()]);
                git(
                    &folder,
                    &["update-index", "--add", "--cacheinfo", &format!("100644,{id},{path}")],
                );
            }
        }
        let tree = git(&folder, &["write-tree", "--missing-ok"]);
        let commit = git(&folder, &["commit-tree", "-m", "first", &tree]);
        git(&folder, &["update-ref", "refs/heads/main", &commit]);
    }
}

async fn ask(router: &Router, method: &str, target: &str, token: &str, body: Value) -> Response {
    let request = Request::builder()
        .method(method)
        .uri(target)
        .header(header::AUTHORIZATION, format!("Bearer {token}"))
        .header(header::CONTENT_TYPE, "application/json")
        .header("x-request-id", "test")
        .body(if body.is_null() { Body::empty() } else { Body::from(body.to_string()) });
    router.clone().oneshot(request.unwrap()).await.unwrap()
}

async fn text(response: Response) -> String {
    let body = to_bytes(response.into_body(), 1 << 24).await.unwrap();
    String::from_utf8(body.to_vec()).unwrap()
}

/// Returns the status and body without times and progress, which differ between requests.
async fn answer(router: &Router, target: &str, token: &str) -> String {
    let response = ask(router, "GET", &format!("/api/v1/{target}"), token, Value::Null).await;
    let status = response.status();
    let body = text(response).await;
    let events = body.split("\n\n").filter(|event| !event.starts_with("event: progress"));
    let comparable = |line: &str| {
        let (name, data) = match line.split_once("data: ") {
            Some(("", data)) => ("data: ", data),
            _ => ("", line),
        };
        match serde_json::from_str::<Value>(data) {
            Ok(mut value) => {
                forget_times(&mut value);
                format!("{name}{value}\n")
            }
            Err(_) => format!("{line}\n"),
        }
    };
    let lines: String = events.flat_map(str::lines).map(comparable).collect();
    format!("{status}\n{lines}")
}

fn forget_times(value: &mut Value) {
    match value {
        Value::Array(list) => list.iter_mut().for_each(forget_times),
        Value::Object(fields) => {
            for (name, value) in fields {
                match name.as_str() {
                    "durationMs" | "indexedAt" => *value = Value::Null,
                    // A cursor encodes the state of the index, which differs between servers.
                    "nextCursor" if !value.is_null() => *value = "one".into(),
                    _ => forget_times(value),
                }
            }
        }
        _ => {}
    }
}

struct Server {
    state: Arc<SearchState>,
    router: Router,
    token: String,
    _data: TempDir,
}

impl Server {
    /// Starts a server with the repositories at these indexes of `REPOSITORIES`.
    async fn start(case: &Case, folder: &Path, numbers: &[usize]) -> Self {
        let data = tempfile::tempdir().unwrap();
        let file = data.path().join("administrator-token");
        std::fs::write(&file, ADMINISTRATOR).unwrap();
        let mut config = Config { data: data.path().to_owned(), ..Config::default() };
        config.administrator_token_file.0 = Some(file.display().to_string());
        let state = open(config).await;
        let router = Components::new(Arc::clone(&state)).router();
        add_repositories(&state, folder, case, numbers).await;

        let policies = format!(
            "{}\nforbid (principal, action, resource is CodeSearch::Repository) when {{ {} }};",
            aeterna_access::policy::DEFAULT_POLICIES,
            case.forbidden
        );
        let change = json!({"documents": {"all.cedar": policies}});
        let changed = ask(&router, "PUT", "/api/v1/policies", ADMINISTRATOR, change).await;
        assert_eq!(changed.status(), 200, "{}", text(changed).await);
        let new = json!({"description": "", "principal": "ann", "roles": ["developer"], "groups": case.groups});
        let created = ask(&router, "POST", "/api/v1/tokens", ADMINISTRATOR, new).await;
        let created: Value = serde_json::from_str(&text(created).await).unwrap();
        let token = created["secret"].as_str().unwrap().to_owned();
        Self { state, router, token, _data: data }
    }

    async fn answer(&self, target: &str) -> String {
        answer(&self.router, target, &self.token).await
    }
}

/// Returns repository ids that are the same on each server, and all in one shard.
fn ids(state: &SearchState) -> Vec<RepositoryId> {
    let ids = (1..).map(|number| RepositoryId(Uuid::from_u128(number)));
    let is_in_first = |id: &RepositoryId| state.manager.index().number_of(*id) == 0;
    ids.filter(is_in_first).take(REPOSITORIES.len()).collect()
}

/// Adds repositories, and waits until they are fully indexed and merged into one segment.
async fn add_repositories(state: &SearchState, folder: &Path, case: &Case, numbers: &[usize]) {
    let ids = ids(state);
    for number in numbers {
        let (name, _) = REPOSITORIES[*number];
        let new = NewUrl {
            url: folder.join(name).display().to_string(),
            name: Some(name.to_owned()),
            branches: Vec::new(),
        };
        let operations = state.manager.for_tenant(TENANTS[case.tenants[*number]]);
        operations.add_as(ids[*number], new, |_| true).await.unwrap();
    }
    for number in numbers {
        let operations = state.manager.for_tenant(TENANTS[case.tenants[*number]]);
        let mut changes = operations.watch(ids[*number]).await.unwrap();
        let is_ready = |repository: &aeterna_repo::Repository| {
            assert_ne!(repository.state, State::Error, "{:?}", repository.last_error);
            let searchable = [repository.symbols, repository.last_changes];
            repository.state == State::Ready && searchable == [Readiness::Ready; 2]
        };
        tokio::time::timeout(PATIENCE, changes.wait_for(is_ready)).await.unwrap().unwrap();
    }
    let is_merged = async || {
        let shard = state.manager.index().shard_of(ids[0]).unwrap();
        while numbers.len() == REPOSITORIES.len() && shard.stats().segments > 1 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(PATIENCE, is_merged()).await.unwrap();
}

async fn check(case: &Case, repositories: &Path) {
    let all: Vec<usize> = (0..REPOSITORIES.len()).collect();
    let server = Server::start(case, repositories, &all).await;
    let mut with_hidden = Vec::new();
    for target in &case.targets {
        with_hidden.push(server.answer(target).await);
    }
    let ann = Actor::local()
        .with_principal("ann")
        .with_roles(["developer".to_owned()].into())
        .with_groups(case.groups.iter().map(|group| (*group).to_owned()).collect())
        .with_sign_in(SignInMethod::OpenId);
    let Server { state, .. } = &server;
    let ids = ids(state);
    let mut visible: Vec<usize> = Vec::new();
    for record in state.manager.catalog().all_records().await.unwrap() {
        let repository = record.repository;
        if state.access.allows(&ann, Action::SearchRepository, &resource_of(&repository)) {
            visible.extend(all.iter().filter(|number| ids[**number] == repository.id));
        } else {
            state.manager.for_tenant(&repository.tenant).remove(repository.id).await.unwrap();
        }
    }
    // Removed documents stay in a segment until it is merged. Compare with a server that never had
    // them.
    let other = Server::start(case, repositories, &visible).await;
    for (target, with_hidden) in case.targets.iter().zip(with_hidden) {
        assert_eq!(with_hidden, server.answer(target).await, "{target}");
        // Only plain searches are comparable across servers: other responses contain times or the amount of data read.
        if target.starts_with("search") && !target.contains("explain") {
            assert_eq!(with_hidden, other.answer(target).await, "{target}, on another server");
        }
    }
    state.manager.shutdown().await;
    other.state.manager.shutdown().await;
}

#[test]
fn answers_are_those_of_a_server_without_the_hidden_repositories() {
    let repositories = tempfile::tempdir().unwrap();
    create_repositories(repositories.path());
    // Few cases, because each case starts a server.
    let config = ProptestConfig { cases: 4, max_shrink_iters: 0, ..ProptestConfig::default() };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let checked = TestRunner::new(config).run(&case(), |case| {
        runtime.block_on(check(&case, repositories.path()));
        Ok(())
    });
    checked.unwrap();
}
