//! Renders the definitions and uses of a name.

use aeterna_node_api::navigation::{Confidence, Navigation, Place};
use aeterna_node_api::search::{Count, Relation};
use askama::Template;

use super::code::escape;
use super::frame::Html;
use super::{filters, links, signature, text};

pub const MAX_USES: usize = 200;
pub const MAX_USES_OF_FILE: usize = 40;
const MAX_HOVER_LINES: usize = 16;

pub struct Definition {
    /// A description such as `method of Cart`.
    pub kind: String,
    /// The path and line, prefixed with the repository if it is not the current one.
    pub place: String,
    pub link: String,
    pub signature: Html,
}

pub struct Uses {
    pub path: String,
    pub link: String,
    /// Each line's number and rendered text.
    pub lines: Vec<(u32, Html)>,
    pub has_more: bool,
}

/// The uses that have the same confidence.
pub struct Group {
    pub title: &'static str,
    pub total: String,
    pub files: Vec<Uses>,
    pub is_open: bool,
    /// Whether some files are not listed.
    pub has_more: bool,
}

/// The best definition, shown beside the name.
#[derive(Template)]
#[template(path = "name_card.html")]
pub struct Card {
    pub definitions: Vec<Definition>,
    /// Hover text from a SCIP index, shown instead of the signature.
    pub hover: Option<Html>,
}

#[derive(Default, Template)]
#[template(path = "name.html")]
pub struct Panel {
    pub action: String,
    pub revision: String,
    pub name: String,
    /// How the definitions were found.
    pub method: &'static str,
    pub hover: Option<Html>,
    pub definitions: Vec<Definition>,
    pub has_more_definitions: bool,
    pub implementations: Vec<Definition>,
    pub has_more_implementations: bool,
    pub groups: Vec<Group>,
    /// Whether unlisted files also contain the name.
    pub has_more_files: bool,
    /// Whether the browser is about to load more uses.
    pub is_pending: bool,
    pub notes: Vec<String>,
    /// Titles and links of searches for all uses.
    pub searches: Vec<(&'static str, String)>,
}

/// The file page on which the lookup started.
pub struct Origin<'a> {
    pub repository: &'a str,
    /// The revision as given in the page's URL.
    pub revision: &'a str,
    pub path: &'a str,
    /// The revision to use in links to other files of the repository.
    pub searched: &'a str,
}

impl Origin<'_> {
    /// Returns the title and URL of a result's file.
    fn file(&self, place: &Place) -> (String, String) {
        let (title, revision) = match (place.repository == self.repository, place.path == self.path)
        {
            (true, true) => (place.path.clone(), self.revision),
            (true, false) => (place.path.clone(), self.searched),
            (false, _) => (format!("{} · {}", place.repository, place.path), ""),
        };
        (title, links::path("file", &place.repository, place.path.as_bytes(), revision))
    }

    pub fn definition(&self, place: &Place) -> Definition {
        let (title, page) = self.file(place);
        let lines = [&place.before[..], std::slice::from_ref(&place.text), &place.after].concat();
        let language = place.language.as_deref().unwrap_or_default();
        Definition {
            kind: kind(place.kind.as_deref().unwrap_or_default(), place.container.as_deref()),
            place: format!("{title}:{}", place.line),
            link: format!("{page}#L{}", place.line),
            signature: signature::of(&lines.join("\n"), place.before.len(), language),
        }
    }

    /// Groups the references by confidence. Links mark the matches of `query`.
    pub fn groups(&self, references: &Navigation, query: &str) -> Vec<Group> {
        let name = references.name.as_deref().unwrap_or_default();
        let is_all = references.complete && references.next_cursor.is_none();
        let relation = if is_all { Relation::Eq } else { Relation::Gte };
        let count = |value: usize| Count { value: value as u64, relation };
        let mut groups = Vec::new();
        for places in references.results.chunk_by(|one, next| one.confidence == next.confidence) {
            let mut places: Vec<&Place> = places.iter().collect();
            places.dedup_by(|one, other| one.is_in_file_of(other) && one.line == other.line);
            let all: Vec<_> = places.chunk_by(|one, next| one.is_in_file_of(next)).collect();
            let (mut files, mut left) = (Vec::new(), MAX_USES);
            for file in &all {
                let shown = &file[..file.len().min(left).min(MAX_USES_OF_FILE)];
                let Some(first) = shown.first() else { break };
                let language = first.language.as_deref().unwrap_or_default();
                let line = |one: &&Place| (one.line, signature::line(&one.text, name, language));
                let (path, page) = self.file(first);
                let (link, lines) = (links::with_query(&page, query), shown.iter().map(line));
                let has_more = shown.len() < file.len();
                files.push(Uses { path, link, lines: lines.collect(), has_more });
                left -= shown.len();
            }
            let confidence = places[0].confidence;
            groups.push(Group {
                title: match confidence {
                    Confidence::Sure => "References",
                    Confidence::Likely => "Possible references",
                    Confidence::SameName => "Same name",
                },
                total: total(count(places.len()), count(all.len())),
                is_open: confidence != Confidence::SameName || groups.is_empty(),
                has_more: files.len() < all.len(),
                files,
            });
        }
        groups
    }
}

pub fn kind(kind: &str, container: Option<&str>) -> String {
    match container {
        Some(container) => format!("{kind} of {container}"),
        None => kind.to_owned(),
    }
}

pub fn total(lines: Count, files: Count) -> String {
    format!(
        "{} in {}",
        text::counted(lines, "line", "lines"),
        text::counted(files, "file", "files")
    )
}

/// Renders the Markdown of an indexer as plain text, without the fences around its code.
pub fn hover(markdown: &str) -> Html {
    let mut lines: Vec<&str> = markdown.lines().filter(|line| !line.starts_with("```")).collect();
    if lines.len() > MAX_HOVER_LINES {
        lines.truncate(MAX_HOVER_LINES);
        lines.push("…");
    }
    let mut html = Html::default();
    escape(&lines.join("\n"), &mut html);
    html
}
