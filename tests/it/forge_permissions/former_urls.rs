//! Tests of URLs that a forge serves without listing them, such as those with a former name.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use aeterna_testkit::server::{self, Response};
use serde_json::json;

use super::Fixture;
use crate::access::ADMINISTRATOR;
use crate::forges::{soon, succeeded};
use crate::harness::Database;

const IN_PARENT: &str = "repo:acme/parent+submodules:yes+plan";

impl Fixture {
    fn url_of(&self, name: &str) -> String {
        self.forge.host.url(&format!("{name}.git"))
    }

    fn redirect(&self, from: &str, to: &str) {
        self.forge.host.redirect(&format!("/{from}.git"), &format!("/{to}.git"));
    }

    /// Returns the name of the repository that a name leads to; empty if there is none.
    fn shown_as(&self, name: &str) -> String {
        let shown = self.guarded.cli(ADMINISTRATOR, &["repo", "show", name, "--json"]);
        let shown: serde_json::Value = serde_json::from_str(&shown.stdout).unwrap_or_default();
        shown["name"].as_str().unwrap_or_default().to_owned()
    }

    /// Adds `acme/parent`, whose only content is a submodule with this URL.
    fn add_parent(&self, url: &str) {
        let git = &self.forge.git;
        let commit = git.git(&["rev-parse", "HEAD"]);
        git.git(&["init", "-q", "-b", "main", "../parent"]);
        let entry = format!("[submodule \"lib\"]\npath = lib\nurl = {url}\nbranch = main\n");
        git.write("../parent/.gitmodules", entry.as_bytes());
        let run = |words: &[&str]| git.git(&[&["-C", "../parent"], words].concat());
        run(&["add", ".gitmodules"]);
        run(&["update-index", "--add", "--cacheinfo", "160000", commit.trim(), "lib"]);
        run(&["commit", "-q", "-m", "pin"]);
        let url = self.forge.host.url("parent/.git");
        self.guarded
            .output(ADMINISTRATOR, &["repo", "add", &url, "--name", "acme/parent", "--wait"]);
    }

    /// Hides the repositories of `hr` from Bob.
    fn forbid_hr(&self) {
        self.guarded.with_policy(
            r#"forbid (principal, action, resource is CodeSearch::Repository)
               when { principal.name == "bob" && resource.owner == "hr" };"#,
        );
    }

    fn follow_app(&self) {
        self.forge.has(&[self.repository(1, "acme/app")]);
        self.connect(&["--permissions", "forge"]);
        soon("Ann finds it", || self.found(&self.ann).contains(&"acme/app".to_owned()));
    }
}

#[test]
fn a_url_that_redirects_adds_no_copy_and_leads_a_submodule_to_the_original() {
    let fixture = Fixture::start(&[]);
    fixture.follow_app();
    fixture.redirect("old/keys", "acme/app");
    fixture.add_parent(&fixture.url_of("old/keys"));
    fixture.guarded.output(&fixture.ann, &["repo", "add", "--submodules", "acme/parent"]);
    assert_eq!(fixture.guarded.found(&fixture.ann, IN_PARENT), ["acme/app"]);
    assert!(fixture.guarded.found(&fixture.bob, IN_PARENT).is_empty());

    let refused = fixture.guarded.cli(&fixture.bob, &["repo", "add", &fixture.url_of("old/keys")]);
    assert!(
        refused.stderr.contains("may not find") && !refused.stderr.contains("acme/app"),
        "{refused:?}"
    );
    assert_eq!(fixture.found(ADMINISTRATOR), ["acme/app"]);
}

#[test]
fn a_url_is_accepted_while_its_forge_is_down_and_resolved_before_the_first_fetch() {
    let fixture = Fixture::start(&[]);
    fixture.forge.has(&[fixture.repository(1, "acme/app"), fixture.repository(2, "acme/merger")]);
    fixture.connect(&["--permissions", "forge", "--exclude", "acme/merger"]);
    soon("Ann finds it", || fixture.found(&fixture.ann) == ["acme/app"]);
    fixture.repository(0, "old/tool");
    fixture.redirect("old/keys", "acme/app");
    fixture.redirect("old/deal", "acme/merger");
    fixture.forge.host.fail_below("/old/");
    let names = ["old/keys", "old/deal", "old/tool"];
    for name in names {
        succeeded(&fixture.guarded.cli(&fixture.bob, &["repo", "add", &fixture.url_of(name)]));
    }
    assert_eq!(fixture.found(ADMINISTRATOR), ["acme/app"]);

    fixture.forge.host.fail_below("/nothing/");
    for name in names {
        fixture.guarded.output(ADMINISTRATOR, &["repo", "sync", name]);
    }
    soon("all are resolved", || {
        let private = fixture.guarded.output(ADMINISTRATOR, &["repo", "show", "old/deal"]);
        private.contains("has moved")
            && fixture.found(ADMINISTRATOR).contains(&"old/tool".to_owned())
            && fixture.shown_as("old/keys") == "acme/app"
    });
    assert_eq!(fixture.found(ADMINISTRATOR), ["acme/app", "old/tool"]);
    soon("Bob finds his own", || fixture.found(&fixture.bob) == ["old/tool"]);
}

#[test]
fn a_copy_whose_repository_has_moved_is_replaced_or_renamed_or_no_longer_fetched() {
    let fixture = Fixture::start(&[]);
    let moves = [("old/app", "acme/app"), ("old/lib", "acme/lib"), ("old/web", "acme/web")];
    let mut listed = Vec::new();
    for ((old, new), id) in moves.into_iter().zip(1..) {
        fixture.repository(0, old);
        fixture.guarded.add(&fixture.bob, &fixture.url_of(old));
        listed.push(fixture.repository(id, new));
    }
    fixture.repository(0, "other/web");
    let taking = ["repo", "add", &fixture.url_of("other/web"), "--name", "acme/web", "--wait"];
    fixture.guarded.output(ADMINISTRATOR, &taking);
    fixture.forge.has(&listed);
    fixture.connect(&["--permissions=policies", "--exclude", "acme/lib", "--exclude", "acme/web"]);
    soon("it is followed", || fixture.found(ADMINISTRATOR).contains(&"acme/app".to_owned()));
    fixture.forge.git.write("later.txt", b"afterwards\n");
    fixture.forge.git.commit("later");
    for (old, new) in moves {
        fixture.redirect(old, new);
        fixture.guarded.output(ADMINISTRATOR, &["repo", "sync", old]);
    }
    soon("the copies have followed", || {
        fixture.found(ADMINISTRATOR) == ["acme/app", "acme/lib", "acme/web", "old/web"]
            && fixture.guarded.found(ADMINISTRATOR, "afterwards").contains(&"acme/lib".to_owned())
    });
    assert_eq!(["old/app", "old/lib"].map(|old| fixture.shown_as(old)), ["acme/app", "acme/lib"]);
    soon("the last one fails", || {
        fixture.guarded.output(ADMINISTRATOR, &["repo", "show", "old/web"]).contains("has moved")
    });
    assert!(!fixture.guarded.found(ADMINISTRATOR, "afterwards").contains(&"old/web".to_owned()));
}

#[test]
fn a_submodule_follows_a_clone_url_on_another_host_through_a_rename() {
    let fixture = Fixture::start(&[]);
    fixture.add_parent("git@keys.example:Acme/App.git");
    for name in ["acme/app", "acme/shop"] {
        let mut one = fixture.repository(1, name);
        one["ssh_url"] = json!(format!("git@keys.example:{name}.git"));
        fixture.forge.has(&[one]);
        fixture.connect(&["--permissions", "policies"]);
        soon(name, || fixture.guarded.found(&fixture.ann, IN_PARENT) == [name]);
    }
}

#[test]
fn copies_from_before_the_connection_give_way_to_the_original_or_are_hidden() {
    let fixture = Fixture::start(&[]);
    for name in ["acme/app", "acme/open", "acme/unlisted", "other/lib"] {
        fixture.repository(0, name);
    }
    fixture.redirect("old/keys", "acme/app");
    fixture.forge.host.guard("/acme/open.git", Some(""));
    for name in ["old/keys", "acme/open", "acme/unlisted", "other/lib"] {
        fixture.guarded.add(&fixture.bob, &fixture.url_of(name));
    }
    fixture.follow_app();
    soon("Bob loses the copies", || fixture.found(&fixture.bob) == ["acme/open", "other/lib"]);
    fixture.guarded.output(ADMINISTRATOR, &["repo", "sync", "old/keys"]);
    soon("Ann finds no copy", || {
        fixture.found(&fixture.ann) == ["acme/app", "acme/open", "other/lib"]
    });
}

#[test]
fn an_unlisted_url_that_needs_the_credential_is_hidden_until_the_forge_lists_it() {
    let fixture = Fixture::start(&[]);
    fixture.follow_app();
    let late = fixture.repository(2, "acme/late");
    let added = fixture.guarded.cli(&fixture.bob, &["repo", "add", &fixture.url_of("acme/late")]);
    assert!(added.stderr.contains("acme/late is hidden"), "{added:?}");
    let is_explained = || {
        let shown = fixture.guarded.cli(ADMINISTRATOR, &["repo", "show", "acme/late"]);
        succeeded(&shown).contains("does not list this URL")
    };
    soon("it is indexed", || fixture.found(ADMINISTRATOR).len() == 2 && is_explained());
    assert_eq!(fixture.found(&fixture.ann), ["acme/app"]);

    fixture.shown_to_ann("acme/late");
    fixture.forge.has(&[fixture.repository(1, "acme/app"), late]);
    fixture.sync();
    soon("Ann finds it", || fixture.found(&fixture.ann).len() == 2 && !is_explained());
    assert!(fixture.found(&fixture.bob).is_empty());
}

#[test]
fn a_copy_keeps_its_readers_until_the_public_heir_of_its_name_is_indexed() {
    let fixture = Fixture::start(&[]);
    let host = &fixture.forge.host;
    let git = &fixture.forge.git;
    fixture.repository(0, "acme/unlisted");
    fixture.redirect("old/keys", "acme/unlisted");
    fixture.guarded.add(&fixture.bob, &fixture.url_of("old/keys"));
    fixture.follow_app();
    soon("Bob loses the copy", || fixture.found(&fixture.bob).is_empty());

    git.git(&["init", "-q", "-b", "main", "../old/keys.git"]);
    git.write("../old/keys.git/a.txt", b"heir\n");
    let run = |words: &[&str]| git.git(&[&["-C", "../old/keys.git"], words].concat());
    run(&["add", "."]);
    run(&["commit", "-q", "-m", "first"]);
    // Without its blob, the repository answers the check and fails the fetch.
    let blob = run(&["rev-parse", "HEAD:a.txt"]);
    let object = format!("../old/keys.git/.git/objects/{}/{}", &blob[..2], blob[2..].trim());
    std::fs::remove_file(git.path().join(object)).unwrap();
    host.end_redirects();
    host.guard("/old/keys.git", Some(""));
    let administer = |words: &[&str]| fixture.guarded.output(ADMINISTRATOR, words);
    administer(&["repo", "sync", "old/keys"]);
    soon("the fetch fails", || {
        let shown = administer(&["repo", "show", "old/keys", "--json"]);
        serde_json::from_str::<serde_json::Value>(&shown).unwrap()["lastError"].is_string()
    });
    fixture.sync();
    assert!(fixture.found(&fixture.bob).is_empty());

    run(&["hash-object", "-w", "a.txt"]);
    administer(&["repo", "sync", "old/keys"]);
    soon("Bob finds the heir", || fixture.guarded.found(&fixture.bob, "heir") == ["old/keys"]);
    assert!(fixture.found(&fixture.bob).is_empty());
}

#[test]
fn a_former_url_does_not_reveal_the_name_of_a_private_repository_that_is_left_out() {
    let fixture = Fixture::start(&[]);
    fixture.forge.has(&[fixture.repository(1, "acme/app"), fixture.repository(2, "acme/merger")]);
    fixture.connect(&["--permissions", "forge", "--exclude", "acme/merger"]);
    fixture.redirect("old/keys", "acme/merger");
    let refused = fixture.guarded.cli(&fixture.bob, &["repo", "add", &fixture.url_of("old/keys")]);
    assert!(refused.stderr.contains("may not find"), "{refused:?}");
    assert!(!format!("{refused:?}").contains("merger"), "{refused:?}");
}

#[test]
fn contents_wait_for_the_readers_of_a_repository_that_has_turned_private() {
    let database = Database::new();
    let fixture = Fixture::start(&[&format!("database_url={}", database.url())]);
    let Fixture { forge, guarded, bob, .. } = &fixture;
    fixture.repository(0, "acme/keys");
    forge.host.guard("/acme/keys.git", Some(""));
    guarded.add(ADMINISTRATOR, &fixture.url_of("acme/keys"));
    fixture.follow_app();
    soon("Bob finds it", || fixture.found(bob) == ["acme/keys"]);

    // Only the reload of the readers needs this table.
    let mut session = database.session();
    session.execute("ALTER TABLE codesearch_reader_clocks RENAME TO away".to_owned());
    forge.host.guard("/acme/keys.git", None);
    forge.git.write("later.txt", b"afterwards\n");
    let commit = forge.git.commit("later");
    guarded.output(ADMINISTRATOR, &["repo", "sync", "acme/keys"]);
    let show = || guarded.get(ADMINISTRATOR, "/api/v1/repos/acme%2Fkeys").json();
    soon("the job ends", || {
        show()["lastError"].is_string() || show().to_string().contains(commit.trim())
    });
    assert!(guarded.found(bob, "afterwards").is_empty());
    let page = format!("/r/acme/keys/-/commit/{}", commit.trim());
    let read = guarded.send("GET", &page, &guarded.sign_in(bob), "");
    assert!(!read.text().contains("afterwards"));

    session.execute("ALTER TABLE away RENAME TO codesearch_reader_clocks".to_owned());
    guarded.output(ADMINISTRATOR, &["repo", "sync", "acme/keys"]);
    let has_it = || guarded.found(ADMINISTRATOR, "afterwards").contains(&"acme/keys".to_owned());
    soon("the push is indexed", has_it);
    assert!(fixture.found(bob).is_empty());
}

#[test]
fn a_restriction_follows_a_redirect_on_a_forge_that_is_not_connected() {
    let fixture = Fixture::start(&[]);
    let guarded = &fixture.guarded;
    for name in ["hr/pay", "hr/staff", "acme/pay", "acme/staff", "acme/fork"] {
        fixture.repository(0, name);
    }
    for name in ["hr/pay", "hr/staff", "acme/staff", "acme/fork"] {
        guarded.add(ADMINISTRATOR, &fixture.url_of(name));
    }
    fixture.forbid_hr();
    assert_eq!(fixture.found(&fixture.bob), ["acme/fork", "acme/staff"]);

    // One new URL is added before its redirect is seen, and the other after it.
    for (old, new) in [("hr/pay", "acme/pay"), ("hr/staff", "acme/staff")] {
        fixture.redirect(old, new);
        guarded.output(ADMINISTRATOR, &["repo", "sync", old, "--wait"]);
    }
    guarded.add(ADMINISTRATOR, &fixture.url_of("acme/pay"));
    assert_eq!(fixture.found(&fixture.bob), ["acme/fork"]);

    guarded.output(ADMINISTRATOR, &["policy", "release", "acme/pay"]);
    guarded.output(ADMINISTRATOR, &["repo", "sync", "hr/pay", "--wait"]);
    assert_eq!(fixture.found(&fixture.bob), ["acme/fork", "acme/pay"]);
}

/// A connected list of URLs on the fixture's host.
struct UrlList<'a> {
    fixture: &'a Fixture,
    url: String,
    lines: Arc<Mutex<Vec<String>>>,
    /// Further requests for the list get status 404.
    downloads_left: Arc<AtomicUsize>,
}

impl<'a> UrlList<'a> {
    /// Waits until the repositories are indexed. `names` are sorted.
    fn connect(fixture: &'a Fixture, names: &[&str]) -> Self {
        let lines = Arc::new(Mutex::new(Vec::<String>::new()));
        let served = Arc::clone(&lines);
        let downloads_left = Arc::new(AtomicUsize::new(usize::MAX));
        let left = Arc::clone(&downloads_left);
        let address = server::serve(move |_| {
            if left.load(Ordering::SeqCst) == 0 {
                return Some(Response::new(404, String::new()));
            }
            left.fetch_sub(1, Ordering::SeqCst);
            Some(Response::new(200, served.lock().unwrap().join("\n")))
        });
        let url = format!("http://{}/list.txt", address.unwrap());
        let list = Self { fixture, url, lines, downloads_left };
        list.write(names);
        let arguments = ["connect", list.url.as_str(), "--kind=list", "--permissions=policies"];
        fixture.guarded.output(ADMINISTRATOR, &arguments);
        soon("the list is indexed", || fixture.found(ADMINISTRATOR) == names);
        list
    }

    fn write(&self, names: &[&str]) {
        let mut urls = Vec::new();
        for name in names {
            self.fixture.repository(0, name);
            urls.push(self.fixture.url_of(name));
        }
        *self.lines.lock().unwrap() = urls;
    }

    fn change_to(&self, names: &[&str]) {
        self.write(names);
        self.fixture.guarded.output(ADMINISTRATOR, &["connect", "sync", &self.url]);
    }

    fn wait_for_first_job(&self, name: &str) {
        soon("the new one has had a job", || {
            let shown = self.fixture.guarded.cli(ADMINISTRATOR, &["repo", "show", name, "--json"]);
            shown.stdout.contains("postponed")
                || self.fixture.found(ADMINISTRATOR).contains(&name.to_owned())
        });
    }
}

#[test]
fn a_restriction_follows_a_rename_in_a_list_of_urls() {
    let fixture = Fixture::start(&[]);
    fixture.forbid_hr();
    let list = UrlList::connect(&fixture, &["acme/fork", "hr/pay"]);

    fixture.redirect("hr/pay", "acme/pay");
    list.change_to(&["acme/fork", "acme/pay"]);
    soon("the new one is indexed", || fixture.found(ADMINISTRATOR) == ["acme/fork", "acme/pay"]);
    assert_eq!(fixture.found(&fixture.bob), ["acme/fork"]);
    assert!(fixture.guarded.output(ADMINISTRATOR, &["policy", "former-names"]).contains("hr/pay"));
}

#[test]
fn a_new_url_in_a_list_waits_until_a_dropped_one_answers() {
    let fixture = Fixture::start(&[]);
    let guarded = &fixture.guarded;
    fixture.forbid_hr();
    let list = UrlList::connect(&fixture, &["acme/fork", "hr/pay"]);

    fixture.forge.host.fail_below("/hr/pay.git");
    fixture.redirect("hr/pay", "acme/pay");
    let all = ["acme/docs", "acme/fork", "acme/pay"];
    list.change_to(&all);
    soon("the check fails", || guarded.server.log().contains("has left its list was renamed"));
    list.wait_for_first_job("acme/pay");
    assert!(!fixture.found(&fixture.bob).contains(&"acme/pay".to_owned()));

    fixture.forge.host.fail_below("/nothing");
    soon("the new ones are indexed", || fixture.found(ADMINISTRATOR) == all);
    assert_eq!(fixture.found(&fixture.bob), ["acme/docs", "acme/fork"]);
}

#[test]
fn a_new_url_in_a_list_waits_after_a_scan_that_fails_before_its_removals() {
    let fixture = Fixture::start(&[]);
    fixture.forbid_hr();
    let list = UrlList::connect(&fixture, &["acme/fork", "hr/pay"]);

    // A scan downloads the list a second time to confirm that a URL was dropped.
    list.downloads_left.store(1, Ordering::SeqCst);
    fixture.redirect("hr/pay", "acme/pay");
    let all = ["acme/fork", "acme/pay"];
    list.change_to(&all);
    list.wait_for_first_job("acme/pay");
    assert_eq!(fixture.found(&fixture.bob), ["acme/fork"]);
    soon("the scan fails", || fixture.guarded.server.log().contains("cannot scan a forge"));

    list.downloads_left.store(usize::MAX, Ordering::SeqCst);
    list.change_to(&all);
    soon("the new one is indexed", || fixture.found(ADMINISTRATOR) == all);
    assert_eq!(fixture.found(&fixture.bob), ["acme/fork"]);
}

#[test]
fn a_repository_that_returns_to_a_list_gets_the_names_that_redirect_to_it() {
    let fixture = Fixture::start(&[]);
    fixture.forbid_hr();
    let list = UrlList::connect(&fixture, &["acme/pay", "hr/pay"]);
    list.change_to(&["hr/pay"]);
    soon("it is hidden", || fixture.found(ADMINISTRATOR) == ["hr/pay"]);

    fixture.redirect("hr/pay", "acme/pay");
    fixture.guarded.output(ADMINISTRATOR, &["repo", "sync", "hr/pay", "--wait"]);
    list.change_to(&["acme/pay", "hr/pay"]);
    soon("it is back", || fixture.found(ADMINISTRATOR) == ["acme/pay", "hr/pay"]);
    soon("Bob finds neither", || fixture.found(&fixture.bob).is_empty());
}
