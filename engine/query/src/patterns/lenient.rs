//! Extends the syntax of `regex-syntax` with the behaviour that users of other tools expect.

use regex_syntax::Error;
use regex_syntax::ast::ErrorKind;
use regex_syntax::hir::{Capture, Hir, HirKind, Repetition};

use super::line_ends::before_line_feeds;

/// Escapes each `{` that begins no repetition and belongs to no escape such as `\x{1F600}`, as in `if (\w+) {`. Returns
/// `None` if there is none.
pub(crate) fn with_literal_braces(source: &str) -> Option<String> {
    let mut escaped = String::with_capacity(source.len() + 8);
    let mut rest = source;
    while let Some(at) = rest.find(['\\', '{']) {
        let (before, from) = rest.split_at(at);
        escaped.push_str(before);
        let length = match from.strip_prefix('\\') {
            Some(after) => 1 + escape_length(after),
            None => repetition_length(from).unwrap_or_else(|| {
                escaped.push('\\');
                1
            }),
        };
        let (done, left) = from.split_at(length);
        escaped.push_str(done);
        rest = left;
    }
    escaped.push_str(rest);
    (escaped.len() > source.len()).then_some(escaped)
}

/// Returns the length of the text after a backslash that belongs to the escape.
fn escape_length(after: &str) -> usize {
    let first = after.chars().next().map_or(0, char::len_utf8);
    let takes_braces = after.starts_with(['p', 'P', 'x', 'u', 'U', 'b']);
    match after[first..].starts_with('{').then(|| after.find('}')).flatten() {
        Some(end) if takes_braces => end + 1,
        _ => first,
    }
}

/// Returns the length of a repetition such as `{2,5}` at the start of the text. Some tools also accept `{,5}`.
fn repetition_length(text: &str) -> Option<usize> {
    let end = text.find('}')?;
    let counts = &text[1..end];
    let is_count = |count: &str| count.trim().bytes().all(|byte| byte.is_ascii_digit());
    let (least, most) = counts.split_once(',').unwrap_or((counts, counts));
    let has_any = counts.bytes().any(|byte| byte.is_ascii_digit());
    (has_any && is_count(least) && is_count(most)).then_some(end + 1)
}

/// Returns whether the error may come from a brace that was read as a repetition.
pub(crate) fn is_about_braces(error: &Error) -> bool {
    let Error::Parse(error) = error else { return false };
    matches!(
        error.kind(),
        ErrorKind::DecimalEmpty
            | ErrorKind::DecimalInvalid
            | ErrorKind::RepetitionCountDecimalEmpty
            | ErrorKind::RepetitionCountUnclosed
            | ErrorKind::RepetitionMissing
    )
}

/// Replaces each `\n` by `\r?\n`, so that the expression matches files with either line ending.
pub(crate) fn with_either_line_end(syntax: Hir) -> Hir {
    if !has_line_feed(&syntax) {
        return syntax;
    }
    let all = |all: Vec<Hir>| all.into_iter().map(with_either_line_end).collect();
    match syntax.into_kind() {
        HirKind::Literal(literal) => {
            let mut parts = Vec::new();
            for (number, text) in literal.0.split(|byte| *byte == b'\n').enumerate() {
                if number > 0 {
                    let sub = Box::new(Hir::literal(*b"\r"));
                    let optional = Repetition { min: 0, max: Some(1), greedy: true, sub };
                    parts.extend([Hir::repetition(optional), Hir::literal(*b"\n")]);
                }
                parts.push(Hir::literal(text));
            }
            Hir::concat(parts)
        }
        HirKind::Capture(Capture { index, name, sub }) => {
            Hir::capture(Capture { index, name, sub: Box::new(with_either_line_end(*sub)) })
        }
        HirKind::Repetition(repetition) => {
            let sub = Box::new(with_either_line_end(*repetition.sub));
            Hir::repetition(Repetition { sub, ..repetition })
        }
        HirKind::Concat(parts) => Hir::concat(all(before_line_feeds(parts))),
        HirKind::Alternation(parts) => Hir::alternation(all(parts)),
        HirKind::Class(class) => Hir::class(class),
        HirKind::Look(look) => Hir::look(look),
        HirKind::Empty => Hir::empty(),
    }
}

fn has_line_feed(syntax: &Hir) -> bool {
    match syntax.kind() {
        HirKind::Literal(literal) => literal.0.contains(&b'\n'),
        other => other.subs().iter().any(has_line_feed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_brace_outside_a_repetition_is_literal() {
        for (source, escaped) in [
            (r"if \(\w+\) {", r"if \(\w+\) \{"),
            (r"\\u{[0-9A-F]+}", r"\\u\{[0-9A-F]+}"),
            ("{", r"\{"),
            ("a{x}{2}", r"a\{x}{2}"),
            ("{}{ 2 , 3 }{4,}", r"\{}{ 2 , 3 }{4,}"),
            (r"é{\p{Greek}", r"é\{\p{Greek}"),
        ] {
            assert_eq!(with_literal_braces(source).as_deref(), Some(escaped));
        }
        for source in ["a{2}", "a{2,}b{2,3}", r"\{", r"\x{41}\u{1F600}\p{Greek}", "a{,5}", r"\"] {
            assert_eq!(with_literal_braces(source), None, "{source}");
        }
    }
}
