//! Tests of what SCIP indexers write: typed ranges, relationships, constructors, and columns after a byte order mark.

use prost::encoding::encode_varint;

use super::{places, target};
use crate::harness::{Git, Request, Server};

const SHAPES: &str = "interface Shape { area(): number }
class Box implements Shape { area() { return 1 } }
class Land { area() { return 2 } }
function f(one) { new Box().area(); one.area(); new Land().area() }
";
const CART: &str =
    "export class Cart { constructor() {} }\nexport class Bag {}\nexport function pay() {}\n";
const USES: &str =
    "import { Cart, Bag, pay } from './cart'\nnew Cart()\nnew Bag()\npay()\npay()\nsettle()\n";
const MARKED: &str = "\u{feff}twice(); export function twice() {}\ntwice()\n";

fn number(field: u64, value: u64) -> Vec<u8> {
    let mut encoded = Vec::new();
    encode_varint(field << 3, &mut encoded);
    encode_varint(value, &mut encoded);
    encoded
}

fn bytes(field: u64, value: &[u8]) -> Vec<u8> {
    let mut encoded = number(field, value.len() as u64);
    encoded[0] |= 2;
    [encoded, value.to_vec()].concat()
}

fn symbol(field: u64, name: &str) -> Vec<u8> {
    let package = if name.starts_with("local ") { "" } else { "scip-typescript npm shop 1 " };
    bytes(field, format!("{package}{name}").as_bytes())
}

/// Encodes an occurrence with a typed range: three numbers for a single line, or four.
fn occurrence(range: &[u64], name: &str, roles: u64) -> Vec<u8> {
    let numbers: Vec<u8> = (1..).zip(range).flat_map(|(field, at)| number(field, *at)).collect();
    let range = bytes(if range.len() == 3 { 8 } else { 9 }, &numbers);
    bytes(2, &[range, symbol(2, name), number(3, roles)].concat())
}

/// Encodes the description of a symbol. `kind` is the field of `Relationship` that is true.
fn related(name: &str, kind: u64, other: &str) -> Vec<u8> {
    bytes(3, &[symbol(1, name), bytes(4, &[symbol(1, other), number(kind, 1)].concat())].concat())
}

fn document(path: &str, fields: &[Vec<u8>]) -> Vec<u8> {
    bytes(2, &[bytes(1, path.as_bytes()), fields.concat()].concat())
}

fn index() -> Vec<u8> {
    let shapes = [
        occurrence(&[0, 18, 22], "Shape#area().", 1),
        occurrence(&[1, 29, 1, 33], "Box#area().", 1),
        occurrence(&[2, 13, 17], "Land#area().", 1),
        occurrence(&[3, 28, 32], "Box#area().", 0),
        occurrence(&[3, 40, 44], "Shape#area().", 0),
        occurrence(&[3, 59, 63], "Land#area().", 0),
        related("Box#area().", 2, "Shape#area()."),
    ];
    let cart = [
        occurrence(&[0, 13, 17], "Cart#", 1),
        occurrence(&[0, 20, 31], "Cart#`<constructor>`().", 1),
        occurrence(&[1, 13, 16], "Bag#", 1),
        occurrence(&[2, 16, 19], "pay().", 1),
        related("settle().", 5, "pay()."),
    ];
    let uses = [
        occurrence(&[0, 9, 13], "Cart#", 0),
        occurrence(&[1, 4, 8], "Cart#`<constructor>`().", 0),
        occurrence(&[2, 4, 7], "Bag#`<constructor>`().", 0),
        occurrence(&[3, 0, 3], "local 0", 0),
        occurrence(&[4, 0, 3], "elsewhere/pay().", 0),
        occurrence(&[5, 0, 6], "settle().", 0),
    ];
    let marked = |path: &str, mark: u64| {
        let name = format!("`{path}`/twice().");
        let ranges = [([0, mark, mark + 5], 0), ([0, mark + 25, mark + 30], 1), ([1, 0, 5], 0)];
        document(path, &ranges.map(|(range, roles)| occurrence(&range, &name, roles)))
    };
    // An external symbol may be described before it occurs.
    let external = bytes(3, &[symbol(1, "elsewhere/pay()."), bytes(3, b"Pays.")].concat());
    [
        external,
        document("shapes.ts", &shapes),
        document("cart.ts", &cart),
        document("uses.ts", &uses),
        marked("dropped.ts", 0),
        marked("counted.ts", 1),
    ]
    .concat()
}

#[test]
fn an_upload_loses_no_answer() {
    let files = [
        ("shapes.ts", SHAPES),
        ("cart.ts", CART),
        ("uses.ts", USES),
        ("dropped.ts", MARKED),
        ("counted.ts", MARKED),
    ];
    let git = Git::with_files("shop", &files.map(|(path, text)| (path, text.as_bytes())));
    let server = Server::start();
    server.add_whole(&git.url());
    let upload = Request::new("POST", "/api/v1/repos/owner%2Fshop/scip?commit=main");
    let uploaded = upload.body("application/octet-stream", &index()).send(server.address);
    assert_eq!(uploaded.json()["skippedFiles"], 0, "{}", uploaded.text());

    let found = |lookup: &str, position: &str| {
        let mut found = places(&server.get(&target(lookup, position)));
        found.retain(|place| !place.ends_with("sameName"));
        found.sort();
        found.join(", ").replace("shop:", "")
    };
    let area = "shapes.ts:1:19 sure, shapes.ts:2:30 sure, shapes.ts:4:29 sure, shapes.ts:4:41 sure";
    for (position, expected) in [
        ("shapes.ts&line=1&name=area", area),
        ("shapes.ts&line=2&name=area", area),
        ("shapes.ts&line=3&name=area", "shapes.ts:3:14 sure, shapes.ts:4:60 sure"),
        ("cart.ts&line=1&name=Cart", "cart.ts:1:14 sure, uses.ts:1:10 sure, uses.ts:2:5 sure"),
        ("cart.ts&line=2&name=Bag", "cart.ts:2:14 sure, uses.ts:1:16 likely, uses.ts:3:5 sure"),
        (
            "cart.ts&line=3&name=pay",
            "cart.ts:3:17 sure, uses.ts:1:21 likely, uses.ts:4:1 likely, uses.ts:5:1 likely",
        ),
        (
            "dropped.ts&line=2&column=1",
            "dropped.ts:1:2 sure, dropped.ts:1:27 sure, dropped.ts:2:1 sure",
        ),
        (
            "counted.ts&line=2&column=1",
            "counted.ts:1:2 sure, counted.ts:1:27 sure, counted.ts:2:1 sure",
        ),
    ] {
        assert_eq!(found("references", position), expected, "{position}");
    }
    for (position, expected, is_exact) in [
        ("shapes.ts&line=4&column=29", "shapes.ts:2:30 sure", true),
        ("uses.ts&line=2&name=Cart", "cart.ts:1:21 sure", true),
        ("uses.ts&line=3&name=Bag", "cart.ts:2:14 sure", true),
        ("uses.ts&line=4&name=pay", "cart.ts:3:17 sure", false),
        ("uses.ts&line=5&name=pay", "cart.ts:3:17 likely", true),
        ("uses.ts&line=6&name=settle", "cart.ts:3:17 sure", true),
        ("dropped.ts&line=1&column=2", "dropped.ts:1:27 sure", true),
        ("counted.ts&line=1&column=2", "counted.ts:1:27 sure", true),
    ] {
        assert_eq!(found("definitions", position), expected, "{position}");
        let answer = server.get(&target("definitions", position)).json();
        assert_eq!(answer["exact"], is_exact, "{position}");
    }
    let external = server.get(&target("definitions", "uses.ts&line=5&name=pay")).json();
    assert_eq!(external["hover"], "Pays.");
}
