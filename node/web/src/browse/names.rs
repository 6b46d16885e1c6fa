//! The panel with the definitions and uses of a name. If the request has no position, they are found by a text search
//! for the name, and sorted by proximity to the current file.

use std::cmp::Reverse;

use aeterna_index::search::new_query;
use aeterna_node_api::definitions::{Candidates, Definitions, all_symbols};
use aeterna_node_api::names::Name;
use aeterna_node_api::navigation::{
    Confidence, DEFAULT_FILES, Lookup as Kind, MAX_FILES, Navigation, PositionParameters, add_gap,
    gaps_of,
};
use aeterna_node_api::notes::Note;
use aeterna_node_api::repos::Repository;
use aeterna_node_api::search::{SearchResult, Skipped};
use aeterna_node_http::problem::Problem;
use aeterna_node_navigation::{family, symbol, word};
use aeterna_query::{Qualifier, Query, any_of};
use aeterna_syntax::languages::{detect, is_test};
use axum::response::Response;

use super::files::{FileParameters, tool};
use super::places::{self, Card, Definition, Group, Line, Origin, Panel, Uses};
use super::scope::{self, Scope};
use super::signature;
use crate::code::{note, plain};
use crate::frame::Html;
use crate::links;
use crate::search::notices::NAMED;
use crate::visitor::Visitor;

/// Maximum length of a name, in bytes.
const MAX_NAME: usize = 200;
const MAX_DEFINITIONS: usize = 8;
/// Maximum number of files that one search returns.
const FILES_OF_SEARCH: u64 = 20;
/// Maximum number of lines of a file that a text search lists.
const MAX_USES_OF_FILE: usize = 100;
/// Values of the parameter `part`. The browser first requests the definitions with a small page of references, and then
/// the implementations and further pages. With any other value, the panel has all three.
const QUICK_PART: &str = "panel";
const IMPLEMENTATIONS_PART: &str = "implementations";
const USES_PART: &str = "uses";
/// The kinds of definitions that other code can implement or override.
const IMPLEMENTED: [&str; 7] =
    ["class", "interface", "trait", "struct", "module", "method", "property"];
const NO_SCIP_INDEX: &str = "noScipIndex";

/// A name, and the file in which it occurs.
struct Lookup<'a> {
    visitor: &'a Visitor,
    wanted: &'a FileParameters,
    scope: &'a Scope,
    origin: Origin<'a>,
    path: &'a [u8],
    languages: Vec<&'static str>,
    /// The name without its qualifiers and arguments.
    name: &'a str,
    read: &'a Name,
}

pub(super) async fn get(
    visitor: &Visitor,
    repository: &str,
    path: &[u8],
    wanted: &FileParameters,
) -> Result<Response, Problem> {
    let typed = wanted.q.trim();
    let read = &Name::read(&wanted.q);
    let name = read.name.as_str();
    let repository: Repository = visitor.get(&links::api(repository, "")).await?;
    let mut panel = Panel {
        action: links::path("name", &repository.name, path, ""),
        revision: plain(&wanted.rev).into_owned(),
        name: plain(typed).into_owned(),
        ..Panel::default()
    };
    let title = "Definitions and uses";
    if name.is_empty() || typed.len() > MAX_NAME || name.contains(char::is_whitespace) {
        panel.notes.push(format!("Type one name of at most {MAX_NAME} bytes."));
        return tool(visitor, &repository, wanted, title, &panel);
    }
    let scope = &Scope::searchable(visitor, &repository, &wanted.rev);
    let origin = Origin {
        repository: &repository.name,
        revision: &wanted.rev,
        path: &String::from_utf8_lossy(path),
        searched: if scope.is_substitute { &scope.revision } else { &wanted.rev },
    };
    let languages = family(detect(path, b""));
    let lookup = Lookup { visitor, wanted, scope, origin, path, languages, name, read };
    let found = lookup.at(Kind::Definitions).await?;
    if wanted.part == "card" {
        let card = match found {
            Some(found) => Card {
                definitions: lookup.best(&found),
                hover: found.hover.as_deref().map(places::hover),
            },
            None => Card { definitions: lookup.definitions(1).await?.0, hover: None },
        };
        return tool(visitor, &repository, wanted, title, &card);
    }
    match found {
        Some(found) => lookup.resolved(found, &mut panel).await?,
        None => lookup.by_name(&repository, &mut panel).await?,
    }
    tool(visitor, &repository, wanted, title, &Panel { searches: lookup.searches(), ..panel })
}

fn notes(gaps: impl Iterator<Item = Skipped>) -> Vec<(bool, Html)> {
    let mut merged = Vec::new();
    gaps.for_each(|gap| add_gap(&mut merged, gap));
    let shown =
        |gap: &Skipped| (gap.counts_omitted_files(), note(&Note::of_gap(gap, NAMED), false));
    merged.iter().map(shown).collect()
}

impl Lookup<'_> {
    fn used(&self) -> Query {
        new_query(word(self.name)).with_option(Qualifier::Case, "yes")
    }

    /// Returns the definitions with the highest confidence.
    fn best(&self, found: &Navigation) -> Vec<Definition> {
        let mut groups = found.results.chunk_by(|one, next| one.confidence == next.confidence);
        let best = groups.next().unwrap_or_default();
        best.iter().map(|place| self.origin.definition(place)).collect()
    }

    fn searches(&self) -> Vec<(&'static str, String)> {
        let defined = new_query(symbol(self.name)).with_option(Qualifier::Case, "yes");
        vec![
            ("All definitions", links::search(defined.text())),
            ("Uses in this repository", links::search(self.within(&self.used()).text())),
            ("Uses in all repositories", links::search(self.used().text())),
        ]
    }

    /// Returns the link to this lookup, with the page of uses that begins at `cursor`.
    fn link(&self, cursor: Option<&str>) -> String {
        let page = links::path("name", &self.scope.repository, self.path, &self.wanted.rev);
        let mut link = links::with(&page, &format!("q={}", links::value(self.wanted.q.trim())));
        link.extend(self.wanted.line.map(|line| format!("&line={line}")));
        link.extend(self.wanted.column.map(|column| format!("&column={column}")));
        links::page_of(&link, cursor)
    }

    /// Looks up the name at the request's position through the API. Returns `None` if the request has no position, or
    /// if the position is not on a name, as in a comment.
    async fn at(&self, kind: Kind) -> Result<Option<Navigation>, Problem> {
        let (Some(line), Ok(path)) = (self.wanted.line, str::from_utf8(self.path)) else {
            return Ok(None);
        };
        let position = PositionParameters {
            repo: self.scope.repository.clone(),
            path: path.to_owned(),
            rev: Some(self.wanted.rev.clone()),
            line,
            column: self.wanted.column,
            name: Some(self.name.to_owned()),
            context: (kind == Kind::Definitions).then_some(signature::CONTEXT as u32),
            files: match kind {
                Kind::Implementations => Some(MAX_FILES),
                _ => (self.wanted.part != QUICK_PART).then_some(DEFAULT_FILES),
            },
            cursor: if kind == Kind::References { self.wanted.cursor.clone() } else { None },
        };
        let uri = format!("/api/v1/{}?{}", kind.as_str(), position.encoded());
        match self.visitor.get::<Navigation>(&uri).await {
            Err(problem) if problem.body().code == "file-too-large" => Ok(None),
            answer => answer.map(|answer| Some(answer).filter(|answer| answer.name.is_some())),
        }
    }

    async fn resolved(&self, found: Navigation, panel: &mut Panel) -> Result<(), Problem> {
        let references = match self.wanted.part.as_str() {
            IMPLEMENTATIONS_PART => Navigation::default(),
            _ => self.at(Kind::References).await?.unwrap_or_default(),
        };
        let kind = found.results.first().and_then(|place| place.kind.as_deref());
        let may_be_implemented =
            found.exact || kind.is_some_and(|kind| IMPLEMENTED.contains(&kind));
        let mut implementations = Navigation::default();
        if may_be_implemented && self.wanted.part == QUICK_PART {
            panel.implementations = Some(self.link(None));
        } else if may_be_implemented && self.wanted.part != USES_PART {
            implementations = self.at(Kind::Implementations).await?.unwrap_or_default();
        }
        // The panel already shows that the definition is not indexed.
        implementations.skipped.retain(|gap| gap.reason != NO_SCIP_INDEX);
        panel.method = match found.results.first().map(|place| place.confidence) {
            Some(Confidence::Sure) if found.exact => "from SCIP",
            Some(Confidence::Sure) | None => "",
            Some(Confidence::Likely) => "best guess",
            Some(Confidence::SameName) => "by name",
        };
        panel.hover = found.hover.as_deref().map(places::hover);
        panel.definitions = self.best(&found);
        panel.groups.extend(self.origin.implementations(&implementations));
        panel.groups.extend(self.origin.references(&references, self.used().text()));
        panel.next = references.next_cursor.as_deref().map(|next| self.link(Some(next)));
        let answers = [found, references, implementations];
        panel.gaps.extend(notes(answers.into_iter().flat_map(|one| one.skipped)));
        Ok(())
    }

    /// Fills the panel with all definitions and uses of the name, found by text search.
    async fn by_name(&self, repository: &Repository, panel: &mut Panel) -> Result<(), Problem> {
        let ((mut definitions, gaps), gaps_of_uses) =
            tokio::try_join!(self.definitions(MAX_DEFINITIONS + 1), self.uses(panel))?;
        panel.gaps.extend(notes(gaps.into_iter().chain(gaps_of_uses)));
        if self.scope.is_substitute {
            let searched = self.origin.searched;
            panel.notes.push(format!("This commit is not indexed; {searched} was searched."));
        }
        if repository.symbols != "ready" {
            let note = "The definitions of this repository are still being indexed.";
            panel.notes.push(note.to_owned());
        }
        panel.has_more_definitions = definitions.len() > MAX_DEFINITIONS;
        definitions.truncate(MAX_DEFINITIONS);
        (panel.method, panel.definitions) = ("by name, nearest first", definitions);
        Ok(())
    }

    fn within(&self, query: &Query) -> Query {
        query.restricted_to(self.scope.query().text())
    }

    /// Returns a query for the file, one for the rest of its folder, and one for the repository.
    fn widening(&self, query: &Query) -> [Query; 3] {
        let all = self.within(query);
        let file = scope::file(self.path);
        let neighbours = all.with_filter(&scope::neighbours(self.path)).excluding(&file);
        [all.with_filter(&file), neighbours, all]
    }

    /// Returns the nearest definitions, and why some may be missing.
    async fn definitions(&self, enough: usize) -> Result<(Vec<Definition>, Vec<Skipped>), Problem> {
        let search = |term: String| self.candidates(new_query(term), enough);
        let Definitions { mut files, preferred, gaps, .. } =
            Definitions::of(self.read.clone(), search).await?;
        // A bare name in a vendored file means the vendored definition.
        if !self.read.outer.is_empty() {
            files.truncate(preferred);
        }
        let mut files = self.nearest_first(files);
        files.sort_by_key(|file| file.repository != self.scope.repository);
        Ok((files.iter().flat_map(|file| self.definitions_in(file)).collect(), gaps))
    }

    /// Widens a search until it has found `enough` definitions. Other repositories are searched only if this one has none.
    async fn candidates(&self, query: Query, enough: usize) -> Result<Candidates, Problem> {
        let elsewhere = (!self.languages.is_empty()).then(|| {
            let languages = any_of(self.languages.iter().map(|one| Qualifier::Language.with(one)));
            let own = Qualifier::Repository.with(&self.scope.repository);
            query.with_filter(&languages).excluding(&own)
        });
        let at_heads =
            elsewhere.as_ref().map(|all| (all.with_filter(&Qualifier::Revision.with("HEAD")), 1));
        let queries = self.widening(&query).map(|query| (query, enough));
        let mut files = Vec::<SearchResult>::new();
        let mut gaps = Vec::new();
        let context = Some(signature::CONTEXT);
        for (query, enough) in queries.into_iter().chain(at_heads) {
            let defined =
                files.iter().flat_map(all_symbols).filter(|one| one.kind != "impl").count();
            if defined < enough {
                let answer = scope::search(self.visitor, query, FILES_OF_SEARCH, context).await?;
                gaps.extend(gaps_of(&answer));
                files.extend(answer.results);
            }
        }
        // A repository whose default branch is not indexed is searched at its first revision.
        if files.is_empty()
            && let Some(query) = elsewhere
        {
            let answer = scope::search(self.visitor, query, FILES_OF_SEARCH, context).await?;
            gaps.extend(gaps_of(&answer));
            for file in answer.results {
                let about: Repository = self.visitor.get(&links::api(&file.repository, "")).await?;
                if file.branches.contains(&Scope::new(&about, "").revision) {
                    files.push(file);
                }
            }
        }
        Ok((files, gaps))
    }

    fn definitions_in(&self, result: &SearchResult) -> Vec<Definition> {
        let page = self.page(result);
        let language = result.language.as_deref().unwrap_or_default();
        let place = if result.repository == self.scope.repository {
            result.path.clone()
        } else {
            format!("{} · {}", result.repository, result.path)
        };
        let chunks = result.chunks.iter();
        let symbols = chunks.flat_map(|chunk| chunk.symbols.iter().map(move |one| (chunk, one)));
        let definitions = symbols.take(MAX_DEFINITIONS + 1).map(|(chunk, symbol)| {
            let line = symbol.range.start.line;
            let at = line.saturating_sub(chunk.start.line) as usize;
            Definition {
                kind: places::kind(&symbol.kind, symbol.container.as_deref()),
                place: format!("{place}:{line}"),
                link: format!("{page}#L{line}"),
                signature: signature::of(&chunk.content, at, language),
            }
        });
        definitions.collect()
    }

    /// Adds a page of uses to the panel, and returns why some may be missing. The first page also has the nearest files,
    /// which a later page may repeat.
    async fn uses(&self, panel: &mut Panel) -> Result<Vec<Skipped>, Problem> {
        let search = |query, cursor| {
            scope::search_from(self.visitor, query, FILES_OF_SEARCH, Some(0), cursor)
        };
        let [file, folder, all] = self.widening(&self.used());
        let mut all = search(all, self.wanted.cursor.clone()).await?;
        let mut results = std::mem::take(&mut all.results);
        if self.wanted.cursor.is_none() && all.next_cursor.is_some() {
            let (file, folder) = tokio::try_join!(search(file, None), search(folder, None))?;
            results.extend(file.results.into_iter().chain(folder.results));
        }
        let mut files = Vec::<Uses>::new();
        for result in self.nearest_first(results) {
            let link = links::with_query(&self.page(&result), self.used().text());
            if files.iter().any(|known| known.link == link) {
                continue;
            }
            let language = result.language.as_deref().unwrap_or_default();
            let chunks = result.chunks.iter();
            let mut all = chunks.flat_map(|chunk| (chunk.start.line..).zip(chunk.content.lines()));
            let lines = all.by_ref().take(MAX_USES_OF_FILE).map(|(number, line)| Line {
                number,
                owner: None,
                code: signature::line(line, self.name, language),
            });
            let lines = lines.collect();
            let has_more = all.next().is_some() || result.ranges_cut;
            let is_test = is_test(result.path.as_bytes());
            files.push(Uses { path: result.path.clone(), is_test, link, lines, has_more });
        }
        panel.next = all.next_cursor.as_deref().map(|next| self.link(Some(next)));
        panel.groups =
            vec![Group::of_uses(Confidence::SameName, files, all.complete, panel.next.is_some())];
        Ok(gaps_of(&all).collect())
    }

    /// Sorts results by proximity: same file, same folder, same language, then most shared parent folders. Ties keep
    /// their rank order.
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
        let found_at = result.branches.first().map_or("", String::as_str);
        let revision = if is_here { self.origin.searched } else { found_at };
        links::path("file", &result.repository, &path, revision)
    }
}
