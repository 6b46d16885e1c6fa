//! Tests of names that browsers would display differently: `gpj.exe` after U+202E looks like `exe.jpg`.

use crate::harness::{Git, Server};

const OVERRIDE: char = '\u{202e}';

#[test]
fn pages_mark_characters_that_change_the_order_of_others() {
    let name = format!("{OVERRIDE}gpj.exe");
    let git = Git::new("odd");
    git.write(&format!("{name}/{name}"), b"text\n");
    git.commit(&format!("{OVERRIDE}summary"));
    let server = Server::start();
    server.add_whole(&git.url());

    let folder = "%E2%80%AEgpj.exe";
    for page in [
        "/r/owner/odd".to_owned(),
        "/r/owner/odd/-/tree/".to_owned(),
        format!("/r/owner/odd/-/tree/{folder}"),
        format!("/r/owner/odd/-/file/{folder}/{folder}"),
        format!("/r/owner/odd/-/blame/{folder}/{folder}"),
        format!("/r/owner/odd/-/history/{folder}/{folder}"),
        "/r/owner/odd/-/commit/HEAD".to_owned(),
        "/search?q=text".to_owned(),
    ] {
        let reply = server.get(&page);
        assert_eq!(reply.status, 200, "{page}: {}", reply.text());
        // The copy buttons keep the raw path, so their attributes are excluded from the check.
        let text = reply.text().replace(&format!("data-copy=\"{name}/{name}\""), "");
        let text = text.replace(&format!("data-copy=\"{name}\""), "");
        assert!(text.contains(">U+202E</span>gpj.exe"), "{page}: {text}");
        assert!(!text.contains(OVERRIDE), "{page}: {text}");
    }
}
