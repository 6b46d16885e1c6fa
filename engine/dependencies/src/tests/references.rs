use super::ask;
use crate::entries;

const COMMIT: &str = "0e58ed8671d6b60d0890c21b07f8835ace038e67";

fn listed(path: &str, text: &str) -> String {
    let all = entries(path, text.as_bytes()).unwrap().into_iter();
    let all = all.map(|one| format!("{} {} {}", one.line, one.package, one.version));
    all.collect::<Vec<_>>().join("; ")
}

#[test]
fn a_workflow_has_actions_and_images() {
    let text = "jobs:
  a:
    container: node:20
    services: {db: {image: 'postgres:16.2-alpine'}}
    steps:
      - uses: Acme/Tool@v4
        with: {uses: not/this@v1, image: nor-this}
      - uses: ./local
      - uses: docker://alpine:3.19.1
      - run: |
          uses: not/this@v1
      - uses: https://forge.example/acme/tool/sub@main
  b:
    uses: org/shared/.github/workflows/b.yml@1.2.3";
    assert_eq!(
        listed(".github/workflows/a.yaml", text),
        "3 node 20; 4 postgres 16.2-alpine; 6 acme/tool v4; 9 alpine 3.19.1; \
         12 acme/tool/sub unknown; 14 org/shared/.github/workflows/b.yml 1.2.3"
    );
    let files = [(".gitea/workflows/a.yml", text)];
    assert_eq!(ask("acme/tool", &files), "6 v4 direct; 12 unknown direct");
    assert_eq!(ask("acme/tool/sub", &files), "12 unknown direct");
    assert_eq!(ask("acme/too", &files), "");
    assert_eq!(listed("a/action.yml", "runs: {steps: [uses: a/b@v1]}"), "1 a/b v1");
    assert_eq!(listed("action.yaml", "runs: {image: 'docker://a:1'}"), "1 a 1");
    assert_eq!(listed("action.yaml", "runs: {image: Dockerfile}"), "");
}

#[test]
fn a_workflow_may_have_parallel_steps_and_be_indented_loosely() {
    let text = "runs:
  versions: [
    '1',
  ]
  command: '
    a
  '
  steps:
    - parallel:
        - uses: a/b@v1";
    let found = entries("action.yml", text.as_bytes()).unwrap();
    assert_eq!(&text[found[0].range.clone()], "a/b");
    assert_eq!(ask("a/b", &[("action.yml", text)]), "10 v1 direct");
}

#[test]
fn a_dockerfile_has_arguments_and_stages() {
    let text = r#"# syntax=docker/dockerfile:1
ARG V=1.21 REGISTRY
ARG BASE="golang:${V}.3"
FROM --platform=$BUILDPLATFORM $BASE AS Build
ARG V=9
RUN --mount=type=bind,from=busybox:1.36,target=/b psql -c 'SELECT 1 \
    FROM users'
from \
    # a comment
    ${REGISTRY}/nginx:${V}
COPY --from=build /a /a
COPY --from=0 /a /a
COPY --link --from=host:5000/tool /a /a
FROM scratch
FROM docker.io/library/redis:${R:-7}
FROM python:{{ version }}
from os import path"#;
    assert_eq!(
        listed("Dockerfile.dev", text),
        "1 docker/dockerfile 1; 4 golang 1.21.3; 6 busybox 1.36; 10 ${registry}/nginx 1.21; \
         13 host:5000/tool unknown; 15 redis 7; 16 python unknown"
    );
    assert_eq!(ask("nginx@<1.25", &[("a.Dockerfile", text)]), "10 1.21 direct");
    assert_eq!(listed("Containerfile", "# escape=`\nWORKDIR C:\\\nFROM `\n a:1"), "4 a 1");
}

#[test]
fn compose_takes_variables_from_the_file_beside_it() {
    let text = "x-base: &base
  image: app:${TAG:-${OTHER:-1.0.0}}
services:
  a: {<<: *base, environment: {image: app}}
  b:
    image: app:$B";
    let file = ("a/docker-compose.prod.yml", text);
    assert_eq!(ask("app", &[file]), "2 1.0.0 direct; 6 unknown direct");
    assert_eq!(
        ask("app", &[file, ("a/.env", "TAG=2.0.0 # new\nexport B='3'\n")]),
        "2 2.0.0 direct; 6 3 direct"
    );
}

#[test]
fn an_image_is_found_by_the_end_of_its_path() {
    let text = "FROM nginx\nFROM mirror.example/library/nginx\nFROM docker.io/bitnami/nginx\nFROM my-nginx";
    let lines = |name| ask(name, &[("Dockerfile", text)]).replace(" unknown direct", "");
    assert_eq!(lines("nginx"), "1; 2; 3");
    assert_eq!(lines("library/nginx"), "1; 2");
    assert_eq!(lines("docker.io/nginx"), "1; 2");
    assert_eq!(lines("bitnami/nginx"), "3");
    assert_eq!(lines("mirror.example/library/nginx"), "2");
}

#[test]
fn a_floating_tag_is_a_range_and_a_variant_is_ignored() {
    let matches = |tag: &str, constraint: &str| {
        !ask(&format!("a@{constraint}"), &[("Dockerfile", &format!("FROM a:{tag}"))]).is_empty()
    };
    for (tag, inside, outside) in [
        ("v4", "<4.2.1", "<4||>=5"),
        ("3.12-slim", "3.12.7", "3.11||>3.12"),
        ("1.21.0-alpine", "<=1.21.0", "<1.21.0||>1.21.0"),
        ("1.21.0", "1.21.0-alpine", "1.21.1-alpine"),
        ("3.13.0rc1-bookworm", "<3.13.0", "<3.13.0b1"),
        ("1.2.3.4", ">1.2.3.3", "<1.2.3.4"),
    ] {
        assert!(matches(tag, inside) && !matches(tag, outside), "{tag}");
    }
    for tag in ["latest", "bookworm", "8u392", "1a2b3c4", "3.13-rc"] {
        assert!(matches(tag, "unknown"), "{tag}");
    }
    assert!(matches("1.2.3-r4", "<1.2.3-r5"));
}

#[test]
fn only_another_commit_is_known_to_differ_from_a_commit() {
    let text = format!("runs:\n steps:\n - uses: a/b@{COMMIT} # v2.0.0\n - uses: a/b@v2.0.0");
    let answer = |version: &str| ask(&format!("a/b@{version}"), &[("action.yml", &text)]);
    let both = format!("3 {COMMIT} direct; 4 v2.0.0 direct");
    assert_eq!(answer(COMMIT), both);
    assert_eq!(answer("0E58ED8"), both);
    assert_eq!(answer("fe58ed8"), "4 v2.0.0 direct");
    assert_eq!(answer("<2"), format!("3 {COMMIT} direct"));

    let digest = format!("sha256:{}", "12".repeat(32));
    let text = format!("FROM a:1.2@{digest}\nFROM a@{digest}");
    let count = |version: &str| {
        ask(&format!("a@{version}"), &[("Dockerfile", &text)]).matches("direct").count()
    };
    assert_eq!(
        [&*digest, "sha256:1212121", "sha256:3434343", "1.2.5", "2"].map(count),
        [2, 2, 0, 2, 1]
    );
}
