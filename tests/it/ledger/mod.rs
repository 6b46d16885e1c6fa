//! Tests that each selected repository is searched or accounted for, whatever its state and the type of the search.

mod interfaces;
mod rows;
mod stale;

use serde_json::{Value, json};

use self::rows::{Condition, Search};
use crate::access::{ADMINISTRATOR, signed, token_file};
use crate::credentials::PLAIN;
use crate::forges::{Forge, soon, succeeded};
use crate::harness::{Cluster, Database, Git, Reply, escape, run};
use crate::pull_requests::fake_pull_request;

const TIME: &str = "2026-01-02T03:04:05Z";
const SETTINGS: [&str; 8] = [
    PLAIN,
    "git.allow_private_addresses=true",
    // The held fetches must wait until the test ends. A second attempt would succeed.
    "git.stall_timeout_seconds=3600",
    "cluster.shards=6",
    "cluster.part_bytes=10000",
    "indexing.workers=4",
    "search.stale_after_seconds=1",
    "access.principal_requests_per_second=0",
];

impl Search {
    /// Every repository has a match.
    fn query(self) -> &'static str {
        match self {
            Self::File => "type:file needle",
            Self::Path => "type:path needle",
            Self::Repo => "type:repo needle",
            Self::Symbol => "type:symbol needle",
            Self::Commit => "type:commit needle",
            Self::Diff => "type:diff needle",
            Self::Dependency => "type:dependency needle",
            Self::Issue => "type:issue needle",
            Self::Pr => "type:pr needle",
            Self::Wiki => "type:wiki needle",
            Self::Any => "type:any needle",
            Self::OpenFiles => "pr:open needle",
            Self::OpenChanges => "pr:open added:needle",
            Self::Structure => "in:code lang:python needle",
            Self::Owner => "file:has.owner(@team) needle",
            Self::Author => "updated:>2000-01-01 needle",
            Self::Past => "rev:main~1 needle",
            Self::Predicate => "repo:has.file(path:CODEOWNERS) needle",
        }
    }
}

impl Condition {
    fn owner(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    fn name(self) -> String {
        format!("{}/app", self.owner())
    }

    /// Returns whether the search finds the match before the repository is brought into its condition.
    fn is_found_at_first(self, search: Search) -> bool {
        let is_of_open = matches!(search, Search::OpenFiles | Search::OpenChanges);
        match self {
            Self::Queued | Self::Failed => false,
            Self::WithoutOptions => {
                !is_of_open && !matches!(search, Search::Issue | Search::Pr | Search::Wiki)
            }
            Self::Withheld => !is_of_open,
            Self::InParts => search != Search::Owner,
            Self::Ready | Self::Stale | Self::Disconnected | Self::Archived | Self::Restoring => {
                true
            }
        }
    }
}

/// Returns a forge with one repository, and its wiki.
fn forge_for(condition: Condition) -> (Forge, Git) {
    let forge = Forge::start();
    let owner = condition.owner();
    let name = condition.name();
    let Forge { git, host } = &forge;
    host.change_account("");
    host.set_answer(&format!("/api/v1/users/{owner}"), Some(json!({"id": 7, "login": owner})));
    let wiki = Git::with_files("wiki", &[("Home.md", b"needle\n")]);
    std::os::unix::fs::symlink(wiki.path().join(".git"), git.path().join(".wiki.git")).unwrap();
    git.write(".git/info/exclude", b".wiki.git\n");
    git.write("needle.py", format!("def needle(): return '{owner}'\n").as_bytes());
    git.write("requirements.txt", b"needle==1.0\n");
    git.write("CODEOWNERS", b"* @team\n");
    if condition == Condition::InParts {
        for number in 0..12 {
            git.write(
                &format!("{number}.txt"),
                format!("{number}\n{}", "hay\n".repeat(500)).as_bytes(),
            );
        }
    }
    git.commit("needle");
    git.write("later.txt", b"hay\n");
    git.commit("later");
    forge.add_branch("fix", "needle");
    let ticket = |number: u32, pull_request: Value| {
        json!({
            "number": number, "title": "Crash", "body": "needle", "state": "open", "labels": [], "comments": 0,
            "user": {"login": "ann"}, "html_url": "", "created_at": TIME, "updated_at": TIME, "pull_request": pull_request,
        })
    };
    let tickets = json!([ticket(7, Value::Null), ticket(1, json!({"merged": false}))]);
    host.set_answer(&format!("/api/v1/repos/{name}/issues"), Some(tickets));
    let pulls = format!("/api/v1/repos/{name}/pulls");
    host.set_answer(&pulls, Some(json!([fake_pull_request(&forge, 1, "fix", "Fix")])));
    if condition == Condition::Withheld {
        host.refuse(&pulls, 404);
    }
    host.cut(condition == Condition::Failed);
    let mut entry = forge.repository(1, &name);
    entry["has_wiki"] = json!(true);
    forge.has(&[entry]);
    (forge, wiki)
}

fn has_match(answer: &Value, condition: Condition) -> bool {
    let mut results = answer["results"].as_array().into_iter().flatten();
    results.any(|one| one["repository"] == condition.name())
}

fn names(answer: &Value, condition: Condition) -> bool {
    let is_caveat = |alert: &&Value| {
        ["archived", "stale", "without-issues"].iter().any(|code| alert["code"] == *code)
    };
    let caveats = answer["alerts"].as_array().into_iter().flatten().filter(is_caveat);
    caveats.chain([&answer["skipped"]]).any(|note| note.to_string().contains(&condition.name()))
}

struct Table(Cluster);

impl Table {
    #[track_caller]
    fn cli(&self, arguments: &[&str]) -> String {
        succeeded(&run(self.0.client(0, arguments).env("AETERNA_TOKEN", ADMINISTRATOR))).to_owned()
    }

    fn ask(&self, token: &str, query: &str, parameters: &str) -> Reply {
        let target = format!("/api/v1/search?q={}&pageSize=200{parameters}", escape(query));
        signed("GET", &target, token).send(self.0.nodes[1].http)
    }

    fn wait_for(&self, condition: Condition, state: &str) {
        soon(state, || self.cli(&["repo", "list", "--state", state]).contains(&condition.name()));
    }

    fn check(&self, search: Search) {
        let ask = |query: &str| self.ask(ADMINISTRATOR, query, "").json();
        soon(&format!("{search:?} names the failing connection"), || {
            names(&ask(search.query()), Condition::Disconnected)
        });
        let all = ask(search.query());
        assert!(!names(&all, Condition::Ready), "{search:?}: {all}");
        for &condition in Condition::ALL {
            let query = format!("repo:{} {}", condition.name(), search.query());
            assert!(has_match(&all, condition) || names(&all, condition), "{query}: {all}");
            let own = ask(&query);
            let has_none = own["skipped"][0]["items"][0] == "pr:open"
                || own["alerts"].to_string().contains("are indexed for");
            assert!(
                has_match(&own, condition) || names(&own, condition) || has_none,
                "{query}: {own}"
            );
            assert!(
                Condition::ALL.iter().all(|other| *other == condition || !names(&own, *other)),
                "{query}: {own}"
            );
            let gate = self.ask(ADMINISTRATOR, &query, "&requireComplete=true");
            let may_pass =
                has_match(&gate.json(), condition) && condition != Condition::Disconnected;
            assert_eq!(gate.status, if may_pass { 200 } else { 503 }, "{query}: {}", gate.text());
        }
    }

    /// The token may find only the repository that is ready.
    fn check_hidden(&self, token: &str) {
        let hidden = || Condition::ALL.iter().filter(|one| **one != Condition::Ready);
        soon("all nodes have the policy", || {
            let answer = self.ask(token, "needle", "").text();
            hidden().all(|one| !answer.contains(&one.name()))
        });
        for search in Search::ALL {
            let answer = self.ask(token, search.query(), "&requireComplete=true").json();
            assert!(has_match(&answer, Condition::Ready), "{search:?}: {answer}");
            assert!(
                hidden().all(|one| !answer.to_string().contains(&one.name())),
                "{search:?}: {answer}"
            );
        }
    }
}

#[test]
fn a_cluster_searches_or_names_a_repository_in_every_state() {
    let database = Database::new();
    let folder = tempfile::tempdir().unwrap();
    let own = [token_file(folder.path()), format!("database_url={}", database.url())];
    let table =
        Table(Cluster::start(2, &Vec::from_iter(own.iter().map(String::as_str).chain(SETTINGS))));
    soon("all shards are served", || {
        table.ask(ADMINISTRATOR, "needle", "").json()["complete"] == true
    });
    let forges = Vec::from_iter(Condition::ALL.iter().map(|one| (*one, forge_for(*one))));
    let mut held = Vec::new();
    for (condition, (forge, _)) in &forges {
        held.extend(
            (*condition == Condition::Queued).then(|| forge.host.hold("/app/.git/git-upload-pack")),
        );
        let is_on = *condition != Condition::WithoutOptions;
        let issues = format!("--issues={is_on}");
        let pulls = format!("--pull-requests={is_on}");
        table.cli(&[
            "connect",
            &forge.host.url(&condition.owner()),
            "--kind=gitea",
            "--permissions=policies",
            &issues,
            &pulls,
        ]);
    }
    for &search in Search::ALL {
        soon(&format!("{search:?} finds its matches"), || {
            let answer = table.ask(ADMINISTRATOR, search.query(), "").json();
            Condition::ALL
                .iter()
                .all(|one| !one.is_found_at_first(search) || has_match(&answer, *one))
        });
    }
    for (condition, (Forge { host, .. }, _)) in &forges {
        let (condition, name) = (*condition, condition.name());
        match condition {
            Condition::Ready | Condition::WithoutOptions | Condition::Withheld => {}
            Condition::InParts => assert!(table.cli(&["repo", "show", &name]).contains("2 of ")),
            Condition::Queued => soon("the clone waits", || host.is_holding()),
            Condition::Failed => table.wait_for(condition, "error"),
            Condition::Stale => {
                host.cut(true);
                table.cli(&["repo", "sync", &name]);
                soon("it is stale", || {
                    names(&table.ask(ADMINISTRATOR, "needle", "").json(), condition)
                });
            }
            Condition::Disconnected => {
                host.fail_below("/api/");
                table.cli(&["connect", "sync", &host.url(&condition.owner())]);
            }
            Condition::Archived => drop(table.cli(&["repo", "archive", &name, "--wait"])),
            Condition::Restoring => {
                table.cli(&["repo", "archive", &name, "--wait"]);
                held.push(host.hold("/app/.git/info/refs"));
                table.cli(&["repo", "restore", &name]);
                soon("the restore waits", || host.is_holding());
            }
        }
    }
    Search::ALL.iter().for_each(|search| table.check(*search));

    let only_ready = "forbid (principal in Aeterna::Role::\"developer\", action, resource is CodeSearch::Repository) \
        unless { resource.owner == \"ready\" };\n";
    let file = folder.path().join("policies.cedar");
    std::fs::write(&file, table.cli(&["policy", "show", "0"]) + only_ready).unwrap();
    table.cli(&["policy", "set", file.to_str().unwrap()]);
    table.check_hidden(
        table.cli(&["token", "create", "test", "--principal", "bob", "--role", "developer"]).trim(),
    );
}
