//! Highlights snippets of source code by their words and punctuation. Snippets lack the context to
//! be parsed, and parsing would take longer than the search.

use std::ops::Range;

use super::highlight::{Style, Styles};

macro_rules! words {
    ($($word:ident)*) => { &[$(stringify!($word)),*] };
}

/// The lexical rules of a family of languages.
struct Lexicon {
    /// Linguist's names of its languages.
    names: &'static [&'static str],
    /// Markers of line comments.
    comments: &'static [&'static str],
    /// Whether comments may stand between `/*` and `*/`.
    has_blocks: bool,
    /// Delimiters of single-line strings.
    quotes: &'static [u8],
    /// Whether `'` delimits a character literal.
    has_characters: bool,
    keywords: &'static [&'static str],
    types: &'static [&'static str],
}

const SLASHES: &[&str] = &["//"];
const HASH: &[&str] = &["#"];
/// Words that are literal values in some language.
const VALUES: &[&str] =
    &["true", "false", "null", "nil", "None", "True", "False", "NULL", "nullptr", "undefined"];
/// Words that are keywords after `#`.
const DIRECTIVES: &[&str] =
    words!(define elif else endif endregion error if ifdef ifndef include pragma region undef);
/// Words that a type's name follows.
const BEFORE_TYPES: &[&[u8]] =
    &[b"struct", b"union", b"enum", b"class", b"interface", b"trait", b"impl", b"new", b"extends"];

static LEXICONS: [Lexicon; 13] = [
    Lexicon {
        names: &["C"],
        comments: SLASHES,
        has_blocks: true,
        quotes: b"\"",
        has_characters: true,
        keywords: words!(break case const continue default do else enum extern for goto if inline register restrict
            return sizeof static struct switch typedef union volatile while),
        types: words!(bool char double float int long short signed unsigned void u8 u16 u32 u64 s8 s16 s32 s64),
    },
    Lexicon {
        names: &["C++", "Cuda"],
        comments: SLASHES,
        has_blocks: true,
        quotes: b"\"",
        has_characters: true,
        keywords: words!(alignas auto break case catch class co_await co_return co_yield concept const consteval
            constexpr continue decltype default delete do else enum explicit export extern final for friend goto if
            inline mutable namespace new noexcept operator override private protected public requires return sizeof
            static static_assert struct switch template this throw try typedef typename union using virtual volatile
            while),
        types: words!(bool char double float int long short signed unsigned void),
    },
    Lexicon {
        names: &["C#"],
        comments: SLASHES,
        has_blocks: true,
        quotes: b"\"",
        has_characters: true,
        keywords: words!(abstract as async await base break case catch checked class const continue default delegate do
            else enum event explicit extern finally fixed for foreach goto if implicit in interface internal is lock
            namespace new operator out override params private protected public readonly record ref return sealed
            sizeof stackalloc static struct switch this throw try typeof unchecked unsafe using var virtual volatile
            while yield),
        types: words!(bool byte char decimal double dynamic float int long object sbyte short string uint ulong ushort
            void),
    },
    Lexicon {
        names: &["Go"],
        comments: SLASHES,
        has_blocks: true,
        quotes: b"\"`",
        has_characters: true,
        keywords: words!(break case chan const continue default defer else fallthrough for func go goto if import
            interface map package range return select struct switch type var),
        types: words!(any bool byte complex128 complex64 error float32 float64 int int16 int32 int64 int8 rune string
            uint uint16 uint32 uint64 uint8 uintptr),
    },
    Lexicon {
        names: &["Java"],
        comments: SLASHES,
        has_blocks: true,
        quotes: b"\"",
        has_characters: true,
        keywords: words!(abstract assert break case catch class const continue default do else enum extends final
            finally for goto if implements import instanceof interface native new package private protected public
            record return sealed static strictfp super switch synchronized this throw throws transient try var
            volatile while yield),
        types: words!(boolean byte char double float int long short void),
    },
    Lexicon {
        names: &["JavaScript", "TypeScript", "TSX"],
        comments: SLASHES,
        has_blocks: true,
        quotes: b"\"'`",
        has_characters: false,
        keywords: words!(abstract as async await break case catch class const continue debugger declare default delete
            do else enum export extends finally for function if implements import in instanceof interface let
            namespace new of private protected public readonly return static super switch this throw try type typeof
            var while with yield),
        types: words!(any bigint boolean never number object string symbol unknown void),
    },
    Lexicon {
        names: &["PHP"],
        comments: &["//", "#"],
        has_blocks: true,
        quotes: b"\"'",
        has_characters: false,
        keywords: words!(abstract as break case catch class clone const continue declare default do echo else elseif
            empty endfor endforeach endif endswitch endwhile enum extends final finally fn for foreach function global
            goto if implements include include_once instanceof insteadof interface isset match namespace new private
            protected public readonly require require_once return static switch throw trait try unset use var while
            yield),
        types: words!(array bool callable float int iterable mixed never object string void),
    },
    Lexicon {
        names: &["Python", "Starlark"],
        comments: HASH,
        has_blocks: false,
        quotes: b"\"'",
        has_characters: false,
        keywords: words!(and as assert async await break class continue def del elif else except finally for from
            global if import in is lambda nonlocal not or pass raise return self try while with yield),
        types: words!(bool bytes dict float int list object set str tuple),
    },
    Lexicon {
        names: &["Ruby"],
        comments: HASH,
        has_blocks: false,
        quotes: b"\"'",
        has_characters: false,
        keywords: words!(alias and begin break case class def do else elsif end ensure for if in module next not or
            redo rescue retry return self super then undef unless until when while yield),
        types: &[],
    },
    Lexicon {
        names: &["Rust"],
        comments: SLASHES,
        has_blocks: true,
        quotes: b"\"",
        has_characters: true,
        keywords: words!(as async await break const continue crate dyn else enum extern fn for if impl in let loop match
            mod move mut pub ref return self static struct super trait type union unsafe use where while),
        types: words!(bool char f32 f64 i128 i16 i32 i64 i8 isize str u128 u16 u32 u64 u8 usize Self),
    },
    Lexicon {
        names: &["Scala"],
        comments: SLASHES,
        has_blocks: true,
        quotes: b"\"",
        has_characters: true,
        keywords: words!(abstract case catch class def do else enum extends extension final finally for given if implicit
            import lazy match new object override package private protected return sealed super then this throw trait
            try type using val var while with yield),
        types: &[],
    },
    Lexicon {
        names: &["Shell"],
        comments: HASH,
        has_blocks: false,
        quotes: b"\"'",
        has_characters: false,
        keywords: words!(break case continue declare do done elif else esac exit export fi for function if in local
            readonly return select set shift source then trap unset until while),
        types: &[],
    },
    Lexicon {
        names: &["Swift"],
        comments: SLASHES,
        has_blocks: true,
        quotes: b"\"",
        has_characters: false,
        keywords: words!(actor as associatedtype async await break case catch class continue default defer deinit do else
            enum extension fallthrough fileprivate final for func guard if import in indirect init inout internal is
            lazy let mutating open operator override private protocol public repeat rethrows return self some static
            struct subscript super switch throw throws try typealias unowned var weak where while),
        types: &[],
    },
];

/// Highlights a piece of a file. `language` is Linguist's name; languages without a lexicon get no
/// colours.
pub fn colours(language: &str, text: &[u8]) -> Styles {
    let lexicon = LEXICONS.iter().find(|lexicon| lexicon.names.contains(&language));
    lexicon
        .map(|lexicon| Words { lexicon, text, at: 0, previous: 0..0 }.colours())
        .unwrap_or_default()
}

struct Words<'a> {
    lexicon: &'a Lexicon,
    text: &'a [u8],
    at: usize,
    /// The previous word.
    previous: Range<usize>,
}

impl Words<'_> {
    fn colours(mut self) -> Styles {
        let mut styles = Styles::new();
        // The snippet may begin inside a comment.
        let end = find(self.text, b"*/").filter(|_| self.lexicon.has_blocks);
        if let Some(end) = end.filter(|end| find(&self.text[..*end], b"/*").is_none()) {
            self.at = end + 2;
            styles.push((0..self.at, Style::Comment));
        }
        while let Some(first) = self.text.get(self.at).copied() {
            let start = self.at;
            let style = self.next(first);
            if let Some(style) = style {
                styles.push((start..self.at, style));
            }
        }
        styles
    }

    /// Consumes the next token, and returns its colour.
    fn next(&mut self, first: u8) -> Option<Style> {
        let rest = &self.text[self.at..];
        let line = rest.iter().position(|byte| *byte == b'\n').unwrap_or(rest.len());
        if self.begins_comment(rest) {
            self.at += line;
            return Some(Style::Comment);
        }
        if self.lexicon.has_blocks && rest.starts_with(b"/*") {
            self.at += find(rest, b"*/").map_or(rest.len(), |end| end + 2);
            return Some(Style::Comment);
        }
        if self.lexicon.quotes.contains(&first) || (first == b'\'' && self.lexicon.has_characters) {
            let length = if first == b'`' { rest.len() } else { line };
            let end = closing(&rest[..length], first).filter(|end| {
                // Lifetimes in Rust and digit separators in C++ use the same character.
                first != b'\''
                    || !self.lexicon.has_characters
                    || rest[1] == b'\\'
                    || is_character(&rest[1..*end])
            });
            self.at += end.map_or(1, |end| end + 1);
            return end.map(|_| Style::String);
        }
        if !is_of_word(first) {
            self.at += 1;
            return None;
        }
        let length = rest.iter().position(|byte| !is_of_word(*byte)).unwrap_or(rest.len());
        let word = self.at..self.at + length;
        self.at = word.end;
        let style = self.word(&word);
        self.previous = word;
        style
    }

    /// Returns whether a line comment starts here.
    fn begins_comment(&self, rest: &[u8]) -> bool {
        let begins = |comment: &&str| rest.starts_with(comment.as_bytes());
        let is_comment = self.lexicon.comments.iter().any(begins);
        // In shells, `$#` and `a#b` do not start a comment.
        let before = self.at.checked_sub(1).map_or(b' ', |before| self.text[before]);
        is_comment && (rest[0] != b'#' || before.is_ascii_whitespace())
    }

    fn word(&self, range: &Range<usize>) -> Option<Style> {
        let word = &self.text[range.clone()];
        let has = |words: &[&str]| words.iter().any(|one| one.as_bytes() == word);
        let first = word[0];
        if first.is_ascii_digit() {
            return Some(Style::Constant);
        }
        let before = range.start.checked_sub(1).map_or(b' ', |before| self.text[before]);
        let is_called = self.text.get(range.end) == Some(&b'(');
        if before == b'.' {
            return is_called.then_some(Style::Function);
        }
        if has(self.lexicon.keywords) || (before == b'#' && has(DIRECTIVES)) {
            return Some(Style::Keyword);
        }
        if has(VALUES) {
            return Some(Style::Constant);
        }
        let previous = &self.text[self.previous.clone()];
        let is_name_of_type = word.ends_with(b"_t")
            || BEFORE_TYPES.contains(&previous)
            || (first.is_ascii_uppercase() && word.iter().any(u8::is_ascii_lowercase));
        if has(self.lexicon.types) || (is_name_of_type && !is_called) {
            return Some(Style::Type);
        }
        is_called.then_some(Style::Function)
    }
}

fn is_of_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte >= 0x80
}

/// Returns whether the text is a single UTF-8 character.
fn is_character(text: &[u8]) -> bool {
    std::str::from_utf8(text).is_ok_and(|text| text.chars().count() == 1)
}

/// Returns the position of the quote that closes the leading string.
fn closing(text: &[u8], quote: u8) -> Option<usize> {
    let mut at = 1;
    while let Some(byte) = text.get(at) {
        match *byte {
            b'\\' => at += 2,
            byte if byte == quote => return Some(at),
            _ => at += 1,
        }
    }
    None
}

fn find(text: &[u8], wanted: &[u8]) -> Option<usize> {
    text.windows(wanted.len()).position(|window| window == wanted)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Returns the coloured words with their CSS classes.
    fn coloured(language: &str, text: &str) -> Vec<String> {
        let pieces = colours(language, text.as_bytes()).into_iter();
        pieces.map(|(range, style)| format!("{} {}", style.class(), &text[range])).collect()
    }

    #[test]
    fn words_have_the_colours_of_what_they_are() {
        for (language, text, expected) in [
            (
                "C",
                "static int a(struct task *p) { return b(p->c, 0x1f, \"s\\\"\", 'x'); } // why\n",
                &[
                    "k static",
                    "t int",
                    "f a",
                    "k struct",
                    "t task",
                    "k return",
                    "f b",
                    "n 0x1f",
                    "s \"s\\\"\"",
                    "s 'x'",
                    "c // why",
                ][..],
            ),
            ("C", "#include <linux/mm.h>\n", &["k include"]),
            ("C", " * the end */\nint a;\n", &["c  * the end */", "t int"]),
            ("C", "a /* not\nclosed", &["c /* not\nclosed"]),
            ("Rust", "fn a<'a>(b: &'a str, c: Vec<u8>)", &["k fn", "t str", "t Vec", "t u8"]),
            ("Python", "it = self.get('#') # it's\n", &["k self", "f get", "s '#'", "c # it's"]),
            ("Shell", "if [ $# -gt 0 ]; then\n", &["k if", "n 0", "k then"]),
            ("Go", "it's `x\ny` T{}", &["s `x\ny`"]),
            ("No such language", "if", &[]),
        ] {
            assert_eq!(coloured(language, text), expected, "{text}");
        }
    }

    proptest! {
        #[test]
        fn any_text_has_ordered_pieces(
            text in "[a-z0-9A-Z_#\\\\/*'\"`.( \\n\u{e9}]{0,40}",
            language in prop::sample::select(vec!["C", "Go", "JavaScript", "PHP", "Python", "Rust", "Shell"]),
        ) {
            let mut end = 0;
            for (range, _) in colours(language, text.as_bytes()) {
                prop_assert!(end <= range.start && range.start < range.end && range.end <= text.len());
                end = range.end;
            }
        }
    }

    #[test]
    fn every_language_that_is_parsed_has_words() {
        for name in super::super::highlight::languages() {
            assert!(LEXICONS.iter().any(|lexicon| lexicon.names.contains(&name)), "{name}");
        }
    }
}
