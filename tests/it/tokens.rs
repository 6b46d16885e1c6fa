//! Tests of tokens: their owners, and mistyped and replaced secrets.

mod checks;
mod owners;
pub(crate) mod provider;

use crate::access::{ADMINISTRATOR, signed};
use crate::harness::{Server, ServerOptions, run};

/// A public key that was made up for this test.
const PUBLIC_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG5vdCBhIGtleSwgYnV0IGxvbmcgZW5vdWdoIQ== me@host\n";

#[test]
fn mistakes_are_reported_and_a_replaced_administrator_token_is_valid_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let [token, key] = ["token", "key.pub"].map(|name| folder.path().join(name));
    std::fs::write(&token, format!("{ADMINISTRATOR}\n")).unwrap();
    std::fs::write(&key, PUBLIC_KEY).unwrap();
    let setting = format!("access.administrator_token_file={}", token.display());
    let server = Server::start_with(&ServerOptions::set(&[&setting]));
    let cli =
        |arguments: &[&str]| run(server.command(arguments).env("AETERNA_TOKEN", ADMINISTRATOR));

    let mistyped = cli(&["token", "create", "x", "--role", "developper"]);
    assert_eq!(mistyped.code, 2, "{mistyped:?}");
    assert!(mistyped.stderr.contains("did you mean developer"), "{mistyped:?}");
    let public = cli(&["credential", "add", "git.example.com", "--file", key.to_str().unwrap()]);
    assert_eq!(public.code, 2, "{public:?}");
    assert!(public.stderr.contains("public key"), "{public:?}");

    let status = |token: &str| signed("GET", "/api/v1/me", token).send(server.address).status;
    let replacement = ADMINISTRATOR.replace('0', "x");
    assert_eq!((status(ADMINISTRATOR), status(&replacement)), (200, 401));
    std::fs::write(&token, format!("{replacement}\n")).unwrap();
    assert_eq!((status(ADMINISTRATOR), status(&replacement)), (401, 200));
}
