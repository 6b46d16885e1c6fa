//! Translates regular expressions from Go's syntax to that of the `regex` crate.
//!
//! Both follow RE2, with small differences: in Go, a single `{` is literal, `\w`, `\d`, `\s` and
//! `\b` match only ASCII, and classes have no operators besides ranges.

/// Characters that are escaped both outside and inside of classes.
const OPERATORS: &str = r"\.+*?()|[]{}^$#&-~/";

/// Named character classes that contain capital letters.
const CLASSES_WITH_CAPITALS: [&str; 5] =
    ["[:alnum:]", "[:alpha:]", "[:upper:]", "[:word:]", "[:xdigit:]"];

/// Translates an expression for the `regex` crate. The result has no spaces, bare slashes or
/// trailing backslash, so it can stand between slashes in a query. An invalid expression stays
/// invalid.
pub(crate) fn translated(source: &str) -> String {
    let mut written = String::with_capacity(source.len() + 16);
    let mut rest = source;
    while let Some(c) = rest.chars().next() {
        let taken = match c {
            '\\' => escape(rest, &mut written),
            '[' => class(rest, &mut written),
            '{' => match repetition(rest) {
                Some(length) => {
                    written.push_str(&rest[..length]);
                    length
                }
                None => literal(c, &mut written),
            },
            '/' => literal(c, &mut written),
            c if c.is_whitespace() => literal(c, &mut written),
            c => {
                written.push(c);
                c.len_utf8()
            }
        };
        rest = &rest[taken..];
    }
    written
}

/// Returns the text that an expression matches, or `None` if the expression is not a plain literal.
pub(crate) fn text_of(source: &str) -> Option<String> {
    let mut text = String::with_capacity(source.len());
    let mut characters = source.chars();
    while let Some(c) = characters.next() {
        match c {
            '\\' => text.push(characters.next().filter(char::is_ascii_punctuation)?),
            '.' | '+' | '*' | '?' | '(' | ')' | '|' | '[' | '{' | '^' | '$' => return None,
            c => text.push(c),
        }
    }
    Some(text)
}

pub(crate) fn quoted(text: &str) -> String {
    let mut expression = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        if c.is_ascii_punctuation() {
            expression.push('\\');
        }
        expression.push(c);
    }
    expression
}

/// Returns whether `case:auto` is case-sensitive. Zoekt looks for ASCII capitals in the parsed
/// expression, where `\w` has some and `\W` has none.
pub(crate) fn has_capitals(source: &str) -> bool {
    if CLASSES_WITH_CAPITALS.iter().any(|class| source.contains(class)) {
        return true;
    }
    let mut rest = source;
    while let Some(c) = rest.chars().next() {
        let taken = match c {
            '\\' if rest.starts_with(r"\w") => return true,
            '\\' => {
                let mut text = String::new();
                let taken = escape(rest, &mut text);
                if rest.starts_with(r"\Q") && text.contains(|c: char| c.is_ascii_uppercase()) {
                    return true;
                }
                taken
            }
            // Skip flags and names of groups.
            '(' if rest.starts_with("(?") => rest.find([':', ')', '>']).unwrap_or(1),
            c if c.is_ascii_uppercase() => return true,
            c => c.len_utf8(),
        };
        rest = &rest[taken..];
    }
    false
}

/// Writes a literal character, and returns its length.
fn literal(c: char, written: &mut String) -> usize {
    if c.is_whitespace() {
        written.push_str(&format!("\\x{{{:x}}}", u32::from(c)));
    } else {
        if OPERATORS.contains(c) {
            written.push('\\');
        }
        written.push(c);
    }
    c.len_utf8()
}

/// Writes an escape sequence, and returns its length in `rest`.
fn escape(rest: &str, written: &mut String) -> usize {
    let Some(c) = rest[1..].chars().next() else {
        return literal('\\', written);
    };
    let class = match c {
        'd' => "[0-9]",
        'D' => "[^0-9]",
        's' => r"[\t\n\f\r\x20]",
        'S' => r"[^\t\n\f\r\x20]",
        'w' => "[0-9A-Za-z_]",
        'W' => "[^0-9A-Za-z_]",
        'b' => r"(?-u:\b)",
        'B' => r"(?-u:\B)",
        'Q' => {
            let quoted = &rest[2..];
            let end = quoted.find(r"\E");
            for c in quoted[..end.unwrap_or(quoted.len())].chars() {
                literal(c, written);
            }
            return end.map_or(rest.len(), |end| 2 + end + 2);
        }
        c if c.is_ascii_alphanumeric() => {
            // The braces in `\x{41}` and `\p{Greek}` are not a repetition.
            let braces = rest[2..].starts_with('{').then(|| rest.find('}')).flatten();
            let length = braces.map_or(2, |end| end + 1);
            written.push_str(&rest[..length]);
            return length;
        }
        c => return 1 + literal(c, written),
    };
    written.push_str(class);
    2
}

/// Returns the length of a leading repetition such as `{2,3}`.
fn repetition(rest: &str) -> Option<usize> {
    let end = rest.find('}')?;
    let (least, most) = rest[1..end].split_once(',').unwrap_or((&rest[1..end], ""));
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    (!least.is_empty() && digits(least) && digits(most)).then_some(end + 1)
}

/// Writes the character class at the start of `rest`, and returns its length.
fn class(rest: &str, written: &mut String) -> usize {
    let mut at = 1;
    written.push('[');
    if rest[at..].starts_with('^') {
        written.push('^');
        at += 1;
    }
    let first = at;
    while let Some(c) = rest[at..].chars().next() {
        if c == ']' && at > first {
            written.push(']');
            return at + 1;
        }
        at += member(&rest[at..], written);
        let is_range = rest[at..].starts_with('-') && !rest[at + 1..].starts_with(']');
        if is_range && at + 1 < rest.len() {
            written.push('-');
            at += 1 + member(&rest[at + 1..], written);
        }
    }
    at
}

/// Writes one member of a class, or one end of a range.
fn member(rest: &str, written: &mut String) -> usize {
    if rest.starts_with("[:")
        && let Some(end) = rest.find(":]")
    {
        written.push_str(&rest[..end + 2]);
        return end + 2;
    }
    match rest.chars().next() {
        // A word boundary in a class is an error in both syntaxes, so it is kept.
        Some('\\') if rest[1..].starts_with(['b', 'B']) => {
            written.push_str(&rest[..2]);
            2
        }
        Some('\\') => escape(rest, written),
        Some(c) => literal(c, written),
        None => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expressions_keep_their_meaning() {
        for (go, rust) in [
            ("foo.*bar", "foo.*bar"),
            ("a/b c", r"a\/b\x{20}c"),
            ("main() {", r"main()\x{20}\{"),
            ("x{2,3}y{,3}", r"x{2,3}y\{,3}"),
            (r"\d+\.\w", r"[0-9]+\.[0-9A-Za-z_]"),
            (r"\bword\b", r"(?-u:\b)word(?-u:\b)"),
            (r"\<a\>", "<a>"),
            (r"\Qa.b\E+", r"a\.b+"),
            (r"\x{41}\p{Greek}\pL", r"\x{41}\p{Greek}\pL"),
            ("[[a]", r"[\[a]"),
            ("[]a]", r"[\]a]"),
            ("[^a&&b]", r"[^a\&\&b]"),
            ("[+--]", r"[\+-\-]"),
            ("[a-]", r"[a\-]"),
            (r"[[:alpha:]\d/]", r"[[:alpha:][0-9]\/]"),
        ] {
            assert_eq!(translated(go), rust, "{go}");
        }
    }

    #[test]
    fn plain_text_is_distinguished_from_expressions() {
        assert_eq!(text_of(r"helpers\.go"), Some("helpers.go".to_owned()));
        assert_eq!(text_of("a-b/c d"), Some("a-b/c d".to_owned()));
        for expression in ["a.c", r"\bword", r"\d", "(a)", "a|b", "x{2}", "^a", r"a\"] {
            assert_eq!(text_of(expression), None, "{expression}");
        }
    }

    #[test]
    fn capitals_of_escapes_do_not_count() {
        for (expression, expected) in [
            ("foo", false),
            ("Foo", true),
            (r"\Wfoo\S", false),
            (r"\w+foo", true),
            (r"\QFoo\E", true),
            ("(?P<Name>foo)", false),
            ("(?P<name>Foo)", true),
            ("[A-Z]x", true),
            ("[[:alpha:]]x", true),
            ("größe", false),
        ] {
            assert_eq!(has_capitals(expression), expected, "{expression}");
        }
    }
}
