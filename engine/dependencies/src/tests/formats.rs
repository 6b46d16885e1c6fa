use super::ask;
use crate::{Question, Reader, declared, entries};

#[test]
fn package_json_has_aliases_and_overrides() {
    let text = r#"{"name": "a", "scripts": {"a": "1.0.0"},
        "dependencies": {"a": "^1.2", "a.b": "1.0.0", "b": "npm:c@1"},
        "devDependencies": {"old": "npm:a@0.9.0"},
        "optionalDependencies": {"a": "github:owner/a#v1.0.0"},
        "overrides": {"x": {"a@1": {".": "1.3.0"}}, "a": "$a"},
        "resolutions": {"**/@s/x/a": "1.4.0", "x/@s/a": "9.0.0"},
        "pnpm": {"overrides": {"x@1>a@>=1": "1.5.0"}}}"#;
    let files = [("package.json", text)];
    assert_eq!(
        ask("a", &files),
        "2 ^1.2 direct; 3 0.9.0 direct; 4 unknown direct; 5 1.3.0; 6 1.4.0; 7 1.5.0"
    );
    assert_eq!(ask("a@unknown", &files), "4 unknown direct");
    assert_eq!(ask("A", &files), ask("a", &files));
    assert_eq!(ask("@s/a", &files), "6 9.0.0");
    assert_eq!(ask("b", &files), "");
    let installed = ("node_modules/@s/a/package.json", r#"{"name": "@s/a", "version": "1.0.0"}"#);
    assert_eq!(ask("@s/a", &[installed]), "1 1.0.0");
}

#[test]
fn the_first_npm_lock_file_nests_packages() {
    let text = r#"{"dependencies": {"a": {"version": "2.0.0"},
        "b": {"version": "1.0.0", "requires": {"a": "1"}, "dependencies": {
            "a": {"version": "1.0.0"},
            "c": {"version": "npm:a@0.1.0"}}}}}"#;
    assert_eq!(
        ask("a", &[("package-lock.json", text)]),
        "1 2.0.0; 3 1.0.0 indirect; 4 0.1.0 indirect"
    );
}

#[test]
fn a_recent_yarn_lock_file_knows_direct_dependencies() {
    let text = r#"__metadata:
  version: 8
"@s/a@npm:^1, @s/a@npm:^1.1":
  version: 1.2.0
? "old@npm:@s/a@0.1"
:
  version: 0.1.0
  resolution: "@s/a@npm:0.1.0"
"app@workspace:.":
  version: 0.0.0-use.local
  dependencies:
    "@s/a": "npm:^1.1"
"#;
    assert_eq!(ask("@s/a", &[("yarn.lock", text)]), "3 1.2.0 direct; 5 0.1.0 indirect");
}

#[test]
fn each_pnpm_version_has_its_own_keys() {
    for (reference, key) in [
        ("1.0.0_b@2.0.0", "/@s/a_b/1.0.0_b@2.0.0"),
        ("{specifier: ^1, version: 1.0.0(@t/b@2.0.0)}", "/@s/a_b@1.0.0(@t/b@2.0.0)"),
        ("{specifier: ^1, version: 1.0.0(b@2.0.0)}", "'@s/a_b@1.0.0'"),
    ] {
        let text = format!(
            "lockfileVersion: 6 # ééééééé\ndependencies:\n  '@s/a_b': {reference}\npackages:\n  {key}: {{}}\n"
        );
        assert_eq!(ask("@s/a_b", &[("pnpm-lock.yaml", &text)]), "5 1.0.0 direct");
        assert_eq!(
            &text[entries("pnpm-lock.yaml", text.as_bytes()).unwrap()[0].range.clone()],
            "@s/a_b"
        );
    }
}

#[test]
fn go_replacements_take_the_place_of_requirements() {
    let text = "module x.io/m
        require (
            x.io/a v1.0.0
            x.io/b v2.0.0+incompatible // indirect
            \"x.io/c\" v1.0.0
            x.io/d v1.0.0
        )
        replace x.io/a => x.io/a v0.9.0
        replace x.io/b v1.0.0 => x.io/b v3.0.0
        replace x.io/c => y.io/fork v1.1.0
        replace x.io/d => ../d
        exclude x.io/a v0.1.0";
    for (question, answer) in [
        ("x.io/a", "8 v0.9.0 direct"),
        ("x.io/b@2.0.0", "4 v2.0.0+incompatible indirect"),
        ("x.io/c@<1", "5 unknown direct"),
        ("y.io/fork", "10 v1.1.0 direct"),
        ("x.io/d", "6 unknown direct"),
        ("x.io/m", ""),
    ] {
        assert_eq!(ask(question, &[("go.mod", text)]), answer);
    }
}

#[test]
fn requirements_have_many_spellings() {
    let text = r"-r a-b.txt
# a-b==0.1
A_B[x] == 1.0 ; python_version < '3' \
    --hash=sha256:00
    # via c
a.b>=2,<3  # via -r requirements.in
a--b
-e git+https://example.com/x.git#egg=a_b
https://example.com/a_b-4.0-py3-none-any.whl
a-b-c==5";
    assert_eq!(
        ask("a-b", &[("requirements/dev.txt", text)]),
        "3 1.0 indirect; 6 >=2,<3 direct; 7 *; 8 unknown; 9 4.0"
    );
}

#[test]
fn pyproject_has_standard_tables_and_those_of_poetry() {
    let text = "project.dependencies = ['a (~=1.1)']
        project.optional-dependencies.a = ['b']
        dependency-groups.x = ['a==2', {include-group = 'a'}]
        tool.poetry.dependencies.A = '3.0'
        tool.poetry.group.x.dependencies.a = [{version = '^4'}, {git = 'x'}]";
    assert_eq!(
        ask("a", &[("pyproject.toml", text)]),
        "1 ~=1.1 direct; 3 2 direct; 4 3.0 direct; 5 ^4 direct; 5 unknown direct"
    );
}

#[test]
fn a_pom_inherits_properties_and_managed_versions() {
    let parent = "<project><groupId>g</groupId><artifactId>p</artifactId><version>1</version>
        <properties><v>2.0</v><scala>2.13</scala></properties><dependencyManagement><dependencies>
        <dependency><groupId>g</groupId><artifactId>a</artifactId><version>${v}</version></dependency>
        </dependencies></dependencyManagement></project>";
    let child = "<project xmlns='urn:pom'>
        <parent><groupId>g</groupId><artifactId>p</artifactId><version>1</version></parent>
        <properties><v>2.1</v></properties><dependencies>
        <dependency><groupId>${project.groupId}</groupId><artifactId>a</artifactId>
        <exclusions><exclusion><artifactId>b</artifactId></exclusion></exclusions></dependency>
        <dependency><groupId>g</groupId><artifactId>c_${scala}</artifactId><version>[1,2)</version>
        </dependency></dependencies>
        <profiles><profile><properties><v>1.9</v></properties></profile></profiles></project>";
    let files = [("m/pom.xml", child), ("pom.xml", parent)];
    assert_eq!(ask("g:a", &files), "4 1.9 direct; 4 2.1 direct");
    assert_eq!(ask("a", &files[1..]), "3 2.0");
    assert_eq!(ask("other:a", &files), "");
    assert_eq!(ask("b", &files), "");
    assert_eq!(ask("c_2.13@1.5", &files), "6 [1,2) direct");
    assert_eq!(ask("c_2.12", &files), "");
    assert_eq!(ask("c_2.12", &files[..1]), "6 [1,2) direct");
    let other_release = parent.replace(">1<", ">2<");
    assert_eq!(ask("a@9", &[files[0], ("pom.xml", &other_release)]), "4 unknown direct");
}

#[test]
fn gradle_has_literals_variables_and_catalogs() {
    let script = r#"def own = '2.0' // api 'g:a:0.1'
        api 'g:a:1.0:tests@jar' /* api 'g:a:0.2' */
        testImplementation("g:a:${own}") { exclude group: 'g', module: 'a' }
        api version: shared, group: 'g', name: 'a'
        api("g", "a", "4.+")
        api "g:a:5" + suffix
        api("g:a:${property("x")}")
        api project(':a')"#;
    assert_eq!(
        ask("a", &[("m/build.gradle", script), ("gradle.properties", "shared = 3.0\n")]),
        "2 1.0 direct; 3 2.0 direct; 4 3.0 direct; 5 4.+ direct; 6 unknown direct; 7 unknown direct"
    );
    let catalog = "versions.v = { strictly = '[2,3[', prefer = '2.1' }
        [libraries]
        one = 'g:a:1.0'
        two = { module = 'g:a', version.ref = 'v' }
        three.x = { group = 'g', name = 'a' }";
    assert_eq!(ask("g:a", &[("gradle/libs.versions.toml", catalog)]), "3 1.0; 4 [2,3[; 5 unknown");
}

#[test]
fn an_unreadable_file_is_an_error_only_if_it_names_the_package() {
    for (path, text, error) in [
        ("package.json", "{\n\"a-b\": ", "invalid JSON in line 2"),
        ("package.json", r#"{"dependencies": ["a-b"]}"#, "invalid table of dependencies in line 1"),
        ("package-lock.json", r#"{"a-b": {}}"#, "not a known version of this lock file"),
        ("yarn.lock", "a-b@1:\n", "invalid entry in line 1"),
        ("pnpm-lock.yaml", "a-b: ]", "invalid YAML in line 1"),
        ("go.mod", "require (\na-b v1.0.0\n", "invalid block in line 1"),
        ("requirements.txt", "<<<<<<< HEAD\na-b\n", "unresolved merge conflict"),
        (
            "requirements.txt",
            "git+https://example.com/a-b.git@v1",
            "invalid or unnamed requirement in line 1",
        ),
        ("Cargo.toml", "\na_b = ", "invalid TOML in line 2"),
        ("pom.xml", "<project>\na-b", "invalid XML in line 2"),
        ("gradle.lockfile", "g:a-b", "invalid entry in line 1"),
    ] {
        assert_eq!(ask("a-b@9", &[(path, text)]), error);
        assert_eq!(ask("b", &[(path, text)]), "");
    }
}

#[test]
fn damaged_text_is_read_or_reported() {
    let question = Question::parse("ab").unwrap();
    let find = |content: &[u8]| {
        Reader::new(&question).find("requirements.txt", content, &mut |_: &str| None, &|| true)
    };
    assert_eq!(find(b"# \xE9\nab").unwrap()[0].range, 4..6);
    assert_eq!(find(b"# x\rab\r").unwrap()[0].range, 4..6);
    assert!(find(b"ab\n\0\0").is_err());
}

#[test]
fn deep_nesting_does_not_exhaust_the_stack() {
    for (path, start, level) in [
        ("package.json", "", "["),
        ("pnpm-lock.yaml", "", "- "),
        ("pnpm-lock.yaml", "", "["),
        ("Cargo.toml", "a = ", "["),
        ("Cargo.toml", "", "a."),
        ("pom.xml", "", "<a>"),
    ] {
        let text = format!("{start}{}a = 1", level.repeat(50_000));
        assert!(entries(path, text.as_bytes()).is_err(), "{path}");
    }
}

#[test]
fn a_manifest_declares_its_own_package() {
    for (path, text, package) in [
        ("go.mod", "// module b\nmodule \"x.io/a\"\ngo 1.22", "x.io/a"),
        ("package.json", r#"{"author": {"name": "b"}, "name": "@s/a"}"#, "@s/a"),
        ("x/Cargo.toml", "[package]\nname = 'a'", "a"),
        ("pyproject.toml", "[tool.poetry]\nname = 'a'", "a"),
        ("setup.cfg", "[x]\nname = b\n[metadata]\nname = a", "a"),
        ("setup.py", "setup(ext=[E(name='b')], long_name='c', name = 'a')", "a"),
        (
            "pom.xml",
            "<project><parent><groupId>g</groupId></parent><artifactId>a</artifactId></project>",
            "g:a",
        ),
    ] {
        assert_eq!(declared(path, text.as_bytes()).unwrap().package, package);
    }
}
