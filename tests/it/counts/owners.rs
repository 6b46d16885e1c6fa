//! `CODEOWNERS` that is not indexed, or is written in an unusual way.

use crate::forges::succeeded;
use crate::harness::{Git, Server};

#[test]
fn owners_apply_however_their_file_is_saved_and_wherever_it_is_left_out() {
    let needles = ["web/a.txt", "pay/a.txt", "data/a.txt"].map(|path| (path, &b"needle\n"[..]));
    let [shop, blog] = ["shop", "blog"].map(|name| Git::with_files(name, &needles));
    let rules = b"# J\xFCrgen\r* @all\r[locale] @translators\r/web @Acme/Web\r";
    shop.write(".github/CODEOWNERS", rules);
    shop.write(".sourcegraph/ignore", b"# J\xFCrgen\x92s data\rdata/\r");
    shop.commit("owners");
    blog.write("CODEOWNERS", b"/web/ @acme/web @ACME/web\r/data/ @acme/WEB\r");
    blog.commit("owners");
    let server = Server::start();
    server.add(&blog.url());
    succeeded(&server.cli(&["repo", "add", &shop.url(), "--wait", "--exclude-path", ".github/"]));
    let counted =
        || succeeded(&server.cli(&["search", "--count-by", "owner", "needle"])).to_owned();
    assert_eq!(counted(), "3\t@Acme/Web\n1\t\n1\t@all\n");
    assert_eq!(server.paths("needle file:has.owner(@Acme/Web)").len(), 3);
    assert_eq!(server.paths("path:CODEOWNERS"), ["owner/blog:CODEOWNERS"]);

    shop.write(".github/CODEOWNERS", b"/pay/ @pay\n");
    shop.commit("other owners");
    succeeded(&server.cli(&["repo", "sync", "owner/shop", "--wait"]));
    assert_eq!(counted(), "2\t\n2\t@acme/web\n1\t@pay\n");

    shop.git(&["rm", "-q", ".github/CODEOWNERS"]);
    shop.commit("no owners");
    succeeded(&server.cli(&["repo", "sync", "owner/shop", "--wait"]));
    assert_eq!(counted(), "3\t\n2\t@acme/web\n");
}
