use aws_lc_rs::hmac;
use serde_json::Value;

use crate::credentials::PLAIN;
use crate::forges::{Forge, soon, succeeded};
use crate::harness::{Reply, Request, Server, ServerOptions, escape};

const PUSH: &str = r#"{"ref":"refs/heads/main","repository":{"id":1}}"#;
const JSON: &str = "application/json";
const FORM: &str = "application/x-www-form-urlencoded";
/// GitHub's limit on the size of a webhook message, in bytes.
const LARGEST: usize = 25_000_000;

/// A server that is connected to a forge with one repository, and the secret for signatures.
struct Connected {
    forge: Forge,
    server: Server,
    path: String,
    secret: String,
}

impl Connected {
    fn start() -> Self {
        let forge = Forge::start();
        let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
        forge.add_credential(&server, "");
        forge.has(&[forge.repository(1, "acme/app")]);
        succeeded(&server.cli(&["connect", &forge.url(), "--wait"]));
        soon("it is found", || server.paths("plan") == ["acme/app:plan.txt"]);
        let shown = server.cli(&["connect", "show", &forge.url(), "--json"]);
        let shown: Value = serde_json::from_str(succeeded(&shown)).unwrap();
        let text = |name: &str| shown["webhook"][name].as_str().unwrap().to_owned();
        let path = text("path");
        let secret = text("secret");
        Self { forge, server, path, secret }
    }

    /// Creates a signed request. Gitea signs the JSON even if a form contains it.
    fn request(&self, delivery: &str, kind: &str, body: &str, signed: &str) -> Request {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.secret.as_bytes());
        let proof = hmac::sign(&key, signed.as_bytes());
        let proof: String = proof.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        let request = Request::new("POST", &self.path).header("X-Gitea-Event", "push");
        let request = request.header("X-Gitea-Signature", &proof);
        request.header("X-Gitea-Delivery", delivery).body(kind, body.as_bytes())
    }

    fn send(&self, delivery: &str, body: &str) -> Reply {
        self.request(delivery, JSON, body, body).send(self.server.address)
    }

    /// Returns the number of syncs that the forge has caused.
    fn syncs(&self) -> usize {
        let events = self.server.get("/api/v1/repos/acme%2Fapp/events?limit=1000").json();
        let events = events["events"].as_array().unwrap();
        events.iter().filter(|event| event["kind"] == "queued").count()
    }
}

#[test]
fn a_message_that_comes_again_is_handled_once_also_after_a_restart() {
    let mut connected = Connected::start();
    let before = connected.syncs();
    // Sends the message several times at once, because a proxy may repeat it.
    std::thread::scope(|scope| {
        let sent: Vec<_> =
            (0..4).map(|_| scope.spawn(|| connected.send("first", PUSH).status)).collect();
        assert!(sent.into_iter().all(|sent| sent.join().unwrap() == 202));
    });
    soon("it is handled", || connected.syncs() == before + 1);
    // GitLab gives all messages about one action the same id.
    let other = PUSH.replace("main", "other");
    assert_eq!(connected.send("first", &other).status, 202);
    soon("another message of this id is handled", || connected.syncs() == before + 2);

    let data = connected.server.data().to_owned();
    assert_eq!(connected.server.stop(), 0);
    let again = Server::start_in(&data, &ServerOptions::set(&[PLAIN]));
    // Keeps the first server, because its data folder is deleted with it.
    let _first = std::mem::replace(&mut connected.server, again);
    assert_eq!(connected.send("first", PUSH).status, 202);
    assert_eq!(connected.send("second", PUSH).status, 202);
    soon("a new one is handled", || connected.syncs() >= before + 3);
    assert_eq!(connected.syncs(), before + 3, "the old one is not");
}

#[test]
fn forms_and_large_messages_are_followed_and_others_refused() {
    let connected = Connected::start();
    let fetched = |name: &str, request: Request| {
        connected.forge.git.write(&format!("{name}.txt"), format!("sequel {name}\n").as_bytes());
        connected.forge.git.commit(name);
        let reply = request.send(connected.server.address);
        assert_eq!(reply.status, 202, "{name}: {}", reply.text());
        soon(name, || !connected.server.paths(&format!("\"sequel {name}\"")).is_empty());
    };
    let form = |json: &str| format!("payload={}", escape(json));
    fetched("form", connected.request("1", FORM, &form(PUSH), PUSH));
    let commits = "x".repeat(LARGEST - PUSH.len() - 20);
    let large = PUSH.replace("}}", &format!("}},\"commits\":\"{commits}\"}}"));
    fetched("large", connected.request("2", JSON, &large, &large));

    let refused = connected.request("3", JSON, &large, PUSH).send(connected.server.address);
    refused.assert_problem(401, "webhook-not-signed");
    let refused = connected.request("4", JSON, "payload=", "payload=");
    refused.send(connected.server.address).assert_problem(400, "webhook-not-read");
    let endless = "x".repeat(60 << 20);
    let refused = connected.request("5", JSON, &endless, &endless);
    refused.send(connected.server.address).assert_problem(413, "body-too-large");
}
