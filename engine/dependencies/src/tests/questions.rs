use super::ask;
use crate::Ecosystem::{self, Actions, Cargo, Docker, Go, Maven, Npm, Python};
use crate::{Question, kind};

fn question(text: &str) -> Question {
    Question::parse(text).unwrap()
}

#[test]
fn a_package_url_names_its_ecosystem() {
    for (text, ecosystem, package) in [
        ("pkg:npm/a@<2", Npm, "a"),
        ("pkg:npm/%40s/a@1.0.0?x=y#z", Npm, "@s/a"),
        ("pkg:npm/@s/a", Npm, "@s/a"),
        ("PKG:PyPI/A_b", Python, "a-b"),
        ("pkg:cargo/a", Cargo, "a"),
        ("pkg:maven/x.y/a@1?type=jar", Maven, "x.y:a"),
        ("pkg:maven/x.y:3d", Maven, "x.y:3d"),
        ("pkg:golang/x.io/big/a@v1.0.0%2Bincompatible", Go, "x.io/Big/a"),
        ("pkg:github/o/a@v1", Actions, "o/a"),
        ("pkg:oci/a@sha256%3A1234abc", Docker, "a"),
    ] {
        let about = Ecosystem::ALL.into_iter().filter(|one| question(text).is_about(*one, package));
        assert_eq!(Vec::from_iter(about), [ecosystem], "{text}");
    }
    assert_eq!(question("pkg:golang/a@<2").with_name("x.io/a"), "pkg:go/x.io/a@<2");
}

#[test]
fn a_mistaken_question_is_refused() {
    let names =
        " @s a* a. npm:a pkg:a pkg:gem/a pkg:npm/ pkg:npm/s/a pkg:npm/a%zz */ a==1 a:1.0 g:a:1";
    let images = "a:latest a:1.21-alpine o/a:stable";
    let advisories = "CVE-2099-12345 GHSA-abcd-efgh-2345 go-2099-0001 stdlib pkg:golang/toolchain";
    let versions = "a@ a@< a@latest a@1..2 a@>2,<1 a@1||";
    let paths =
        "org.a/b org/a/b https://x.io/a ./a @s/a/b a-1.2.3 a-1.0.jar pkg:golang/x.io/a@v1.0.0#b";
    for text in
        [names, images, advisories, versions, paths].into_iter().flat_map(|all| all.split(' '))
    {
        assert!(Question::parse(text).is_err(), "{text}");
    }
    for text in
        ["host:5000/a", "pkg:npm/toolchain", "go-1-a", "junit:junit", "io.a.com/b", "jsp-2.1"]
    {
        assert!(Question::parse(text).is_ok(), "{text}");
    }
}

#[test]
fn a_module_includes_its_major_versions() {
    let module =
        "require (\nx.io/a v1.0.0\nx.io/a/v4 v4.5.0\nx.io/a/v v1.0.0\ngopkg.in/a.v3 v3.0.0\n)";
    let answer = |text| ask(text, &[("tools.mod", module)]).replace(" direct", "");
    assert_eq!(answer("x.io/a@<4.5.2"), "2 v1.0.0; 3 v4.5.0");
    assert_eq!(answer("x.io/a/v4"), "3 v4.5.0");
    assert_eq!(answer("gopkg.in/a"), "5 v3.0.0");
}

#[test]
fn a_last_part_finds_modules_scopes_and_groups() {
    let is_about = |package| question("*/log").is_about(Go, package);
    assert_eq!(
        ["x.io/log/v2", "@s/log", "@log/a", "x.log:a", "g:log", "log"].map(is_about),
        [true; 6]
    );
    assert_eq!(
        ["x.io/log/a", "x.io/slog", "x.log.y:a", "a.log", "log-a"].map(is_about),
        [false; 5]
    );
    for (text, relatives, is_unambiguous) in [
        ("a@<2", "*/a@<2", false),
        ("x.io/a/b/c", "x.io/a/b x.io/a */x.io/a/b/c", false),
        ("o/a", "*/o/a o:a @o/a", false),
        ("nginx:alpine", "nginx", false),
        ("x.y:a", "a", true),
        ("pkg:npm/a", "pkg:npm/*/a", true),
        ("@s/a", "", true),
    ] {
        assert_eq!(question(text).relatives().join(" "), relatives);
        assert_eq!(question(text).is_unambiguous(), is_unambiguous, "{text}");
    }
}

#[test]
fn the_form_of_a_name_rules_out_files() {
    let paths = ["go.mod", "bun.lockb", "pom.xml", "MODULE.bazel", "Gemfile", "ci.yml"];
    let possible = |text| paths.map(|path| question(text).may_be_in(path));
    assert_eq!(possible("a"), [true, true, true, true, true, false]);
    assert_eq!(possible("x.io/a"), [true, false, false, true, true, false]);
    assert_eq!(possible("@s/a"), [false, true, false, true, false, false]);
    assert_eq!(possible("g:a"), [false, false, true, true, false, false]);
    assert_eq!(possible("pkg:pypi/a"), [false, false, false, true, false, false]);
    assert!(question("pkg:docker/a").may_be_in(".github/workflows/a.yml"));
}

#[test]
fn the_names_of_files_match_in_any_case() {
    for path in
        ["Requirements.txt", "requirements.TXT", "requirements/prod/web.txt", "requirements.pip"]
    {
        assert_eq!(ask("a", &[(path, "a==1.0")]), "1 1.0", "{path}");
    }
    assert!(["cargo.LOCK", "POM.xml", "pom-release.xml"].iter().all(|path| kind(path).is_some()));
}

#[test]
fn the_standard_lock_file_of_python_is_read() {
    let text = "lock-version = '1.0'\n[[packages]]\nname = 'a'\nversion = '2.0'";
    assert_eq!(ask("a", &[("pylock.dev.toml", text)]), "3 2.0");
}
