//! Recognizes names in quotes, which have the colour of strings but are code.

use std::ops::Range;

use super::scanner::is_word;

/// Returns whether the quoted text at `range` is a name. MySQL also writes strings in double quotes, but in doubt text is
/// code.
pub(super) fn is_quoted_name(language: &str, text: &[u8], range: &Range<usize>) -> bool {
    let before = &text[..range.start];
    match (language, text.get(range.start)) {
        ("SQL" | "PLSQL" | "PLpgSQL" | "SQLPL" | "TSQL" | "CQL", Some(b'"' | b'`'))
        | ("HiveQL" | "SurrealQL" | "EdgeQL", Some(b'`'))
        | ("Erlang" | "Prolog", Some(b'\'')) => true,
        ("Zig", Some(b'"')) => before.ends_with(b"@"),
        // The labels of a block, as in `resource "aws_instance" "web" {`.
        ("HCL", Some(b'"')) => {
            let after = text.get(range.end..).unwrap_or_default();
            matches!(before.trim_ascii_end().last(), Some(last) if is_word(*last) || *last == b'"')
                && matches!(after.iter().find(|byte| **byte != b' '), Some(b'"' | b'{'))
        }
        _ => false,
    }
}
