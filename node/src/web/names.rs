//! The definitions and uses of a name in a file. Both are found by name, the nearest first.

use std::cmp::Reverse;

use aeterna_index::languages::{Language, detect};
use aeterna_index::query::regex::escaped;
use askama::Template;
use axum::response::Response;

use super::code::plain;
use super::files::{FileParameters, tool};
use super::frame::Html;
use super::query::filter;
use super::scope::{self, Scope};
use super::visitor::Visitor;
use super::{filters, links, signature, text};
use crate::api::repos::Repository;
use crate::api::search::SearchResult;
use crate::http::problem::Problem;

/// Maximum length of a name, in bytes.
const MAX_NAME: usize = 200;
/// Maximum number of listed definitions.
const MAX_DEFINITIONS: usize = 8;
/// Maximum number of files that one search returns.
const MAX_FILES: u64 = 20;
/// Maximum number of listed uses, in all files and in one.
const MAX_USES: usize = 200;
const MAX_USES_OF_FILE: usize = 40;
/// Languages whose files use each other's definitions.
const FAMILIES: &[&[&str]] = &[
    &["C", "C++", "Objective-C", "Cuda"],
    &["JavaScript", "TypeScript", "TSX"],
    &["Java", "Kotlin", "Scala"],
];

struct Definition {
    /// Such as `method of Cart`.
    kind: String,
    /// The path and line, after the repository if that is another one.
    place: String,
    link: String,
    signature: Html,
}

struct Uses {
    path: String,
    link: String,
    /// Numbers and texts of lines.
    lines: Vec<(u32, Html)>,
    has_more: bool,
}

/// The nearest definition, shown beside the name.
#[derive(Template)]
#[template(path = "name_card.html")]
struct Card {
    definitions: Vec<Definition>,
}

#[derive(Default, Template)]
#[template(path = "name.html")]
struct Panel {
    action: String,
    revision: String,
    name: String,
    definitions: Vec<Definition>,
    has_more_definitions: bool,
    uses: Vec<Uses>,
    total: String,
    notes: Vec<String>,
    /// Titles and links of the complete searches.
    searches: Vec<(&'static str, String)>,
}

/// A name, and the file in which it stands.
struct Lookup<'a> {
    visitor: &'a Visitor,
    scope: Scope,
    /// The revision in links to this repository.
    revision: String,
    path: &'a [u8],
    languages: Vec<&'static str>,
    name: &'a str,
}

pub async fn get(
    visitor: &Visitor,
    repository: &str,
    path: &[u8],
    wanted: &FileParameters,
) -> Result<Response, Problem> {
    let name = wanted.q.trim();
    let repository: Repository = visitor.get(&links::api(repository, "")).await?;
    let mut panel = Panel {
        action: links::path("name", &repository.name, path, ""),
        revision: plain(&wanted.rev).into_owned(),
        name: plain(name).into_owned(),
        ..Panel::default()
    };
    let title = "Definitions and uses";
    if name.is_empty() || name.len() > MAX_NAME || name.contains(char::is_whitespace) {
        panel.notes.push(format!("Type one name of at most {MAX_NAME} bytes."));
        return tool(visitor, &repository, wanted, title, &panel);
    }
    let scope = Scope::new(&repository, &wanted.rev);
    let revision = if scope.is_substitute { scope.revision.clone() } else { wanted.rev.clone() };
    let lookup = Lookup { visitor, scope, revision, path, languages: family(path), name };
    if wanted.part == "card" {
        let (definitions, _) = lookup.definitions(1).await?;
        return tool(visitor, &repository, wanted, title, &Card { definitions });
    }
    let ((mut definitions, gap), ()) =
        tokio::try_join!(lookup.definitions(MAX_DEFINITIONS + 1), lookup.uses(&mut panel))?;
    panel.notes.extend(gap);
    panel.notes.dedup();
    if lookup.scope.is_substitute {
        panel.notes.push(format!("This commit is not indexed; {} was searched.", lookup.revision));
    }
    if repository.symbols != "ready" {
        panel.notes.push("The definitions of this repository are still being indexed.".to_owned());
    }
    panel.has_more_definitions = definitions.len() > MAX_DEFINITIONS;
    definitions.truncate(MAX_DEFINITIONS);
    let searches = vec![
        ("All definitions", links::search(&lookup.defined())),
        ("Uses in this repository", links::search(&lookup.within(&lookup.used()))),
        ("Uses in all repositories", links::search(&lookup.used())),
    ];
    tool(visitor, &repository, wanted, title, &Panel { definitions, searches, ..panel })
}

/// Returns the language of a file, and those related to it.
fn family(path: &[u8]) -> Vec<&'static str> {
    let Some(language) = detect(path, b"").map(Language::name) else { return Vec::new() };
    let family = FAMILIES.iter().find(|family| family.contains(&language));
    family.map_or_else(|| vec![language], |family| family.to_vec())
}

impl Lookup<'_> {
    fn defined(&self) -> String {
        format!("sym:/^{}$/ case:yes", escaped(self.name))
    }

    fn used(&self) -> String {
        let edge = |character: Option<char>| match character {
            Some(character) if character.is_alphanumeric() || character == '_' => "\\b",
            _ => "",
        };
        let (start, end) = (edge(self.name.chars().next()), edge(self.name.chars().next_back()));
        format!("content:/{start}{}{end}/ case:yes", escaped(self.name))
    }

    fn within(&self, query: &str) -> String {
        format!("{} {query}", self.scope.filter())
    }

    /// Returns a query for the file, one for the rest of its folder, and one for the repository.
    fn widening(&self, query: &str) -> [String; 3] {
        let (all, file) = (self.within(query), scope::file(self.path));
        [format!("{all} {file}"), format!("{all} {} -{file}", scope::neighbours(self.path)), all]
    }

    /// Returns the nearest definitions, and why some may be missing. The search widens until it has
    /// `enough`, and to other repositories only if this one has none.
    async fn definitions(
        &self,
        enough: usize,
    ) -> Result<(Vec<Definition>, Option<String>), Problem> {
        let languages: Vec<String> = self.languages.iter().map(|one| filter("lang", one)).collect();
        let elsewhere = format!("{} rev:HEAD ({})", self.defined(), languages.join(" OR "));
        let elsewhere = Some(elsewhere).filter(|_| !languages.is_empty());
        let queries = self.widening(&self.defined()).map(|query| (query, enough));
        let (mut found, mut gap) = (Vec::<(bool, Definition)>::new(), None);
        for (query, enough) in queries.into_iter().chain(elsewhere.map(|query| (query, 1))) {
            if found.iter().filter(|(is_impl, _)| !is_impl).count() >= enough {
                continue;
            }
            let context = Some(signature::CONTEXT);
            let answer = scope::search(self.visitor, query, MAX_FILES, context).await?;
            gap = gap.or_else(|| scope::gap(&answer));
            for result in self.nearest_first(answer.results) {
                for (is_impl, definition) in self.definitions_in(&result) {
                    if found.iter().all(|(_, known)| known.link != definition.link) {
                        found.push((is_impl, definition));
                    }
                }
            }
        }
        found.sort_by_key(|(is_impl, _)| *is_impl);
        Ok((found.into_iter().map(|(_, definition)| definition).collect(), gap))
    }

    /// Returns the first definitions in a file, and whether each is only an `impl` block.
    fn definitions_in(&self, result: &SearchResult) -> Vec<(bool, Definition)> {
        let (page, language) = (self.page(result), result.language.as_deref().unwrap_or_default());
        let place = match result.repository == self.scope.repository {
            true => result.path.clone(),
            false => format!("{} · {}", result.repository, result.path),
        };
        let chunks = result.chunks.iter();
        let symbols = chunks.flat_map(|chunk| chunk.symbols.iter().map(move |one| (chunk, one)));
        let definitions = symbols.take(MAX_DEFINITIONS + 1).map(|(chunk, symbol)| {
            let line = symbol.range.start.line;
            let at = line.saturating_sub(chunk.start.line) as usize;
            let definition = Definition {
                kind: match &symbol.container {
                    Some(container) => format!("{} of {container}", symbol.kind),
                    None => symbol.kind.clone(),
                },
                place: format!("{place}:{line}"),
                link: format!("{page}#L{line}"),
                signature: signature::of(&chunk.content, at, language),
            };
            (symbol.kind == "impl", definition)
        });
        definitions.collect()
    }

    async fn uses(&self, panel: &mut Panel) -> Result<(), Problem> {
        let search = |query| scope::search(self.visitor, query, MAX_FILES, Some(0));
        let [file, folder, all] = self.widening(&self.used()).map(search);
        let (file, folder, all) = tokio::try_join!(file, folder, all)?;
        panel.notes.extend(scope::gap(&all));
        let lines = text::counted(all.stats.line_count, "line", "lines");
        let files = text::counted(all.stats.document_count, "file", "files");
        panel.total = format!("{lines} in {files}");
        let results = [file.results, folder.results, all.results].concat();
        let mut left = MAX_USES;
        for result in self.nearest_first(results) {
            let link = links::with_query(&self.page(&result), &self.used());
            if left == 0 || panel.uses.iter().any(|known| known.link == link) {
                continue;
            }
            let language = result.language.as_deref().unwrap_or_default();
            let chunks = result.chunks.iter();
            let mut all = chunks.flat_map(|chunk| (chunk.start.line..).zip(chunk.content.lines()));
            let shown = all.by_ref().take(left.min(MAX_USES_OF_FILE));
            let shown = shown.map(|(at, line)| (at, signature::line(line, self.name, language)));
            let lines: Vec<(u32, Html)> = shown.collect();
            left -= lines.len();
            let has_more = all.next().is_some() || result.ranges_cut;
            panel.uses.push(Uses { path: result.path.clone(), link, lines, has_more });
        }
        Ok(())
    }

    /// Sorts by file, folder, language and common parent folders. The sort keeps the order of rank.
    fn nearest_first(&self, mut results: Vec<SearchResult>) -> Vec<SearchResult> {
        let here = String::from_utf8_lossy(self.path);
        let folder = |path: &str| path.rsplit_once('/').map_or("", |(folder, _)| folder).to_owned();
        results.sort_by_cached_key(|result| {
            let language = result.language.as_deref().unwrap_or_default();
            let parts = here.split('/').zip(result.path.split('/'));
            Reverse((
                result.path == here,
                folder(&result.path) == folder(&here),
                self.languages.contains(&language),
                parts.take_while(|(one, other)| one == other).count(),
            ))
        });
        results
    }

    fn page(&self, result: &SearchResult) -> String {
        let path = links::bytes(&result.path, result.path_base64.as_deref());
        let is_here = result.repository == self.scope.repository;
        links::path("file", &result.repository, &path, if is_here { &self.revision } else { "" })
    }
}
