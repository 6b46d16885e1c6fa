//! The tool `references`.
//!
//! The index has definitions, but not the types of expressions. So the qualifier of a name is compared as text: with
//! the qualifier written before each use, and with the imports and package of that use's file.

use aeterna_index::search::GapReason;
use aeterna_node_api::definitions::{all_symbols, owner};
use aeterna_node_api::names::Name;
use aeterna_node_api::report::total;
use aeterna_node_api::search::{Chunk, Range, SearchResult, Skipped, Symbol};
use aeterna_query::{Qualifier, Query, SymbolKind, any_of};

use super::answer::{Answer, Group, Row};
use super::api::{Api, Failure};
use super::correct::{first_page, note_alerts};
use super::definitions::{NameLookup, resolve};
use super::listing::{View, write};
use super::query::{filtered, is_word_character, tool_query, word};
use super::results::{Content, Results, probe};
use super::rows;

/// Operators between a qualifier and a name.
const SEPARATORS: [&str; 5] = ["::", "->", ".", "\\", "#"];
/// Qualifiers that stand for the enclosing type or module.
const OWN_SCOPE: [&str; 6] = ["self", "Self", "this", "cls", "super", "crate"];

/// Selects the uses of a name among the matches of a search.
#[derive(Debug)]
pub(crate) struct Uses {
    /// The name without its qualifier.
    name: String,
    qualifier: Option<Owner>,
}

/// What the qualifier of a name stands for.
#[derive(Debug)]
enum Owner {
    /// A type. Its members can also be used through a variable, so the text before a use may be any name.
    Type(String),
    /// A package, module or namespace, with the repository and path of each file that defines the name in it.
    Package(String, Vec<(String, String)>),
}

pub(crate) async fn references(
    api: &impl Api,
    lookup: NameLookup<'_>,
    mut answer: Answer,
) -> Result<String, Failure> {
    let (results, uses) = find(api, lookup, &mut answer).await?;
    Ok(write(api, results, &View::Uses { uses, is_appended: false }, answer).await?.text())
}

/// Searches for a name, and returns the filter that selects its uses among the results.
pub(crate) async fn find(
    api: &impl Api,
    lookup: NameLookup<'_>,
    answer: &mut Answer,
) -> Result<(Results, Uses), Failure> {
    let NameLookup { name: typed, filter, context } = lookup;
    let read = Name::read(typed);
    let qualifier = read.outer.last().cloned();
    let name = read.name.clone();
    let any_use = tool_query(Qualifier::Content.matching(&word(&name)));
    let mut query = any_use.with_option(Qualifier::Case, "yes");
    if let Some(qualifier) = &qualifier {
        let in_content = Qualifier::Content.matching(&format!("(?i){}", word(qualifier)));
        query = query.with_filter(&any_of([in_content, Qualifier::Path.with(qualifier)]));
    }
    let unread = unread_symbols(api, &name, filter).await;
    let page = first_page(api, &filtered(&query, filter)?, Content::Lines(context), answer).await?;
    for gap in unread.iter().filter(|gap| page.found.skipped.iter().all(|one| !one.is_like(gap))) {
        answer.gap(format!("definitions may be listed as uses: {}", gap.message));
    }
    note_alerts(api, &page, answer).await?;
    let qualifier = match qualifier {
        Some(qualifier) => Some(classify(api, read, qualifier, &page.query).await?),
        None => None,
    };
    // The first group is the mention, also if the query was corrected.
    if let Some(Owner::Type(name_of_type)) = &qualifier
        && let Some(others) = page.query.with_first_group_negated()
    {
        let files = probe(api, &others, 1).await?.stats.document_count;
        if files.value > 0 {
            let files = total(files);
            answer.note(format!(
                "files with {name} that never name {name_of_type}: {files}, left out"
            ));
        }
    }
    Ok((Results::new(api, page, answer).await?, Uses { name, qualifier }))
}

/// Returns the gaps of a search for definitions. A search for text does not say that symbols are not read yet, and a
/// local server does not wait for them.
async fn unread_symbols(api: &impl Api, name: &str, filter: Option<&str>) -> Vec<Skipped> {
    // The search for uses, which follows, reports errors.
    let found = resolve(api, Name::bare(name), filter).await;
    let mut gaps = found.map(|found| found.gaps).unwrap_or_default();
    gaps.retain(|gap| gap.reason == GapReason::IndexStale.as_str());
    gaps
}

/// Looks up the definitions of a qualified name in the repositories of a query. If there are none, the qualifier is
/// assumed to be a package, for example from the standard library.
async fn classify(
    api: &impl Api,
    name: Name,
    qualifier: String,
    query: &Query,
) -> Result<Owner, Failure> {
    let found = resolve(api, name, Some(&query.required_repository_filters())).await?;
    let is_member = |symbol: &Symbol| {
        use SymbolKind::{Event, Field, Method, Property};
        matches!(SymbolKind::from_name(&symbol.kind), Some(Method | Field | Property | Event))
            && owner(symbol).is_some_and(|owner| owner.eq_ignore_ascii_case(&qualifier))
    };
    if found.files.iter().flat_map(all_symbols).any(is_member) {
        return Ok(Owner::Type(qualifier));
    }
    let files = found.files.into_iter().map(|file| (file.repository, file.path));
    Ok(Owner::Package(qualifier, files.collect()))
}

impl Uses {
    /// Returns the lines of a result that use the name; `None` if there are none.
    pub(crate) fn group(&self, result: &SearchResult, context: u64) -> Option<Group<Vec<Row>>> {
        let file = self.qualifier.as_ref().map(|qualifier| self.file_scope(qualifier, result));
        rows::selected(result, context, |chunk, range| {
            if defines(chunk, range) {
                return false;
            }
            let Some(file) = &file else { return true };
            split_at(chunk, range)
                .is_some_and(|(before, text)| text == self.name && file.admits(before))
        })
    }

    fn file_scope<'a>(&self, qualifier: &'a Owner, result: &'a SearchResult) -> FileScope<'a> {
        let (Owner::Type(name) | Owner::Package(name, _)) = qualifier;
        let lines = result.chunks.iter().flat_map(|chunk| chunk.content.lines());
        let mut names: Vec<&str> = lines.filter_map(|line| alias(line, name)).collect();
        names.push(name);
        let Owner::Package(_, defining) = qualifier else {
            return FileScope { names, is_type: true, admits_bare: true };
        };
        let paths = defining.iter().filter(|(repository, _)| *repository == result.repository);
        let mut paths = paths.map(|(_, path)| path.as_str());
        let admits_bare = match result.language.as_deref() {
            // Go imports packages instead of single names, and a package is a folder.
            Some("Go") => paths.any(|path| folder(path) == folder(&result.path)),
            _ => {
                let mut symbols = result.chunks.iter().flat_map(|chunk| &chunk.symbols);
                let has_own = symbols.any(|symbol| symbol.name == self.name);
                !has_own || paths.any(|path| path == result.path)
            }
        };
        FileScope { names, is_type: false, admits_bare }
    }
}

/// The ways in which one file can write a qualified name.
struct FileScope<'a> {
    /// The qualifier and its aliases.
    names: Vec<&'a str>,
    is_type: bool,
    /// Whether the unqualified name refers to the wanted definition in this file.
    admits_bare: bool,
}

impl FileScope<'_> {
    /// Whether a name that follows the text `before` can refer to the wanted definition.
    fn admits(&self, before: &str) -> bool {
        let Some((separator, rest)) =
            SEPARATORS.iter().find_map(|one| Some((*one, before.strip_suffix(one)?)))
        else {
            return self.admits_bare;
        };
        // `...name` spreads a value, and `..name` ends a range.
        if rest.ends_with('.') {
            return self.admits_bare;
        }
        let start = rest.trim_end_matches(is_word_character);
        let written = &rest[start.len()..];
        if self.names.contains(&written) {
            return true;
        }
        if OWN_SCOPE.contains(&written) {
            return self.is_type || (separator == "::" && self.admits_bare);
        }
        let is_field = start.ends_with(['.', '>']);
        let is_other_type = !written.is_empty()
            && (separator == "::" || (written.starts_with(char::is_uppercase) && !is_field));
        self.is_type && !is_other_type
    }
}

/// Whether a match is the name of a definition. The type of an `impl` block or of a receiver is a use.
fn defines(chunk: &Chunk, range: &Range) -> bool {
    chunk.symbols.iter().any(|symbol| {
        let name = &symbol.range;
        let overlaps = name.start.offset < range.end.offset && range.start.offset < name.end.offset;
        overlaps && symbol.kind != SymbolKind::Impl.as_str()
    })
}

/// Returns the text of a chunk before a match, and the match.
fn split_at<'a>(chunk: &'a Chunk, range: &Range) -> Option<(&'a str, &'a str)> {
    let index = |offset: u64| usize::try_from(offset.checked_sub(chunk.start.offset)?).ok();
    let start = index(range.start.offset)?;
    let end = index(range.end.offset)?;
    Some((chunk.content.get(..start)?, chunk.content.get(start..end)?))
}

fn folder(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

/// Returns the name under which a line imports a package or type.
fn alias<'a>(line: &'a str, qualifier: &str) -> Option<&'a str> {
    let line = line.trim();
    let words: Vec<&str> =
        line.split(|c| !is_word_character(c)).filter(|word| !word.is_empty()).collect();
    // `import numpy as np`, `use a::b as c;`
    let renamed = words.windows(3).find(|three| three[0] == qualifier && three[1] == "as");
    match (renamed, words.as_slice()) {
        (Some(three), _) => Some(three[2]),
        // `import * as b from './a'`
        (None, ["import", "as", alias, "from", .., last]) if *last == qualifier => Some(*alias),
        // `pb "example.com/a"` in Go
        _ => {
            let (alias, path) = line.strip_prefix("import ").unwrap_or(line).split_once(" \"")?;
            let last = path.strip_suffix('"')?.rsplit('/').next()?;
            (last == qualifier && alias.chars().all(is_word_character)).then_some(alias)
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::api::Call;

    /// A server that has the text of its files, but not yet their symbols.
    struct Indexing;

    impl Api for Indexing {
        async fn ask(&self, call: Call) -> Result<Vec<u8>, Failure> {
            let needs_symbols = tool_query(call.query().unwrap()).has(Qualifier::Symbol);
            let gap =
                json!({"reason": "indexStale", "message": "symbols are being read", "items": []});
            let none = json!({"value": 0, "relation": "eq"});
            let stats = json!({
                "matchCount": none, "lineCount": none, "documentCount": none, "durationMs": 0.0,
                "shards": {"total": 1, "answered": 1, "failed": 0},
            });
            let answer = json!({
                "results": [], "stats": stats, "complete": !needs_symbols, "alerts": [],
                "skipped": Vec::from_iter(needs_symbols.then_some(gap)),
            });
            Ok(answer.to_string().into_bytes())
        }
    }

    #[tokio::test]
    async fn uses_are_incomplete_until_symbols_are_read() {
        let lookup = NameLookup { name: "parse", filter: None, context: 0 };
        let answer = references(&Indexing, lookup, Answer::new(400)).await.unwrap();
        let note = "Note: incomplete: definitions may be listed as uses: symbols are being read";
        assert!(answer.ends_with(note), "{answer}");
    }

    #[test]
    fn imports_have_aliases() {
        for (line, expected) in [
            ("import trace as t", Some("t")),
            ("use crate::trace as t;", Some("t")),
            ("import * as t from './trace'", Some("t")),
            ("\tt \"example.com/pkg/trace\"", Some("t")),
            ("import t \"example.com/trace\"", Some("t")),
            ("import \"example.com/trace\"", None),
            ("t \"example.com/trace/other\"", None),
            ("import other as t", None),
        ] {
            assert_eq!(alias(line, "trace"), expected, "{line}");
        }
    }

    #[test]
    fn a_member_of_another_type_or_package_is_no_use() {
        let of_type = FileScope { names: vec!["Q"], is_type: true, admits_bare: true };
        let of_package = FileScope { names: vec!["Q"], is_type: false, admits_bare: false };
        for (before, is_member, is_in_package) in [
            ("x = Q.", true, true),
            ("a::Q::", true, true),
            ("x = ", true, false),
            ("value.", true, false),
            ("call().", true, false),
            ("s.Field.", true, false),
            ("Self::", true, false),
            ("Other::", false, false),
            ("(Other.", false, false),
        ] {
            assert_eq!(of_type.admits(before), is_member, "{before}");
            assert_eq!(of_package.admits(before), is_in_package, "{before}");
        }
    }
}
