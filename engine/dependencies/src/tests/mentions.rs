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
        assert_eq!(mentions(question, path, text).len(), 1, "{path}: {text}");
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
        ("a@<2", "paper.typ", "#import \"@s/a:1.20.0\": b"),
        ("a@>1.10", "host.ks", "a-0:1.20p1-10.el8"),
        ("a@<2", "stack.conf", "require a from git\n  \"https://example.org/b\" @ \"v1.20.0\""),
        ("a@<2", "stack.conf", "use: 'a' with: [\n  from: 'git://example.org/b:v1.20.0/src' ]"),
        ("x.y:a-b@<2", "stack.conf", "get x/y/a-b/1.20"),
        ("x.y:a@<2", "stack.conf", "get \"x.y:a:jar:tests:1.20\""),
        // The version is the project's, so it excludes nothing.
        ("a@<2", "setup.py", "setup(\n  install_requires=['a'],\n  version='3.0',\n)"),
    ] {
        assert_ne!(mentions(question, path, text), [], "{path}: {text}");
    }
}

#[test]
fn a_word_is_no_mention_because_a_version_is_near() {
    for (path, text) in [
        ("limits.toml", "a = 1_234_000"),
        ("ci.yml", "- name: Print a summary\n  version: 1.20"),
        ("ci.yml", "- id: a\n  uses: o/b@v1.2.3\n  with:\n    python-version: 3.9.1"),
        ("ci.yml", "level: a\nlisten: 127.0.0.1\nlicense: Apache License 2.0"),
        ("ci.yml", "a: https://example.org/1.2.3/b"),
        ("ci.yml", "a: 1\nb: a://127.0.0.1"),
        ("run.sh", "echo ${a}\nVERSION=1.20"),
        ("run.sh", "x = a(b)\nVERSION=1.20"),
        ("deps.bzl", "importpath = \"github.com/o/a\",\nversion = \"v1.0.0\","),
        ("glide.yaml", "- package: github.com/o/a"),
        ("run.sh", "a build --tag $IMAGE"),
        ("run.sh", "scp a/target/a-1.0.jar host:"),
        ("ci.yml", "- id: a\n  env:\n    TAG: ${{ inputs.tag }}"),
        ("site.xml", "<title>Integration for the A 5.x client</title>"),
        ("ci.yml", "id: a\nretries: 3"),
        ("ci.yml", "run: a build --tag $IMAGE"),
        ("requirements.txt", "b[a]==1.0\na-env-tag==0.1"),
        ("bower.json", "{\n \"keywords\": [\"a\"],\n \"a\": [\"docs\"]\n}"),
        ("package.json", "{\"repository\": \"o/a\"}"),
        ("setup.py", "options = {'a': None}\nroot = base / 'a'"),
        ("ci.yml", "- name: a\n- name: b\n- version: 1.20"),
        ("package.json", "{\"dependencies\": {\"b.a\": \"1.0.0\"}}"),
        ("index.html", "<a href=b>Version 1.0</a>"),
        ("times.json", "{\"<a>\": 1.8864719867706299}"),
        ("plot.ipynb", "{\n \"name\": \"a\",\n \"version\": 3\n}"),
        ("benchmarks/names_sample.txt", "a==1.0"),
        ("release-notes/VERSION-2.x", "Use a 1.0.90"),
    ] {
        assert_eq!(mentions("a", path, text), [], "{path}: {text}");
    }
    assert_eq!(mentions("x.io/o/a", "run.sh", "run y.io/o/a:1.0.0"), []);
    let other = "<groupId>x.z</groupId>\n<artifactId>a</artifactId>\n<version>1.0</version>";
    assert_eq!(mentions("x.y:a", "tools.xml", &format!("<b>x.y</b>\n{other}")), []);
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
        ("a", "testdata/index.json", "[\"a==1.0.0\"]"),
        ("a", "tox.ini", "extras =\n    a"),
        ("a", "src/main.js", "load('a@1.0.0')"),
        ("a", "data.json", "{\"a\": 1.5, \"version\": \"1.0.0\"}"),
        ("a@<2", "values.yaml", "- name: a\n  tag: 2.1.0\n- name: b\n  tag: 1.0.0"),
        ("a", "vendor/x/Makefile", "pip install a"),
        ("a@<2", "tox.ini", "deps = a>=2.1"),
        ("x.y:a@<2", "buildSrc/A.kt", "val a = \"x.y:a:2.0\"\nval b = \"x.z:a:1.0\""),
        ("x.y:a", "build.gradle", "api project(':a')\nexclude group: 'x.y', module: 'a'"),
        ("x.y:a", "build.gradle", "group = 'x.y'\nbase.archivesName = 'a'"),
        ("x.io/a@<1", "deps.bzl", "importpath = \"x.io/a\",\nversion = \"v1.0.0\",\n)"),
        ("pkg:pypi/a", "pom.xml", "<project><a>${b}</a></project>"),
        ("pkg:pypi/a", ".pre-commit-config.yaml", "- repo: https://forge.example/a/b"),
        ("x.io/a", "vendor/x/WORKSPACE", "importpath = \"x.io/a\","),
        ("a", "bower.json", "{\"description\": \"A client\"}"),
        ("x.y:a", "MODULE.bazel", "bazel_dep(name = \"a\")\n# x.y"),
        ("x.y:a", "libs.versions.toml", "[bundles]\nb = ['a'] # x.y"),
        ("x.y:a", "pom.xml", exclusion),
        ("x.y:a", "pom.xml", own),
        ("pkg:npm/a", "Gemfile.lock", "a (1.0)"),
        ("pkg:npm/a", "ci.yml", "run: pip install a && npm install @s/a@1.0.0"),
        ("pkg:docker/a", "ci.yml", "run: docker run b a\nimage: a-b:1"),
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
