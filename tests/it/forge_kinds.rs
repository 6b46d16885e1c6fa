//! Connects Azure DevOps, Bitbucket Data Center and Gerrit. The fake forge serves git, and answers with the fields that
//! each forge documents.

mod budget;
mod comments;
mod detection;
mod limits;
pub(crate) mod scripted;

use aws_lc_rs::hmac;
use serde_json::{Value, json};

use crate::access::{ADMINISTRATOR, Guarded};
use crate::credentials::PLAIN;
use crate::forges::{Forge, soon, succeeded};
use crate::harness::{Request, Server, ServerOptions};
use crate::web::page;

struct Connected {
    forge: Forge,
    server: Server,
    hook: String,
    secret: String,
}

impl Connected {
    /// Serves the repository at `git_path`, and connects `address` without naming the kind of forge.
    fn start(forge: Forge, git_path: &str, address: &str, kind: &str, name: &str) -> Self {
        let link = forge.git.path().parent().unwrap().join(git_path);
        std::fs::create_dir_all(link.parent().unwrap()).unwrap();
        std::os::unix::fs::symlink(forge.git.path().join(".git"), link).unwrap();
        forge.git.write("vendor/plan.txt", b"another plan\n");
        forge.git.commit("vendor");
        let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
        forge.add_credential(&server, "");
        let url = forge.host.url(address);
        succeeded(&server.cli(&["connect", &url, "--exclude-path", "vendor/", "--wait"]));
        server.settled();
        assert_eq!(server.paths("plan"), [format!("{name}:plan.txt")]);
        let shown = server.cli(&["connect", "show", &url, "--json"]);
        let shown: Value = serde_json::from_str(succeeded(&shown)).unwrap();
        assert_eq!((&shown["kind"], &shown["excludePaths"]), (&json!(kind), &json!(["vendor/"])));
        let text = |name: &str| shown["webhook"][name].as_str().unwrap().to_owned();
        Self { hook: text("path"), secret: text("secret"), forge, server }
    }

    /// Pushes, and checks that only the message with the right secret is followed.
    fn assert_follows(&self, message: impl Fn(&str) -> Request) {
        self.forge.git.write("next.txt", b"a sequel\n");
        self.forge.git.commit("next");
        message("wrong").send(self.server.address).assert_problem(401, "webhook-not-signed");
        assert_eq!(message(&self.secret).send(self.server.address).status, 202);
        soon("the push is found", || self.server.paths("sequel").len() == 1);
        assert!(!self.server.log().contains(&self.secret));
    }

    fn assert_links_to(&self, name: &str, link: &str) {
        let file = page(self.server.address, &format!("/r/{name}/-/file/plan.txt")).text();
        let link = self.forge.host.url(link);
        assert!(file.contains(&link), "{link} is not in:\n{file}");
    }

    /// Connects the forge to a server with access control.
    fn assert_tells_no_readers(&self, address: &str) {
        let url = self.forge.host.url(address);
        let guarded = Guarded::start_with(&[PLAIN, "git.allow_private_addresses=true"]);
        self.forge.add_credential(&guarded.server, ADMINISTRATOR);
        let bob = guarded.token("default", "bob", "developer");
        let shown = guarded.output(ADMINISTRATOR, &["connect", &url, "--wait"]);
        assert!(shown.contains("cannot list their readers"), "{shown}");
        soon("it is indexed", || !guarded.found(ADMINISTRATOR, "plan").is_empty());
        let searched = guarded.cli(&bob, &["search", "plan"]);
        assert!(searched.stdout.is_empty() && !searched.stderr.contains("link"), "{searched:?}");
        guarded.output(ADMINISTRATOR, &["connect", &url, "--permissions", "policies"]);
        soon("Bob finds it", || !guarded.found(&bob, "plan").is_empty());
    }
}

fn base64(bytes: &[u8]) -> String {
    const DIGITS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let digit = |group: &[u8], at: usize| {
        let byte = |at: usize| usize::from(group.get(at).copied().unwrap_or(0));
        let bits = byte(0) << 16 | byte(1) << 8 | byte(2);
        if at > group.len() { '=' } else { char::from(DIGITS[bits >> (18 - 6 * at) & 63]) }
    };
    bytes.chunks(3).flat_map(|group| (0..4).map(move |at| digit(group, at))).collect()
}

#[test]
fn azure_devops_is_connected_pushed_to_and_searched() {
    let forge = Forge::start();
    let app = json!({
        "id": "r1", "name": "app", "defaultBranch": "refs/heads/main", "size": 700,
        "project": {"id": "p1", "name": "shop", "visibility": "private"},
        "remoteUrl": forge.host.url("corp/shop/_git/app").replace("//", "//corp@"),
    });
    let list = json!({"count": 1, "value": [app]});
    forge.host.set_answer("/corp/_apis/git/repositories", Some(list));
    let azure = Connected::start(forge, "corp/shop/_git/app", "corp", "azure", "corp/shop/app");
    azure.assert_follows(|secret| {
        let login = format!("Basic {}", base64(format!("aeterna:{secret}").as_bytes()));
        let push = json!({"eventType": "git.push", "resource": {"repository": {"id": "r1"}}});
        Request::new("POST", &azure.hook).header("Authorization", &login).json(&push)
    });
    azure.assert_links_to("corp/shop/app", "corp/shop/_git/app?path=/plan.txt");
    azure.assert_tells_no_readers("corp");

    let url = azure.forge.host.url("corp");
    succeeded(&azure.server.cli(&["connect", &url, "--exclude-path", "/plan.txt"]));
    soon("the connection's new patterns apply", || {
        azure.server.paths("plan") == ["corp/shop/app:vendor/plan.txt"]
    });
}

#[test]
fn bitbucket_data_center_is_connected_pushed_to_and_searched() {
    let forge = Forge::start();
    let app = json!({
        "id": 1, "slug": "app", "public": false, "project": {"key": "SHOP", "public": false},
        "links": {"clone": [{"name": "http", "href": forge.host.url("scm/shop/app.git")}]},
    });
    let list = json!({"isLastPage": true, "values": [app]});
    forge.host.set_answer("/rest/api/1.0/projects/shop/repos", Some(list));
    let bitbucket =
        Connected::start(forge, "scm/shop/app.git", "projects/SHOP", "bitbucket-dc", "shop/app");
    bitbucket.assert_follows(|secret| {
        let body = br#"{"eventKey":"repo:refs_changed","repository":{"id":1}}"#;
        let proof = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), body);
        let proof: String = proof.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        let request =
            Request::new("POST", &bitbucket.hook).header("X-Event-Key", "repo:refs_changed");
        request.header("X-Hub-Signature", &format!("sha256={proof}")).body("application/json", body)
    });
    bitbucket.assert_links_to("shop/app", "projects/shop/repos/app/browse/plan.txt?at=");
}

#[test]
fn gerrit_is_connected_pushed_to_and_searched() {
    let forge = Forge::start();
    let list = json!({"tools/app": {"id": "tools%2Fapp", "state": "ACTIVE"}});
    forge.host.set_answer("/a/projects/", Some(list));
    let gerrit = Connected::start(forge, "a/tools/app", "tools", "gerrit", "tools/app");
    gerrit.assert_follows(|secret| {
        let update = json!({"project": "tools/app", "refName": "refs/heads/main"});
        let push = json!({"type": "ref-updated", "refUpdate": update});
        Request::new("POST", &format!("{}?token={secret}", gerrit.hook)).json(&push)
    });
    gerrit.assert_links_to("tools/app", "plugins/gitiles/tools/app/+/");
    gerrit.assert_tells_no_readers("tools");
}
