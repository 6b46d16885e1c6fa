//! Adds the definition of a qualified name to the answer of its exact search.
//!
//! People qualify a name as they use it, not as it is declared: `requests.get` is defined in `requests.api`, and
//! `res.send` belongs to a `Response`. So definitions of the last name are ranked by how well the other names fit their
//! containers, paths and repositories. A name with dots may also be a [key](crate::keys) of a configuration file.

use std::cmp::Reverse;

use aeterna_index::languages::{is_example, is_test, is_vendored};
use aeterna_index::symbols::SymbolKind;
use aeterna_index::symbols::package::components;
use aeterna_node_api::qualified::{QualifiedName, RELATED_DEFINITION};
use aeterna_node_api::search::{SearchAnswer, SearchResult, Skipped, Symbol};
use aeterna_node_request::problem::Problem;
use aeterna_node_request::search::Flag;
use aeterna_query::regex::escaped;
use aeterna_query::{Qualifier, all_of, any_of};

use crate::related::{TIME_LIMIT, alert, failure, incomplete};
use crate::run::Search;

/// Number of files that each search for candidates returns.
const CANDIDATES: usize = 20;
const DEFINITIONS_PER_FILE: usize = 100;
const MAX_SHOWN: usize = 3;
/// Length from which a variable may stand for a type or a file whose name starts like it.
const MIN_ABBREVIATION: usize = 3;
/// Length from which a name identifies a definition whatever variable or subclass stands before it.
const MIN_DISTINCTIVE: usize = 14;

/// The evidence that a definition is meant. Earlier fields weigh more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    /// Whether the file is no test, example or third-party code.
    is_main: bool,
    link: Link,
    /// Whether it is neither a field nor a module, which often share the name of a function.
    is_prominent: bool,
}

/// The relation of the last qualifier to a definition, from weak to strong.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Link {
    /// It has no visible relation, but the name is distinctive.
    None,
    /// It names the repository of a member, which may be inherited.
    Project,
    /// It names the file of a member, or abbreviates its type or file.
    Similar,
    /// It ends the name of the container, as `json` ends `basic_json`.
    Suffix,
    /// It names the repository or a folder of a definition that a package may export.
    Exported,
    /// It names the container or the package in another case, or other qualifiers differ.
    Container,
    /// It names the folder that directly holds the file of a definition without a container.
    Package,
    Declared,
}

impl Search<'_> {
    pub(crate) fn add_definitions(&self, answer: &mut SearchAnswer) {
        let is_wanted = !self.request.has(Flag::WithoutDefinitions) && answer.related.is_empty();
        let name = is_wanted.then(|| QualifiedName::in_query(&self.request.query()));
        let Some(name) = name.flatten() else { return };
        let limited = self.request.clone().within(self.time_left().min(TIME_LIMIT));
        let (search, mut gaps) = (self.with(&limited), Vec::new());
        match search.definitions_of(&name, &mut gaps) {
            Ok(found) if found.is_empty() => {}
            Ok(found) => {
                answer.related = found;
                let message = "the related results are the definitions of this name";
                answer.alerts.push(alert(RELATED_DEFINITION, message.to_owned()));
                answer.alerts.extend(incomplete(gaps, &answer.skipped));
            }
            Err(problem) => answer.alerts.push(failure(problem.detail())),
        }
        answer.stats.duration_ms += search.started.elapsed().as_micros() as f64 / 1e3;
    }

    fn definitions_of(
        &self,
        wanted: &QualifiedName,
        gaps: &mut Vec<Skipped>,
    ) -> Result<Vec<SearchResult>, Problem> {
        let QualifiedName { outer, name, position, .. } = wanted;
        let Some(last) = outer.last() else { return Ok(Vec::new()) };
        let within = |outer: &str| Qualifier::Symbol.unquoted(&format!("{outer}.{name}"));
        let is_named = Qualifier::Symbol.matching(&format!("^{}$", escaped(name)));
        let is_named = format!("({})", all_of([is_named, Qualifier::Case.with("yes")]));
        let nearby =
            any_of([within(last), Qualifier::Path.with(last), Qualifier::Repository.with(last)]);
        let mut found: Vec<(Fit, SearchResult)> = Vec::new();
        let anywhere = (name.len() >= MIN_DISTINCTIVE).then(|| (String::new(), false));
        let places = [(within(&outer.join(".")), true), (nearby, false)];
        for (place, is_declared) in places.into_iter().chain(anywhere) {
            let query = self
                .request
                .query()
                .with_term(position.clone(), &format!("({})", all_of([&is_named, &place])));
            let request = self.probe(query, CANDIDATES).with_chunks(true);
            let (results, outcome) = self.collect(&request.with_ranges(DEFINITIONS_PER_FILE))?;
            *gaps = outcome.skipped.into_iter().map(Skipped::from_gap).collect();
            found.extend(results.into_iter().filter_map(|one| narrowed(one, wanted, is_declared)));
            let enough = if is_declared { Link::Declared } else { Link::Project };
            if found.iter().any(|(fit, _)| fit.is_main && fit.link >= enough) {
                break;
            }
        }
        // A guess never replaces a definition that has exactly this name, even if that is in a test.
        let is_declared = found.iter().any(|(fit, _)| fit.link == Link::Declared);
        found.retain(|(fit, _)| !is_declared || fit.link >= Link::Exported);
        let keys = self.keys_of(wanted, gaps)?;
        found.retain(|(fit, _)| keys.is_empty() || fit.link >= Link::Exported);
        found.sort_by_key(|(fit, _)| Reverse(*fit));
        let best = found.first().map(|(fit, _)| *fit);
        let mut shown: Vec<SearchResult> = Vec::new();
        let definitions = found.into_iter().filter(|(fit, _)| Some(*fit) == best);
        // The best key has a place even beside many definitions.
        let definitions =
            definitions.take(if keys.is_empty() { usize::MAX } else { MAX_SHOWN - 1 });
        for mut result in definitions.map(|(_, result)| result).chain(keys) {
            let is_same = |one: &SearchResult| {
                one.repository_id == result.repository_id && one.path == result.path
            };
            if shown.len() < MAX_SHOWN && !shown.iter().any(is_same) {
                result.chunks.retain(|_| self.request.chunks);
                shown.push(result);
            }
        }
        Ok(shown)
    }
}

/// Keeps only the definitions of a file that fit best. `is_declared` tells whether the file has the whole qualifier.
fn narrowed(
    mut file: SearchResult,
    wanted: &QualifiedName,
    is_declared: bool,
) -> Option<(Fit, SearchResult)> {
    let mut chunks = std::mem::take(&mut file.chunks);
    let path = file.path.as_bytes();
    let is_main = !(is_test(path) || is_example(path) || is_vendored(path));
    let fit = |symbol: &Symbol| {
        let is_of = |kind: SymbolKind| symbol.kind == kind.as_str();
        if symbol.name != wanted.name || is_of(SymbolKind::Impl) {
            return None;
        }
        let link = link(&file, symbol, &wanted.outer, is_declared)?;
        // A package often exports a function from a module of the same name.
        let is_lower_module =
            is_of(SymbolKind::Module) && symbol.name.starts_with(char::is_lowercase);
        let link = if is_lower_module { link.min(Link::Package) } else { link };
        let is_prominent = !(is_of(SymbolKind::Field) || is_of(SymbolKind::Module));
        (is_main || link >= Link::Container).then_some(Fit { is_main, link, is_prominent })
    };
    let best = chunks.iter().flat_map(|chunk| &chunk.symbols).filter_map(fit).max()?;
    for chunk in &mut chunks {
        chunk.symbols.retain(|symbol| fit(symbol) == Some(best));
        chunk.ranges = chunk.symbols.iter().map(|symbol| symbol.range).collect();
    }
    chunks.retain(|chunk| !chunk.ranges.is_empty());
    let match_count = chunks.iter().map(|chunk| chunk.ranges.len() as u64).sum();
    Some((
        best,
        SearchResult { chunks, match_count, ranges_cut: false, path_ranges: Vec::new(), ..file },
    ))
}

fn link(file: &SearchResult, symbol: &Symbol, outer: &[String], is_declared: bool) -> Option<Link> {
    let (written, others) = outer.split_last()?;
    let container = symbol.container.as_deref().and_then(|name| components(name).pop());
    let is_package =
        written.starts_with(char::is_lowercase) || !file.path.contains(&written.to_lowercase());
    if is_declared && container.as_ref().map_or(is_package, |container| container == written) {
        return Some(Link::Declared);
    }
    let (last, container) = (folded(written), container.as_deref().map(folded));
    let repository = Vec::from_iter(file.repository.split('/').map(folded));
    let path = file.path.split('/').filter_map(|name| name.split('.').next());
    let path = Vec::from_iter(path.map(folded));
    let is_place = |name: &String| repository.contains(name) || path.contains(name);
    // `std::io::Error` is not the `Error` in any folder `io`.
    if !(is_declared || others.is_empty() || others.iter().any(|name| is_place(&folded(name)))) {
        return None;
    }
    let is_variable = written.len() >= MIN_ABBREVIATION && written.starts_with(char::is_lowercase);
    let is_similar = |name: &String| *name == last || is_variable && name.starts_with(&last);
    match container {
        Some(container) if container == last => Some(Link::Container),
        Some(container) if is_variable && container.ends_with(&last) => Some(Link::Suffix),
        None if file.path.rsplit('/').nth(1) == Some(written.as_str()) => Some(Link::Package),
        None if is_declared || is_place(&last) => Some(Link::Exported),
        _ if container.iter().chain(path.last()).any(is_similar) => Some(Link::Similar),
        _ if repository.contains(&last) => Some(Link::Project),
        _ => (symbol.name.len() >= MIN_DISTINCTIVE).then_some(Link::None),
    }
}

/// Makes `ThreadPool`, `thread_pool` and `thread-pool` equal.
fn folded(name: &str) -> String {
    name.replace(['_', '-'], "").to_lowercase()
}
