//! The kinds of requests that read, and the commits that their answers are of.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::repository::{
    CALL, CHANGED, DEFINING, FUNCTION, MARK, TAG, TAGGED, definition_line, marked_files,
    marked_line,
};
use crate::http::escape;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Kind {
    Code,
    Commits,
    Diffs,
    OldCommit,
    Tag,
    File,
    Blame,
    Definition,
    Question,
}

impl Kind {
    pub const ALL: [Self; 9] = [
        Self::Code,
        Self::Commits,
        Self::Diffs,
        Self::OldCommit,
        Self::Tag,
        Self::File,
        Self::Blame,
        Self::Definition,
        Self::Question,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Code => "code",
            Self::Commits => "commits",
            Self::Diffs => "diffs",
            Self::OldCommit => "old commit",
            Self::Tag => "tag",
            Self::File => "file",
            Self::Blame => "blame",
            Self::Definition => "definition",
            Self::Question => "question",
        }
    }

    /// Returns whether one request of this kind can cover all repositories.
    pub fn can_cover_all(self) -> bool {
        matches!(self, Self::Code | Self::Commits | Self::Diffs)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Read {
    pub kind: Kind,
    /// `None` stands for all repositories.
    pub repository: Option<String>,
    /// The number of the requested commit, and the revision that names it. `None` stands for the newest indexed commit.
    pub past: Option<(u32, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Reading {
    pub complete: bool,
    /// The causes of the gaps, each with its message.
    pub skipped: Vec<String>,
    pub repositories: BTreeMap<String, Found>,
}

/// The part of an answer that is about one repository.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Found {
    /// Exactly the answer for one commit.
    Commit {
        number: u32,
        /// The commit id in the answer.
        id: String,
    },
    /// Any other results, each as commit id, path and text.
    Mixture(Vec<String>),
}

/// One result, reduced to the fields that are checked.
#[derive(Clone, Debug)]
struct Item {
    commit: String,
    path: String,
    text: String,
}

impl Read {
    /// Returns a request for one repository. `old_number` and `old_id` identify the commit for [`Kind::OldCommit`].
    pub fn new(kind: Kind, repository: &str, old_number: u32, old_id: &str) -> Self {
        let past = match kind {
            Kind::OldCommit => Some((old_number, old_id.to_owned())),
            Kind::Tag => Some((TAGGED, TAG.to_owned())),
            _ => None,
        };
        Self { kind, repository: Some(repository.to_owned()), past }
    }

    pub fn all_code() -> Self {
        Self { kind: Kind::Code, repository: None, past: None }
    }

    /// Extends the request to all repositories, if its kind allows that.
    pub fn widened(self) -> Self {
        if self.kind.can_cover_all() { Self { repository: None, ..self } } else { self }
    }

    /// Returns the path and the query of the GET request.
    pub fn target(&self) -> String {
        let name = escape(self.repository.as_deref().unwrap_or_default());
        let search = |terms: String| {
            let repository = self.repository.iter().map(|name| format!(" repo:{name}"));
            let revision = self.past.iter().map(|(_, revision)| format!(" rev:{revision}"));
            let query: String = [terms].into_iter().chain(repository).chain(revision).collect();
            format!("/api/v1/search?q={}", escape(&query))
        };
        match self.kind {
            Kind::Code | Kind::OldCommit | Kind::Tag => search(format!("{MARK} count:all")),
            Kind::Commits => search(format!("type:commit {MARK} count:all")),
            Kind::Diffs => search(format!("type:diff added:{MARK} path:{CHANGED} count:all")),
            Kind::Question => {
                search("where is the ledger of accounts balanced".to_owned()) + "&mode=question"
            }
            Kind::File => format!("/api/v1/repos/{name}/file?path={CHANGED}"),
            Kind::Blame => format!("/api/v1/repos/{name}/blame?path={CHANGED}"),
            Kind::Definition => {
                let (path, line) = CALL;
                format!("/api/v1/definitions?repo={name}&path={path}&line={line}&name={FUNCTION}")
            }
        }
    }

    /// Returns what an answer says about each repository, or `None` if it is a refusal.
    pub fn parse(&self, status: u16, body: &Value) -> Option<Reading> {
        // These errors claim that something does not exist, as a complete search without results does.
        let is_denied = body["code"] == "revision-not-indexed" || body["code"] == "path-not-found";
        if status != 200 {
            let repositories = BTreeMap::new();
            return is_denied.then(|| Reading {
                complete: true,
                skipped: Vec::new(),
                repositories,
            });
        }
        let mut items: BTreeMap<String, Vec<Item>> = BTreeMap::new();
        for (repository, item) in self.items(body) {
            items.entry(repository).or_default().push(item);
        }
        let found = |(name, items): (String, Vec<Item>)| {
            let found = recognise(self.kind, &name, &items).unwrap_or_else(|| mixture(&items));
            (name, found)
        };
        let reason = |one: &Value| {
            let cause = one.get("cause").unwrap_or(&one["reason"]);
            format!("{}: {}", text(cause), text(&one["message"]))
        };
        // Only the first page is read, so an answer with further pages is incomplete.
        let complete = matches!(self.kind, Kind::File | Kind::Blame)
            || (body["complete"] == true && body["nextCursor"].is_null());
        Some(Reading {
            complete,
            skipped: list(&body["skipped"]).map(reason).collect(),
            repositories: items.into_iter().map(found).collect(),
        })
    }

    fn items(&self, body: &Value) -> Vec<(String, Item)> {
        let name = self.repository.clone().unwrap_or_default();
        let item = |one: &Value, content: String| {
            let item =
                Item { commit: text(&one["commit"]), path: text(&one["path"]), text: content };
            (one["repository"].as_str().unwrap_or(&name).to_owned(), item)
        };
        let chunks = |one: &Value| list(&one["chunks"]).map(|one| text(&one["content"])).collect();
        let added = |one: &Value| {
            let lines = list(&one["hunks"]).flat_map(|hunk| list(&hunk["lines"]));
            lines
                .filter(|line| line["kind"] == "added")
                .map(|line| text(&line["content"]))
                .collect()
        };
        let results = list(&body["results"]);
        match self.kind {
            Kind::Code | Kind::OldCommit | Kind::Tag => {
                results.map(|one| item(one, chunks(one))).collect()
            }
            Kind::Commits => {
                results.map(|one| item(one, text(&one["change"]["subject"]))).collect()
            }
            Kind::Diffs => results.map(|one| item(one, added(one))).collect(),
            Kind::Question => list(&body["related"]).map(|one| item(one, chunks(one))).collect(),
            Kind::File => vec![item(body, text(&body["content"]))],
            Kind::Blame => {
                let summary = |line: &Value| {
                    let commit = list(&body["commits"]).find(|one| one["id"] == line["commit"]);
                    commit.map(|commit| text(&commit["summary"])).unwrap_or_default()
                };
                list(&body["lines"]).map(|line| item(line, summary(line))).collect()
            }
            // All other repositories define the same name.
            Kind::Definition => results
                .filter(|one| one["repository"] == name.as_str())
                .map(|one| item(one, text(&one["text"])))
                .collect(),
        }
    }
}

/// Identifies the commit for which `items` are exactly the answer.
fn recognise(kind: Kind, repository: &str, items: &[Item]) -> Option<Found> {
    let marked = |item: &Item| number_in(&item.text, |number| marked_line(repository, number));
    let defined = |item: &Item| number_in(&item.text, |number| definition_line(repository, number));
    let (item, number) = match kind {
        Kind::Code | Kind::OldCommit | Kind::Tag => {
            let item = items.iter().find(|item| item.path == CHANGED)?;
            let number = marked(item)?;
            let files = marked_files(repository, number);
            let has = |(path, text): (&String, &String)| {
                let is_it = |one: &Item| one.path == *path && one.text == *text;
                items.iter().any(|one| is_it(one) && one.commit == item.commit)
            };
            (items.len() == files.len() && files.iter().all(has)).then_some((item, number))?
        }
        Kind::Commits | Kind::Diffs => {
            let numbered = items.iter().map(|item| Some((marked(item)?, item)));
            let numbered: BTreeMap<u32, &Item> = numbered.collect::<Option<_>>()?;
            let (number, item) = numbered.last_key_value()?;
            let is_whole =
                numbered.len() == items.len() && numbered.keys().copied().eq(1..=*number);
            is_whole.then_some((*item, *number))?
        }
        Kind::File | Kind::Blame => {
            let [item] = items else { return None };
            (item, marked(item)?)
        }
        Kind::Definition | Kind::Question => {
            let item = items.iter().find(|item| item.path == DEFINING)?;
            (item, defined(item)?)
        }
    };
    Some(Found::Commit { number, id: item.commit.clone() })
}

/// Returns the number for which `line` gives the first line of `text`.
fn number_in(text: &str, line: impl Fn(u32) -> String) -> Option<u32> {
    let first = text.lines().next()?;
    let number = first.rsplit(' ').next()?.parse().ok()?;
    (line(number) == first).then_some(number)
}

fn mixture(items: &[Item]) -> Found {
    let line = |item: &Item| format!("{:.7} {} {}", item.commit, item.path, item.text.trim_end());
    Found::Mixture(items.iter().map(line).collect())
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const NAME: &str = "a/b";

    fn is_commit(kind: Kind, items: &[Item]) -> bool {
        recognise(kind, NAME, items).is_some()
    }

    #[test]
    fn a_commit_is_distinguished_from_a_mixture_of_two() {
        let item = |(path, text)| Item { commit: "id".to_owned(), path, text };
        let items: Vec<Item> = marked_files(NAME, 5).into_iter().map(item).collect();
        let commit = Found::Commit { number: 5, id: "id".to_owned() };
        assert_eq!((items.len(), recognise(Kind::Code, NAME, &items)), (4, Some(commit)));
        for place in 0..items.len() {
            let changes: [fn(&mut Vec<Item>, usize); 4] = [
                |items, place| drop(items.remove(place)),
                |items, place| items.push(items[place].clone()),
                |items, place| items[place].commit.push('2'),
                |items, place| items[place].text = items[place].text.replace(['4', '5'], "2"),
            ];
            for change in changes {
                let mut items = items.clone();
                change(&mut items, place);
                assert!(!is_commit(Kind::Code, &items), "{items:?}");
            }
        }
    }

    #[test]
    fn a_history_has_each_commit_once() {
        let history = |numbers: &[u32]| {
            let item = |number: &u32| Item {
                commit: format!("id{number}"),
                path: String::new(),
                text: marked_line(NAME, *number),
            };
            Vec::from_iter(numbers.iter().map(item))
        };
        let commit = Found::Commit { number: 3, id: "id3".to_owned() };
        assert_eq!(recognise(Kind::Commits, NAME, &history(&[2, 3, 1])), Some(commit));
        for numbers in [&[3, 1][..], &[3, 2], &[2, 2, 1]] {
            assert!(!is_commit(Kind::Commits, &history(numbers)), "{numbers:?}");
        }
    }

    #[test]
    fn a_denied_file_is_an_answer_and_an_unavailable_one_is_not() {
        let read = Read::new(Kind::File, NAME, 1, "id");
        let denied = read.parse(404, &json!({"code": "path-not-found"})).unwrap();
        assert!(denied.complete && denied.repositories.is_empty());
        assert_eq!(read.parse(503, &json!({"code": "mirror-pending"})), None);
    }
}
