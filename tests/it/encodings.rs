//! Tests that every interface shows a file in the encoding that `.gitattributes` declares at its commit.

use serde_json::{Value, json};

use crate::harness::{Git, Request, Server, escape};
use crate::mcp::Agent;
use crate::requests::wait_until;

/// Its last character is `€` in ISO 8859-15, `є` in KOI8-U, and `¤` in Windows-1252, which is the guess.
const PRICE: &[u8] = b"price: 12 \xa4\n";
const LATIN_9: &[u8] = b"*.txt working-tree-encoding=ISO-8859-15\n";

/// Creates a repository in which git stores the bytes as they are, as if the attributes had come later.
fn shop() -> Git {
    let git = Git::new("shop");
    git.write(".git/info/attributes", b"* !working-tree-encoding\n");
    git
}

#[track_caller]
fn read(server: &Server, route: &str) -> Value {
    let reply = server.get(&format!("/api/v1/repos/owner%2Fshop/{route}"));
    assert_eq!(reply.status, 200, "{}", reply.text());
    reply.json()
}

/// Returns the lines of the last changed file.
fn diff(server: &Server, revision: &str) -> Value {
    let diff = read(server, &format!("diff?rev={revision}"));
    diff["files"].as_array().unwrap().last().unwrap()["hunks"][0]["lines"].clone()
}

#[test]
fn every_interface_shows_the_declared_encoding() {
    let git = shop();
    git.write(".gitattributes", LATIN_9);
    git.write("prices.txt", PRICE);
    let commit = git.commit("Add prices");
    let server = Server::start();
    server.add_whole(&git.url());

    assert_eq!(server.paths("\"12 €\""), ["owner/shop:prices.txt"]);
    let file = read(&server, "file?path=prices.txt");
    assert_eq!(file["content"], "price: 12 €\n");
    assert_eq!(file["encoding"], "ISO-8859-15");
    assert_eq!(diff(&server, &commit), json!(["+price: 12 €"]));
    wait_until("the commit is found", || {
        server.search("type:diff price", "").text().contains("12 €")
    });

    for target in [
        "/r/owner/shop/-/file/prices.txt".to_owned(),
        "/r/owner/shop/-/blame/prices.txt".to_owned(),
        format!("/r/owner/shop/-/commit/{commit}"),
        "/print?r=owner%2Fshop&f=prices.txt".to_owned(),
    ] {
        let request = Request::new("GET", &target).header("Accept", "text/html");
        let page = request.send(server.address).text();
        assert!(page.contains('€') && !page.contains('¤'), "{target}: {page}");
    }
    let stream = server.get(&format!("/.api/search/stream?q={}", escape("price"))).text();
    assert!(stream.contains("12 €"), "{stream}");

    let agent = Agent::over_http(&server, None);
    for (tool, arguments) in [
        ("read", json!({"file": "owner/shop:prices.txt"})),
        ("blame", json!({"file": "owner/shop:prices.txt"})),
        ("commit", json!({"revision": commit})),
    ] {
        let answer = agent.call(tool, &arguments).unwrap();
        assert!(answer.contains("price: 12 €"), "{tool}: {answer}");
    }
}

#[test]
fn the_nearest_attributes_file_decides() {
    let git = shop();
    git.write(".gitattributes", LATIN_9);
    git.write("kyiv/.gitattributes", b"*.txt working-tree-encoding=KOI8-U\n");
    git.write("plain/.gitattributes", b"*.txt !working-tree-encoding\n");
    let files = [("kyiv/old/a.txt", "є"), ("paris/a.txt", "€"), ("plain/a.txt", "¤")];
    for (path, _) in files {
        git.write(path, PRICE);
    }
    git.commit("Add prices");
    let server = Server::start();
    server.add(&git.url());

    let diff = read(&server, "diff?rev=main");
    for (path, sign) in files {
        let line = format!("price: 12 {sign}");
        assert_eq!(server.paths(&format!("\"{line}\"")), [format!("owner/shop:{path}")]);
        assert_eq!(read(&server, &format!("file?path={path}"))["content"], format!("{line}\n"));
        let mut changed = diff["files"].as_array().unwrap().iter();
        let changed = changed.find(|file| file["new"]["path"] == path).unwrap();
        assert_eq!(changed["hunks"][0]["lines"], json!([format!("+{line}")]));
    }
}

#[test]
fn each_commit_is_read_with_its_own_attributes() {
    let git = shop();
    git.write(".gitattributes", LATIN_9);
    git.write("prices.txt", PRICE);
    let first = git.commit("Add prices");
    git.write(".gitattributes", b"*.txt working-tree-encoding=CP1252\n");
    git.write("prices.txt", b"price: 12 \x80\ntax: 1 \x80\n");
    let second = git.commit("Convert the prices, and add the tax");
    let server = Server::start();
    server.add(&git.url());

    let old = read(&server, &format!("file?path=prices.txt&rev={first}"));
    assert_eq!(old["content"], "price: 12 €\n");
    assert_eq!(diff(&server, &second), json!([" price: 12 €", "+tax: 1 €"]));
    let blame = read(&server, "blame?path=prices.txt");
    assert_eq!(blame["lines"][0]["commit"], first);
    assert_eq!(blame["lines"][1]["commit"], second);
}

#[test]
fn a_text_with_a_nul_is_shown_as_it_is_searched() {
    let line = "const separator = '\0'; // between the fields of a record";
    let git = Git::with_files("shop", &[("fields.js", format!("{line}\n").as_bytes())]);
    let server = Server::start();
    server.add(&git.url());

    assert_eq!(server.paths("separator"), ["owner/shop:fields.js"]);
    assert_eq!(diff(&server, "main"), json!([format!("+{line}")]));
    let agent = Agent::over_http(&server, None);
    let answer = agent.call("read", &json!({"file": "owner/shop:fields.js"})).unwrap();
    assert!(answer.contains("between the fields"), "{answer}");
}
