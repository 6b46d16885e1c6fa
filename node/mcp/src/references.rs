//! The tool `references`.
//!
//! The index has definitions, but not the types of expressions. So the qualifier of a name is compared as text: with
//! the qualifier written before each use, and with the imports and package of that use's file.

use aeterna_index::symbols::SymbolKind;
use aeterna_node_api::search::{Chunk, Range, SearchResult};
use aeterna_query::{Query, quoted};

use super::answer::{Answer, Group, Row};
use super::api::{Api, Failure};
use super::correct::{first_page, note_alerts};
use super::cursor::Cursor;
use super::definitions::{Names, exact_query};
use super::listing::{View, describe, write};
use super::query::{
    filtered, is_word_character, repository_qualifiers, split_name, tool_query,
    with_first_group_negated, word,
};
use super::results::{Content, Page, Results, sample};
use super::rows;

/// Operators between a qualifier and a name.
const SEPARATORS: [&str; 5] = ["::", "->", ".", "\\", "#"];
/// Qualifiers that stand for the enclosing type or module.
const OWN_SCOPE: [&str; 6] = ["self", "Self", "this", "cls", "super", "crate"];

/// Selects the uses of a name among the matches of a search.
#[derive(Debug)]
pub struct Uses {
    /// The name without its qualifier.
    name: String,
    qualifier: Option<Qualifier>,
}

#[derive(Debug)]
enum Qualifier {
    /// A type. Its members can also be used through a variable, so the text before a use may be any name.
    Type(String),
    /// A package, module or namespace, with the repository and path of each file that defines the name in it.
    Package(String, Vec<(String, String)>),
}

pub async fn references(
    api: &impl Api,
    lookup: (&str, Option<&str>, u64),
    mut answer: Answer,
    from: Option<Cursor>,
) -> Result<String, Failure> {
    let (results, uses) = find(api, lookup, &mut answer).await?;
    Ok(write(api, results, &View::Uses { uses, is_appended: false }, answer, from).await?.text())
}

/// Searches for a name, and returns the filter that selects its uses among the results.
pub async fn find(
    api: &impl Api,
    (typed, filter, context): (&str, Option<&str>, u64),
    answer: &mut Answer,
) -> Result<(Results, Uses), Failure> {
    let typed = typed.trim();
    let (qualifier, name) = split_name(typed);
    let any_use = format!("content:/{}/ case:yes", word(&name));
    let mention = qualifier.as_ref().map(|qualifier| {
        format!("(content:/(?i){}/ OR path:{})", word(qualifier), quoted(qualifier))
    });
    let query = format!("{any_use} {}", mention.unwrap_or_default());
    let query = filtered(&query, filter)?;
    let page = first_page(api, &query, Content::Lines(context), answer).await?;
    note_alerts(api, &page, answer).await?;
    let qualifier = match qualifier {
        Some(qualifier) => Some(classify(api, (typed, &name), qualifier, &page.query).await?),
        None => None,
    };
    // The first group is the mention, also if the query was corrected.
    if let Some(Qualifier::Type(name_of_type)) = &qualifier
        && let Some(others) = with_first_group_negated(&page.query)
    {
        let files = sample(api, &others, 1).await?.stats.document_count;
        if files.value > 0 {
            let files = describe(files);
            answer.note(format!(
                "files with {name} that never name {name_of_type}: {files}, left out"
            ));
        }
    }
    Ok((Results::new(api, page, answer).await?, Uses { name, qualifier }))
}

/// Looks up the definitions of a qualified name in the repositories of a query. If there are none, the qualifier is
/// assumed to be a package, for example from the standard library.
async fn classify(
    api: &impl Api,
    (typed, name): (&str, &str),
    qualifier: String,
    query: &Query,
) -> Result<Qualifier, Failure> {
    let query = format!("{} {}", exact_query(&[typed.to_owned()]), repository_qualifiers(query));
    let page = Page::first(api, &tool_query(query), Content::Lines(0)).await?;
    let names = Names::exactly(vec![name.to_owned()]);
    let mut files = Vec::new();
    for result in &page.found.results {
        for symbol in names.symbols(result) {
            let is_member = matches!(
                SymbolKind::from_name(&symbol.kind),
                Some(
                    SymbolKind::Method
                        | SymbolKind::Field
                        | SymbolKind::Property
                        | SymbolKind::Event
                )
            );
            if is_member {
                return Ok(Qualifier::Type(qualifier));
            }
            files.push((result.repository.clone(), result.path.clone()));
        }
    }
    Ok(Qualifier::Package(qualifier, files))
}

impl Uses {
    /// Returns the lines of a result that use the name; `None` if there are none.
    pub fn group(&self, result: &SearchResult, context: u64) -> Option<Group<Vec<Row>>> {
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

    fn file_scope<'a>(&self, qualifier: &'a Qualifier, result: &'a SearchResult) -> FileScope<'a> {
        let (Qualifier::Type(name) | Qualifier::Package(name, _)) = qualifier;
        let lines = result.chunks.iter().flat_map(|chunk| chunk.content.lines());
        let mut names: Vec<&str> = lines.filter_map(|line| alias(line, name)).collect();
        names.push(name);
        let Qualifier::Package(_, defining) = qualifier else {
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
    let (start, end) = (index(range.start.offset)?, index(range.end.offset)?);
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
    use super::*;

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
