//! Decides whether the definitions that a pattern matches can be found in the sorted table of folded names.

use regex_syntax::hir::{Class, Hir, HirKind, Look};

use super::fours::beginnings;

/// The table lacks names of more than 256 bytes, and folding can make a name half as long again.
const MAX_MATCH_BYTES: usize = 170;

/// Returns folded prefixes: every name that the pattern matches starts with one of them. The pattern also matches such a
/// name's folded form if that is ASCII. Returns `None` if this is not certain, if a prefix is empty, or if the pattern
/// can match a part of a name.
pub(crate) fn name_prefixes(syntax: &Hir) -> Option<Vec<Vec<u8>>> {
    let properties = syntax.properties();
    let suits = is_anchored(syntax)
        && !properties.look_set().contains_word()
        && properties.maximum_len().is_some_and(|length| length <= MAX_MATCH_BYTES)
        && survives_folding(syntax);
    let is_selective = |all: &Vec<Vec<u8>>| all.iter().all(|prefix| !prefix.is_empty());
    suits.then(|| beginnings(syntax)).filter(is_selective)
}

/// Returns whether a pattern begins with `^` and ends with `$`.
pub(crate) fn is_anchored(syntax: &Hir) -> bool {
    let properties = syntax.properties();
    properties.look_set_prefix().contains(Look::StartCRLF)
        && properties.look_set_suffix().contains(Look::EndCRLF)
}

/// Returns whether each part that accepts a form of an ASCII letter also accepts that letter in lower case.
fn survives_folding(syntax: &Hir) -> bool {
    match syntax.kind() {
        HirKind::Literal(literal) => {
            literal.0.is_ascii() && !literal.0.iter().any(u8::is_ascii_uppercase)
        }
        HirKind::Class(Class::Bytes(_)) => false,
        HirKind::Class(Class::Unicode(class)) => {
            let has =
                |c: char| class.iter().any(|range| (range.start()..=range.end()).contains(&c));
            let forms = ('A'..='Z').zip('a'..='z').chain([('\u{212a}', 'k'), ('\u{17f}', 's')]);
            forms.filter(|(form, _)| has(*form)).all(|(_, lower)| has(lower))
        }
        kind => kind.subs().iter().all(survives_folding),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn prefixes(source: &str) -> Option<Vec<String>> {
        let mut parser = regex_syntax::ParserBuilder::new().utf8(false).build();
        let syntax = parser.parse(&format!("(?imR){source}")).unwrap();
        let text = |prefix: Vec<u8>| String::from_utf8(prefix).unwrap();
        name_prefixes(&syntax).map(|all| all.into_iter().map(text).collect())
    }

    #[test]
    fn patterns_for_whole_names_have_folded_prefixes() {
        assert_eq!(prefixes("^Task.{1,3}e$").unwrap(), ["task"]);
        assert_eq!(prefixes("^t.ke$").unwrap(), ["t"]);
        assert_eq!(prefixes("^_?_?get.$").unwrap(), ["__get", "_get", "get"]);
        assert_eq!(prefixes("^mut[_-]?l.$").unwrap(), ["mut-l", "mut_l", "mutl"]);
        assert_eq!(prefixes("^stra[ßé]e$").unwrap(), ["stra"]);
    }

    #[test]
    fn other_patterns_have_none() {
        for source in [
            "task.e$",
            "^task.e",
            "^_?.ake$",
            "^task.*e$",
            "^task.{50}$",
            "^task.$|other",
            "^task(?-i:E).$",
            "^task(?-i:[A-Z])$",
            r"^task(?-i:[a\x{212a}])$",
            "^task(?-u:.)$",
            r"^task.(?-u:\b).$",
        ] {
            assert_eq!(prefixes(source), None, "{source}");
        }
    }
}
