//! The tool `definitions`, which finds definitions by name and prints their bodies or signatures.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use aeterna_node_api::definitions::{Definitions, all_symbols};
use aeterna_node_api::names::Name;
use aeterna_node_api::search::{SearchResult, Symbol};
use aeterna_query::{SymbolKind, any_of};

use super::answer::{Answer, Group, Row};
use super::api::{Api, Failure};
use super::correct::first_page;
use super::listing::{Listing, View};
use super::query::{filtered, refuse_count, symbol, tool_query};
use super::results::{Content, Page};
use super::rows::{self, indentation, one_line, pieces};
use super::search::show;
use super::source::{Definition, Source, is_named_after};

const MAX_NAMES: usize = 10;
/// Definitions are shown whole if there are at most this many for each name.
const MAX_WHOLE: usize = 4;
/// A type or module with more lines is shown as a list of its members.
const MAX_TYPE_LINES: u32 = 60;
/// A docstring is cut after its first paragraph if more than this many lines follow.
const MAX_DOCSTRING_REST: u32 = 3;
const DOCSTRING_QUOTES: &str = "\"\"\"";

/// The arguments that the tools `definitions` and `references` share.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NameLookup<'a> {
    /// For `definitions`, this may be several names separated by commas.
    pub name: &'a str,
    pub filter: Option<&'a str>,
    pub context: u64,
}

/// The definitions of several names. Without names, all definitions are selected.
#[derive(Debug, Default)]
pub(crate) struct Names(Vec<Definitions>);

impl Names {
    pub(crate) fn is_copy(&self, result: &SearchResult) -> bool {
        self.0.iter().all(|one| one.are_copies(result, one.symbols(result)))
    }

    pub(crate) fn symbols<'a>(
        &'a self,
        result: &'a SearchResult,
    ) -> impl Iterator<Item = &'a Symbol> {
        let selected = Vec::from_iter(self.0.iter().flat_map(|one| one.symbols(result)));
        let is_selected = move |symbol: &&Symbol| {
            self.0.is_empty()
                || selected.iter().any(|one| one.range.start.offset == symbol.range.start.offset)
        };
        all_symbols(result).filter(is_selected)
    }

    fn all<'a>(&'a self, page: &'a Page) -> impl Iterator<Item = &'a Symbol> {
        page.found.results.iter().filter(|one| !self.is_copy(one)).flat_map(|one| self.symbols(one))
    }

    /// Returns the first line of each selected definition, under a heading that names its enclosing type.
    pub(crate) fn signatures(
        &self,
        result: &SearchResult,
        context: u64,
    ) -> Option<Group<Vec<Row>>> {
        let by_line: BTreeMap<u32, &Symbol> =
            self.symbols(result).map(|symbol| (symbol.range.start.line, symbol)).collect();
        let mut group =
            rows::selected(result, context, |_, range| by_line.contains_key(&range.start.line))?;
        for row in &mut group.rows {
            let symbol = row.line.and_then(|line| by_line.get(&line));
            let container = symbol.and_then(|symbol| symbol.container.as_deref());
            row.scope = container_heading(container, &result.path, &row.text);
        }
        Some(group)
    }
}

/// Looks up a name among the first results of the searches with this filter.
pub(crate) async fn resolve(
    api: &impl Api,
    name: Name,
    filter: Option<&str>,
) -> Result<Definitions, Failure> {
    let search = |term: String| async move {
        let query = filtered(&tool_query(term), filter)?;
        refuse_count(&query)?;
        let found = Page::first(api, &query, Content::Lines(0)).await?.found;
        Ok::<_, Failure>((found.results, found.skipped))
    };
    Definitions::of(name, search).await
}

/// Returns `in Type`, unless the definition's line or its file names the type.
pub(crate) fn container_heading(container: Option<&str>, path: &str, line: &str) -> Option<String> {
    let container = container.filter(|container| !line.contains(*container))?;
    (!is_named_after(path, container)).then(|| format!("in {}", one_line(container)))
}

/// Finds the definitions of comma-separated names. If there are none, tries the names without their qualifiers, and
/// then similar names.
pub(crate) async fn definitions(
    api: &impl Api,
    lookup: NameLookup<'_>,
    mut answer: Answer,
) -> Result<Listing, Failure> {
    let NameLookup { name, filter, context } = lookup;
    let typed = split_list(name)?;
    let content = Content::Lines(context);
    let read = Vec::from_iter(typed.iter().map(|name| Name::read(name)));
    let bare = Vec::from_iter(read.iter().map(|one| Name::bare(&one.name)));
    let similar = tool_query(any_of(bare.iter().map(|one| symbol(&one.name))));
    let is_qualified = read.iter().any(|one| !one.outer.is_empty());
    for wanted in [read].into_iter().chain(is_qualified.then_some(bare)) {
        let mut names = Names::default();
        for name in wanted {
            names.0.push(resolve(api, name, filter).await?);
        }
        let query = tool_query(any_of(names.0.iter().map(Definitions::term)));
        let page = first_page(api, &filtered(&query, filter)?, content, &mut answer).await?;
        let has_more = page.found.next_cursor.is_some();
        let count = names.all(&page).count();
        if count == 0 && !has_more {
            answer.note(format!("no definition is named exactly {}", typed.join(" or ")));
            continue;
        }
        if !has_more {
            for (typed, one) in typed.iter().zip(&names.0) {
                if page.found.results.iter().all(|file| one.symbols(file).is_empty()) {
                    answer.note(format!("no definition is named exactly {typed}"));
                }
            }
        }
        let view = if has_more || count > MAX_WHOLE * typed.len() {
            answer.note("first lines only: qualify the name or add a filter".to_owned());
            View::Signatures(names)
        } else {
            View::Definitions(names)
        };
        return show(api, page, &view, answer).await;
    }
    let page = first_page(api, &filtered(&similar, filter)?, content, &mut answer).await?;
    show(api, page, &View::Signatures(Names::default()), answer).await
}

/// Splits at commas, except those between arguments as in `Map<K, V>::put(K, V)`.
pub(crate) fn split_list(text: &str) -> Result<Vec<String>, Failure> {
    let mut depth = 0usize;
    let parts = text.split(|c| {
        match c {
            '<' | '(' => depth += 1,
            '>' | ')' => depth = depth.saturating_sub(1),
            _ => {}
        }
        c == ',' && depth == 0
    });
    let names: Vec<String> =
        parts.map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect();
    if (1..=MAX_NAMES).contains(&names.len()) {
        Ok(names)
    } else {
        Err(Failure(format!("`name` must have 1 to {MAX_NAMES} names between commas")))
    }
}

/// Returns the lines of the definitions that a search has matched by name.
pub(crate) fn bodies<'a>(
    source: &Source,
    path: &str,
    symbols: impl Iterator<Item = &'a Symbol>,
    context: u64,
) -> Vec<Row> {
    let context = u32::try_from(context).unwrap_or_default();
    let mut printer = Printer::new(source);
    for symbol in symbols {
        let line = symbol.range.start.line;
        let index = source.definitions.iter().position(|one| {
            one.line == line && one.name == symbol.name && one.kind != SymbolKind::Impl
        });
        let (numbers, note) = match index {
            Some(index) if context == 0 && source.definitions[index].kind.is_callable() => {
                printer.body(path, &source.definitions[index])
            }
            Some(index) => line_numbers(source, index, context),
            None => (around(line, line, context).collect(), None),
        };
        let text = printer.line(line).unwrap_or_default();
        printer.add(numbers, note, container_heading(symbol.container.as_deref(), path, text));
    }
    printer.rows
}

/// Returns the rows of the whole definitions that enclose these lines.
pub(crate) fn enclosing(source: &Source, path: &str, lines: impl Iterator<Item = u32>) -> Vec<Row> {
    let mut printer = Printer::new(source);
    for line in lines {
        let Some(index) = source.owner(line) else {
            printer.add(BTreeSet::from([line]), None, None);
            continue;
        };
        let definition = &source.definitions[index];
        let (mut numbers, note) = match printer.body(path, definition) {
            short if definition.kind.is_callable() && short.0.contains(&line) => short,
            _ => line_numbers(source, index, 0),
        };
        numbers.insert(line);
        printer.add(numbers, note, printer.heading(path, definition));
    }
    printer.rows
}

/// Formats each line of a file at most once, omitting blank lines and the indentation of the enclosing definition.
pub(crate) struct Printer<'a> {
    source: &'a Source,
    lines: Vec<&'a str>,
    shown: BTreeSet<u32>,
    pub rows: Vec<Row>,
}

impl<'a> Printer<'a> {
    pub(crate) fn new(source: &'a Source) -> Self {
        Self {
            source,
            lines: source.text.lines().collect(),
            shown: BTreeSet::new(),
            rows: Vec::new(),
        }
    }

    fn line(&self, number: u32) -> Option<&'a str> {
        self.lines.get((number as usize).checked_sub(1)?).copied()
    }

    pub(crate) fn heading(&self, path: &str, definition: &Definition) -> Option<String> {
        let container = self.source.container(definition).map(|one| one.name.as_str());
        container_heading(container, path, self.line(definition.line).unwrap_or_default())
    }

    /// Returns the numbers of the lines to show of a function, and a remark if its docstring is cut.
    pub(crate) fn body(
        &self,
        path: &str,
        function: &Definition,
    ) -> (BTreeSet<u32>, Option<String>) {
        let all = function.extent.clone();
        let rest = if path.ends_with(".py") { self.docstring_rest(function) } else { None };
        let Some(rest) = rest else { return (all.collect(), None) };
        let note = format!("(docstring goes on in lines {}-{})", rest.start(), rest.end());
        (all.filter(|line| !rest.contains(line)).collect(), Some(note))
    }

    /// Returns the lines of a long docstring between its first paragraph and its closing quotes.
    fn docstring_rest(&self, function: &Definition) -> Option<RangeInclusive<u32>> {
        let text = |line: &u32| self.line(*line).unwrap_or_default().trim();
        let mut lines = function.line..=*function.extent.end();
        lines.find(|line| text(line).ends_with(':'))?;
        let opening = lines.next()?;
        let summary = text(&opening).trim_start_matches('r').strip_prefix(DOCSTRING_QUOTES)?;
        let closing = lines.find(|line| text(line).contains(DOCSTRING_QUOTES))?;
        let blank = (opening..closing).find(|line| text(line).is_empty())?;
        let is_long = !summary.contains(DOCSTRING_QUOTES) && closing - blank > MAX_DOCSTRING_REST;
        is_long.then(|| blank..=closing - 1)
    }

    pub(crate) fn add(
        &mut self,
        mut numbers: BTreeSet<u32>,
        note: Option<String>,
        scope: Option<String>,
    ) {
        numbers.retain(|line| self.shown.insert(*line));
        let note = if numbers.len() > 1 { note } else { None };
        let numbered = numbers.into_iter().filter_map(|line| Some((line, self.line(line)?)));
        let numbered: Vec<_> = numbered.filter(|(_, text)| !text.trim().is_empty()).collect();
        let indent = indentation(numbered.iter().map(|(_, text)| *text));
        let body = numbered
            .into_iter()
            .flat_map(|(line, text)| pieces(line as usize, text.get(indent..).unwrap_or(text)));
        let body = body.chain(note.map(Row::plain));
        self.rows.extend(body.map(|row| Row { scope: scope.clone(), ..row }));
    }
}

fn around(first: u32, last: u32, context: u32) -> RangeInclusive<u32> {
    first.saturating_sub(context)..=last.saturating_add(context)
}

/// Returns the numbers of the lines to show of a definition, and a remark if some lines are omitted.
fn line_numbers(source: &Source, index: usize, context: u32) -> (BTreeSet<u32>, Option<String>) {
    let definition = &source.definitions[index];
    let first = *definition.extent.start();
    let last = *definition.extent.end();
    let members = source.definitions.iter().filter(|one| one.container == Some(index));
    let members: Vec<u32> = members.map(|member| member.line).collect();
    let is_long = last.saturating_sub(first) >= MAX_TYPE_LINES;
    if definition.kind.is_callable() || members.is_empty() || !is_long {
        return (around(first, last, context).collect(), None);
    }
    let note = format!("(members only: read lines {first}-{last} for all of it)");
    (around(definition.line, definition.line, context).chain(members).collect(), Some(note))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_separated_by_commas() {
        assert_eq!(split_list("a, Map<K, V>::get,b,").unwrap(), ["a", "Map<K, V>::get", "b"]);
        assert!(split_list(",").is_err());
        assert!(split_list(&"a,".repeat(MAX_NAMES + 1)).is_err());
    }
}
