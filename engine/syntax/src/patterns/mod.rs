//! Finds definitions with regular expressions, line by line: in languages without a grammar, and in parts of a file
//! that its grammar cannot parse.
//!
//! A line has at most one declaration, which can define several symbols. It belongs to the last type, module or
//! function above it that is indented less. The work is proportional to the length of the file.

mod code;
pub(crate) mod comments;
mod data;
mod extents;
mod functional;
mod script;

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::OnceLock;

use regex::bytes::{Captures, Regex, RegexBuilder, RegexSet, RegexSetBuilder};

use crate::languages::Language;
use crate::symbols::{Symbol, SymbolKind, SymbolList, positions};
use comments::{Comments, Lines};
use extents::Extents;

/// Number of bytes of a line that are matched. Declarations are shorter.
const MAX_LINE: usize = 1024;
const TAB: usize = 8;
const MAX_COMPILED: usize = 4 << 20;
/// A letter, digit or underscore, or a byte of a non-ASCII character.
const WORD: &str = r"[0-9A-Za-z_\x80-\xFF]";
/// First words of statements that look like a declaration without a keyword: `return f(x)`.
const STATEMENTS: &[&str] = &[
    "assert",
    "await",
    "case",
    "catch",
    "const",
    "delete",
    "do",
    "else",
    "elseif",
    "emit",
    "for",
    "foreach",
    "goto",
    "if",
    "in",
    "new",
    "return",
    "switch",
    "synchronized",
    "throw",
    "try",
    "typeof",
    "unless",
    "until",
    "using",
    "when",
    "while",
    "with",
    "yield",
];

/// Words before parentheses that are not a function's name: `static if (…) {`.
const CONTROL: &[&[u8]] = &[b"catch", b"for", b"foreach", b"if", b"switch", b"while"];

pub(crate) struct Syntax {
    /// Linguist's names of the languages. Empty for the fallback of a grammar.
    pub(crate) languages: &'static [&'static str],
    pub(crate) comments: Comments,
    /// Whether keywords can be in any case.
    pub(crate) ignore_case: bool,
    /// Whether a function consists of several clauses with the same name, which are one symbol.
    pub(crate) has_clauses: bool,
    /// Text that replaces `NAME` in the patterns. Its last group is the name, and a group before it is the owner
    /// (`Account` in `function Account:close()`).
    pub(crate) name: &'static str,
    /// First words of lines that are not declarations. Only checked for declarations without a keyword.
    pub(crate) statements: &'static [&'static str],
    pub(crate) declarations: &'static [Declaration],
}

pub(crate) const PLAIN: Syntax = Syntax {
    languages: &[],
    comments: comments::C,
    ignore_case: false,
    has_clauses: false,
    name: r"(\w+)",
    statements: STATEMENTS,
    declarations: &[],
};

/// A pattern for a kind of declaration. The last group that matched is the name.
pub(crate) struct Declaration {
    kind: SymbolKind,
    position: Position,
    pattern: &'static str,
    extra: Extra,
}

/// Patterns for further symbols in a line. Each is matched repeatedly, starting after the last name.
type Extra = &'static [(SymbolKind, &'static str)];

/// Where a declaration can stand, which determines the lines that belong to it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    /// On any line, starting at its first non-blank character. More indented lines belong to it.
    Line,
    /// Like `Line`, but without a keyword. Lines that start like a statement are excluded.
    Typed,
    /// Like `Typed`, but only directly in a type.
    Member,
    /// In the first column of a line.
    Margin,
    /// On any line. Equally indented lines below belong to it, up to the next section.
    Section,
    /// Ends a section.
    End,
    /// Opens an anonymous list whose items are on the following lines: `typedef enum {`.
    List,
    /// An item of such a list.
    Item,
}

pub(crate) const fn line(kind: SymbolKind, pattern: &'static str) -> Declaration {
    Declaration { kind, position: Position::Line, pattern, extra: &[] }
}

const fn typed(kind: SymbolKind, pattern: &'static str) -> Declaration {
    Declaration { kind, position: Position::Typed, pattern, extra: &[] }
}

pub(crate) const fn member(kind: SymbolKind, pattern: &'static str) -> Declaration {
    Declaration { kind, position: Position::Member, pattern, extra: &[] }
}

pub(crate) const fn margin(kind: SymbolKind, pattern: &'static str) -> Declaration {
    Declaration { kind, position: Position::Margin, pattern, extra: &[] }
}

pub(crate) const fn section(kind: SymbolKind, pattern: &'static str) -> Declaration {
    Declaration { kind, position: Position::Section, pattern, extra: &[] }
}

const fn end(pattern: &'static str) -> Declaration {
    Declaration { kind: SymbolKind::Module, position: Position::End, pattern, extra: &[] }
}

const fn list(pattern: &'static str) -> Declaration {
    Declaration { kind: SymbolKind::Enum, position: Position::List, pattern, extra: &[] }
}

const fn item(kind: SymbolKind, pattern: &'static str) -> Declaration {
    Declaration { kind, position: Position::Item, pattern, extra: &[] }
}

impl Declaration {
    const fn and(self, extra: Extra) -> Self {
        Self { extra, ..self }
    }
}

fn all() -> impl Iterator<Item = &'static Syntax> {
    [code::SYNTAXES, data::SYNTAXES, functional::SYNTAXES, script::SYNTAXES].into_iter().flatten()
}

pub(crate) struct Patterns {
    syntax: &'static Syntax,
    /// All patterns as one set, which rejects most lines quickly. It is tried with and without the indentation.
    any: RegexSet,
    each: Vec<Regex>,
    /// Patterns for further symbols in a line, by the index of its declaration.
    extra: Vec<Vec<(SymbolKind, Regex)>>,
}

impl Patterns {
    pub(crate) fn exist_for(language: Language) -> bool {
        Self::syntax_index(language).is_some()
    }

    /// Returns the patterns for a language. Also `None` if they do not compile, which a test rules out.
    pub(crate) fn of(language: Language) -> Option<&'static Self> {
        static COMPILED: OnceLock<Vec<OnceLock<Option<Patterns>>>> = OnceLock::new();
        let compiled = COMPILED.get_or_init(|| all().map(|_| OnceLock::new()).collect());
        let index = Self::syntax_index(language)?;
        let compile = || all().nth(index).and_then(|syntax| Self::compile(syntax).ok());
        compiled.get(index)?.get_or_init(compile).as_ref()
    }

    /// Returns the index of a language's syntax in [`all`].
    fn syntax_index(language: Language) -> Option<usize> {
        static INDEXES: OnceLock<Vec<Option<usize>>> = OnceLock::new();
        let indexes = INDEXES.get_or_init(|| {
            let find = |name| all().position(|syntax| syntax.languages.contains(&name));
            Language::all().map(|language| find(language.name())).collect()
        });
        indexes.get(language.index()).copied().flatten()
    }

    pub(crate) fn compile(syntax: &'static Syntax) -> Result<Self, regex::Error> {
        let source = |pattern: &str| {
            let pattern = pattern.replace("NAME", syntax.name);
            format!("^(?:{})", pattern.replace(r"\w", WORD))
        };
        let compile = |source: &String| {
            RegexBuilder::new(source)
                .unicode(false)
                .case_insensitive(syntax.ignore_case)
                .size_limit(MAX_COMPILED)
                .build()
        };
        let sources: Vec<String> =
            syntax.declarations.iter().map(|declaration| source(declaration.pattern)).collect();
        let any = RegexSetBuilder::new(&sources)
            .unicode(false)
            .case_insensitive(syntax.ignore_case)
            .size_limit(MAX_COMPILED)
            .build()?;
        let each = sources.iter().map(compile).collect::<Result<_, _>>()?;
        let extra_of = |declaration: &Declaration| -> Result<Vec<_>, regex::Error> {
            let compile = |(kind, extra): &(_, &str)| Ok((*kind, compile(&source(extra))?));
            declaration.extra.iter().map(compile).collect()
        };
        let extra = syntax.declarations.iter().map(extra_of).collect::<Result<_, _>>()?;
        Ok(Self { syntax, any, each, extra })
    }

    pub(crate) fn find(&self, content: &[u8], limit: usize) -> SymbolList {
        let mut collector = Collector {
            content,
            limit,
            has_clauses: self.syntax.has_clauses,
            found: SymbolList::default(),
            scopes: Vec::new(),
            list: None,
            seen: HashSet::new(),
            owners: HashMap::new(),
        };
        let mut lines = Lines::new(content, self.syntax.comments);
        let mut extents = Extents::new(self.syntax, content);
        while let Some((start, line)) = lines.next(MAX_LINE) {
            if collector.found.truncated {
                break;
            }
            let known = collector.found.symbols.len();
            let declaration = self.read(start, line, &mut collector);
            let symbols = &mut collector.found.symbols;
            extents.read(start, line, declaration, known..symbols.len(), symbols);
        }
        extents.finish(&mut collector.found.symbols);
        collector.found
    }

    /// Adds the symbols that a line declares, and returns the position of its declaration. Comments in `line` are already blanked.
    fn read(&self, start: usize, line: &[u8], collector: &mut Collector<'_>) -> Option<Position> {
        let indent = line.iter().take_while(|byte| matches!(byte, b' ' | b'\t')).count();
        let text = line[indent..].trim_ascii_end();
        let may_declare = |text| self.any.is_match(text);
        if text.is_empty() || !(may_declare(text) || indent > 0 && may_declare(line)) {
            return None;
        }
        let declarations = self.syntax.declarations.iter().zip(&self.each).zip(&self.extra);
        for ((declaration, regex), extra) in declarations {
            let (skipped, text) = match declaration.position {
                Position::Margin => (0, &line[..indent + text.len()]),
                _ => (indent, text),
            };
            let Some(captures) = regex.captures(text) else { continue };
            let column = column(&line[..indent]);
            match declaration.position {
                Position::End => {
                    collector.close(column);
                    return Some(Position::End);
                }
                Position::List => {
                    collector.open_list(column);
                    return Some(Position::List);
                }
                Position::Item if collector.list.is_none_or(|list| column <= list) => continue,
                _ => {}
            }
            if matches!(declaration.position, Position::Typed | Position::Member)
                && is_statement(text, self.syntax.statements)
            {
                continue;
            }
            let name = captures.iter().flatten().last().map(|name| name.as_bytes());
            if declaration.position == Position::Typed
                && name.is_some_and(|name| CONTROL.contains(&name))
            {
                continue;
            }
            let line = start + skipped..start + skipped + text.len();
            if collector.declare(declaration, &captures, line.clone(), column) {
                for (kind, regex) in extra {
                    collector.declare_extra(*kind, regex, text, &line);
                }
                return Some(declaration.position);
            }
        }
        None
    }
}

fn is_statement(text: &[u8], statements: &[&str]) -> bool {
    let end = text.iter().position(|byte| !byte.is_ascii_alphabetic()).unwrap_or(text.len());
    statements.iter().any(|word| word.as_bytes().eq_ignore_ascii_case(&text[..end]))
}

fn column(indent: &[u8]) -> usize {
    indent.iter().fold(0, |column, byte| match byte {
        b'\t' => (column / TAB + 1) * TAB,
        _ => column + 1,
    })
}

struct Collector<'a> {
    content: &'a [u8],
    limit: usize,
    has_clauses: bool,
    found: SymbolList,
    scopes: Vec<Scope>,
    /// Column of the open anonymous list. The first declaration outside of the list resets it.
    list: Option<usize>,
    /// Container, kind and name of the symbols that are recorded only once: variables, constants, and all symbols of a
    /// language whose functions have several clauses.
    seen: HashSet<(Option<u32>, SymbolKind, &'a [u8])>,
    /// Indexes of types and modules by name, to find the container of an out-of-line definition like `Account:close`.
    owners: HashMap<&'a [u8], u32>,
}

/// A symbol to which later lines may belong.
#[derive(Clone, Copy)]
struct Scope {
    /// Nesting level: `2 * column` for a section, which also contains equally indented lines, and `2 * column + 1`
    /// otherwise.
    level: usize,
    symbol: u32,
}

impl<'a> Collector<'a> {
    /// Closes the scopes that start at `column` or to its right.
    fn close(&mut self, column: usize) {
        self.scopes.retain(|scope| scope.level < 2 * column);
    }

    /// Starts a list without a name. Its items belong to the enclosing symbol.
    fn open_list(&mut self, column: usize) {
        self.scopes.retain(|scope| scope.level <= 2 * column);
        self.list = Some(column);
    }

    /// Adds a declaration. Returns false if the line does not declare anything.
    fn declare(
        &mut self,
        declaration: &Declaration,
        captures: &Captures<'_>,
        line: Range<usize>,
        column: usize,
    ) -> bool {
        let mut groups = captures.iter().skip(1).flatten();
        let Some(mut name) = groups.next() else { return false };
        let mut owner = None;
        for group in groups {
            owner = Some(std::mem::replace(&mut name, group));
        }
        let level = match declaration.position {
            Position::Section => 2 * column,
            _ => 2 * column + 1,
        };
        while self.scopes.last().is_some_and(|scope| scope.level >= level) {
            self.scopes.pop();
        }
        self.list = self.list.filter(|&list| column > list);
        let container = self.scopes.last().map(|scope| scope.symbol);
        let container_kind = self.found.kind(container);
        if declaration.position == Position::Member
            && !container_kind.is_some_and(SymbolKind::is_type)
        {
            return false;
        }
        let is_local = container_kind.is_some_and(SymbolKind::is_callable);
        let is_value = matches!(declaration.kind, SymbolKind::Variable | SymbolKind::Constant);
        if is_local && is_value {
            return true;
        }
        let in_file = |range: Range<usize>| line.start + range.start..line.start + range.end;
        let container = match owner {
            Some(owner) => self.owner(in_file(owner.range()), &line),
            None => container,
        };
        let kind = self.found.member_kind(container, declaration.kind);
        let name = in_file(name.range());
        let text = self.content.get(name.clone()).unwrap_or_default();
        if text.is_empty() || text == b"_" {
            return false;
        }
        let is_once = is_value || self.has_clauses;
        if is_once && !self.seen.insert((container, kind, text)) {
            return true;
        }
        if let Some(symbol) = self.add(kind, name, container, &line) {
            let owns = kind.is_type() || matches!(kind, SymbolKind::Module | SymbolKind::Namespace);
            if owns || kind.is_callable() || kind == SymbolKind::Macro {
                self.scopes.push(Scope { level, symbol });
            }
            if owns {
                self.owners.insert(text, symbol);
            }
        }
        true
    }

    /// Adds each further name that `regex` finds in a line. If the line's first symbol is a type, they become its
    /// members.
    fn declare_extra(&mut self, kind: SymbolKind, regex: &Regex, text: &[u8], line: &Range<usize>) {
        let mut symbols = self.found.symbols.iter().enumerate().rev();
        let is_here = |symbol: &Symbol| symbol.extent.start as usize == line.start;
        let first = symbols.by_ref().take_while(|(_, symbol)| is_here(symbol)).last();
        let Some((index, first)) = first else { return };
        let container =
            if first.kind.is_type() { u32::try_from(index).ok() } else { first.container };
        let mut at = (first.name.end as usize).saturating_sub(line.start);
        while let Some(name) =
            text.get(at..).and_then(|rest| regex.captures(rest)).and_then(|found| found.get(1))
        {
            let name = at + name.start()..at + name.end();
            at = name.end;
            if name.is_empty() {
                return;
            }
            self.add(kind, line.start + name.start..line.start + name.end, container, line);
        }
    }

    /// Returns the container of an out-of-line definition, such as `Account` in `Account:close`. Adds a symbol for the
    /// container if the file has none.
    fn owner(&mut self, name: Range<usize>, line: &Range<usize>) -> Option<u32> {
        let text = self.content.get(name.clone())?;
        if let Some(known) = self.owners.get(text) {
            return Some(*known);
        }
        let symbol = self.add(SymbolKind::Impl, name, None, line)?;
        self.owners.insert(text, symbol);
        Some(symbol)
    }

    fn add(
        &mut self,
        kind: SymbolKind,
        name: Range<usize>,
        container: Option<u32>,
        line: &Range<usize>,
    ) -> Option<u32> {
        let name = positions(&name);
        let extent = positions(line);
        self.found.push(Symbol { name, kind, container, extent }, self.limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_pattern_compiles_and_captures_a_name() {
        let fallbacks = crate::grammars::ALL.iter().map(|grammar| grammar.fallback);
        for syntax in all().chain(fallbacks) {
            let patterns = Patterns::compile(syntax).unwrap_or_else(|error| {
                panic!("{:?}: {error}", syntax.languages);
            });
            for (declaration, regex) in syntax.declarations.iter().zip(&patterns.each) {
                let names = regex.captures_len() > 1
                    || matches!(declaration.position, Position::End | Position::List);
                assert!(names, "{:?}: {}", syntax.languages, declaration.pattern);
            }
        }
    }

    #[test]
    fn every_language_is_in_linguist_and_has_one_syntax() {
        let mut seen = HashSet::new();
        for name in all().flat_map(|syntax| syntax.languages) {
            let language = Language::from_name(name);
            assert_eq!(language.map(Language::name), Some(*name));
            assert!(seen.insert(name), "{name} is there twice");
        }
    }
}
