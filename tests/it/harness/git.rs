//! Temporary git repositories for the server to index.

use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

pub(crate) struct Git {
    folder: TempDir,
    name: String,
}

impl Git {
    /// Creates an empty repository with the branch `main`, in a folder `owner/<name>`.
    pub(crate) fn new(name: &str) -> Self {
        let git = Self { folder: tempfile::tempdir().unwrap(), name: name.to_owned() };
        std::fs::create_dir_all(git.path()).unwrap();
        git.git(&["init", "-q", "-b", "main"]);
        git
    }

    pub(crate) fn with_files(name: &str, files: &[(&str, &[u8])]) -> Self {
        let git = Self::new(name);
        for (path, content) in files {
            git.write(path, content);
        }
        git.commit_all("first");
        git
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.folder.path().join("owner").join(&self.name)
    }

    pub(crate) fn url(&self) -> String {
        self.path().to_str().unwrap().to_owned()
    }

    /// Moves the repository below a folder that outlasts the test, and returns its URL there.
    pub(crate) fn keep_in(self, folder: &Path) -> String {
        std::fs::rename(self.folder.path().join("owner"), folder.join("owner")).unwrap();
        folder.join("owner").join(&self.name).to_str().unwrap().to_owned()
    }

    pub(crate) fn write(&self, path: &str, content: &[u8]) {
        let path = self.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    /// Commits everything and returns the commit's id.
    pub(crate) fn commit(&self, message: &str) -> String {
        self.commit_all(message);
        self.git(&["rev-parse", "HEAD"]).trim().to_owned()
    }

    fn commit_all(&self, message: &str) {
        self.git(&["add", "-A"]);
        // Automatic maintenance would start another process for each commit.
        self.git(&["-c", "maintenance.auto=false", "commit", "-q", "--allow-empty", "-m", message]);
    }

    /// Runs git in the repository, without the user's configuration.
    pub(crate) fn git(&self, arguments: &[&str]) -> String {
        git_in(&self.path(), arguments)
    }
}

fn git_in(folder: &Path, arguments: &[&str]) -> String {
    let output = Command::new("git")
        .args(arguments)
        .current_dir(folder)
        .env("GIT_CONFIG_NOSYSTEM", "1")
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .envs([("GIT_AUTHOR_NAME", "a"), ("GIT_AUTHOR_EMAIL", "a@example.com")])
        .envs([("GIT_COMMITTER_NAME", "a"), ("GIT_COMMITTER_EMAIL", "a@example.com")])
        .output()
        .expect("git is installed");
    assert!(
        output.status.success(),
        "git {arguments:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}
