//! Narrows a pattern to ASCII. Compiling `\w` or `\d` for all of Unicode takes longer than a search for a rare name, and
//! most texts that such a search reads are ASCII.

use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, Hir, HirKind, Repetition};

/// Narrowing pays from this many ranges of characters on. `\s` has ten, and a letter in either case has three at most.
const MIN_RANGES: usize = 8;
/// Limit on the ranges and literal bytes of a pattern, with repetitions expanded. It keeps the automaton of the whole
/// pattern far below the size limit, so that compiling it later cannot fail.
const MAX_SIZE: usize = 10_000;

/// Returns a pattern with the same matches in ASCII texts, unless it would not be much smaller.
pub(crate) fn for_ascii_texts(syntax: &Hir) -> Option<Hir> {
    (has_large_class(syntax) && is_small(syntax)).then(|| narrowed(syntax))
}

/// Returns whether compiling a pattern cannot fail.
pub(crate) fn is_small(syntax: &Hir) -> bool {
    size(syntax) <= MAX_SIZE
}

fn has_large_class(syntax: &Hir) -> bool {
    match syntax.kind() {
        HirKind::Class(Class::Unicode(class)) => {
            class.ranges().len() >= MIN_RANGES && !class.is_ascii()
        }
        kind => kind.subs().iter().any(has_large_class),
    }
}

fn size(syntax: &Hir) -> usize {
    match syntax.kind() {
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Class(Class::Unicode(class)) => class.ranges().len() + 1,
        HirKind::Class(Class::Bytes(class)) => class.ranges().len() + 1,
        HirKind::Repetition(Repetition { min, max, sub, .. }) => {
            size(sub).saturating_mul(max.unwrap_or(*min).max(1) as usize)
        }
        kind => kind.subs().iter().map(size).fold(1, usize::saturating_add),
    }
}

fn narrowed(syntax: &Hir) -> Hir {
    let all = |parts: &[Hir]| parts.iter().map(narrowed).collect();
    match syntax.kind() {
        HirKind::Class(Class::Unicode(class)) => {
            let mut ascii = ClassUnicode::new([ClassUnicodeRange::new('\0', '\x7f')]);
            ascii.intersect(class);
            Hir::class(Class::Unicode(ascii))
        }
        HirKind::Repetition(repetition) => {
            Hir::repetition(repetition.with(narrowed(&repetition.sub)))
        }
        HirKind::Capture(capture) => narrowed(&capture.sub),
        HirKind::Concat(parts) => Hir::concat(all(parts)),
        HirKind::Alternation(parts) => Hir::alternation(all(parts)),
        HirKind::Empty | HirKind::Literal(_) | HirKind::Look(_) | HirKind::Class(_) => {
            syntax.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use regex_syntax::parse;

    use super::*;
    use aeterna_query::regex::compile_syntax;

    #[test]
    fn matches_in_ascii_stay_the_same() {
        let text = "a_1 =\t0x2F;\r\nKelvin  k9\x0b(b)\n";
        for source in [r"\w+", r"\s*=\s*\S+", r"(?i)k\d?\b", r"\p{Greek}*\D", r"(\p{Han}|b|k\w)\W"]
        {
            let syntax = parse(source).unwrap();
            let [whole, ascii] =
                [syntax.clone(), for_ascii_texts(&syntax).unwrap()].map(|syntax| {
                    Vec::from_iter(compile_syntax(&syntax, 0..0).unwrap().find_iter(text))
                });
            assert!(!whole.is_empty() && whole == ascii, "{source}");
        }
    }

    #[test]
    fn small_and_very_large_patterns_are_left_alone() {
        for source in ["(?i)kelvin", "[^)]*", r"\w{20}", r"(\s{40}){40}"] {
            assert!(for_ascii_texts(&parse(source).unwrap()).is_none(), "{source}");
        }
        assert!(compile_syntax(&parse(r"\w{12}").unwrap(), 0..0).unwrap().memory_usage() < 2 << 20);
    }
}
