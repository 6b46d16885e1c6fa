//! Prepares C++ for its grammar: a copy of the content in which every byte keeps its position. Blanks replace the parts
//! without definitions (bodies, initialisers, template parameters, attributes), and the syntax that the grammar cannot
//! parse: macros (`class EXPORT Name`, `name GUARDED_BY(lock)`) and modules (`export class Name`).

mod mocks;
mod statement;

use std::sync::LazyLock;

use regex::bytes::Regex;

use super::declaration;
use super::lexer::{Lexed, Lexer, SavedState, is_word};
use super::output::Span;
use super::words;
use crate::symbols::{Symbol, position};
use statement::{Statement, Token};

/// C++ that is prepared for the grammar, and the macros that were found while preparing it.
pub(crate) struct Blanked {
    /// Has the length of the content.
    pub(crate) text: Vec<u8>,
    pub(crate) macros: Vec<Symbol>,
}

pub(crate) fn blank(content: &[u8], max_macros: usize) -> Blanked {
    let mut pass = Pass {
        lexer: Lexer::for_cpp(content, max_macros),
        text: content.to_vec(),
        statement: Statement::default(),
        header: TemplateHead::None,
        scopes: Vec::new(),
    };
    pass.run();
    pass.empty_raw_strings();
    Blanked { text: pass.text, macros: pass.lexer.into_macros() }
}

/// State of reading `template <…>`.
#[derive(Clone, Copy)]
enum TemplateHead {
    None,
    /// After the word `template`.
    Word,
    /// Within the angle brackets: their start, and how many are open.
    Parameters {
        start: u32,
        depth: u32,
    },
}

/// Kind of an open scope whose braces were not skipped.
#[derive(Clone, Copy, PartialEq)]
enum Scope {
    /// `export {`, which is blanked.
    Export,
    /// A class or namespace with its name.
    Named(Span),
    Enumerators,
    Other,
}

const MAX_MODULE_NAME: usize = 256;

struct Pass<'a> {
    lexer: Lexer<'a>,
    text: Vec<u8>,
    statement: Statement,
    header: TemplateHead,
    scopes: Vec<Scope>,
}

impl Pass<'_> {
    fn run(&mut self) {
        loop {
            let end = self.lexer.position();
            let lexed = self.lexer.next(self.saved());
            let next = lexed.map_or(self.lexer.position(), Lexed::start);
            self.blank_between(end, next);
            let Some(lexed) = lexed else {
                self.blank_lone_macro();
                return;
            };
            if self.header(lexed) {
                continue;
            }
            match lexed {
                Lexed::Word(span) => self.word(span),
                Lexed::Byte(b'(', at) => self.parens(at),
                Lexed::Byte(b'{', at) => self.open(at),
                Lexed::Byte(b'[', at) if self.lexer.rest().starts_with(b"[") => self.attribute(at),
                Lexed::Byte(b'}', at) => self.close(at),
                Lexed::Byte(b';', _) => self.end(),
                Lexed::Byte(b':', at) if self.label(at) => {}
                Lexed::Byte(b'=', at) if self.is_comparison(at) => self.push(Token::Byte(b'<')),
                Lexed::Byte(byte, _) => self.byte(byte),
                Lexed::Text(_) => self.push(Token::Byte(b'"')),
            }
        }
    }

    /// Replaces raw strings by `""`, since the grammar does not support the longest delimiters.
    fn empty_raw_strings(&mut self) {
        for string in self.lexer.raw_strings() {
            let Some(text) = self.text.get_mut(string.start as usize..string.end as usize) else {
                continue;
            };
            // A string that starts with a space was already blanked.
            if text.len() > 2 && text[0] != b' ' {
                text.fill(b' ');
                text[..2].fill(b'"');
            }
        }
    }

    /// Returns the state to record at an `#if`. A lone macro counts as no tokens, since it may be a complete statement.
    fn saved(&self) -> SavedState {
        let is_macro = matches!(self.statement.back(0), Some(Token::Macro(_)));
        let count = self.statement.count;
        let tokens = if count == 1 && is_macro { 0 } else { count };
        SavedState { scopes: self.scopes.len(), tokens }
    }

    /// Blanks comments, preprocessor lines and skipped branches.
    fn blank_between(&mut self, start: u32, end: u32) {
        if memchr::memchr2(b'#', b'/', self.of(Span { start, end })).is_some() {
            self.blank(start, end);
        }
    }

    fn blank_directives(&mut self, group: Span) {
        let text = group.of(self.lexer.content());
        let mut at = 0;
        while let Some(length) = memchr::memchr(b'#', &text[at..]) {
            let hash = at + length;
            let before = text[at..hash].trim_ascii_end().len() + at;
            let is_first = text[before..hash].contains(&b'\n');
            at = hash + 1;
            if is_first {
                let end = memchr::memchr(b'\n', &text[at..]).map_or(text.len(), |end| at + end);
                self.blank(group.start + position(hash), group.start + position(end));
                at = end;
            }
        }
    }

    fn end(&mut self) {
        self.blank_after_declarator();
        self.blank_lone_macro();
        self.clear();
    }

    /// Blanks a statement `MACRO(a);`, unless it defines something.
    fn blank_lone_macro(&mut self) {
        if let Some(Token::Macro(span)) = self.statement.back(0)
            && self.statement.count == 1
            && words::defined_argument(self.of(span), false).is_none()
            && let Some(text) = self.text.get_mut(span.start as usize..span.end as usize)
            && !mocks::declare(text)
        {
            text.fill(b' ');
        }
    }

    /// Handles `public:`, and `signals:` and `public slots:` of Qt.
    fn label(&mut self, colon: u32) -> bool {
        let word = |distance| match self.statement.back(distance) {
            Some(Token::Word(span) | Token::Macro(span)) => Some(span),
            _ => None,
        };
        let Some(last) = word(0) else { return false };
        if self.lexer.rest().starts_with(b":") {
            return false;
        }
        let is_access = |span| matches!(self.of(span), b"public" | b"private" | b"protected");
        match self.statement.count {
            1 if is_access(last) => {}
            1 if matches!(self.of(last), b"signals" | b"Q_SIGNALS") => {
                self.blank(last.start, colon + 1);
            }
            2 if word(1).is_some_and(is_access) => self.blank(last.start, last.end),
            _ => return false,
        }
        self.clear();
        true
    }

    /// Reads template parameters, which must not affect the statement: their `class` opens no scope, and their `=`
    /// gives it no value. Returns false for a token that does not belong to them.
    fn header(&mut self, lexed: Lexed) -> bool {
        match (self.header, lexed) {
            (TemplateHead::None, Lexed::Word(word)) if self.of(word) == b"template" => {
                self.header = TemplateHead::Word;
                return false;
            }
            (TemplateHead::None, _) => return false,
            (TemplateHead::Word, Lexed::Byte(b'<', at)) => {
                self.header = TemplateHead::Parameters { start: at + 1, depth: 1 };
            }
            // `<<` is a shift.
            (TemplateHead::Parameters { .. }, Lexed::Byte(b'<', _))
                if self.lexer.rest().starts_with(b"<") =>
            {
                self.lexer.next(SavedState { scopes: 0, tokens: 0 });
            }
            (TemplateHead::Parameters { start, depth }, Lexed::Byte(b'<', _)) => {
                self.header = TemplateHead::Parameters { start, depth: depth + 1 };
            }
            (TemplateHead::Parameters { start, depth: 1 }, Lexed::Byte(b'>', at)) => {
                self.blank(start, at);
                self.header = TemplateHead::None;
                self.push(Token::Parameters);
            }
            (TemplateHead::Parameters { start, depth }, Lexed::Byte(b'>', _)) => {
                self.header = TemplateHead::Parameters { start, depth: depth - 1 };
            }
            (TemplateHead::Parameters { .. }, Lexed::Byte(b'(', at)) => {
                self.lexer.skip_group(at, b'(', b')');
            }
            // Either the parameters are never closed, or this is an explicit instantiation.
            (TemplateHead::Parameters { .. }, Lexed::Byte(b'{' | b'}' | b';', _))
            | (TemplateHead::Word, _) => {
                self.header = TemplateHead::None;
                return false;
            }
            (TemplateHead::Parameters { .. }, _) => {}
        }
        true
    }

    /// Blanks `[[nodiscard]]`.
    fn attribute(&mut self, at: u32) {
        if let Some(end) = self.lexer.skip_group(at, b'[', b']') {
            self.blank(at, end);
        }
    }

    fn push(&mut self, token: Token) {
        self.statement.push(self.lexer.content(), token);
    }

    fn clear(&mut self) {
        self.statement = Statement::default();
    }

    fn of(&self, span: Span) -> &[u8] {
        span.of(self.lexer.content())
    }

    fn blank(&mut self, start: u32, end: u32) {
        if let Some(bytes) = self.text.get_mut(start as usize..end as usize) {
            bytes.fill(b' ');
        }
    }

    fn word(&mut self, span: Span) {
        if self.statement.count == 0 && self.module(span) {
            return;
        }
        if let (Some(Token::Macro(_)), Some(Token::Macro(first))) =
            (self.statement.back(0), self.statement.back(1))
        {
            self.blank(first.start, first.end);
            self.statement.remove_before_last();
        }
        self.blank_before(span);
        if let Some(attribute) = self.statement.attribute(self.lexer.content()) {
            self.blank(attribute.start, attribute.end);
        }
        if !words::is_cpp_keyword(self.of(span)) && !words::is_specifier(self.of(span)) {
            self.blank_type_arguments();
        }
        let word = self.of(span);
        let is_macro = words::is_macro_like(word);
        self.push(if is_macro { Token::Macro(span) } else { Token::Word(span) });
    }

    /// Blanks `export`, `module name;` and `import name;` at the start of a statement.
    fn module(&mut self, span: Span) -> bool {
        match self.of(span) {
            b"export" => {
                self.blank(span.start, span.end);
                self.statement.is_exported = true;
                true
            }
            b"module" | b"import" if self.scopes.is_empty() => {
                let rest = self.lexer.rest();
                let rest = &rest[..rest.len().min(MAX_MODULE_NAME)];
                let name = memchr::memchr(b';', rest).map(|length| &rest[..length]);
                let is_name = |byte: &u8| is_word(*byte) || b" .:<>\"/-".contains(byte);
                let Some(name) = name.filter(|name| name.iter().all(is_name)) else {
                    return false;
                };
                let end = span.end + position(name.len());
                self.blank(span.start, end);
                true
            }
            _ => false,
        }
    }

    /// Blanks a macro before `next` if it is an attribute: `class EXPORT Name`, `EXPORT` alone in a line, and any macro
    /// before a word that starts a declaration.
    fn blank_before(&mut self, next: Span) {
        let Some(Token::Macro(name)) = self.statement.back(0) else {
            return;
        };
        let before = self.statement.back(1);
        let is_nameless = self.is_constructor(next) || self.is_conversion(next);
        let between = Span { start: name.end, end: next.start };
        let is_attribute = match before {
            None | Some(Token::Parameters) => {
                is_nameless
                    || self.of(between).contains(&b'\n')
                    || words::starts_declaration(self.of(next))
            }
            Some(Token::Word(word)) => {
                let is_keyword = words::is_cpp_keyword(self.of(word));
                let starts = words::starts_declaration(self.of(next)) && self.of(next) != b"const";
                let is_typedef = matches!(self.statement.back(2), Some(Token::Word(first)) if self.of(first) == b"typedef");
                words::is_cpp_aggregate(self.of(word)) && !is_typedef
                    || is_keyword && (is_nameless || starts)
            }
            Some(Token::Byte(b':' | b'>')) => is_nameless || self.of(between).contains(&b'\n'),
            _ => false,
        };
        if is_attribute {
            self.blank(name.start, name.end);
            self.statement.pop();
        }
    }

    /// Whether `next` is the name of the enclosing class. A macro before a constructor cannot be a return type.
    fn is_constructor(&self, next: Span) -> bool {
        match self.scopes.last() {
            Some(Scope::Named(name)) => self.of(*name) == self.of(next),
            _ => false,
        }
    }

    /// Whether `next` starts a conversion such as `operator bool`, which has no return type.
    fn is_conversion(&self, next: Span) -> bool {
        let rest = self.lexer.rest().trim_ascii_start();
        self.of(next) == b"operator" && rest.first().is_some_and(|&byte| is_word(byte))
    }

    /// Blanks the arguments in `MACRO(a) name`, where the macro is a type. The grammar accepts it without them.
    fn blank_type_arguments(&mut self) {
        if let Some(Token::Macro(span)) = self.statement.back(0)
            && let Some(length) = memchr::memchr(b'(', self.of(span))
        {
            let start = span.start + position(length);
            self.blank(start, span.end);
        }
    }

    fn parens(&mut self, at: u32) {
        let Some(end) = self.lexer.skip_group(at, b'(', b')') else {
            return;
        };
        self.blank_directives(Span { start: at, end });
        match self.statement.back(0) {
            // `alignas(8)`
            Some(Token::Word(name)) if words::is_attribute(self.of(name)) => {
                self.blank(name.start, end);
                self.statement.pop();
                return;
            }
            // The arguments become part of the macro.
            Some(Token::Macro(name)) if self.statement.count > 1 || !self.is_followed_by_body() => {
                let start = name.start;
                self.statement.pop();
                self.push(Token::Macro(Span { start, end }));
            }
            Some(Token::Macro(name)) => {
                self.blank_arguments(name, Span { start: at, end });
                self.push(Token::Parens);
            }
            _ => self.push(Token::Parens),
        }
        self.blank_after_declarator();
    }

    /// Blanks the arguments after the name in `TEST_CASE(name, "text") {`, because the grammar rejects values there. If
    /// the first argument is a value, blanks the whole macro call.
    fn blank_arguments(&mut self, name: Span, parens: Span) {
        let content = self.lexer.content();
        let mut last = None;
        for argument in declaration::arguments(content, parens) {
            if !argument.is_empty() {
                last = Some(argument.end);
                continue;
            }
            // A parameter never starts with one of these characters and is never a call, so such an argument is a
            // value.
            let text = content.get(argument.start as usize..).unwrap_or_default();
            let length = text.iter().take_while(|&&byte| is_word(byte)).count();
            let is_value = match text.first() {
                Some(b'"' | b'*' | b'(' | b'[' | b'-' | b'!' | b'0'..=b'9') => true,
                _ => text.get(length) == Some(&b'('),
            };
            if is_value {
                match last {
                    Some(end) => self.blank(end, parens.end - 1),
                    None => self.blank(name.start, parens.end),
                }
            }
            return;
        }
    }

    /// Whether a body follows, so that the grammar parses `TEST(A, b) {` as a function.
    fn is_followed_by_body(&self) -> bool {
        self.lexer.rest().trim_ascii_start().starts_with(b"{")
    }

    /// Whether the `=` at this position is part of `==`, `!=`, `<=` or `>=`.
    fn is_comparison(&self, at: u32) -> bool {
        let before = self.of(Span { start: at.saturating_sub(1), end: at });
        self.lexer.rest().starts_with(b"=") || matches!(before, b"=" | b"!" | b"<" | b">")
    }

    fn byte(&mut self, byte: u8) {
        if byte == b',' && self.scopes.last() == Some(&Scope::Enumerators) {
            self.clear();
            return;
        }
        if matches!(byte, b'=' | b':' | b',') {
            self.blank_after_declarator();
        }
        if matches!(byte, b'*' | b'&') {
            self.blank_type_arguments();
        }
        if byte == b':' && !self.lexer.rest().starts_with(b":") {
            self.blank_before_name();
        }
        self.push(Token::Byte(byte));
    }

    /// Blanks a macro after a declarator: `f() LOCKS_EXCLUDED(a)`, `int a GUARDED_BY(b)`.
    fn blank_after_declarator(&mut self) {
        let back = |distance| self.statement.back(distance);
        let (Some(before_that), Some(before), Some(Token::Macro(name))) =
            (back(2), back(1), back(0))
        else {
            return;
        };
        let is_plain =
            |span: Span| !words::is_cpp_keyword(self.of(span)) && !words::is_type(self.of(span));
        let is_attribute = match (before_that, before) {
            (_, Token::Parens) => true,
            (_, Token::Word(word))
                if self.statement.has_parens && words::is_specifier(self.of(word)) =>
            {
                true
            }
            (Token::Word(kind), Token::Word(word)) => {
                is_plain(word) && (is_plain(kind) || words::is_type(self.of(kind)))
            }
            (Token::Byte(b'*' | b'&' | b'>'), Token::Word(word)) => is_plain(word),
            _ => false,
        };
        if is_attribute {
            self.blank(name.start, name.end);
            self.statement.pop();
        }
    }

    /// Blanks the macro in `class Library_API Name {`. A class has one name, so the word before it is a macro.
    fn blank_before_name(&mut self) {
        let word = |distance| match self.statement.back(distance) {
            Some(Token::Word(span)) => Some(span),
            _ => None,
        };
        let is_final = word(0).is_some_and(|last| self.of(last) == b"final");
        let name = usize::from(is_final);
        let (Some(_), Some(before), Some(keyword)) = (word(name), word(name + 1), word(name + 2))
        else {
            return;
        };
        let is_head = match self.of(keyword) {
            b"class" => true,
            b"struct" => words::has_capitals(self.of(before)),
            _ => false,
        };
        if is_head && !words::is_cpp_keyword(self.of(before)) {
            self.blank(before.start, before.end);
        }
    }

    fn close(&mut self, at: u32) {
        // A name that looks like a macro may be the last enumerator.
        if self.scopes.last() != Some(&Scope::Enumerators) {
            self.blank_lone_macro();
        }
        if self.scopes.pop() == Some(Scope::Export) {
            self.blank(at, at + 1);
        }
        self.clear();
    }

    fn open(&mut self, at: u32) {
        self.blank_after_declarator();
        if self.statement.count == 0 && self.statement.is_exported {
            self.blank(at, at + 1);
            self.scopes.push(Scope::Export);
            self.clear();
            return;
        }
        if self.opens_scope() {
            self.blank_before_name();
            self.scopes.push(match self.statement.name {
                _ if self.statement.is_enum => Scope::Enumerators,
                Some(name) => Scope::Named(name),
                None => Scope::Other,
            });
            self.clear();
            return;
        }
        let is_body = self.is_body();
        if let Some(end) = self.lexer.skip_group(at, b'{', b'}') {
            let start = at + 1;
            let end = end - 1;
            if !defines_type(self.of(Span { start, end })) {
                self.blank(start, end);
            }
        }
        if is_body {
            self.clear();
        } else {
            self.push(Token::Braces);
        }
    }

    /// Whether an opening brace would start a class, a namespace or another scope with definitions.
    fn opens_scope(&self) -> bool {
        let statement = &self.statement;
        let ends_with_text = statement.back(0) == Some(Token::Byte(b'"'));
        let is_linkage = statement.starts_with_extern && ends_with_text;
        is_linkage || statement.has_scope_keyword && !statement.has_value && !self.is_body()
    }

    /// Whether an opening brace would start a function's body.
    fn is_body(&self) -> bool {
        if self.statement.has_trailer && !self.statement.has_value {
            return true;
        }
        match self.statement.back(0) {
            Some(Token::Parens | Token::Braces) => true,
            // `void NAME(f)(int a) {`
            Some(Token::Macro(span)) => {
                !self.statement.has_scope_keyword && self.of(span).ends_with(b")")
            }
            Some(Token::Word(span)) => {
                // `class A<R(int)> final {`
                let is_class = self.statement.has_scope_keyword && self.of(span) == b"final";
                words::is_specifier(self.of(span)) && self.statement.has_parens && !is_class
            }
            Some(Token::Byte(b'&')) => self.statement.has_parens,
            _ => false,
        }
    }
}

/// Whether a body defines a type. The grammar then parses the body.
fn defines_type(body: &[u8]) -> bool {
    const LOCAL_TYPE: &str =
        r"(?-u)\b(?:class|struct|union|enum)\s+\w+(?:\s+final)?\s*(?::[^:;(){}][^;(){}]*)?\{";
    static REGEX: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(LOCAL_TYPE).ok());
    REGEX.as_ref().is_some_and(|regex| regex.is_match(body))
}

#[cfg(test)]
mod tests;
