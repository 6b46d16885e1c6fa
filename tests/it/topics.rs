use serde_json::{Value, json};

use crate::access::{ADMINISTRATOR, Guarded, signed};
use crate::credentials::PLAIN;
use crate::forges::{Forge, Hook, soon, succeeded};
use crate::harness::{Git, Server, ServerOptions};

fn described(forge: &Forge, topics: &[&str], description: &str) -> Value {
    let mut repository = forge.repository(1, "acme/app");
    repository["topics"] = json!(topics);
    repository["description"] = json!(description);
    repository
}

#[test]
fn topics_are_filters_and_facets_and_follow_their_forge() {
    let forge = Forge::start();
    let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
    let other = Git::with_files("other", &[("plan.txt", b"another plan\n")]);
    server.add(&other.url());
    let unknown = server.search("plan topic:cli", "").json();
    assert_eq!(unknown["alerts"][0]["code"], "unknown-attribute", "{unknown}");

    forge.add_credential(&server, "");
    forge.has(&[described(&forge, &["web", "CLI"], "Sells\nbicycles")]);
    succeeded(&server.cli(&["connect", &forge.url(), "--wait"]));
    soon("it is found by its topic", || server.paths("plan topic:cli") == ["acme/app:plan.txt"]);
    assert_eq!(server.paths("plan -topic:Web"), ["owner/other:plan.txt"]);
    assert!(server.paths("plan topic:we").is_empty());
    let found = server.search("plan", "&facets=true").json();
    let topics = json!([{"value": "cli", "count": 1}, {"value": "web", "count": 1}]);
    assert_eq!(found["facets"]["topic"], topics);
    assert_eq!(found["alerts"], json!([]));
    let found = server.search("type:repo bicycles", "").json();
    assert_eq!(found["results"][0]["repository"], "acme/app", "{found}");
    assert_eq!(found["results"][0]["description"], "Sells bicycles");
    let shown = server.cli(&["repo", "show", "acme/app"]);
    assert!(succeeded(&shown).contains("cli, web") && shown.stdout.contains("Sells bicycles"));
    let page = server.get("/r/acme/app").text();
    assert!(page.contains("Sells bicycles") && page.contains("topic%3Acli"), "{page}");
    let facets = server.get("/search?part=facets&q=plan").text();
    assert!(facets.contains("topic%3Aweb"), "{facets}");

    let indexed = || server.get("/api/v1/repos/acme%2Fapp").json()["indexedAt"].clone();
    let before = indexed();
    forge.has(&[described(&forge, &["api"], "")]);
    succeeded(&server.cli(&["connect", "sync", &forge.url(), "--wait"]));
    soon("it has its new topic", || server.paths("plan topic:api") == ["acme/app:plan.txt"]);
    assert!(server.paths("plan topic:cli").is_empty());
    forge.has(&[described(&forge, &["api", "new"], "")]);
    let hook = Hook::of(&server, &forge);
    assert_eq!(hook.send(&server, "repository", r#"{"repository":{"id":1}}"#).status, 202);
    soon("it has both", || server.paths("plan topic:api topic:new") == ["acme/app:plan.txt"]);
    assert_eq!(indexed(), before, "its content is not indexed again");
}

#[test]
fn a_policy_hides_repositories_and_their_issues_by_forge_attributes() {
    let forge = Forge::start();
    let guarded = Guarded::start_with(&[PLAIN, "git.allow_private_addresses=true"]);
    forge.add_credential(&guarded.server, ADMINISTRATOR);
    let issue = json!({
        "number": 7, "title": "The plan", "body": "", "state": "open", "user": {"login": "ann"}, "labels": [],
        "html_url": "https://git.example/acme/app/issues/7", "created_at": "2026-01-02T03:04:05Z",
        "updated_at": "2026-02-02T03:04:05Z", "comments": 0,
    });
    forge.host.set_answer("/api/v1/repos/acme/app/issues", Some(json!([issue])));
    forge.has(&[described(&forge, &["shop"], "")]);
    let url = forge.url();
    succeeded(
        &guarded
            .cli(ADMINISTRATOR, &["connect", &url, "--issues", "--permissions=policies", "--wait"]),
    );
    guarded.with_policy(
        "forbid (principal in Aeterna::Role::\"developer\", action, resource is CodeSearch::Repository)
         when { resource.topics.contains(\"secret\") || resource.description like \"Internal*\"
         || resource.defaultBranch == \"hidden\" };",
    );
    let [ann, lee] = [("ann", "developer"), ("lee", "lead")]
        .map(|(name, role)| guarded.token("default", name, role));
    let sees = |token: &str| {
        let found = ["plan", "type:issue+plan"].map(|query| guarded.found(token, query).len());
        let target = "/api/v1/repos/acme%2Fapp";
        let shown = signed("GET", target, token).send(guarded.server.address).status;
        (found, shown)
    };
    soon("both find it", || sees(&ann) == ([1, 1], 200) && sees(&lee) == ([1, 1], 200));

    let sync =
        || succeeded(&guarded.cli(ADMINISTRATOR, &["connect", "sync", &url, "--wait"])).len();
    forge.has(&[described(&forge, &["Secret", "shop"], "")]);
    sync();
    soon("it is hidden", || sees(&ann) == ([0, 0], 404));
    assert_eq!(sees(&lee), ([1, 1], 200));
    assert!(guarded.found(&ann, "type:repo+app").is_empty());
    forge.has(&[described(&forge, &["shop"], "")]);
    sync();
    soon("it is found again", || sees(&ann) == ([1, 1], 200));

    forge.has(&[described(&forge, &["shop"], "Internal: a shop")]);
    sync();
    soon("its description hides it", || sees(&ann) == ([0, 0], 404));
    forge.has(&[described(&forge, &["shop"], "")]);
    sync();
    soon("it has none any more", || sees(&ann) == ([1, 1], 200));
    forge.git.git(&["branch", "-m", "hidden"]);
    let mut renamed = described(&forge, &["shop"], "");
    renamed["updated_at"] = json!("2026-02-02T03:04:05Z");
    forge.has(&[renamed]);
    sync();
    let branch = || {
        let shown = signed("GET", "/api/v1/repos/acme%2Fapp", ADMINISTRATOR);
        shown.send(guarded.server.address).json()["defaultBranch"].clone()
    };
    soon("it has its new default branch", || branch() == "hidden");
    soon("that hides it", || sees(&ann) == ([0, 0], 404));
    assert_eq!(sees(&lee), ([1, 1], 200));
}
