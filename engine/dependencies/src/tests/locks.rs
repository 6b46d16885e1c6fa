use super::ask;
use crate::{Question, Reader};

const MANIFEST: &str = r#"{"dependencies": {"a": "^1"}}"#;
const NPM_LOCK: (&str, &str) = (
    "package-lock.json",
    r#"{"packages": {"": {"dependencies": {"a": "^1"}}, "web": {"dependencies": {"a": "^1"}},
        "node_modules/a": {"version": "1.5.0"},
        "web/node_modules/a": {"version": "1.6.0"},
        "node_modules/b/node_modules/old": {"name": "a", "version": "1.0.0"}}}"#,
);
const YARN_LOCK: (&str, &str) = ("yarn.lock", "a@^1, \"a@>= 1\":\n  version \"1.7.0\"\n");

#[test]
fn a_lock_file_decides_only_its_own_projects() {
    assert_eq!(ask("a", &[NPM_LOCK]), "2 1.5.0 direct; 3 1.6.0 direct; 4 1.0.0 indirect");
    assert_eq!(ask("a@1.0.0", &[("package.json", MANIFEST), NPM_LOCK]), "");
    assert_eq!(
        ask("a", &[("web/package.json", MANIFEST), NPM_LOCK]),
        "1 1.6.0 direct package-lock.json"
    );
    assert_eq!(ask("a", &[("demo/package.json", MANIFEST), NPM_LOCK]), "1 ^1 direct");

    let root = ("package.json", r#"{"workspaces": ["apps/*", "!apps/old"]}"#);
    assert_eq!(
        ask("a", &[("apps/x/package.json", MANIFEST), YARN_LOCK, root]),
        "1 1.7.0 direct yarn.lock"
    );
    for path in ["apps/old/package.json", "apps/x/demo/package.json", "demo/package.json"] {
        assert_eq!(ask("a", &[(path, MANIFEST), YARN_LOCK, root]), "1 ^1 direct");
    }
}

#[test]
fn an_outdated_or_damaged_lock_file_decides_nothing() {
    let newer = ("package.json", r#"{"dependencies": {"a": "^2"}}"#);
    for lock in [NPM_LOCK, YARN_LOCK, ("package-lock.json", "{"), ("yarn.lock", "")] {
        assert_eq!(ask("a@2.1.0", &[newer, lock]), "1 ^2 direct");
    }
}

#[test]
fn each_of_two_lock_files_may_be_in_use() {
    let manifest = ("package.json", MANIFEST);
    assert_eq!(
        ask("a", &[manifest, NPM_LOCK, YARN_LOCK]),
        "1 1.5.0 direct package-lock.json; 1 1.7.0 direct yarn.lock"
    );
    assert_eq!(ask("a", &[manifest, NPM_LOCK, ("yarn.lock", "")]), "1 ^1 direct");
}

#[test]
fn a_pnpm_catalog_supplies_the_range() {
    let files = [
        ("web/package.json", r#"{"dependencies": {"a": "catalog:"}}"#),
        ("pnpm-workspace.yaml", "catalog:\n  a: ^1\n"),
        (
            "pnpm-lock.yaml",
            "lockfileVersion: '9.0'
importers: {web: {dependencies: {a: {specifier: 'catalog:', version: 1.2.0}}}}
packages: {a@1.2.0: {}}",
        ),
    ];
    assert_eq!(ask("a", &files[..1]), "1 unknown direct");
    assert_eq!(ask("a", &files[..2]), "1 ^1 direct");
    assert_eq!(ask("a", &files), "1 1.2.0 direct pnpm-lock.yaml");
    assert_eq!(ask("a", &files[1..]), "2 1.2.0 pnpm-lock.yaml");
}

#[test]
fn a_crate_inherits_from_its_workspace() {
    let files = [
        (
            "m/Cargo.toml",
            "package.name = 'm'\n[target.'cfg(unix)'.dependencies]\na_b.workspace = true",
        ),
        (
            "Cargo.toml",
            "[workspace.dependencies]\na_b = '1.1'\nold = { package = 'a_b', version = '=0.1.0' }",
        ),
        (
            "Cargo.lock",
            "package = [{ name = 'm', version = '0.1.0', dependencies = ['a_b 1.2.0'] },
            { name = 'a_b', version = '0.1.0', source = 'registry' },
            { name = 'a_b', version = '1.2.0', source = 'registry' }]",
        ),
    ];
    assert_eq!(ask("a-b", &files[..2]), "3 ^1.1 direct");
    assert_eq!(ask("a-b", &files), "3 1.2.0 direct Cargo.lock");
    assert_eq!(ask("a-b", &files[1..]), "2 1.2.0 Cargo.lock; 3 0.1.0");
    assert_eq!(ask("a-b", &files[2..]), "2 0.1.0 indirect; 3 1.2.0 direct");
    assert_eq!(ask("m", &files[2..]), "1 0.1.0");
    let excluded = ("fuzz/Cargo.toml", "package.name = 'fuzz'\ndependencies.a_b = '1'");
    assert_eq!(ask("a-b", &[excluded, files[2]]), "2 ^1 direct");
}

#[test]
fn a_lock_file_does_not_cover_the_tools_of_the_build() {
    let project = "project.dependencies = ['a>=1']\nbuild-system.requires = ['a']";
    let lock = (
        "uv.lock",
        "package = [{ name = 'a', version = '1.2' },
        { name = 'm', source.editable = 'm', dependencies = [{ name = 'a' }] }]",
    );
    assert_eq!(ask("a", &[lock]), "1 1.2 direct");
    assert_eq!(
        ask("a", &[("m/pyproject.toml", project), lock]),
        "1 1.2 direct uv.lock; 2 * direct"
    );
    assert_eq!(ask("a", &[("x/pyproject.toml", project), lock]), "1 >=1 direct; 2 * direct");
    assert_eq!(ask("a", &[("requirements.txt", "a"), lock]), "1 *");

    let files = [
        ("build.gradle", "api 'g:a:1.+'\nclasspath 'g:a:1.+'"),
        ("gradle.lockfile", "g:a:1.2=x\nh:a:1.3=x\nempty="),
    ];
    assert_eq!(ask("a", &files), "1 1.2 direct gradle.lockfile; 2 1.+ direct");
}

#[test]
fn compiled_requirements_decide_their_source() {
    let source = ("requirements.in", "a");
    assert_eq!(
        ask("a", &[source, ("requirements.txt", "a==1.2")]),
        "1 1.2 direct requirements.txt"
    );
    assert_eq!(ask("a", &[source, ("requirements.txt", "a>1")]), "1 * direct");
}

#[test]
fn a_lock_file_is_fetched_once() {
    let question = Question::parse("a").unwrap();
    let mut reader = Reader::new(&question);
    let mut reads = 0;
    let mut files =
        |path: &str| (path == NPM_LOCK.0).then(|| NPM_LOCK.1.into()).inspect(|_| reads += 1);
    for path in ["package.json", "web/package.json"] {
        reader.find(path, MANIFEST.as_bytes(), &mut files).unwrap();
    }
    assert_eq!(reads, 1);
}
