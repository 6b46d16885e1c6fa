//! The rules of languages that depend on the index's symbols and searches. `engine/syntax/tests/navigation` has all others.

use super::{places, target};
use crate::harness::{Git, Server};
use crate::web::page;

const FILES: [(&str, &str); 11] = [
    ("tsconfig.json", r#"{ "compilerOptions": { "paths": { "@shared/*": ["./libs/*"] } } }"#),
    ("libs/money.ts", "export function format() {}\n"),
    ("src/dates.ts", "export function format() {}\n"),
    ("src/app.ts", "import { format } from \"@shared/money\"\nformat()\n"),
    ("ops.h", "struct ops { void *(CALL *alloc)(int n); };\n"),
    ("use.c", "void f(void) { table()->alloc(1); }\n"),
    ("Audited.cs", "namespace Shop;\nclass AuditedAttribute {}\n"),
    ("Far.cs", "namespace Other;\nclass Far {}\n"),
    ("Usings.cs", "global using Distant = Other.Far;\n"),
    ("Order.cs", "namespace Shop;\n[Audited]\nclass Order : Distant {}\n"),
    ("a.py", "def total():\n    \"\"\"Adds up the prices.\"\"\"\n\ntotal()\n"),
];

#[test]
fn configurations_macros_and_aliases_are_followed() {
    let shop = Git::with_files("shop", &FILES.map(|(path, text)| (path, text.as_bytes())));
    let server = Server::start();
    server.add_whole(&shop.url());
    for (position, expected) in [
        ("src/app.ts&line=2&name=format", "shop:libs/money.ts:1:17 sure"),
        ("use.c&line=1&name=alloc", "shop:ops.h:1:27 sameName"),
        ("Order.cs&line=2&name=Audited", "shop:Audited.cs:2:7 sure"),
        ("Order.cs&line=3&name=Distant", "shop:Far.cs:2:7 likely"),
    ] {
        assert_eq!(places(&server.get(&target("definitions", position))), [expected]);
    }
    let card = page(server.address, "/r/owner/shop/-/name/a.py?q=total&line=4&column=1&part=card");
    assert!(card.text().contains("Adds up the prices."), "{}", card.text());
}
