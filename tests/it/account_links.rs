//! Tests of links between people and their accounts on forges: in a browser with a real Gitea, and otherwise with a fake
//! GitHub.

use std::net::SocketAddr;

use aeterna_testkit::services;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::access::{ADMINISTRATOR, Guarded, signed};
use crate::credentials::{PLAIN, SECRETS, add_password};
use crate::forges::{Forge, soon};
use crate::harness::{ApiHost, Git, Reply, Request, escape};
use crate::mcp::Agent;
use crate::tokens::provider::Provider;
use crate::web::journeys::run_script;

const PRIVATE: &str = "git.allow_private_addresses=true";
const ANN: &str = "ann@example.com";
const APP: [&str; 1] = ["acme/app"];
const PASSWORD: &str = "a password for tests";

fn application(url: &str, client_id: &str, secret: &NamedTempFile) -> String {
    let file = secret.path().display();
    format!(
        "forges.links=[{{url = '{url}', client_id = '{client_id}', client_secret_file = '{file}'}}]"
    )
}

pub(crate) struct Gitea {
    pub address: SocketAddr,
    pub token: String,
}

impl Gitea {
    pub(crate) fn require() -> Self {
        let url = services::require(services::GITEA);
        let (login, address) = url.trim_end_matches('/').rsplit_once('@').unwrap();
        Self {
            address: address.parse().unwrap(),
            token: login.rsplit(':').next().unwrap().to_owned(),
        }
    }

    #[track_caller]
    pub(crate) fn call(&self, method: &str, path: &str, body: &Value) -> Reply {
        let request = Request::new(method, &format!("/api/v1/{path}")).json(body);
        let reply =
            request.header("Authorization", &format!("token {}", self.token)).send(self.address);
        assert!(reply.status < 300, "{method} {path}: {}", reply.text());
        reply
    }

    fn add_user(&self, login: &str, mailbox: &str) {
        let email = format!("{mailbox}@example.test");
        let new = json!({"username": login, "email": email, "password": PASSWORD, "must_change_password": false});
        self.call("POST", "admin/users", &new);
    }
}

#[test]
fn a_person_links_their_account_in_a_browser_and_keeps_it_after_a_rename() {
    let gitea = Gitea::require();
    let secret = NamedTempFile::new().unwrap();
    let root = format!("http://{}", gitea.address);
    let registered = |callback: &str| json!({"name": "search", "confidential_client": true, "redirect_uris": [callback]});
    let app = gitea.call("POST", "user/applications/oauth2", &registered(&root)).json();
    // Several runs may share the server.
    let [ann, anna, owner] = ["ann", "anna", "acme"].map(|name| format!("{name}-{}", app["id"]));
    let links = application(&root, app["client_id"].as_str().unwrap(), &secret);
    let guarded = Guarded::start_with(&[PLAIN, PRIVATE, &links]);
    // A change of the application gives it a new secret.
    let callback = format!("{}/auth/callback/link", guarded.server.url());
    let path = format!("user/applications/oauth2/{}", app["id"]);
    let app = gitea.call("PATCH", &path, &registered(&callback)).json();
    std::fs::write(secret.path(), app["client_secret"].as_str().unwrap()).unwrap();

    let add_repository = |name: &str, reader: &str| {
        let new =
            json!({"name": name, "private": true, "auto_init": true, "description": "a plan"});
        gitea.call("POST", &format!("orgs/{owner}/repos"), &new);
        let path = format!("repos/{owner}/{name}/collaborators/{reader}");
        gitea.call("PUT", &path, &json!({"permission": "read"}));
    };
    gitea.add_user(&ann, &ann);
    gitea.call("POST", "orgs", &json!({"username": owner}));
    add_repository("hers", &ann);
    let mut command = guarded.server.command(&["credential", "add", &gitea.address.to_string()]);
    command.env("AETERNA_TOKEN", ADMINISTRATOR);
    assert_eq!(add_password(command, &gitea.token).code, 0);
    let url = format!("{root}/{owner}");
    guarded.output(ADMINISTRATOR, &["connect", &url, "--permissions", "forge", "--wait"]);
    soon("it is indexed", || guarded.found(ADMINISTRATOR, "plan").len() == 1);

    let token = guarded.token("default", ANN, "developer");
    run_script("accounts.mjs", &[&guarded.server.url(), &guarded.sign_in(&token), &ann, PASSWORD]);
    let hers = [format!("{owner}/hers")];
    assert_eq!(guarded.found(&token, "plan"), hers);

    gitea.call("POST", &format!("admin/users/{ann}/rename"), &json!({"new_username": anna}));
    gitea.add_user(&ann, &anna);
    add_repository("theirs", &ann);
    guarded.output(ADMINISTRATOR, &["connect", "sync", &url, "--wait"]);
    soon("both are indexed", || guarded.found(ADMINISTRATOR, "plan").len() == 2);
    assert_eq!(guarded.found(&token, "plan"), hers);
    guarded.output(ADMINISTRATOR, &["account", "link", "new@example.com", &ann]);
    let new = guarded.token("default", "new@example.com", "developer");
    soon("the new holder finds only theirs", || {
        guarded.found(&new, "plan") == [format!("{owner}/theirs")]
    });
}

/// A fake GitHub Enterprise Server with the private repository `acme/app`, which Ann reads under the id 5.
struct GitHub {
    api: ApiHost,
    git: Forge,
}

impl GitHub {
    fn start() -> Self {
        let api = ApiHost::start();
        let git = Forge::start();
        let answer = |path: &str, body: Value| api.set_answer(path, 200, "", body);
        answer("/api/v3/users/acme", json!({"login": "acme", "type": "Organization"}));
        answer("/login/oauth/access_token", json!({"access_token": "granted"}));
        for path in ["/api/v3/user", "/api/v3/users/ann"] {
            answer(path, json!({"id": 5, "login": "Ann"}));
        }
        answer("/api/v3/users/eve", json!({"id": 6, "login": "eve"}));
        let github = Self { api, git };
        github.set_visibility("private");
        github.set_reader("ann", 5);
        github
    }

    fn set_visibility(&self, visibility: &str) {
        let is_private = visibility != "public";
        let app = json!({
            "id": 1, "full_name": "acme/app", "clone_url": self.git.host.url("app/.git"), "fork": false,
            "private": is_private, "visibility": visibility, "pushed_at": "2026-01-01T00:00:00Z",
        });
        self.api.set_answer("/api/v3/orgs/acme/repos", 200, "", json!([app]));
    }

    /// Sets the server's list of accounts: these users, and the organisation.
    fn set_users(&self, users: &[(&str, u64)]) {
        let mut all = vec![json!({"id": 1, "login": "acme", "type": "Organization"})];
        for (login, id) in users {
            all.push(json!({"id": id, "login": login, "type": "User"}));
        }
        self.api.set_answer("/api/v3/users", 200, "", json!(all));
    }

    fn set_reader(&self, login: &str, id: u64) {
        let readers = json!([{"login": login, "id": id}]);
        self.api.set_answer("/api/v3/repos/acme/app/collaborators", 200, "", readers);
    }

    fn set_suspended(&self, login: &str, id: u64, is_suspended: bool) {
        let since = is_suspended.then_some("2026-01-01T00:00:00Z");
        let profile = json!({"id": id, "login": login, "type": "User", "suspended_at": since});
        self.api.set_answer(&format!("/api/v3/users/{login}"), 200, "", profile);
    }

    fn connect(&self, guarded: &Guarded) {
        self.git.add_credential(&guarded.server, ADMINISTRATOR);
        let url = self.api.url("acme");
        guarded.output(
            ADMINISTRATOR,
            &["connect", &url, "--kind", "github", "--permissions", "forge", "--wait"],
        );
        soon("it is indexed", || guarded.found(ADMINISTRATOR, "plan") == APP);
    }

    fn sync(&self, guarded: &Guarded) {
        guarded.output(ADMINISTRATOR, &["connect", "sync", &self.api.url("acme"), "--wait"]);
    }
}

fn alerts(guarded: &Guarded, token: &str) -> String {
    let answer = signed("GET", "/api/v1/search?q=plan", token).send(guarded.server.address).json();
    answer["alerts"].to_string()
}

#[test]
fn a_table_that_fits_no_forge_is_reported() {
    let github = GitHub::start();
    let secret = NamedTempFile::new().unwrap();
    let links = application(&github.api.url("acme"), "search", &secret);
    let guarded = Guarded::start_with(&[PLAIN, PRIVATE, &links]);
    assert!(!guarded.server.log().contains("forges.links"));
    github.connect(&guarded);
    soon("it is reported", || guarded.server.log().contains("/acme fits no connected forge"));
}

#[test]
fn an_administrator_links_people_who_are_told_until_then() {
    let github = GitHub::start();
    let guarded = Guarded::start_with(&[PLAIN, PRIVATE]);
    github.connect(&guarded);
    let [ann, namesake] = [ANN, "ann"].map(|name| guarded.token("default", name, "lead"));
    soon("a name that matches needs no link", || guarded.found(&namesake, "plan") == APP);
    assert!(!alerts(&guarded, &namesake).contains("account-not-linked"));
    assert!(guarded.found(&ann, "plan").is_empty());
    assert!(alerts(&guarded, &ann).contains("account-not-linked"));
    let advice = "aeterna account link ann@example.com LOGIN";
    let searched = guarded.cli(&ann, &["search", "plan"]);
    assert!(searched.stderr.contains(advice), "{searched:?}");
    let cookie = guarded.sign_in(&ann);
    for page in ["/", "/search?q=plan"] {
        let text = guarded.send("GET", page, &cookie, "").text();
        assert!(text.contains(advice) && !text.contains("acme/app"), "{text}");
    }
    let form = format!("url={}", escape(&github.api.url("acme")));
    let preview = guarded.send("POST", "/forges", &cookie, &form).text();
    assert!(preview.contains("which the forge does not know as logins"), "{preview}");

    let refusal = |token: &str, arguments: &[&str]| {
        let ran = guarded.cli(token, &[&["account"], arguments].concat());
        assert_ne!(ran.code, 0, "{ran:?}");
        ran.stderr
    };
    assert!(refusal(&ann, &["link", ANN, "ann"]).contains("ManageTokens"));
    assert!(refusal(&ann, &["list", "--all"]).contains("ManageTokens"));
    assert!(refusal(ADMINISTRATOR, &["link", ANN, "nobody"]).contains("no account `nobody`"));
    assert!(
        refusal(ADMINISTRATOR, &["link", ANN, "ann", "--tenant", "other"])
            .contains("no connected forge")
    );
    guarded.output(
        ADMINISTRATOR,
        &["account", "link", ANN, "ann", "--forge", &github.api.url("acme")],
    );
    guarded.output(ADMINISTRATOR, &["account", "link", "ann", "eve"]);
    assert_eq!(guarded.found(&ann, "plan"), APP);
    assert!(!alerts(&guarded, &ann).contains("account-not-linked"));
    assert!(guarded.found(&namesake, "plan").is_empty());
    assert!(refusal(&namesake, &["unlink"]).contains("ManageTokens"));
    assert!(refusal(&namesake, &["unlink", ANN]).contains("ManageTokens"));
    let first = signed("GET", "/api/v1/account-links?all=true&limit=1", ADMINISTRATOR);
    let first = first.send(guarded.server.address).json();
    assert_eq!(
        (&first["links"][0]["accountId"], &first["nextCursor"]),
        (&json!("6"), &json!("ann"))
    );

    // The list of names stays the same when one passes to someone else.
    github.set_reader("ann", 7);
    github.sync(&guarded);
    soon("Ann has left", || guarded.found(&ann, "plan").is_empty());
    github.set_reader("anna", 5);
    github.sync(&guarded);
    soon("Ann is back under another name", || guarded.found(&ann, "plan") == APP);
    guarded.output(ADMINISTRATOR, &["account", "unlink", ANN]);
    assert!(guarded.found(&ann, "plan").is_empty());
    assert!(refusal(ADMINISTRATOR, &["unlink", ANN]).contains("no such link"));
    let audit = guarded.output(ADMINISTRATOR, &["audit", "export"]);
    let record = "link of ann@example.com in the tenant default to ann (id 5)";
    assert_eq!(audit.lines().filter(|line| line.contains(record)).count(), 2, "{audit}");
}

fn is_told_of_a_gap(guarded: &Guarded, token: &str) -> bool {
    guarded.get(token, "/api/v1/search?q=plan").text().contains("confirms your access")
}

#[test]
fn an_internal_repository_is_for_its_collaborators_and_its_organisation() {
    let github = GitHub::start();
    github.set_visibility("internal");
    github.set_users(&[("ann", 5), ("eve", 6), ("bob", 7)]);
    github.api.set_answer("/api/v3/orgs/acme/members", 200, "", json!([{"id": 7, "login": "bob"}]));
    let guarded = Guarded::start_with(&[PLAIN, PRIVATE]);
    github.connect(&guarded);
    let [ann, bob, eve] =
        ["ann", "bob", "eve"].map(|name| guarded.token("default", name, "developer"));
    soon("the collaborator finds it", || guarded.found(&ann, "plan") == APP);
    soon("the member finds it", || guarded.found(&bob, "plan") == APP);
    assert!(guarded.found(&eve, "plan").is_empty());
    assert!(!is_told_of_a_gap(&guarded, &eve));
}

#[test]
fn a_public_repository_is_for_the_listed_accounts_in_private_mode() {
    let github = GitHub::start();
    github.api.require_sign_in();
    github.set_visibility("public");
    github.set_users(&[("eve", 6), ("bob", 7)]);
    let refusal = json!({"message": "Must have push access to view repository collaborators."});
    github.api.set_answer("/api/v3/repos/acme/app/collaborators", 403, "", refusal);
    let guarded = Guarded::start_with(&[PLAIN, PRIVATE]);
    let mut command = guarded.server.command(&["credential", "add", &github.api.name()]);
    command.env("AETERNA_TOKEN", ADMINISTRATOR);
    assert_eq!(add_password(command, SECRETS[0]).code, 0);
    github.connect(&guarded);
    let [ann, bob, eve, acme] =
        ["ann", "bob", "eve", "acme"].map(|name| guarded.token("default", name, "developer"));
    let finds = |token: &str| guarded.found(token, "plan") == APP;
    soon("the accounts find it", || finds(&bob) && finds(&eve));
    assert!(!is_told_of_a_gap(&guarded, &eve));
    assert!(!finds(&ann) && !finds(&acme));

    github.set_users(&[("bob", 7)]);
    github.sync(&guarded);
    soon("the deleted account loses it", || !finds(&eve) && finds(&bob));

    github.set_reader("ann", 5);
    github.api.set_answer("/api/v3/users", 403, "", json!({"message": "Forbidden"}));
    github.sync(&guarded);
    soon("only the collaborator finds it", || finds(&ann) && !finds(&bob));
    assert!(is_told_of_a_gap(&guarded, &bob));
}

#[test]
fn a_member_who_is_suspended_on_github_loses_a_private_repository() {
    let github = GitHub::start();
    let readers = json!([{"id": 5, "login": "ann"}, {"id": 6, "login": "eve"}]);
    github.api.set_answer("/api/v3/repos/acme/app/collaborators", 200, "", readers);
    let guarded = Guarded::start_with(&[PLAIN, PRIVATE]);
    github.connect(&guarded);
    let tokens = ["ann", "eve"].map(|name| guarded.token("default", name, "developer"));
    let finds = || tokens.each_ref().map(|token| guarded.found(token, "plan") == APP);
    soon("both find it", || finds() == [true; 2]);

    for is_suspended in [true, false] {
        github.set_suspended("ann", 5, is_suspended);
        // The state of an account counts as current for some seconds, so one sync may not be enough.
        soon(&format!("Ann's suspension is {is_suspended}"), || {
            github.sync(&guarded);
            finds() == [!is_suspended, true]
        });
    }
}

/// Returns a token that a person has made for themselves.
fn own_token(guarded: &Guarded, person: &str, more: &[&str]) -> String {
    guarded.output(person, &[&["token", "create", "own"], more].concat())
}

#[test]
fn a_namesake_at_another_provider_is_led_to_the_link_on_every_interface() {
    const ADVICE: &str = "aeterna account link ann LOGIN";
    let github = GitHub::start();
    let (provider, guarded) = Provider::with_server(&[PLAIN, PRIVATE]);
    github.connect(&guarded);
    let issued = guarded.token("default", "ann", "developer");
    soon("the name of an issued token is a login", || guarded.found(&issued, "plan") == APP);
    assert_eq!(guarded.found(&own_token(&guarded, &issued, &[]), "plan"), APP);

    let ann = provider.token("ann", &[], 0);
    let own = own_token(&guarded, &ann, &[]);
    let grandchild = own_token(&guarded, &own, &[]);
    for token in [&ann, &own, &grandchild] {
        assert!(guarded.found(token, "plan").is_empty());
    }
    for command in ["search plan", "repo list", "repo show acme/app", "repo show acme/absent"] {
        let ran = guarded.cli(&own, &Vec::from_iter(command.split(' ')));
        assert!(ran.stderr.contains(ADVICE), "{command}: {ran:?}");
    }
    for (tool, arguments) in [
        ("search", json!({"query": "plan"})),
        ("definitions", json!({"name": "absent"})),
        ("references", json!({"name": "absent"})),
        ("count", json!({"query": "plan", "by": "repo"})),
        ("read", json!({"file": "acme/app:plan.txt"})),
        ("list", json!({"path": "acme/app"})),
        ("commit", json!({"path": "acme/app"})),
    ] {
        let told = Agent::over_http(&guarded.server, Some(&own)).call(tool, &arguments);
        assert!(format!("{told:?}").contains(ADVICE), "{tool}: {told:?}");
    }
    let cookie = provider.session(&guarded, "ann", &[], 0);
    for page in ["/", "/search?q=plan", "/r/acme/app", "/repositories", "/accounts"] {
        let text = guarded.send("GET", page, &cookie, "").text();
        assert!(text.contains(ADVICE), "{page}: {text}");
    }

    guarded.output(ADMINISTRATOR, &["account", "link", "ann", "ann"]);
    for token in [&ann, &own, &grandchild] {
        assert_eq!(guarded.found(token, "plan"), APP);
    }
}

#[test]
fn a_name_from_a_proxy_is_a_login_only_if_the_configuration_says_so() {
    let github = GitHub::start();
    let same = format!("forges.links=[{{url = '{}', same_names = true}}]", github.api.url(""));
    for (links, is_found) in [("forges.links=[]", false), (same.as_str(), true)] {
        let proxy = ["proxy.user_header=X-Forwarded-User", "proxy.addresses=127.0.0.1"];
        let guarded = Guarded::start_with(&[&proxy[..], &[PLAIN, PRIVATE, links]].concat());
        github.connect(&guarded);
        let issued = guarded.token("default", "ann", "developer");
        soon("the readers are known", || guarded.found(&issued, "plan") == APP);
        let search = Request::new("GET", "/api/v1/search?q=plan").header("X-Forwarded-User", "Ann");
        let answer = search.send(guarded.server.address).text();
        assert_eq!(answer.contains("acme/app"), is_found, "{answer}");
        assert_eq!(answer.contains("account-not-linked"), !is_found, "{answer}");
    }
}

#[test]
fn a_token_finds_the_repositories_that_it_was_given_while_their_giver_does() {
    let github = GitHub::start();
    let guarded = Guarded::start_with(&[PLAIN, PRIVATE, "git.allow_local_paths=true"]);
    github.connect(&guarded);
    let other = Git::with_files("other", &[("plan.txt", b"a plan\n")]);
    guarded.add(ADMINISTRATOR, &other.url());
    let [ann, bob] = ["ann", "bob"].map(|name| {
        let roles = ["--role", "administrator", "--role", "developer"];
        own_token(&guarded, ADMINISTRATOR, &[&["--principal", name][..], &roles].concat())
    });
    soon("Ann finds both", || guarded.found(&ann, "plan").len() == 2);
    let for_ci = ["--principal", "ci", "--role", "developer", "--repo", "acme/app"];
    let [of_administrator, of_ann] =
        [ADMINISTRATOR, &ann].map(|by| own_token(&guarded, by, &for_ci));
    let child = own_token(&guarded, &of_ann, &[]);
    for token in [&of_administrator, &of_ann, &child] {
        assert_eq!(guarded.found(token, "plan"), APP);
        assert!(!alerts(&guarded, token).contains("account-not-linked"));
        assert_eq!(guarded.get(token, "/api/v1/repos/acme%2Fapp/file?path=plan.txt").status, 200);
        let hidden = guarded.get(token, "/api/v1/repos/owner%2Fother/file?path=plan.txt");
        hidden.assert_problem(404, "repository-not-found");
    }
    assert!(guarded.found(&guarded.token("default", "ci", "developer"), "plan") == ["owner/other"]);

    for (by, name) in [(&bob, "acme/app"), (&bob, "acme/absent"), (&of_ann, "owner/other")] {
        let refused = guarded.cli(by, &["token", "create", "more", "--repo", name]);
        let is_explained = refused.stderr.contains("you may read no repository");
        assert!(refused.code != 0 && is_explained, "{refused:?}");
    }

    github.set_reader("eve", 6);
    github.sync(&guarded);
    soon("Ann's gift ends with her access", || guarded.found(&of_ann, "plan").is_empty());
    assert!(guarded.found(&child, "plan").is_empty());
    assert_eq!(guarded.found(&of_administrator, "plan"), APP);
}

#[test]
fn a_link_is_made_only_for_the_person_who_started_it() {
    let github = GitHub::start();
    let secret = NamedTempFile::new().unwrap();
    std::fs::write(secret.path(), "the client's secret").unwrap();
    let links = application(&github.api.url(""), "search", &secret);
    let guarded = Guarded::start_with(&[PLAIN, PRIVATE, &links]);
    github.connect(&guarded);
    let [ann, bob] = [ANN, "bob"].map(|name| guarded.token("default", name, "lead"));
    let list = signed("GET", "/api/v1/account-links", &ann).send(guarded.server.address).json();
    let form = format!("forge={}", escape(list["forges"][0].as_str().unwrap()));
    let narrowed = guarded.output(
        &ann,
        &["token", "create", "narrow", "--scope", "search", "--scope", "administration"],
    );
    for token in [narrowed.as_str(), ADMINISTRATOR] {
        assert_eq!(
            guarded.send("POST", "/accounts/link", &guarded.sign_in(token), &form).status,
            403
        );
    }

    let [of_ann, of_bob] = [&ann, &bob].map(|token| guarded.sign_in(token));
    let started = guarded.send("POST", "/accounts/link", &of_ann, &form);
    let pending = started.header("set-cookie").unwrap().split(';').next().unwrap();
    let mut parameters = started.header("refresh").unwrap().split('&');
    let state = parameters.find(|pair| pair.starts_with("state=")).unwrap();
    let finish = |session: &str, pending: &str, state: &str| {
        let callback = format!("/auth/callback/link?code=c&{state}");
        guarded.send("GET", &callback, &format!("{session}; {pending}"), "").status
    };
    assert_eq!(finish(&of_bob, pending, state), 400);
    assert_eq!(finish(&of_ann, "", state), 400);
    assert_eq!(finish(&of_ann, "aeterna-link=e30=", state), 400);
    assert_eq!(finish(&of_ann, pending, "state=another"), 400);
    assert!(guarded.found(&bob, "plan").is_empty() && guarded.found(&ann, "plan").is_empty());
    assert_eq!(finish(&of_ann, pending, state), 303);
    assert_eq!(guarded.found(&narrowed, "plan"), APP);
    assert_ne!(guarded.cli(&narrowed, &["account", "unlink"]).code, 0);
    assert_eq!(guarded.send("POST", "/accounts/unlink", &of_ann, &form).status, 303);
    assert!(guarded.found(&ann, "plan").is_empty());

    // The person's name may pass to someone else after they have left.
    assert_eq!(finish(&of_ann, pending, state), 303);
    guarded.output(ADMINISTRATOR, &["token", "revoke-all", ANN]);
    let ann = guarded.token("default", ANN, "lead");
    assert!(guarded.found(&ann, "plan").is_empty());
    guarded.output(ADMINISTRATOR, &["account", "link", ANN, "eve"]);
    assert_eq!(finish(&guarded.sign_in(&ann), pending, state), 409);
}

#[test]
fn a_claim_links_the_account_that_first_has_its_name() {
    let github = GitHub::start();
    let links = format!("forges.links=[{{url = '{}', claim = 'login'}}]", github.api.url(""));
    let (provider, guarded) = Provider::with_server(&[PLAIN, PRIVATE, &links]);
    let sign_in = |login: Value| provider.session_with(&guarded, ANN, "login", login);
    sign_in(json!("Ann"));
    // The claim is older than the connection.
    let ann = provider.token(ANN, &[], 0);
    github.connect(&guarded);
    soon("Ann finds it", || guarded.found(&ann, "plan") == APP);

    github.set_reader("ann", 7);
    github.sync(&guarded);
    sign_in(json!("ann"));
    soon("the new holder of the name gives nothing", || guarded.found(&ann, "plan").is_empty());
    github.set_reader("anna", 5);
    github.sync(&guarded);
    sign_in(json!("anna"));
    assert_eq!(guarded.found(&ann, "plan"), APP);
    sign_in(Value::Null);
    assert_eq!(guarded.found(&ann, "plan"), APP);
    sign_in(json!("unknown"));
    assert!(guarded.found(&ann, "plan").is_empty());
}
