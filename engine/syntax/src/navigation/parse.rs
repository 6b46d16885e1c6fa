//! Builds the model of a file with its language's reader. Names that the reader misses are added from the file's
//! symbols and from a scan for words.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::ops::Range;

use super::builder::Builder;
use super::excerpt::Excerpt;
use super::languages::{self, ModuleConfig, Rules};
use super::model::{Expr, Occurrence, ParsedFile, ROOT, ScopeId, ScopeKind, Space, UNKNOWN};
use super::supertypes;
use crate::extractor::{check_size, component};
use crate::grammar::Grammar;
use crate::highlight::{self, Style};
use crate::languages::Language;
use crate::{Extractor, Limits, Symbol, SymbolError, SymbolKind, grammars};

/// Larger files are not parsed.
pub const MAX_FILE_BYTES: usize = 2 << 20;

impl ParsedFile {
    /// Reads a file of any language.
    ///
    /// # Errors
    ///
    /// When it is larger than [`MAX_FILE_BYTES`], or takes far more work than its size suggests.
    pub fn parse(language: Language, content: &[u8]) -> Result<Self, SymbolError> {
        check_size(content, MAX_FILE_BYTES)?;
        let mut extractor = Extractor::new();
        let source = source(language, content);
        let rules = source.as_ref().map_or(&languages::OTHER, |(rules, ..)| rules);
        let text = source.as_ref().map_or(content, |(.., text)| text);
        let mut builder = Builder::new(rules, text);
        let mut is_complete = false;
        if let Some((_, grammar, text)) = &source {
            let tree = extractor.tree(grammar, text)?;
            if !builder.read_tree(tree.root_node()) {
                return Err(SymbolError::TimedOut { limit: Limits::default().time });
            }
            is_complete = !tree.root_node().has_error();
        }
        builder.scope = ROOT;
        let mut types = Vec::new();
        if !is_complete {
            let symbols = extractor.extract(language, content, &Limits::default())?;
            types = add_symbols(&mut builder, content, &symbols);
        }
        let first_word = builder.file.occurrences.len();
        add_words(&mut builder, language, content);
        add_supertypes(&mut builder.file, content, types, first_word);
        if let Some(name) = languages::manifest_name(language, content) {
            builder.file.package = Some(name);
        }
        builder.file.module_config = ModuleConfig::parse(language, content).map(Box::new);
        Ok(builder.finish())
    }

    /// Whether [`ParsedFile::parse_around`] may leave out parts of a file in this language.
    #[must_use]
    pub fn has_excerpts(language: Language) -> bool {
        Excerpt::exists_for(language)
    }

    /// Reads a file's declarations, and as much of its other code as is needed to resolve each occurrence of `name`.
    ///
    /// # Errors
    ///
    /// As for [`ParsedFile::parse`].
    pub fn parse_around(
        name: &str,
        language: Language,
        content: &[u8],
    ) -> Result<Self, SymbolError> {
        check_size(content, MAX_FILE_BYTES)?;
        let Some(excerpt) = Excerpt::around(name, language, content) else {
            return Self::parse(language, content);
        };
        let mut file = Self::parse(language, &excerpt.text)?;
        excerpt.locate(&mut file);
        Ok(file)
    }
}

type Source<'a> = (&'static Rules, &'static Grammar, Cow<'a, [u8]>);

/// Returns a language's rules and grammar, and the text to parse. The text keeps the byte offsets of `content`.
fn source(language: Language, content: &[u8]) -> Option<Source<'_>> {
    if component::is_component(language) {
        let component::Scripts { grammar, text } = component::Scripts::of(content);
        return Some((languages::for_grammar(grammar.name())?, grammar, Cow::Owned(text)));
    }
    let grammar = grammars::for_language(language)?;
    let rules = languages::for_grammar(grammar.name())?;
    Some((rules, grammar, (rules.prepare)(content)))
}

fn text<'a>(content: &'a [u8], range: &Range<u32>) -> Option<&'a str> {
    let bytes = content.get(range.start as usize..range.end as usize)?;
    let is_name = (1..=super::builder::MAX_NAME_BYTES).contains(&bytes.len());
    if !is_name {
        return None;
    }
    std::str::from_utf8(bytes).ok()
}

/// Defines the symbols that the reader has missed, and removes the occurrences that it recorded for their names. In a
/// language without a reader, returns the scope of each type, with the part of its definition after the name.
fn add_symbols(
    builder: &mut Builder<'_>,
    content: &[u8],
    symbols: &[Symbol],
) -> Vec<(ScopeId, Range<usize>)> {
    let file = &builder.file;
    let defined: HashMap<_, _> =
        file.bindings.iter().filter_map(|it| Some((it.start?, it.value))).collect();
    let has_namespaces = file.rules.has_namespaces;
    let is_missed = |it: &&Symbol| match it.kind {
        SymbolKind::Impl => false,
        // Readers record these names as uses, not as definitions.
        SymbolKind::Constructor | SymbolKind::Namespace if has_namespaces => false,
        _ => !defined.contains_key(&it.name.start),
    };
    let starts: HashSet<u32> = symbols.iter().filter(is_missed).map(|it| it.name.start).collect();
    builder.file.occurrences.retain(|it| !starts.contains(&it.start));
    let mut scopes = HashMap::new();
    let mut scope_of = |builder: &mut Builder<'_>, symbol: &Symbol| {
        if let Some(Expr::Object(scope)) =
            defined.get(&symbol.name.start).map(|&it| builder.file.expr(it))
        {
            return *scope;
        }
        *scopes.entry(symbol.name.start).or_insert_with(|| {
            builder.inside(ScopeKind::Type, |builder| {
                builder.name_scope(text(content, &symbol.name).unwrap_or_default());
                builder.scope
            })
        })
    };
    for symbol in symbols.iter().filter(is_missed) {
        let Some(name) = text(content, &symbol.name) else { continue };
        let container = symbol.container.and_then(|index| symbols.get(index as usize));
        let container = container.filter(|it| it.kind.is_type() && it.kind != SymbolKind::Enum);
        let scope = container.map_or(ROOT, |container| scope_of(builder, container));
        let members = symbol.kind.is_type().then(|| scope_of(builder, symbol));
        let value = members.map_or(UNKNOWN, |members| builder.add(Expr::Object(members)));
        let binding = builder.within(scope, |it| it.bind(name, Some(symbol.name.start), value));
        builder.change(Some(binding), |it| it.kind = Some(symbol.kind));
    }
    if builder.file.rules.has_reader() {
        return Vec::new();
    }
    let types = symbols.iter().filter(|it| it.kind.is_type());
    types.map(|it| (scope_of(builder, it), it.name.end as usize..it.extent.end as usize)).collect()
}

/// Links types to the words in their headers. The words are the occurrences from `first_word` on, which are in order.
fn add_supertypes(
    file: &mut ParsedFile,
    content: &[u8],
    types: Vec<(ScopeId, Range<usize>)>,
    first_word: usize,
) {
    let words = &file.occurrences[first_word..];
    for (scope, rest) in types {
        let found = supertypes::starts(content, rest).into_iter();
        let found =
            found.filter_map(|at| words.binary_search_by_key(&at, |it| it.start as usize).ok());
        file.scopes[scope as usize].interfaces = found.map(|at| words[at].expr).collect();
    }
}

/// Adds a guess for each word of the code that has no occurrence yet, such as those in a macro's body.
fn add_words(builder: &mut Builder<'_>, language: Language, content: &[u8]) {
    let file = &builder.file;
    let mut taken: Vec<_> =
        file.occurrences.iter().map(|it| file.range(it.start, it.name)).collect();
    for (range, style) in highlight::lexical_colours(language.name(), content) {
        if matches!(style, Style::Comment | Style::String | Style::Keyword) {
            taken.push(range.start as u32..range.end as u32);
        }
    }
    taken.push(content.len() as u32..content.len() as u32);
    taken.sort_unstable_by_key(|range| range.start);
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_' || !byte.is_ascii();
    let mut at = 0;
    for range in taken {
        let gap = content.get(at as usize..range.start as usize).unwrap_or_default();
        for piece in gap.chunk_by(|a, b| is_word(a) == is_word(b)) {
            let word = at..at + piece.len() as u32;
            if piece.first().is_some_and(|first| is_word(first) && !first.is_ascii_digit())
                && let Some(name) = text(content, &word)
            {
                add_guess(builder, name, &content[..at as usize]);
            }
            at = word.end;
        }
        at = at.max(range.end);
    }
}

fn add_guess(builder: &mut Builder<'_>, name: &str, before: &[u8]) {
    let inner = if before.ends_with(b".") || before.ends_with(b"->") || before.ends_with(b"::") {
        builder.select(UNKNOWN, name, Space::ANY)
    } else {
        builder.lookup(name, Space::ANY, before.len())
    };
    let name = builder.intern(name);
    let expr = builder.add(Expr::Guess(inner));
    builder.file.occurrences.push(Occurrence { start: before.len() as u32, name, expr });
}
