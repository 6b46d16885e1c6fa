use crate::{Entry, Mention, Question, Reader, entries};

fn mentions(question: &str, path: &str, text: &str) -> Vec<Mention> {
    let question = Question::parse(question).unwrap();
    let any_version = question.for_any_version();
    let all = Reader::new(&any_version)
        .find(path, text.as_bytes(), &mut |_: &str| None, &|| true)
        .unwrap();
    let lines = Vec::from_iter(all.iter().map(|entry| entry.line));
    question.mentions(path, text.as_bytes(), &lines)
}

#[test]
fn a_name_that_no_reader_understands_is_a_mention() {
    for (question, path, text) in [
        ("x.y:a-b@<2", "buildSrc/src/main/Libraries.kt", "const val a = \"x.y:a-b:1.0\""),
        ("a-b@<2", "build.gradle", "api group + ':a-b:1.0'"),
        ("x.y:a-b", "build.gradle", "dependencySet('x.y:1.0') { entry 'a-b' }"),
        ("x.y:x.y.gradle.plugin", "build.gradle.kts", "plugins { id(\"x.y\") version \"1.0\" }"),
        ("x.y:a", "gradle/deps.toml", "a = { module = \"x.y:a\", version.ref = \"a\" }"),
        ("x.y:a@<2", "versions.lock", "x.y:a:1.0 (1 constraints: 0a)"),
        ("x.y:a", ".mvn/extensions.xml", "<groupId>x.y</groupId>\n<artifactId>a</artifactId>"),
        ("x.y:a@<2", "MODULE.bazel", "maven.install(artifacts = [\"x.y:a:1.0\"])"),
        ("x.y:a@<2", "Dockerfile", "ADD https://repository.example/a-1.0.jar /lib/"),
        ("x.y:a", "build.sbt", "\"x.y\" %% \"a\" % \"1.0\""),
        ("pkg:pypi/a@<2", "tox.ini", "[testenv]\ndeps =\n    a[b]==1.0"),
        ("pkg:pypi/a", "setup.py", "setup(install_requires=['b', 'a'])"),
        ("pkg:pypi/a", "environment-dev.yml", "dependencies:\n  - a=1.0"),
        ("pkg:pypi/a", "Pipfile.lock", "{\"a\": {}}"),
        ("pkg:pypi/a", "ci/setup.SH", "python -m pip install -U \\\n  b \\\n  a"),
        ("pkg:pypi/a", ".pre-commit-config.yaml", "- repo: https://forge.example/o/a"),
        ("pkg:npm/a@<2", "package.json", "{\"packageManager\": \"a@1.0.0+sha256.00\"}"),
        ("pkg:npm/a", "import_map.json", "{\"imports\": {\"b\": \"https://cdn.example/a@1\"}}"),
        ("pkg:npm/a", ".github/workflows/a.yml", "jobs: {b: {steps: [run: npx --yes a b]}}"),
        ("x.io/a@<2", "Makefile", "TOOL := x.io/a/cmd/b@v1.0.0"),
        ("x.io/a@<2", "deps.bzl", "importpath = \"x.io/a\",\nversion = \"v1.0.0\",\n)"),
        ("pkg:cargo/a", "justfile", "cargo install --locked a"),
        ("pkg:docker/a@<2", "deploy/pod.yaml", "- image: \"registry.example/a:1.0.0\""),
        ("pkg:docker/a@<2", "run.sh", "docker run --rm a:1.0.0 b"),
        ("o/a@<2", "templates/build.yml", "- uses: o/a@v1"),
        ("a", "gems.rb", "gem 'a'"),
        ("a@<2", "pins/base.txt", "a==1.0"),
        ("a@<2", ".env", "A_VERSION=1.0.0"),
        ("a@<2", "values.yaml", "image:\n  repository: a\n  tag: '1.0'"),
        ("o/a@<2", "main.tf", "b = {\n  source = \"o/a\"\n  version = \"~> 1.0\"\n}"),
        ("a@<2", "tools.xml", "<tool id=\"a\" version=\"1.0\"/>"),
        ("a@<2", "Makefile", "TOOL_A_VERSION ?= v1.0.0"),
        ("a@<2", "Tiltfile", "chart('a', b,\n  version='1.0.0')"),
        ("a@<2", "web.pp", "package { 'a':\n  ensure => '1.0.0',\n}"),
        ("a@<2", "gulpfile.js", "run('a@1.0.0')"),
        ("x.io/a@<2", "go.sum", "x.io/a v1.0.0 h1:A=\nx.io/a v0.9.0/go.mod h1:A="),
        ("a", "Directory.Build.targets", "<PackageReference Include=\"A\" />"),
    ] {
        assert_ne!(mentions(question, path, text), [], "{path}: {text}");
    }
    let found = mentions("a", "a.sh", "true\n\tpip install a `b`\r\n");
    assert_eq!((found[0].line, found[0].text.as_str()), (2, "pip install a 'b'"));
}

#[test]
fn a_version_needs_no_known_key_or_syntax() {
    for (question, path, text) in [
        ("a@<2", "stack.conf", "unit = \"a\"\npin = \"1.20\""),
        ("a@<2", "stack.conf", "pin: 1.20\nunit: a"),
        ("a@<2", "stack.conf", "source:\n  unit: a\nversion: 1.20"),
        ("a@<2", "stack.conf", "unit: a\nb: c\nd: e\nf: g\nh: i\nj: k\nl: m\nversion: 1.20"),
        ("a@<2", "stack.conf", "unit: a\ntag: jdk11"),
        ("a@<2", "stack.conf", "a: stable-1.20"),
        ("a@<2", "stack.conf", "pins[\"a\"] = \"1.20\""),
        ("a@<2", "stack.conf", "set['a']['version'] = '1.20'"),
        ("a@<2", "stack.conf", "Add(NAME a\n  VERSION 1.20)"),
        ("a@<2", "stack.csv", "a,amd64,1.20.0"),
        ("a@<15", "stack.conf", "a = \"14\""),
        ("a@<15", "stack.conf", "unit: a\nchannel: 14/stable"),
        ("a", "stack.conf", "a = 20210101"),
        ("a@<2", "stack.conf", "start: a.v1.20.0"),
        ("a@<2", "stack.conf", "ext.a = '1.20'"),
        ("a@<2", "stack.conf", "get a@release-1.20"),
        ("a@<2", "stack.conf", "- name: a\n- refresh: true\n- version: 1.20"),
        ("a@<2", "stack.conf", "- name: A_VERSION\n  value: '1.20'"),
        ("a@<2", "stack.conf", "a:\n  image:\n    pin: 1.20.0"),
        ("a@<2", "stack.conf", "[a]\nsource = b\n\nversion = 1.20"),
        ("a@<2", "stack.conf", "please get the a tool at 1.20.0"),
        ("a@<2", "stack.conf", "val a: String = \"1.20.0\""),
        ("a@<15", "run.sh", "apt install a-14"),
        ("a@<2", "run.sh", "sudo tool install a -v 1.20"),
        ("a@<2", "run.sh", "tool install a --version $V"),
        ("a@<2", "run.sh", "curl https://example.org/a/raw/v1.20/get.sh"),
        ("a@<2", "run.sh", "A_VERSION_MAJOR = 1.20"),
        ("a@<2", "run.sh", "tool update -p a --precise 1.20"),
        ("a@<2", "run.sh", "tool add a -n ${SPACE} \\\n--version 1.20"),
        ("a@<2", "run.sh", "curl -O https://example.org/a-${VERSION}.zip"),
        ("a@<2", "run.sh", "curl -O https://example.org/a-v1.20.0.zip"),
        ("a@<2", "run.sh", "curl -O https://example.org/vendor-a-1.20.0.zip"),
        ("a@<2", "run.sh", "curl -O https://example.org/a_1_20_0.zip"),
        ("a@<2", "run.sh", "apk add py3-a=1.20"),
        ("a@<2", "run.sh", "A_CHART_VERSION=1.20"),
        ("a@<2", "run.sh", "# renovate: depName=a kind=b\nPIN=1.20.0"),
        ("a@<2", "run.fsx", "#r \"nuget: A, 1.20\""),
        ("a@<2", "local.conf", "PREFERRED_VERSION_a = \"1.20\""),
        ("a@<2", "release-versions.txt", "a 1.20"),
        ("a@<2", "vendor/manifest", "a 1.20"),
        ("x.io/o/a@<2", "values.yaml", "registry: x.io\nrepository: o/a\ntag: 1.20.0"),
        ("@s/a@<2", "stack.conf", "@s/a:1.20.0"),
        ("x.y:a-b@<2", "stack.conf", "get x/y/a-b/1.20"),
        ("x.y:a@<2", "stack.conf", "get \"x.y:a:jar:tests:1.20\""),
        // The version is the project's, so it excludes nothing.
        ("a@<2", "setup.py", "setup(\n  install_requires=['a'],\n  version='3.0',\n)"),
    ] {
        assert_ne!(mentions(question, path, text), [], "{path}: {text}");
    }
}

#[test]
fn a_name_counts_within_a_longer_one_and_in_parts() {
    for (question, text) in [
        ("zork@<2", "id: zork.zork\nversion: 1.20"),
        ("zork@<2", "import \"@preview/zork:1.20.0\""),
        ("zork@<2", "libzork1=1.20"),
        ("zork@<2", "zork-dev=1.20"),
        ("zork@<2", "defaultZorkVersion = \"1.20\""),
        ("zork@<2", "cmake -DZORK_VERSION=1.20"),
        ("web-kit@<2", "webKitVersion=1.20"),
        ("acme/zork@<2", "org = \"acme\"\nname = \"zork\"\nversion = \"1.20\""),
        ("acme.zork@<2", "name: zork\nnamespace: acme\nversion: 1.20"),
        ("x.io/acme/zork@<2", "run mirror.example/acme/zork:1.20.0"),
        ("x.y:zork@<2", "zork = \"1.20\""),
    ] {
        assert_ne!(mentions(question, "stack.conf", text), [], "{text}");
    }
    assert_eq!(mentions("zork", "stack.conf", "zorking 1.20\nunzork 1.20"), []);
    assert_eq!(mentions("acme/zork", "stack.conf", "other/zork 1.20"), []);
}

#[test]
fn only_a_version_beside_the_name_excludes_the_others() {
    for (text, is_mention) in [
        ("a==2.1\nb==1.0", false),
        ("A_VERSION=2.1.0\nB_VERSION=1.0.0", false),
        ("a>=2.1,<3", false),
        ("image: a:3\nversion: 1.0", false),
        ("name: a\nversion: 2.1", false),
        ("name: a\nversion: 2.1\npin: 1.0", true),
        ("a: 3\nversion: 1.0", true),
        ("name: a-3.0\nversion: 1.0", true),
        ("a: [2.1, 1.0]", true),
        ("require a from git\n  \"https://example.org/b\" @ \"v1.6.0\"", true),
        ("spec: 'a' with: [\n  from: 'github://o/b:v1.4.7/src' ]", true),
        ("name: a\nrev: 8f1e6a0", true),
        ("a-3:1.0p1-10.el8", true),
    ] {
        assert_eq!(!mentions("a@<2", "stack.conf", text).is_empty(), is_mention, "{text}");
    }
}

#[test]
fn counts_addresses_and_the_versions_of_entries_make_no_mention() {
    for (path, text) in [
        ("numbers.txt", "a = 1_234_000"),
        ("ci.yml", "level: a\nlisten: 127.0.0.1\nport: 8080"),
        ("requirements.txt", "a-b==0.1"),
        ("package.json", "{\"dependencies\": {\"b.a\": \"1.0.0\", \"@types/a\": \"1.0.0\"}}"),
        ("Cargo.toml", "[dependencies]\nb = { version = \"1.0\", features = [\"a\"] }"),
    ] {
        assert_eq!(mentions("a", path, text), [], "{path}: {text}");
    }
    let other = "<groupId>x.z</groupId>\n<artifactId>a</artifactId>\n<version>1.0</version>";
    assert_eq!(mentions("x.y:a", "tools.xml", &format!("<b>x.y</b>\n{other}")), []);
}

#[test]
fn samples_and_scripts_are_searched() {
    for path in [
        "tests/data/index.json",
        "testdata/pins.txt",
        "docs/index.html",
        "configure/RELEASE",
        "vendor/b/METADATA",
        "init.lua",
        "src/app-dependencies.ts",
    ] {
        assert_ne!(mentions("a@<2", path, "a 1.20"), [], "{path}");
    }
}

#[test]
fn words_comments_and_other_packages_are_no_mentions() {
    let exclusion = "<project><exclusion><groupId>x.y</groupId><artifactId>a</artifactId></exclusion></project>";
    let own =
        "<project><groupId>x.y</groupId><artifactId>a</artifactId><version>1</version></project>";
    for (question, path, text) in [
        ("a", "setup.py", "import a\nfrom a import b\na.setup(name='b')"),
        ("a", "setup.cfg", "[a]\na = b\nb = a is good"),
        ("a", "package.json", "{\"keywords\": [\"a\"], \"scripts\": {\"b\": \"npx b a\"}}"),
        ("a", "ci.yml", "# pip install a\na: a\nmail: a@example.org\nrun: pip install b && a"),
        ("a", "README.md", "pip install a"),
        ("a", "tox.ini", "extras =\n    a"),
        ("a", "src/main.js", "load('a@1.0.0')"),
        ("a", "node_modules/b/Makefile", "pip install a"),
        ("x.y:a@<2", "buildSrc/A.kt", "val b = \"x.y:a:2.0\"\nval c = \"x.z:a:1.0\""),
        ("a@<2", "tox.ini", "deps = a>=2.1"),
        ("x.y:a", "build.gradle", "api project(':a')\nexclude group: 'x.y', module: 'a'"),
        ("x.y:a", "build.gradle", "group = 'x.y'\nbase.archivesName = 'a'"),
        ("pkg:pypi/a", ".pre-commit-config.yaml", "- repo: https://forge.example/a/b"),
        ("a", "bower.json", "{\"description\": \"A client\"}"),
        ("x.y:a", "MODULE.bazel", "bazel_dep(name = \"a\")\n# x.y"),
        ("x.y:a", "libs.versions.toml", "[bundles]\nb = ['a'] # x.y"),
        ("x.y:a", "pom.xml", exclusion),
        ("x.y:a", "pom.xml", own),
        ("pkg:npm/a", "Gemfile.lock", "a (1.0)"),
        ("pkg:npm/a", "ci.yml", "run: pip install a==1.0"),
        ("pkg:docker/a", "ci.yml", "run: docker run b a"),
    ] {
        assert_eq!(mentions(question, path, text), [], "{path}: {text}");
    }
}

#[test]
fn an_entry_covers_a_mention_without_another_version() {
    let entry = |path: &str, text: &str| entries(path, text.as_bytes()).unwrap().remove(0);
    let python = entry("requirements.txt", "a==2.0");
    let maven = entry("build.gradle", "api 'x.y:a:2.0'");
    let is_covered = |question, path, text, entry: &Entry| {
        mentions(question, path, text)[0].is_covered_by(entry)
    };
    assert!(is_covered("a", "a.sh", "pip install a", &python));
    assert!(is_covered("a", "a.sh", "pip install a==2.0", &python));
    assert!(is_covered("pkg:pypi/a", "a.sh", "uvx a@latest", &python));
    assert!(!is_covered("a", "a.sh", "pip install a==1.0", &python));
    assert!(!is_covered("a", "a.sh", "pip install a==$V", &python));
    assert!(!is_covered("a", "a.sh", "npm install a", &python));
    assert!(!is_covered("a", "Pipfile.lock", "\"a\": {", &python));
    let rule = "if (it.group == 'x.y' && it.name == 'a') {\n  it.useVersion '1.0'";
    assert!(!is_covered("x.y:a", "build.gradle", rule, &maven));
}

#[test]
fn a_file_with_too_many_names_is_reported() {
    let found = mentions("a", "a.yml", &"a ".repeat(100_000));
    assert!(found.len() == 1 && found[0].text.len() < 200);
}
