//! Methods that GoogleMock's macros define: `MOCK_METHOD(int, size, (), (const))`, and in the old style
//! `MOCK_CONST_METHOD0(size, int())`.

use std::ops::Range;
use std::sync::LazyLock;

use regex::bytes::Regex;

/// The name is the second argument if a type or a calling convention comes first.
const MOCK: &str = r"(?x-u)^MOCK_(?:
    (?:METHOD | (?:CONST_)?METHOD[0-9]+(?:_T)?_WITH_CALLTYPE)
        \s*\( (?:[^(),] | \((?:[^()] | \([^()]*\))*\))* ,
    | (?:CONST_)?METHOD[0-9]+(?:_T)? \s*\(
    ) \s*(\w+)\s*,";
/// Text around the name that makes the macro a method for the grammar. Both parts are shorter than the text that they
/// replace.
const BEFORE: &[u8] = b"int ";
const AFTER: &[u8] = b"()=0";

/// Returns the range of the name that a macro call defines as a method.
fn method(text: &[u8]) -> Option<Range<usize>> {
    static REGEX: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(MOCK).ok());
    // Most macros have other names, which this check excludes quickly.
    let captures = text.starts_with(b"MOCK_").then(|| REGEX.as_ref()?.captures(text)).flatten()?;
    captures.get(1).map(|name| name.range())
}

/// Replaces a macro that defines a method by a method without a body. Returns false for other macros.
pub(super) fn declare(text: &mut [u8]) -> bool {
    let Some(name) = method(text) else { return false };
    if text.len() < name.end + AFTER.len() {
        return false;
    }
    text[..name.start].fill(b' ');
    text[..BEFORE.len()].copy_from_slice(BEFORE);
    text[name.end..].fill(b' ');
    text[name.end..name.end + AFTER.len()].copy_from_slice(AFTER);
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_found_in_both_styles() {
        let name = |text: &str| method(text.as_bytes()).map(|name| text[name].to_owned());
        for (text, expected) in [
            ("MOCK_METHOD0(size, int())", Some("size")),
            ("MOCK_CONST_METHOD10_T( at , T&(int, int))", Some("at")),
            ("MOCK_METHOD1_WITH_CALLTYPE(STDCALL, open, bool(int))", Some("open")),
            ("MOCK_METHOD(void, clear, (), (override))", Some("clear")),
            ("MOCK_METHOD((std::map<int, int>), all, (int))", Some("all")),
            ("MOCK_METHOD(std::function<void(int)>,\n    run, ())", Some("run")),
            ("MOCK_METHOD(void)", None),
            ("MOCK_CLASS(a, b)", None),
            ("OTHER_METHOD0(size, int())", None),
        ] {
            assert_eq!(name(text).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn methods_keep_their_positions() {
        let mut text = b"MOCK_METHOD0(size, int())".to_vec();
        assert!(declare(&mut text));
        assert_eq!(text, b"int          size()=0    ");
        assert!(!declare(&mut b"MOCK_METHOD0(size,".to_vec()));
    }
}
