//! Labelled questions in the format of semble's benchmark: `repos.json` and `annotations/NAME.json`.

use std::path::Path;
use std::{fmt, fs};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// Repositories are sorted by name, and assigned to the two halves alternately.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Half {
    #[default]
    Tune,
    HeldOut,
}

impl fmt::Display for Half {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tune => "tune",
            Self::HeldOut => "held-out",
        })
    }
}

/// An entry of `repos.json`, with its questions.
#[derive(Debug, Deserialize)]
pub(super) struct Repository {
    pub(super) name: String,
    pub(super) url: String,
    pub(super) revision: String,
    /// The only folder to index. Labelled paths include it.
    pub(super) benchmark_root: Option<String>,
    #[serde(skip)]
    pub(super) half: Half,
    #[serde(skip)]
    pub(super) questions: Vec<Question>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Question {
    pub(super) query: String,
    pub(super) category: String,
    relevant: Vec<Label>,
    #[serde(default)]
    secondary: Vec<Label>,
}

/// A labelled file. Line ranges are ignored, because only whole files are scored.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Label {
    File(String),
    Span { path: String },
}

impl Question {
    /// Returns the labelled paths. Secondary files count as much as relevant ones, as in semble.
    pub(super) fn paths(&self) -> Vec<&str> {
        let labels = self.relevant.iter().chain(&self.secondary);
        labels.map(|(Label::File(path) | Label::Span { path })| path.as_str()).collect()
    }
}

/// Reads the benchmark in `folder` or in its subfolder `benchmarks`. Repositories are sorted by name.
pub(super) fn load(folder: &Path) -> Result<Vec<Repository>> {
    let nested = folder.join("benchmarks");
    let folder = if nested.is_dir() { &nested } else { folder };
    let mut repositories: Vec<Repository> = read(&folder.join("repos.json"))?;
    repositories.sort_by(|a, b| a.name.cmp(&b.name));
    for (index, repository) in repositories.iter_mut().enumerate() {
        let name = &repository.name;
        // The name becomes a file name and a part of queries.
        let is_plain = name.starts_with(|c: char| c.is_ascii_alphanumeric())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        ensure!(is_plain, "invalid name `{name}` in repos.json; use letters, digits and `._-`");
        repository.half = if index % 2 == 0 { Half::Tune } else { Half::HeldOut };
        repository.questions = read(&folder.join(format!("annotations/{name}.json")))?;
    }
    Ok(repositories)
}

fn read<T: DeserializeOwned>(file: &Path) -> Result<T> {
    let bytes = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    serde_json::from_slice(&bytes)
        .with_context(|| format!("{} is not in the format of semble's benchmark", file.display()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn write(folder: &Path, names: &[&str]) {
        fs::create_dir_all(folder.join("annotations")).unwrap();
        let entry = |name| json!({"name": name, "url": "u", "revision": "r", "language": "c"});
        let entries: Vec<_> = names.iter().map(entry).collect();
        fs::write(folder.join("repos.json"), json!(entries).to_string()).unwrap();
        let questions = json!([{"query": "q", "category": "semantic", "secondary": ["b.c"],
            "relevant": [{"path": "a.c", "start_line": 1, "end_line": 9}]}]);
        for name in names {
            fs::write(folder.join(format!("annotations/{name}.json")), questions.to_string())
                .unwrap();
        }
    }

    #[test]
    fn halves_alternate_in_alphabetical_order() {
        let checkout = tempfile::tempdir().unwrap();
        write(&checkout.path().join("benchmarks"), &["b", "c", "a"]);
        let loaded = load(checkout.path()).unwrap();
        let halves: Vec<_> = loaded.iter().map(|one| (one.name.as_str(), one.half)).collect();
        assert_eq!(halves, [("a", Half::Tune), ("b", Half::HeldOut), ("c", Half::Tune)]);
        assert_eq!(loaded[0].questions[0].paths(), ["a.c", "b.c"]);
    }

    #[test]
    fn a_name_cannot_be_a_path() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), &["../a"]);
        assert!(load(folder.path()).unwrap_err().to_string().contains("invalid name `../a`"));
    }

    #[test]
    fn the_projects_own_questions_are_labelled() {
        let folder = aeterna_xtask::paths::workspace().unwrap().join(super::super::OWN_QUESTIONS);
        let loaded = load(&folder).unwrap();
        let questions: Vec<_> = loaded.iter().flat_map(|one| &one.questions).collect();
        assert_eq!(questions.len(), 80);
        assert!(questions.iter().all(|question| !question.paths().is_empty()));
    }
}
