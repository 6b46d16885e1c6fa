//! Renders the definitions and uses of a name.

use aeterna_node_api::navigation::{Confidence, Navigation, Place};
use aeterna_node_api::search::{Count, Relation};
use aeterna_syntax::languages::is_test;
use askama::Template;

use super::signature;
use crate::code::escape;
use crate::frame::Html;
use crate::{filters, links, text};

/// Number of definitions that are shown with their signatures. Each of the others takes one line.
const CARDS: usize = 3;
/// Number of lines of a file that are shown before the rest is folded.
const OPEN_LINES: usize = 8;
/// More implementations start folded, so that the references stay in view.
const OPEN_IMPLEMENTATIONS: usize = 5;
const MAX_HOVER_LINES: usize = 16;

pub(crate) struct Definition {
    /// A description such as `method of Cart`.
    pub kind: String,
    /// The path and line, prefixed with the repository if it is not the current one.
    pub place: String,
    pub link: String,
    pub signature: Html,
}

pub(crate) struct Line {
    pub number: u32,
    /// The type of an implementation.
    pub owner: Option<String>,
    pub code: Html,
}

/// The lines of one file.
pub(crate) struct Uses {
    /// The path, prefixed with the repository if it is not the current one.
    pub path: String,
    pub is_test: bool,
    pub link: String,
    pub lines: Vec<Line>,
    pub has_more: bool,
}

impl Uses {
    fn name(&self) -> Html {
        escaped(self.path.rsplit('/').next().unwrap_or_default())
    }

    fn folder(&self) -> Html {
        escaped(self.path.rsplit_once('/').map_or("", |(folder, _)| folder))
    }
}

/// The implementations, or the uses that have the same confidence.
pub(super) struct Group {
    /// The position among the groups. The browser merges the groups of several pages by it.
    rank: u8,
    title: &'static str,
    files: Vec<Uses>,
    is_open: bool,
    /// Whether lines may be missing for another reason than further pages.
    is_cut: bool,
    has_next_page: bool,
}

impl Group {
    pub(crate) fn of_uses(
        confidence: Confidence,
        files: Vec<Uses>,
        is_complete: bool,
        has_next_page: bool,
    ) -> Self {
        let (rank, title) = match confidence {
            Confidence::Sure => (1, "References"),
            Confidence::Likely => (2, "Possible references"),
            Confidence::SameName => (3, "Same name"),
        };
        let is_cut = !is_complete || files.iter().any(|file| file.has_more);
        Self { rank, title, files, is_open: true, is_cut, has_next_page }
    }

    fn total(&self) -> String {
        let relation = if self.is_cut || self.has_next_page { Relation::Gte } else { Relation::Eq };
        let count = |value: usize| Count { value: value as u64, relation };
        let lines = count(self.files.iter().map(|file| file.lines.len()).sum());
        let files = text::counted(count(self.files.len()), "file", "files");
        format!("{} in {files}", text::counted(lines, "line", "lines"))
    }
}

/// The best definition, shown beside the name.
#[derive(Template)]
#[template(path = "name_card.html")]
pub(crate) struct Card {
    pub definitions: Vec<Definition>,
    /// Hover text from a SCIP index, shown instead of the signature.
    pub hover: Option<Html>,
}

#[derive(Default, Template)]
#[template(path = "name.html")]
pub(crate) struct Panel {
    pub action: String,
    pub revision: String,
    pub name: String,
    /// How the definitions were found.
    pub method: &'static str,
    pub hover: Option<Html>,
    pub definitions: Vec<Definition>,
    pub has_more_definitions: bool,
    pub groups: Vec<Group>,
    /// The link to the implementations, if the browser has to load them.
    pub implementations: Option<String>,
    /// The link to the next page of uses.
    pub next: Option<String>,
    /// What the lookup lacks, each with whether that is only the files which are never indexed.
    pub gaps: Vec<(bool, Html)>,
    pub notes: Vec<String>,
    /// Titles and links of searches for all uses.
    pub searches: Vec<(&'static str, String)>,
}

/// The file page on which the lookup started.
pub(crate) struct Origin<'a> {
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
            (false, _) => (format!("{} · {}", place.repository, place.path), &*place.revision),
        };
        (title, links::path("file", &place.repository, place.path.as_bytes(), revision))
    }

    pub(crate) fn definition(&self, place: &Place) -> Definition {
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

    /// Groups places by file, in the order of each file's first place. Links mark the matches of `query`.
    fn files(&self, places: &[Place], query: &str, line: impl Fn(&Place) -> Line) -> Vec<Uses> {
        let mut files = Vec::<(&Place, Vec<Line>)>::new();
        for place in places {
            match files.iter_mut().rfind(|(first, _)| first.is_in_file_of(place)) {
                Some((_, lines)) => lines.push(line(place)),
                None => files.push((place, vec![line(place)])),
            }
        }
        let files = files.into_iter().map(|(first, mut lines)| {
            lines.sort_by_key(|line| line.number);
            lines.dedup_by(|one, other| one.number == other.number && one.owner == other.owner);
            let (path, page) = self.file(first);
            let link = links::with_query(&page, query);
            Uses { path, is_test: is_test(first.path.as_bytes()), link, lines, has_more: false }
        });
        files.collect()
    }

    /// Groups the references by confidence.
    pub(crate) fn references(&self, found: &Navigation, query: &str) -> Vec<Group> {
        let name = found.name.as_deref().unwrap_or_default();
        let mut groups = Vec::new();
        for places in found.results.chunk_by(|one, next| one.confidence == next.confidence) {
            let confidence = places[0].confidence;
            let files = self.files(places, query, |place| line_of(place, &place.text, name));
            groups.push(Group {
                is_open: confidence != Confidence::SameName || groups.is_empty(),
                ..Group::of_uses(confidence, files, found.complete, found.next_cursor.is_some())
            });
        }
        groups
    }

    /// Lists the implementations by path, with tests last.
    pub(crate) fn implementations(&self, found: &Navigation) -> Option<Group> {
        let name = found.name.as_deref().unwrap_or_default();
        let mut files = self.files(&found.results, "", |place| implementation(place, name));
        files.sort_by_cached_key(|file| (file.is_test, file.path.clone()));
        (!files.is_empty()).then_some(Group {
            rank: 0,
            title: "Implementations",
            files,
            is_open: found.results.len() <= OPEN_IMPLEMENTATIONS,
            is_cut: !found.complete,
            has_next_page: false,
        })
    }
}

fn line_of(place: &Place, text: &str, name: &str) -> Line {
    let code = signature::line(text, name, place.language.as_deref().unwrap_or_default());
    Line { number: place.line, owner: None, code }
}

/// Renders a subtype from its name on, or a member after the name of its type.
fn implementation(place: &Place, name: &str) -> Line {
    let [start, end] = [place.column, place.end_column].map(|at| at.saturating_sub(1) as usize);
    let own: String = place.text.chars().take(end).skip(start).collect();
    // Columns do not apply to a line whose start was cut.
    if own.is_empty() || own == name || place.text.starts_with('…') {
        return Line { owner: place.container.clone(), ..line_of(place, &place.text, name) };
    }
    let rest: String = place.text.chars().skip(end).collect();
    Line { owner: Some(own), ..line_of(place, &rest, name) }
}

pub(super) fn kind(kind: &str, container: Option<&str>) -> String {
    match container {
        Some(container) => format!("{kind} of {container}"),
        None => kind.to_owned(),
    }
}

/// Renders the Markdown of an indexer as plain text, without the fences around its code.
pub(crate) fn hover(markdown: &str) -> Html {
    let mut lines: Vec<&str> = markdown.lines().filter(|line| !line.starts_with("```")).collect();
    if lines.len() > MAX_HOVER_LINES {
        lines.truncate(MAX_HOVER_LINES);
        lines.push("…");
    }
    escaped(&lines.join("\n"))
}

fn escaped(text: &str) -> Html {
    let mut html = Html::default();
    escape(text, &mut html);
    html
}
