//! Tests of submodules, with repositories that lie side by side in one folder.

mod adding;
mod paths;
mod pinned;
mod searching;

use std::path::PathBuf;

use serde_json::Value;

use crate::harness::{Git, Ran, Server, escape};

/// Repositories named `acme/NAME`.
struct Family(Git);

impl Family {
    fn new() -> Self {
        let root = Git::new("root");
        std::fs::remove_dir_all(root.path().join(".git")).unwrap();
        Self(root)
    }

    fn root(&self) -> PathBuf {
        self.0.path().canonicalize().unwrap()
    }

    fn path(&self, name: &str) -> String {
        format!("{}/acme/{name}", self.root().display())
    }

    fn git(&self, name: &str, arguments: &[&str]) -> String {
        let path = self.path(name);
        self.0.git(&[&["-C", &path, "-c", "protocol.file.allow=always"], arguments].concat())
    }

    /// Commits files to a repository, which is created if necessary. Returns the commit's id.
    fn commit(&self, name: &str, files: &[(&str, &str)]) -> String {
        self.0.git(&["init", "-q", "-b", "main", &self.path(name)]);
        for (path, text) in files {
            self.0.write(&format!("acme/{name}/{path}"), text.as_bytes());
            self.git(name, &["add", path]);
        }
        self.git(name, &["commit", "-q", "--allow-empty", "-m", name]);
        self.git(name, &["rev-parse", "HEAD"]).trim().to_owned()
    }

    /// Stages a setting of a submodule.
    fn set(&self, parent: &str, path: &str, key: &str, value: &str) {
        self.git(
            parent,
            &["config", "-f", ".gitmodules", &format!("submodule.{path}.{key}"), value],
        );
        self.git(parent, &["add", ".gitmodules"]);
    }

    /// Commits a submodule without checking it out. Returns the id of the parent's commit.
    fn pin(&self, parent: &str, path: &str, url: &str, commit: &str) -> String {
        self.set(parent, path, "path", path);
        self.set(parent, path, "url", url);
        self.git(parent, &["update-index", "--add", "--cacheinfo", "160000", commit, path]);
        self.commit(parent, &[])
    }

    /// Creates `app`, which has two old commits of `lib`; both of these have an old commit of `deep`. The branch `next`
    /// has the newest commit of `lib` in place of the oldest. `clone` is a recursive clone of `app`.
    fn nested() -> Self {
        let family = Self::new();
        let deep =
            family.commit("deep", &[("deep.c", "int needle_deep;\n"), ("NOTICE", "needle\n")]);
        family.commit("deep", &[("deep.c", "int needle_unpinned;\n")]);
        family.commit("lib", &[("src/lib.c", "int needle_one;\n"), ("NOTICE", "needle\n")]);
        let one = family.pin("lib", "ext/deep", "../deep", &deep);
        let two =
            family.commit("lib", &[("src/lib.c", "\nint needle_two;\n"), ("a.py", "needle\n")]);
        let three = family.commit("lib", &[("src/lib.c", "int needle_three;\nint needle;\n")]);
        family.commit("app", &[("src/main.c", "int needle_app;\n"), ("third/lib.txt", "needle\n")]);
        family.pin("app", "third/lib", "../lib", &one);
        family.pin("app", "other lib", &format!("file://{}", family.path("lib")), &two);
        family.git("app", &["checkout", "-q", "-b", "next"]);
        family.pin("app", "third/lib", "../lib", &three);
        family.git("app", &["checkout", "-q", "main"]);
        family.git("", &["clone", "-q", "--recurse-submodules", "app", "clone"]);
        family
    }
}

#[track_caller]
fn assert_says(ran: &Ran, code: i32, texts: &[&str]) {
    assert!(ran.code == code && texts.iter().all(|text| ran.stderr.contains(text)), "{ran:#?}");
}

fn names(server: &Server) -> Vec<String> {
    server.settled().iter().map(|one| one["name"].as_str().unwrap().to_owned()).collect()
}

/// Returns one field of each submodule of a repository.
fn listed(server: &Server, name: &str, field: &str) -> Value {
    let list = server.get(&format!("/api/v1/repos/{}/submodules", escape(name))).json();
    list["submodules"].as_array().unwrap().iter().map(|one| one[field].clone()).collect()
}
