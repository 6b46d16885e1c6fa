//! Prepares Rust for its grammar, which does not parse the arguments of macros: the items in `cfg_net! { pub fn … }`
//! are parsed as if they were outside.
//!
//! One pass reads the heads of items and skips their bodies. Where an item can be, blanks replace a macro's name and
//! brackets, and everything between them that is not an item. The rest keeps its position. Function bodies are
//! unchanged, since `quote! { fn … }` is only text there.

mod lexer;

use std::borrow::Cow;

use super::output::Span;
use crate::symbols::{Symbol, SymbolKind};
use lexer::{Lexed, Lexer};

pub(crate) struct Unwrapped<'a> {
    /// Has the length of the content.
    pub(crate) text: Cow<'a, [u8]>,
    /// Starts of the names of structs that were rewritten as traits.
    structs: Vec<u32>,
}

impl Unwrapped<'_> {
    /// Restores the kind of the `bitflags!` structs that were rewritten as traits for parsing.
    pub(crate) fn restore_kinds(&self, symbols: &mut [Symbol]) {
        if self.structs.is_empty() {
            return;
        }
        for symbol in symbols {
            if self.structs.binary_search(&symbol.name.start).is_ok() {
                symbol.kind = SymbolKind::Struct;
            }
        }
    }
}

/// Removes the macros around items.
pub(crate) fn unwrap_macros(content: &[u8]) -> Unwrapped<'_> {
    let mut pass = Pass {
        lexer: Lexer::new(content),
        text: Cow::Borrowed(content),
        structs: Vec::new(),
        scopes: Vec::new(),
        macros: 0,
        start: None,
    };
    while let Some(lexed) = pass.lexer.next() {
        pass.take(lexed);
    }
    Unwrapped { text: pass.text, structs: pass.structs }
}

#[derive(Clone, Copy, PartialEq)]
enum Scope {
    /// A module, `impl`, trait or `extern` block.
    Items,
    /// The arguments of a macro, or a group in them.
    Macro,
}

struct Pass<'a> {
    lexer: Lexer<'a>,
    text: Cow<'a, [u8]>,
    structs: Vec<u32>,
    scopes: Vec<Scope>,
    /// Number of open scopes that belong to macros.
    macros: usize,
    /// Start of a possible macro name, as in `std::thread_local!`.
    start: Option<u32>,
}

impl Pass<'_> {
    fn of(&self, span: Span) -> &[u8] {
        span.of(self.lexer.content())
    }

    fn blank(&mut self, start: u32, end: u32) {
        if let Some(bytes) = self.text.to_mut().get_mut(start as usize..end as usize) {
            // Line feeds are kept, because they terminate line comments that are not blanked.
            for byte in bytes.iter_mut().filter(|byte| **byte != b'\n') {
                *byte = b' ';
            }
        }
    }

    fn put(&mut self, at: u32, bytes: &[u8]) {
        let start = at as usize;
        if let Some(place) = self.text.to_mut().get_mut(start..start + bytes.len()) {
            place.copy_from_slice(bytes);
        }
    }

    fn in_macro(&self) -> bool {
        self.scopes.last() == Some(&Scope::Macro)
    }

    /// Handles a token where an item may start.
    fn take(&mut self, lexed: Lexed) {
        match lexed {
            Lexed::Word(word) => self.word(word),
            Lexed::Byte(b'}' | b')' | b']', at) => self.close(at, b" "),
            Lexed::Byte(b'#', at) => self.attribute(at),
            Lexed::Byte(b'!', at) => self.bang(at),
            Lexed::Byte(open @ (b'{' | b'(' | b'['), at) => self.group(open, at),
            Lexed::Byte(b':', at) => self.discard(at),
            Lexed::Byte(_, at) | Lexed::Literal(at) => {
                self.start = None;
                self.discard(at);
            }
        }
    }

    /// Blanks a part of a macro that is neither an item nor a group.
    fn discard(&mut self, start: u32) {
        if self.in_macro() {
            self.blank(start, self.lexer.here());
        }
    }

    fn word(&mut self, word: Span) {
        let next = match self.lexer.peek() {
            Some(Lexed::Word(next)) => Some(next),
            Some(Lexed::Byte(b'(', _)) if self.of(word) == b"pub" => {
                self.lexer.next();
                self.lexer.skip_group();
                return;
            }
            Some(Lexed::Byte(b'<', _)) if self.of(word) == b"impl" => {
                self.item(ItemEnd::Block, word, None);
                return;
            }
            Some(Lexed::Byte(b'!', _)) if self.of(word) == b"macro_rules" => {
                self.item(ItemEnd::Body, word, None);
                return;
            }
            _ => None,
        };
        if self.of(word) == b"extern" {
            self.extern_block();
        } else if is_qualifier(self.of(word)) && next.is_some_and(|next| self.starts_item(next)) {
            // The item's keyword follows.
        } else if let Some((end, name)) = ItemEnd::of(self.of(word)).zip(next) {
            self.item(end, word, Some(name));
        } else {
            self.start.get_or_insert(word.start);
            self.discard(word.start);
        }
    }

    fn starts_item(&self, word: Span) -> bool {
        is_qualifier(self.of(word)) || ItemEnd::of(self.of(word)).is_some()
    }

    /// Handles `extern "C" {`, `extern "C" fn` and `extern crate a;`.
    fn extern_block(&mut self) {
        if let Some(Lexed::Literal(_)) = self.lexer.peek() {
            self.lexer.next();
        }
        if let Some(Lexed::Byte(b'{', _)) = self.lexer.peek() {
            self.lexer.next();
            self.open(Scope::Items);
        }
    }

    /// Skips `#[…]` and `#![…]`.
    fn attribute(&mut self, at: u32) {
        if let Some(Lexed::Byte(b'!', _)) = self.lexer.peek() {
            self.lexer.next();
        }
        if let Some(Lexed::Byte(b'[', _)) = self.lexer.peek() {
            self.lexer.next();
            self.lexer.skip_group();
        }
        self.discard(at);
    }

    /// Opens a macro if a group follows its name.
    fn bang(&mut self, at: u32) {
        let start = self.start.take().unwrap_or(at);
        if let Some(Lexed::Byte(b'{' | b'(' | b'[', open)) = self.lexer.peek() {
            self.lexer.next();
            self.blank(start, open + 1);
            self.open(Scope::Macro);
        } else {
            self.discard(at);
        }
    }

    fn group(&mut self, open: u8, at: u32) {
        self.start = None;
        if self.in_macro() && open == b'{' {
            // `if #[cfg(unix)] {`
            self.blank(at, at + 1);
            self.open(Scope::Macro);
        } else {
            self.lexer.skip_group();
            self.discard(at);
        }
    }

    fn open(&mut self, scope: Scope) {
        self.macros += usize::from(scope == Scope::Macro);
        self.scopes.push(scope);
    }

    /// `filler` replaces a macro's bracket. It is a semicolon if the last item has no end.
    fn close(&mut self, at: u32, filler: &[u8]) {
        self.start = None;
        if self.scopes.pop() == Some(Scope::Macro) {
            self.macros -= 1;
            self.put(at, filler);
        }
    }

    /// Reads an item to its end, or to the start of the items in it.
    fn item(&mut self, end: ItemEnd, word: Span, name: Option<Span>) {
        self.start = None;
        let mut is_after_name = false;
        let mut is_head = true;
        while let Some(next) = self.lexer.next() {
            match next {
                Lexed::Byte(b';', _) => return,
                Lexed::Byte(b'}' | b')' | b']', at) => return self.close(at, b";"),
                Lexed::Byte(b'{', _) if end == ItemEnd::Block => {
                    return self.open(Scope::Items);
                }
                Lexed::Byte(open @ (b'{' | b'(' | b'['), at) => {
                    let after = self.lexer.skip_group();
                    if open == b'{' && end != ItemEnd::Value {
                        return;
                    }
                    if is_head && self.macros > 0 && self.of(word) == b"fn" {
                        // `fn name(value in 0..9)`
                        self.blank(at + 1, after.saturating_sub(1));
                    }
                    is_head = false;
                }
                Lexed::Byte(b':', at) if is_after_name && self.macros > 0 => {
                    if matches!(self.of(word), b"struct" | b"impl") {
                        return self.flags(word, name, at);
                    }
                }
                Lexed::Byte(b'=', at) if is_after_name && self.macros > 0 => {
                    return self.value(word, at);
                }
                _ => {}
            }
            is_after_name = name.is_some_and(|name| next == Lexed::Word(name));
        }
    }

    /// Reads `struct Flags: u32 { const A = 1; }`, the syntax of `bitflags!`, after its colon. The closest valid syntax
    /// is a trait with constants.
    fn flags(&mut self, word: Span, name: Option<Span>, colon: u32) {
        while let Some(next) = self.lexer.next() {
            match next {
                Lexed::Byte(b'{', at) => {
                    if let Some(name) = name
                        && self.of(word) == b"struct"
                    {
                        self.put(word.start, b"trait ");
                        self.structs.push(name.start);
                    }
                    self.blank(colon, at);
                    return self.open(Scope::Items);
                }
                Lexed::Byte(b'}' | b')' | b']', at) => return self.close(at, b";"),
                Lexed::Byte(b';', _) => return,
                _ => {}
            }
        }
    }

    /// Skips from the `=` of an item without a type to the item's end. The grammar requires a type in `const A = 1;`,
    /// so a dummy type replaces the value.
    fn value(&mut self, word: Span, equals: u32) {
        let mut end = self.lexer.here();
        let mut closed = None;
        while let Some(next) = self.lexer.next() {
            match next {
                Lexed::Byte(b';', _) => break,
                Lexed::Byte(b'}' | b')' | b']', at) => {
                    closed = Some(at);
                    break;
                }
                Lexed::Byte(b'{' | b'(' | b'[', _) => {
                    self.lexer.skip_group();
                }
                _ => {}
            }
            end = self.lexer.here();
        }
        if end > equals + 1 && self.of(word) == b"const" {
            self.blank(equals, end);
            self.put(equals, b":u");
        }
        if let Some(at) = closed {
            self.close(at, b";");
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum ItemEnd {
    /// The item ends with a body that contains items.
    Block,
    /// The item ends with a body or a semicolon.
    Body,
    /// The item ends with a semicolon.
    Value,
}

impl ItemEnd {
    fn of(keyword: &[u8]) -> Option<Self> {
        match keyword {
            b"mod" | b"impl" | b"trait" => Some(Self::Block),
            b"fn" | b"struct" | b"enum" | b"union" | b"macro" | b"macro_rules" => Some(Self::Body),
            b"type" | b"const" | b"static" | b"use" => Some(Self::Value),
            _ => None,
        }
    }
}

/// Whether this word can precede the keyword of an item.
fn is_qualifier(word: &[u8]) -> bool {
    matches!(word, b"pub" | b"unsafe" | b"async" | b"const" | b"extern" | b"default" | b"safe")
}

#[cfg(test)]
mod tests {
    use super::unwrap_macros;

    #[track_caller]
    fn assert_unwrapped(code: &str, expected: &str) {
        let text = unwrap_macros(code.as_bytes()).text;
        assert_eq!(text.len(), code.len());
        let text = String::from_utf8_lossy(&text).into_owned();
        let squeezed: Vec<&str> = text.split_whitespace().collect();
        assert_eq!(squeezed.join(" "), expected, "{code}");
    }

    #[test]
    fn items_in_macros_are_unwrapped() {
        assert_unwrapped("cfg_net! { pub fn a() {} mod b; }", "pub fn a() {} mod b;");
        assert_unwrapped("a::b!(struct A { a: u8 });", "struct A { a: u8 } ;");
        assert_unwrapped("a! { b! { pub(crate) struct A<T>(T); } }", "pub(crate) struct A<T>(T);");
        assert_unwrapped("impl A { a! { async fn b(&self) {} } }", "impl A { async fn b( ) {} }");
        assert_unwrapped("impl<T> A<T> { a! { fn b() {} } }", "impl<T> A<T> { fn b() {} }");
        assert_unwrapped("a! { static B: u8 = 1 }", "static B: u8 = 1 ;");
        assert_unwrapped("a! { static ref B: u8 = { 1 }; }", "static ref B: u8 = { 1 };");
        assert_unwrapped(
            "a! { if #[cfg(b)] { fn c() {} } else { extern \"C\" { fn d(); } } }",
            "fn c() {} extern \"C\" { fn d(); }",
        );
    }

    #[test]
    fn macro_syntax_is_rewritten_for_the_grammar() {
        assert_unwrapped("a! { #[test] fn b(c in 0..9, d: u8) {} }", "fn b( ) {}");
        assert_unwrapped(
            "a! { #[b] pub struct C: u8 { const D = 1 << 2; #[doc = \"\"] const E=1; } }",
            "pub trait C { const D :u ; #[doc = \"\"] const E:u; }",
        );
        assert_unwrapped("a! { impl C: u8 { const D = 1; } }", "impl C { const D :u ; }");
    }

    #[test]
    fn non_items_are_blanked() {
        assert_unwrapped("a! { b => \"c\", fn => { d }, type: (e), struct }", "");
        assert_unwrapped("a! { b(c) { d -> E, } }", "");
        assert_unwrapped("a!(b, c); fn d() {}", "; fn d() {}");
    }

    #[test]
    fn other_code_is_unchanged() {
        for code in [
            "macro_rules! a { () => { fn b() {} } }",
            "fn a() { b! { fn c() {} } }",
            "const fn a() { b! { fn c() {} } }",
            "const A: u8 = a! { fn b() {} };",
            "struct A { a: u8 } enum B { C = { 1 } } use a::{b, c};",
            "#![allow(a)] pub(crate) unsafe extern \"C\" fn a() { b! { fn c() {} } }",
            "fn a( } b! { fn c() {} }",
        ] {
            assert_unwrapped(code, code);
        }
    }
}
