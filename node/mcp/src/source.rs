//! Reads the files of results and finds the extents of their definitions, which a search does not return.

use std::collections::HashSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use aeterna_node_api::navigation::Place;
use aeterna_node_api::search::SearchResult;
use aeterna_query::SymbolKind;
use aeterna_syntax::languages::Language;
use aeterna_syntax::navigation::symbols_around;
use aeterna_syntax::{Extractor, Limits};
use tokio::task::spawn_blocking;

use super::answer::Answer;
use super::api::{Api, Failure, Location};
use super::rows::one_line;
use super::{files, origins};

const MAX_FILES: usize = 60;
/// Size of the largest file that is parsed.
const MAX_BYTES: usize = 4 << 20;
const MAX_DEFINITIONS: usize = 20_000;

/// A definition in a file. Lines count from 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Definition {
    pub name: String,
    pub kind: SymbolKind,
    /// Index of the enclosing definition.
    pub container: Option<usize>,
    /// Line of the name.
    pub line: u32,
    pub extent: RangeInclusive<u32>,
}

/// The part of a file whose definitions are needed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Whole,
    /// Only as much as [`Source::scope`] needs for these lines.
    Around(HashSet<u32>),
}

#[derive(Debug)]
pub(crate) struct Source {
    pub text: String,
    pub definitions: Vec<Definition>,
    /// The lines of tests and their modules, which Rust keeps beside the code.
    tests: Vec<RangeInclusive<u32>>,
}

impl Source {
    pub(crate) async fn of_text(language: Language, text: String) -> Result<Self, Failure> {
        Self::of_part(language, text, Part::Whole).await
    }

    async fn of_part(language: Language, text: String, part: Part) -> Result<Self, Failure> {
        let parsed = spawn_blocking(move || Self::parse(language, text, &part)).await;
        parsed.map_err(|error| Failure(format!("the parser failed: {error}")))?
    }

    fn parse(language: Language, text: String, part: &Part) -> Result<Self, Failure> {
        let limits = Limits { size: MAX_BYTES, symbols: MAX_DEFINITIONS, ..Limits::default() };
        let line_ends: Vec<usize> = text.match_indices('\n').map(|(at, _)| at).collect();
        let symbols = match part {
            Part::Whole => Extractor::new().extract(language, text.as_bytes(), &limits),
            Part::Around(lines) => {
                symbols_around(&edges(lines, &line_ends), language, text.as_bytes(), &limits)
            }
        };
        let symbols =
            symbols.map_err(|_| Failure("it is too large or too complex to parse".to_owned()))?;
        let line = |offset: u32| line_ends.partition_point(|end| *end < offset as usize) as u32 + 1;
        let definitions = symbols.iter().map(|symbol| {
            let name = text.get(symbol.name.start as usize..symbol.name.end as usize);
            Definition {
                name: one_line(name.unwrap_or_default()),
                kind: symbol.kind,
                container: symbol.container.map(|index| index as usize),
                line: line(symbol.name.start),
                extent: line(symbol.extent.start)..=line(symbol.extent.end.saturating_sub(1)),
            }
        });
        let definitions = Vec::from_iter(definitions);
        let lines = Vec::from_iter(text.lines());
        let tests = definitions.iter().filter(|one| has_test_attribute(&lines, one));
        let tests = tests.map(|one| one.extent.clone()).collect();
        Ok(Self { text, definitions, tests })
    }

    pub(crate) fn is_test(&self, line: u32) -> bool {
        self.tests.iter().any(|test| test.contains(&line))
    }

    /// Returns the heading for a line, such as `in Parser.next 40-62`. Returns `None` if all lines from the
    /// definition's name to this line are already shown. An enclosing type that the file is named after is left out.
    pub(crate) fn scope(&self, path: &str, line: u32, shown: &HashSet<u32>) -> Option<String> {
        let (_, inner) = self.innermost(line, |one| one.extent.start() < one.extent.end())?;
        let mut between = inner.line.min(line)..=inner.line.max(line);
        let is_obvious = |one: &Definition| {
            one.extent.contains(&line)
                && one.kind.is_type()
                && one.kind != SymbolKind::Impl
                && is_named_after(path, &one.name)
        };
        if is_obvious(inner) || between.all(|other| shown.contains(&other)) {
            return None;
        }
        let has_obvious_container = self.container(inner).is_some_and(is_obvious);
        let container = if has_obvious_container { None } else { inner.container };
        Some(format!("in {}", self.place(&Definition { container, ..inner.clone() })))
    }

    /// Returns the name and the lines of a definition, such as `Parser.next 40-62`.
    pub(crate) fn place(&self, definition: &Definition) -> String {
        let first = definition.extent.start();
        let last = definition.extent.end();
        format!("{} {first}-{last}", self.qualified_name(definition))
    }

    /// Returns the index of the definition that a line belongs to.
    pub(crate) fn owner(&self, line: u32) -> Option<usize> {
        self.innermost(line, |_| true).map(|(index, _)| index)
    }

    /// Returns the innermost function around a line, or else the innermost type or constant, with its index.
    fn innermost(
        &self,
        line: u32,
        admits: fn(&Definition) -> bool,
    ) -> Option<(usize, &Definition)> {
        let all = self.definitions.iter().enumerate();
        all.filter(|(_, one)| one.extent.contains(&line) && !is_module(one) && admits(one))
            .min_by_key(|(_, one)| (!one.kind.is_callable(), one.extent.end() - one.extent.start()))
    }

    pub(crate) fn container(&self, definition: &Definition) -> Option<&Definition> {
        self.definitions.get(definition.container?).filter(|outer| !is_module(outer))
    }

    pub(crate) fn qualified_name(&self, definition: &Definition) -> String {
        match self.container(definition) {
            Some(outer) => format!("{}.{}", outer.name, definition.name),
            None => definition.name.clone(),
        }
    }
}

/// Returns the sorted offsets of the line breaks before and after each of these lines.
fn edges(lines: &HashSet<u32>, line_ends: &[usize]) -> Vec<usize> {
    let numbers = lines.iter().flat_map(|&line| [line.saturating_sub(1), line]);
    let ends = numbers.filter_map(|line| line_ends.get((line as usize).checked_sub(1)?));
    let mut offsets = Vec::from_iter(ends.copied());
    offsets.sort_unstable();
    offsets
}

pub(crate) fn is_named_after(path: &str, name: &str) -> bool {
    path.rsplit('/').next().and_then(|file| file.split('.').next()) == Some(name)
}

fn has_test_attribute(lines: &[&str], definition: &Definition) -> bool {
    let above = lines.get(..(definition.line as usize).saturating_sub(1)).unwrap_or_default();
    let mut attributes =
        above.iter().rev().map_while(|line| line.trim().strip_prefix("#[")?.strip_suffix(']'));
    attributes.any(|attribute| {
        let name = attribute.split('(').next().unwrap_or_default();
        name.rsplit(':').next() == Some("test")
            || ["cfg(test)", "cfg(all(test,"].iter().any(|start| attribute.starts_with(start))
    })
}

fn is_module(definition: &Definition) -> bool {
    matches!(definition.kind, SymbolKind::Module | SymbolKind::Namespace)
}

#[derive(Debug, Default)]
pub(crate) struct Sources {
    read: usize,
    /// The last whole file, since several steps may need it.
    last: Option<(Location, Arc<Source>)>,
}

impl Sources {
    /// Returns the file of a result, if its language has definitions. A failure becomes a note, since the matching
    /// lines can be shown without the file.
    pub(crate) async fn read(
        &mut self,
        api: &impl Api,
        result: &SearchResult,
        answer: &mut Answer,
    ) -> Option<Arc<Source>> {
        self.read_part(api, result, Part::Whole, answer).await
    }

    pub(crate) async fn read_part(
        &mut self,
        api: &impl Api,
        result: &SearchResult,
        part: Part,
        answer: &mut Answer,
    ) -> Option<Arc<Source>> {
        self.of_file(api, file_of(result)?, result.language.as_deref(), part, answer).await
    }

    pub(crate) async fn of_place(
        &mut self,
        api: &impl Api,
        place: &Place,
        part: Part,
        answer: &mut Answer,
    ) -> Option<Arc<Source>> {
        let repository = place.repository.clone();
        let path = place.path.clone();
        let file = Location { repository, path, revision: Some(place.commit.clone()) };
        self.of_file(api, file, place.language.as_deref(), part, answer).await
    }

    async fn of_file(
        &mut self,
        api: &impl Api,
        file: Location,
        language: Option<&str>,
        part: Part,
        answer: &mut Answer,
    ) -> Option<Arc<Source>> {
        let language = language.and_then(Language::from_name);
        let language = language.filter(|language| Extractor::supports(*language))?;
        if let Some((_, source)) = self.last.as_ref().filter(|last| last.0 == file) {
            return Some(Arc::clone(source));
        }
        if self.read == MAX_FILES {
            answer.note(format!("functions are named in the first {MAX_FILES} files only"));
            return None;
        }
        self.read += 1;
        let path = one_line(&file.path);
        let is_whole = part == Part::Whole;
        let source = fetch(api, file.clone(), language, part).await.map(Arc::new);
        if is_whole {
            self.last = source.as_ref().ok().map(|source| (file, Arc::clone(source)));
        }
        source.map_err(|error| answer.note(format!("no functions shown for {path}: {error}"))).ok()
    }
}

/// Returns the text of a result's file in any language. A failure becomes a note.
pub(crate) async fn text_of(
    api: &impl Api,
    result: &SearchResult,
    answer: &mut Answer,
) -> Option<String> {
    let location = file_of(result)?;
    let name = one_line(&location.path);
    let file = files::fetch(api, location).await;
    let file = file.map_err(|error| answer.note(format!("no context shown for {name}: {error}")));
    Some(file.ok()?.content)
}

/// Returns the location of a result, if it is a file that can be read there.
fn file_of(result: &SearchResult) -> Option<Location> {
    let revision = origins::revision(result).unwrap_or_else(|| result.commit.clone());
    let is_file = result.page.is_none() && result.path_base64.is_none();
    let repository = result.repository.clone();
    let path = result.path.clone();
    is_file.then_some(Location { repository, path, revision: Some(revision) })
}

async fn fetch(
    api: &impl Api,
    location: Location,
    language: Language,
    part: Part,
) -> Result<Source, Failure> {
    Source::of_part(language, files::fetch(api, location).await?.content, part).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_in_its_innermost_function_or_type() {
        let text =
            "use a;\nstruct A {\n    x: u8,\n}\nimpl A {\n    fn b() {\n        c();\n    }\n}\n";
        let source =
            Source::parse(Language::from_name("Rust").unwrap(), text.to_owned(), &Part::Whole)
                .unwrap();
        let scopes = [1, 3, 6, 7].map(|line| source.scope("a.rs", line, &HashSet::from([line])));
        let scopes = scopes.each_ref().map(Option::as_deref);
        assert_eq!(scopes, [None, Some("in A 2-4"), None, Some("in A.b 6-8")]);
    }

    #[test]
    fn a_part_of_a_file_gives_its_line_the_same_scope_as_the_whole() {
        let go = "package a\n/* b\n */\nfunc b() {\n c()\n}\ntype T struct {\n d int\n}\n\
                  func (t T) e() {\n if t.d {\n f()\n }\n g()\n}\n";
        let java = "class A {\n /** b\n */\n void b() {\n c();\n d();\n }\n void e() {\n\
                    f(new R() { void g() {\n h();\n }});\n i();\n }\n}\n";
        for (language, text) in [("Go", go), ("Java", java)] {
            let language = Language::from_name(language).unwrap();
            for line in 1..=text.lines().count() as u32 {
                let shown = HashSet::from([line]);
                let [whole, around] = [Part::Whole, Part::Around(shown.clone())].map(|part| {
                    Source::parse(language, text.to_owned(), &part)
                        .unwrap()
                        .scope("a", line, &shown)
                });
                assert_eq!(around, whole, "line {line} of {text}");
            }
        }
    }
}
