//! Reads text whose lines end with a carriage return alone, as on classic Mac OS.

/// Returns whether more lines end with a carriage return alone than with a line feed. A few carriage returns in
/// another file are no line ends, so that its lines have the numbers that git gives them.
pub(super) fn has_cr_line_ends(text: &[u8]) -> bool {
    let alone = memchr::memchr_iter(b'\r', text).filter(|at| is_alone(text, *at)).count();
    alone > 0 && alone > memchr::memchr_iter(b'\n', text).count()
}

/// Replaces each carriage return that no line feed follows by a line feed, which keeps all offsets.
pub(super) fn replace_cr(text: &mut [u8]) {
    for at in 0..text.len() {
        if text[at] == b'\r' && is_alone(text, at) {
            text[at] = b'\n';
        }
    }
}

fn is_alone(text: &[u8], at: usize) -> bool {
    text.get(at + 1) != Some(&b'\n')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_more_frequent_line_end_decides() {
        for text in ["a\r", "a\rb", "#!/bin/sh\na\rb\r", "a\rb\rc\r\n"] {
            assert!(has_cr_line_ends(text.as_bytes()), "{text:?}");
        }
        for text in ["", "a", "a\nb\n", "a\r\nb\r\n", "a\r\r\nb\r\r\n", "a = '\r'\n"] {
            assert!(!has_cr_line_ends(text.as_bytes()), "{text:?}");
        }
    }

    #[test]
    fn windows_line_ends_stay() {
        let mut text = *b"a\rb\r\nc\r\r";
        replace_cr(&mut text);
        assert_eq!(&text, b"a\nb\r\nc\n\n");
    }
}
