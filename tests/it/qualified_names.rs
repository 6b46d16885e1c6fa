//! Tests that a qualified name leads to its definition, and that its matches stay the same.

use serde_json::{Value, json};

use crate::harness::{Git, Server, ServerOptions};
use crate::mcp::Agent;

const FILES: [(&str, &[u8]); 11] = [
("src/time/mod.rs", b"mod sleep;\n"),
("src/time/sleep.rs", b"fn sleep() {}\nfn sleep_until_dawn() {}\n"),
("NEWS.md", b"Basket.checkout is faster now.\n"),
("shop/cart.py", b"class Till:\n  def checkout(self): pass\nclass Basket:\n  def checkout_all(self): pass\n  def checkout(self): pass\n"),
("tests/fakes.py", b"class Basket:\n  def checkout(self): pass\n"),
("pkg/prices/parser.go", b"package prices\nfunc ParseList() {}\n"),
("chart/values.yaml", b"proxy:\n  tls:\n    enabled: true\nserver:\n  tls:\n    # Off for tests.\n    enabled: false\n"),
("chart/other.yaml", b"server:\n  port: 1\n  size: 2\n  name: a\nproxy:\n  port: 1\n  size: 2\n  tls:\n    enabled: true\n"),
("tsconfig.json", b"{\n  // Checks\n  \"compilerOptions\": {\n    \"strict\": true\n  }\n}\n"),
("pyproject.toml", b"[tool.black]\nline-length = 1\n\n[tool.ruff]\nline-length = 2\n"),
("src/Client.php", b"<?php\nnamespace Acme;\nclass Client {\n  function send() {}\n}\n"),
];

#[test]
fn a_qualified_name_leads_to_its_definition() {
    let git = Git::with_files("shop", &FILES);
    let server = Server::start_with(&ServerOptions::default());
    server.add_whole(&git.url());
    let search = |arguments: &[&str]| -> Value {
        serde_json::from_str(&server.cli(&[&["search", "--json"], arguments].concat()).stdout)
            .unwrap()
    };
    let place = |one: &Value| {
        format!(
            "{}:{}",
            one["path"].as_str().unwrap(),
            one["chunks"][0]["ranges"][0]["start"]["line"]
        )
    };
    for (query, expected) in [
        ("Basket.checkout", "shop/cart.py:5"),
        ("Basket#checkout()", "shop/cart.py:5"),
        ("Basket.checkout is:test", "tests/fakes.py:2"),
        ("shop.Basket", "shop/cart.py:3"),
        ("prices.ParseList", "pkg/prices/parser.go:2"),
        (r"Acme\Client", "src/Client.php:3"),
        ("$client->send()", "src/Client.php:4"),
        ("shop::time::sleep", "src/time/sleep.rs:1"),
        ("x.sleep_until_dawn", "src/time/sleep.rs:2"),
        ("server.tls.enabled", "chart/values.yaml:7"),
        (".Values.server.tls.enabled", "chart/values.yaml:7"),
        ("compilerOptions.strict", "tsconfig.json:4"),
        ("tool.ruff.line-length", "pyproject.toml:5"),
        ("server.tls.enabled -path:chart", ""),
        ("server.enabled", ""),
        ("Other.checkout", ""),
        ("other.Basket.checkout", ""),
    ] {
        let answer = search(&[query]);
        let related = answer["related"].as_array().into_iter().flatten();
        assert_eq!(Vec::from_iter(related.map(place)).join(" "), expected, "{query}");
    }
    let (usual, exact) = (search(&["Basket.checkout"]), search(&["--exact", "Basket.checkout"]));
    assert_eq!(usual["results"], exact["results"]);
    assert_eq!(usual["stats"]["matchCount"], exact["stats"]["matchCount"]);
    assert_eq!(exact["related"][0], Value::Null);

    let plain = server.search("Basket.checkout", "").json();
    assert_eq!(place(&plain["related"][0]), "shop/cart.py:5");

    let agent = Agent::over_http(&server, None);
    let text = agent.call("search", &json!({"query": "Basket.checkout"})).unwrap();
    let (_, after) = text.split_once("cart.py (related: definition)").expect(&text);
    assert!(after.contains("NEWS.md"), "{text}");
}
