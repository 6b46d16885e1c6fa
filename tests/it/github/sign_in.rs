//! Tests of signing in with GitHub.

use std::process::Stdio;

use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection, SqliteConnection};
use tempfile::NamedTempFile;

use super::model::{CLIENT_ID, CLIENT_SECRET, Model, SECRET_MARK, USER_CODE};
use crate::access::{ADMINISTRATOR, Guarded, signed};
use crate::credentials::PLAIN;
use crate::forges::{Forge, soon, succeeded};
use crate::harness::{Reply, Request, aeterna, files_with, run};
use crate::web::journeys::run_script;

const MEMBERSHIP: &str = "/api/v3/user/memberships/orgs/acme";
const TEAMS: &str = "/api/v3/user/teams";
const MINUTE: i64 = 60;

struct Fixture {
    github: Model,
    guarded: Guarded,
    secret: NamedTempFile,
}

impl Fixture {
    fn start(organizations: &str) -> Self {
        let github = Model::start();
        let secret = NamedTempFile::new().unwrap();
        std::fs::write(secret.path(), format!("{CLIENT_SECRET}\n")).unwrap();
        let guarded = Guarded::start_with(&[
            &format!("github.url={}", github.url()),
            &format!("github.client_id={CLIENT_ID}"),
            &format!("github.client_secret_file={}", secret.path().display()),
            &format!("github.organizations={organizations}"),
            "github.group_roles=ACME/Leads=lead",
            "git.allow_private_addresses=true",
            PLAIN,
        ]);
        Self { github, guarded, secret }
    }

    /// Goes to GitHub's page, whose URL `change` may edit. Returns the sign-in's cookie and the callback.
    fn authorize(&self, change: impl Fn(&str) -> String) -> (String, String) {
        let started = self.guarded.send("GET", "/auth/start?to=%2Ftokens", "", "");
        let page = started.header("location").unwrap().strip_prefix(&self.github.url()).unwrap();
        let page = Request::new("GET", &change(page)).send(self.github.address).text();
        let callback = page.split('"').nth(1).unwrap();
        (cookie(&started), callback[callback.find("/auth/callback").unwrap()..].to_owned())
    }

    fn try_sign_in(&self) -> Reply {
        let (cookie, callback) = self.authorize(str::to_owned);
        self.guarded.send("GET", &callback, &cookie, "")
    }

    /// Signs in as a browser does. Returns the session as a token, in the form that the command line has.
    #[track_caller]
    fn sign_in(&self, id: u64, login: &str, groups: &[&str]) -> String {
        self.github.set_person(id, login, groups);
        let reply = self.try_sign_in();
        assert_eq!(reply.header("location"), Some("/tokens"), "{}", reply.text());
        cookie(&reply).replace("aeterna-session=", "aes_")
    }

    fn me(&self, token: &str) -> Reply {
        signed("GET", "/api/v1/me", token).send(self.guarded.server.address)
    }

    /// Moves GitHub's last answers about all sign-ins into the past.
    fn pass(&self, seconds: i64) {
        self.execute(format!(
            "UPDATE codesearch_sign_in_grants SET state = json_replace(state, \
             '$.recheck.dueAt', json_extract(state, '$.recheck.dueAt') - {seconds}, \
             '$.recheck.confirmedAt', json_extract(state, '$.recheck.confirmedAt') - {seconds})"
        ));
    }

    fn execute(&self, statement: impl Into<String>) {
        let url = format!("sqlite://{}", self.guarded.server.data().join("catalog.db").display());
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let mut connection = SqliteConnection::connect(&url).await.unwrap();
            sqlx::query(AssertSqlSafe(statement.into())).execute(&mut connection).await.unwrap();
        });
    }

    /// Creates an alert, and returns the path of its feed.
    fn feed(&self, token: &str) -> String {
        let alert = json!({"name": "a", "query": "needle", "feed": true});
        let created = signed("POST", "/api/v1/alerts", token).json(&alert);
        let created = created.send(self.guarded.server.address).json();
        let url = created["feedUrl"].as_str().unwrap();
        url[url.find("/feeds/").unwrap()..].to_owned()
    }

    fn assert_no_secret_is_stored(&self) {
        for secret in [CLIENT_SECRET, &format!("_{SECRET_MARK}"), &format!("code{SECRET_MARK}")] {
            let files = files_with(self.guarded.server.data(), secret);
            assert!(files.is_empty(), "{secret} is in {files:?}");
        }
    }
}

fn cookie(reply: &Reply) -> String {
    reply.header("set-cookie").unwrap().split(';').next().unwrap().to_owned()
}

#[track_caller]
fn assert_refused(reply: &Reply, status: u16, reason: &str) {
    let page = reply.text();
    assert!(
        reply.status == status && page.to_lowercase().contains(&reason.to_lowercase()),
        "{status} {reason}: {page}"
    );
    assert!(!reply.headers.iter().any(|(_, value)| value.starts_with("aeterna-session=")));
}

#[test]
fn people_sign_in_with_github_in_a_browser() {
    let fixture = Fixture::start("acme");
    fixture.github.set_person(7, "Ann", &["Acme", "Acme/leads"]);
    run_script("github.mjs", &[&fixture.guarded.server.url()]);
    fixture.assert_no_secret_is_stored();
}

#[test]
fn a_refusal_says_why() {
    let fixture = Fixture::start("acme");
    let Fixture { github, guarded, secret } = &fixture;
    github.set_person(7, "ann", &["Other"]);
    assert_refused(&fixture.try_sign_in(), 401, "ann is not a member of acme");
    github.set_person(7, "ann", &["Acme?"]);
    assert_refused(&fixture.try_sign_in(), 401, "accept the invitation");

    github.set_person(7, "ann", &["Acme"]);
    let (pending, callback) = fixture.authorize(|page| page.replace("read%3Aorg", ""));
    assert_refused(&guarded.send("GET", &callback, &pending, ""), 401, "read:org was not granted");
    assert_refused(&guarded.send("GET", &callback, &pending, ""), 401, "bad_verification_code");
    let (_, callback) = fixture.authorize(str::to_owned);
    for other in [pending.as_str(), ""] {
        assert_refused(&guarded.send("GET", &callback, other, ""), 401, "another sign-in");
    }

    let message = |text: &str| json!({"message": text});
    let restricted = message("the `Acme` organization has enabled OAuth App access restrictions");
    let billing = json!({"state": "active", "role": "billing_manager", "organization": {"id": 0, "login": "Acme"}});
    let endless = "Link: <https://github.test/next>; rel=\"next\"";
    for (path, status, header, body, expected, reason) in [
        (MEMBERSHIP, 200, "", billing, 401, "not a member"),
        (MEMBERSHIP, 403, "", restricted, 401, "must approve the OAuth app"),
        (MEMBERSHIP, 403, "X-GitHub-SSO: required; url=x", message("SAML"), 401, "single sign-on"),
        (MEMBERSHIP, 403, "X-RateLimit-Remaining: 0", message(""), 502, "rate limit"),
        (
            TEAMS,
            200,
            "X-GitHub-SSO: partial-results; organizations=1,0",
            json!([]),
            401,
            "single sign-on",
        ),
        (
            TEAMS,
            403,
            "",
            message("You have exceeded a secondary rate limit"),
            502,
            "try again later",
        ),
        (TEAMS, 404, "", message("Not Found"), 502, "unexpected response"),
        (TEAMS, 502, "", Value::Null, 502, "unavailable"),
        (TEAMS, 200, endless, json!([]), 502, "more than 50 pages"),
    ] {
        github.set_answer(path, status, header, &body);
        assert_refused(&fixture.try_sign_in(), expected, reason);
        github.remove_answer(path);
    }
    std::fs::write(secret.path(), "an old secret").unwrap();
    assert_refused(&fixture.try_sign_in(), 502, "must correct its client id or secret");
    std::fs::write(secret.path(), CLIENT_SECRET).unwrap();

    // The teams of an organisation that is not named do not matter.
    github.set_answer(TEAMS, 200, "X-GitHub-SSO: partial-results; organizations=1", &json!([]));
    assert_eq!(fixture.try_sign_in().status, 303);

    let disabled = json!({"error": "device_flow_disabled"});
    github.set_answer("/login/device/code", 400, "", &disabled);
    let started = Request::new("POST", "/api/v1/login").send(guarded.server.address);
    let problem = started.assert_problem(502, "identity-provider-failed");
    assert!(problem["detail"].as_str().unwrap().contains("enable the device flow"), "{problem}");
    fixture.assert_no_secret_is_stored();
}

#[test]
fn sessions_tokens_and_alerts_follow_the_membership() {
    let fixture = Fixture::start("Acme");
    let Fixture { github, guarded, .. } = &fixture;
    let session =
        fixture.sign_in(7, "Ann", &["Acme", "Other", "Other/x", "Acme/web", "Acme/leads"]);
    let me = fixture.me(&session).json();
    assert_eq!((&me["principal"], &me["signIn"]), (&json!("github:ann"), &json!("github")));
    assert_eq!(me["groups"], json!(["acme", "acme/leads", "acme/web"]));
    assert_eq!(me["roles"], json!(["developer", "lead"]));
    let token = guarded.output(&session, &["token", "create", "x"]);
    let feed = fixture.feed(&session);

    github.set_person(7, "Ann", &["Acme"]);
    assert_eq!(fixture.me(&session).json()["roles"], me["roles"]);
    fixture.pass(11 * MINUTE);
    assert_eq!(fixture.me(&session).json()["roles"], json!(["developer"]));
    soon("the token follows", || fixture.me(&token).json()["roles"] == json!(["developer"]));

    // GitHub's last answer counts for an hour.
    github.set_answer(TEAMS, 502, "", &Value::Null);
    fixture.pass(11 * MINUTE);
    assert_eq!(fixture.me(&session).json()["groups"], json!(["acme"]));
    fixture.pass(50 * MINUTE);
    assert_eq!(fixture.me(&session).status, 503);
    github.remove_answer(TEAMS);
    fixture.pass(2 * MINUTE);
    assert_eq!((fixture.me(&session).status, guarded.server.get(&feed).status), (200, 200));

    // A revoked authorisation says nothing about the membership, which another session still confirms.
    github.state().tokens.clear();
    let last = fixture.sign_in(7, "Ann", &["Acme"]);
    fixture.pass(11 * MINUTE);
    assert_eq!([&session, &token].map(|one| fixture.me(one).status), [401, 200]);
    assert_eq!(guarded.server.get(&feed).status, 200);
    // A session that was made with the token confirms nothing.
    guarded.sign_in(&token);
    github.state().tokens.clear();
    fixture.pass(11 * MINUTE);
    assert_eq!(fixture.me(&last).status, 401);
    soon("the token pauses", || fixture.me(&token).status == 401);

    let session = fixture.sign_in(7, "Ann", &["Acme"]);
    github.set_person(7, "Ann", &["Other"]);
    fixture.pass(11 * MINUTE);
    assert_eq!((fixture.me(&session).status, guarded.server.get(&feed).status), (401, 404));
    soon("the token is refused", || fixture.me(&token).status == 401);

    let again = fixture.sign_in(7, "Ann", &["Acme"]);
    soon("the token works again", || fixture.me(&token).status == 200);
    let by_login = guarded.cli(ADMINISTRATOR, &["token", "revoke-all", "ann"]);
    assert!(by_login.stderr.contains("`github:LOGIN`"), "{by_login:?}");
    guarded.output(ADMINISTRATOR, &["token", "revoke-all", "github:Ann"]);
    assert_eq!([&session, &again, &token].map(|one| fixture.me(one).status), [401; 3]);
    fixture.assert_no_secret_is_stored();
}

#[test]
fn the_owner_of_a_token_or_an_alert_is_checked_without_a_session() {
    for is_app in [false, true] {
        let fixture = Fixture::start("acme");
        let Fixture { github, guarded, .. } = &fixture;
        github.state().is_app = is_app;
        let session = fixture.sign_in(7, "ann", &["Acme"]);
        let token = guarded.output(&session, &["token", "create", "x"]);
        let further = guarded.output(&token, &["token", "create", "y"]);
        let feed = fixture.feed(&session);
        fixture.execute("DELETE FROM codesearch_sessions");

        github.set_person(7, "ann", &["Acme", "Acme/leads"]);
        fixture.pass(11 * MINUTE);
        let roles = json!(["developer", "lead"]);
        soon("the token follows", || fixture.me(&further).json()["roles"] == roles);

        github.set_person(7, "ann", &["Other"]);
        fixture.pass(11 * MINUTE);
        assert_eq!(guarded.server.get(&feed).status, 404);
        soon("the tokens stop", || {
            [&token, &further].map(|one| fixture.me(one).status) == [401; 2]
        });
        fixture.assert_no_secret_is_stored();
    }
}

#[test]
fn a_session_of_the_last_release_gives_its_grant_to_the_persons_tokens() {
    let fixture = Fixture::start("acme");
    let session = fixture.sign_in(7, "ann", &["Acme"]);
    let token = fixture.guarded.output(&session, &["token", "create", "x"]);
    fixture.execute("DELETE FROM codesearch_sign_in_grants");
    fixture.execute("UPDATE codesearch_people SET signed_in_at = signed_in_at - 86400000");
    soon("the token pauses", || fixture.me(&token).status == 401);
    assert_eq!(fixture.me(&session).status, 200);
    soon("the token works again", || fixture.me(&token).status == 200);

    fixture.github.set_person(7, "ann", &[]);
    fixture.pass(11 * MINUTE);
    soon("the token stops", || fixture.me(&token).status == 401);
    assert_eq!(fixture.me(&session).status, 401);
}

#[test]
fn a_suspended_account_loses_all_sessions_and_tokens() {
    let fixture = Fixture::start("acme");
    let Fixture { github, guarded, .. } = &fixture;
    let [session, _idle] = [(); 2].map(|()| fixture.sign_in(7, "ann", &["Acme"]));
    let token = guarded.output(&session, &["token", "create", "x"]);
    for (message, status) in
        [("", 200), ("API rate limit exceeded", 200), ("Account suspended", 401)]
    {
        github.set_answer("/api/v3/user", 403, "", &json!({"message": message}));
        fixture.pass(11 * MINUTE);
        assert_eq!(fixture.me(&session).status, status, "{message}");
    }
    soon("the token pauses", || fixture.me(&token).status == 401);
    assert_refused(&fixture.try_sign_in(), 401, "Account suspended");
    github.remove_answer("/api/v3/user");
    fixture.sign_in(7, "ann", &["Acme"]);
    soon("the token works again", || fixture.me(&token).status == 200);
}

#[test]
fn members_of_a_team_are_in_all_teams_above_it() {
    let fixture = Fixture::start("acme");
    let team = |slug: &str, parent: &str| json!({"slug": slug, "parent": {"slug": parent}, "organization": {"id": 0, "login": "Acme"}});
    let path = |slug: &str| format!("/api/v3/orgs/acme/teams/{slug}");
    fixture.github.set_answer(TEAMS, 200, "", &json!([team("a", "b")]));
    // The cycle can appear while someone rearranges the teams.
    for (slug, parent) in [("b", "c"), ("c", "d"), ("d", "b")] {
        fixture.github.set_answer(&path(slug), 200, "", &team(slug, parent));
    }
    let me = fixture.me(&fixture.sign_in(7, "ann", &["Acme"])).json();
    assert_eq!(me["groups"], json!(["acme", "acme/a", "acme/b", "acme/c", "acme/d"]));
    fixture.github.remove_answer(&path("c"));
    assert_refused(&fixture.try_sign_in(), 502, "unexpected response");
}

#[test]
fn names_that_nobody_on_github_has_are_reported() {
    let fixture = Fixture::start("acme");
    let file = NamedTempFile::new().unwrap();
    for (name, advice) in [
        (r#"Group::"Acme/outside""#, Some("as `acme/outside`")),
        (r#"Group::"acme/Search Leads""#, Some("TEAM-SLUG")),
        (r#"Group::"outside""#, Some("TEAM-SLUG")),
        (r#"User::"ann""#, Some("`github:LOGIN`")),
        (r#"Role::"Lead""#, Some("as `lead`")),
        (r#"Group::"acme/outside""#, Some("no sign-in or token")),
        (r#"User::"(visitor)""#, None),
    ] {
        std::fs::write(
            file.path(),
            format!("permit (principal in Aeterna::{name}, action, resource);"),
        )
        .unwrap();
        let set =
            fixture.guarded.cli(ADMINISTRATOR, &["policy", "set", file.path().to_str().unwrap()]);
        assert_eq!((set.code, set.stderr.contains("warning")), (0, advice.is_some()), "{set:?}");
        assert!(set.stderr.contains(advice.unwrap_or_default()), "{set:?}");
    }
}

#[test]
fn the_next_holder_of_a_name_is_another_person() {
    let fixture = Fixture::start("*");
    let forge = Forge::start();
    let Fixture { github, guarded, .. } = &fixture;
    let repository = json!({
        "id": 1, "full_name": "acme/app", "clone_url": forge.host.url("app/.git"), "private": true, "fork": false,
        "pushed_at": "2026-01-01T00:00:00Z",
    });
    for (path, body) in [
        ("users/acme", json!({"login": "acme", "type": "Organization"})),
        ("orgs/acme/repos", json!([repository])),
        ("repositories/1", repository),
        ("repos/acme/app/collaborators", json!([{"id": 7, "login": "ann"}])),
        ("users/ann", json!({"id": 7, "login": "ann", "type": "User"})),
    ] {
        github.set_answer(&format!("/api/v3/{path}"), 200, "", &body);
    }
    forge.add_credential(&guarded.server, ADMINISTRATOR);
    let url = format!("{}/acme", github.url());
    let connect = ["connect", &url, "--kind", "github", "--permissions", "forge", "--wait"];
    succeeded(&guarded.cli(ADMINISTRATOR, &connect));

    let first = fixture.sign_in(7, "ann", &["Acme", "Other?", "Acme/leads"]);
    assert_eq!(fixture.me(&first).json()["groups"], json!(["acme", "acme/leads"]));
    soon("the reader finds it", || guarded.found(&first, "plan") == ["acme/app"]);
    let token = guarded.output(&first, &["token", "create", "x"]);
    fixture.feed(&first);

    let renamed = fixture.sign_in(7, "anna", &["Acme", "Acme/leads"]);
    let next = fixture.sign_in(8, "Ann", &[]);
    let has = |session: &str| {
        let count = |what: &str| {
            let list = signed("GET", &format!("/api/v1/{what}"), session);
            list.send(guarded.server.address).json()[what].as_array().unwrap().len()
        };
        let found = guarded.found(session, "plan").len();
        (fixture.me(session).json()["principal"].clone(), count("tokens"), count("alerts"), found)
    };
    assert_eq!(has(&renamed), (json!("github:ann"), 1, 1, 1));
    assert_eq!(has(&next), (json!("github:ann:8"), 0, 0, 0));
    assert_eq!(fixture.me(&token).json()["roles"], json!(["developer", "lead"]));
}

#[test]
fn the_command_line_signs_in_with_a_github_app_whose_tokens_expire() {
    let fixture = Fixture::start("acme");
    let Fixture { github, guarded, .. } = &fixture;
    github.set_person(7, "ann", &["Acme"]);
    github.state().is_app = true;
    let folder = tempfile::tempdir().unwrap();
    let mut login = guarded.server.command(&["login"]);
    let login = login.env("XDG_CONFIG_HOME", folder.path()).stderr(Stdio::piped()).spawn().unwrap();
    soon("the command waits for the code", || github.state().device_polls > 0);
    github.state().on_device = Some(7);
    let said = String::from_utf8(login.wait_with_output().unwrap().stderr).unwrap();
    assert!(said.contains(USER_CODE) && said.contains("signed in as github:ann"), "{said}");
    assert!(files_with(folder.path(), SECRET_MARK).is_empty());

    // Each request renews GitHub's tokens, and a refresh token works once.
    let stored = std::fs::read_to_string(folder.path().join("aeterna/credentials.json")).unwrap();
    let stored: Value = stored.parse().unwrap();
    let token = stored[guarded.server.url()]["token"].as_str().unwrap();
    let address = guarded.server.address;
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope
                .spawn(|| assert_eq!(signed("GET", "/api/v1/me", token).send(address).status, 200));
        }
    });
    github.set_person(7, "ann", &["Acme", "Acme/leads"]);
    assert_eq!(fixture.me(token).json()["roles"], json!(["developer", "lead"]));

    github.state().tokens.clear();
    let ended =
        run(guarded.server.command(&["repo", "list"]).env("XDG_CONFIG_HOME", folder.path()));
    assert!(ended.code == 2 && ended.stderr.contains("sign in"), "{ended:?}");
    fixture.assert_no_secret_is_stored();
}

#[test]
fn incomplete_settings_are_refused() {
    let id = "github.client_id=x";
    let secret = "github.client_secret_file=secret";
    let url = "github.url=http://127.0.0.1:1";
    let acme = "github.organizations=acme";
    let cases: [(&[&str], &str); 5] = [
        (&[id, secret], "name the organisations whose members may sign in"),
        (&[id, acme], "`github.client_secret_file`"),
        (&[secret, acme], "`github.client_id`"),
        (&[id, secret, acme, "github.group_roles=leads=lead"], "ORGANISATION/TEAM-SLUG"),
        (&[id, secret, acme, "openid.issuer=http://127.0.0.1:1"], "remove one of them"),
    ];
    for (settings, reason) in cases {
        let flags = settings.iter().flat_map(|setting| ["--set", *setting]);
        let ran = run(aeterna(&["config", "show", "--set", url]).args(flags));
        assert!(ran.code == 2 && ran.stderr.contains(reason), "{settings:?}: {ran:?}");
    }
}
