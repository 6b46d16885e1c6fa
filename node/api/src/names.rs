//! Reads a name as people write it, such as `Context.invoke` or `settle()`.

use std::ops::Range;

use aeterna_index::search::new_query;
use aeterna_query::tree::{Matcher, Node, Pattern, Scope};
use aeterna_query::{Qualifier, Query, simplify};
use aeterna_syntax::package::components;

use crate::search::{SearchAnswer, SearchResult};

/// Code of the alert which says that the related results are definitions.
pub const RELATED_DEFINITION: &str = "related-definition";
const MAX_BYTES: usize = 512;
/// First parts that say nothing about the place of a definition.
const RELATIVE: [&str; 7] = ["self", "Self", "this", "super", "crate", "static", "parent"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    /// The packages and types around the name, outermost first.
    pub outer: Vec<String>,
    pub name: String,
    /// The parts of a name that has only dots between them, as the path of a key in a configuration file has.
    pub keys: Vec<String>,
    /// The whole text without arguments. Some definitions have a separator in their own name, as `Acme.Net` has.
    pub(crate) whole: String,
}

impl Name {
    pub fn read(typed: &str) -> Self {
        let whole = without_arguments(typed);
        Self::qualified(typed).or_else(|| Self::unusual(whole)).unwrap_or_else(|| Self::bare(whole))
    }

    pub fn bare(name: &str) -> Self {
        Self { outer: Vec::new(), name: name.to_owned(), keys: Vec::new(), whole: name.to_owned() }
    }

    /// Returns the name and its byte range if a query is one qualified name or a call such as `settle()`, apart from filters.
    pub fn in_query(query: &Query) -> Option<(Self, Range<usize>)> {
        let text = query.text();
        if text.len() > MAX_BYTES || query.has(Qualifier::Type) || query.has(Qualifier::Select) {
            return None;
        }
        let read = |text: &str| {
            let called = text.strip_suffix("()").filter(|name| is_name(name));
            Self::qualified(text).or(called.map(Self::bare))
        };
        // `(*Pool).Get` and `Map.put(K, V)` are malformed as queries.
        if query.is_literal() {
            return Some((read(text)?, 0..text.len()));
        }
        let word = query.only_word().filter(|word| !word.is_symbol)?;
        Some((read(&word.text)?, word.term))
    }

    fn qualified(typed: &str) -> Option<Self> {
        // The templates of Helm name a key after `.Values`.
        let dotted = typed.trim().trim_matches(['`', '@', ';']).trim_start_matches(['$', '.']);
        let dotted = dotted.strip_prefix("Values.").unwrap_or(dotted);
        let mut keys = Vec::from_iter(dotted.split('.').map(str::to_owned));
        if !keys.iter().all(|key| is_name(&key.replace('-', "_"))) {
            keys.clear();
        }
        let whole = without_arguments(typed);
        // The `!` of a macro in Rust is no part of its name, unlike that of a method in Ruby.
        let text = if whole.contains(['.', '#']) { whole } else { whole.trim_end_matches('!') };
        let mut outer = components(text.trim_matches('@'));
        let name = outer.pop()?;
        // `components` drops the end of `operator->`.
        if name == "operator" && !text.ends_with(&name) {
            return None;
        }
        let (before, _) = text.rsplit_once(&name)?;
        // `Outer$Inner` is qualified, but `$` is a letter in `on$click` and `vm.$emit`.
        let is_qualified = [".", "::", "#", "->", "\\"].iter().any(|end| before.ends_with(end))
            || before.ends_with('$') && outer.last()?.starts_with(char::is_uppercase);
        outer.retain(|part| is_place(part));
        let is_valid = (keys.len() > 1
            || is_name(name.trim_start_matches('~').trim_end_matches(['?', '!', '='])))
            && !outer.is_empty()
            && outer.iter().all(|part| is_name(&part.replace('-', "_")));
        (is_qualified && is_valid).then(|| Self { outer, name, keys, whole: whole.to_owned() })
    }

    /// Splits names such as `Ptr::operator->`, `Job.<init>` and `self.total` as `sym:` does.
    fn unusual(whole: &str) -> Option<Self> {
        let is_plain = whole.chars().all(|c| c.is_alphanumeric() || "_$:.#~\\<>-".contains(c));
        let query = is_plain.then(|| new_query(Qualifier::Symbol.unquoted(whole)))?;
        let root = simplify(query.tree().ok()?.root.clone());
        let Node::Pattern(Pattern {
            scope: Scope::Symbol { container },
            matcher: Matcher::Literal(name),
            ..
        }) = root
        else {
            return None;
        };
        let mut outer = components(&container.unwrap_or_default());
        outer.retain(|part| is_place(part));
        Some(Self { outer, name, ..Self::bare(whole) })
    }
}

fn without_arguments(typed: &str) -> &str {
    let text = typed.trim().trim_matches(['`', ';']);
    let called = text.strip_suffix(')').and_then(|call| call.rsplit_once('('));
    // The parentheses of `operator()` belong to its name.
    let called =
        called.filter(|(name, _)| !name.is_empty() && name.rsplit(':').next() != Some("operator"));
    called.map_or(text, |(name, _)| name)
}

fn is_place(part: &str) -> bool {
    !RELATIVE.contains(&part) && part != "prototype"
}

fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| !c.is_numeric())
        && text.chars().all(|c| c.is_alphanumeric() || c == '_')
}

/// Removes the definitions and their alert from an answer. Other related results stay.
pub fn take_definitions(answer: &mut SearchAnswer) -> Vec<SearchResult> {
    let place = answer.alerts.iter().position(|alert| alert.code == RELATED_DEFINITION);
    let Some(place) = place else { return Vec::new() };
    answer.alerts.remove(place);
    std::mem::take(&mut answer.related)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_in_all_usual_spellings() {
        let read = |text: &str| {
            let (found, _) = Name::in_query(&new_query(text))?;
            Some(format!("{} {}", found.outer.join("."), found.name))
        };
        for text in [
            "A.b",
            "A::b()",
            "A#b",
            "A::b!",
            "$A->b()",
            r"\A\b",
            "A<T>::b",
            "(*A).b",
            "A.b(int, int)",
            "A.prototype.b",
            "lang:go A.b -is:test",
        ] {
            assert_eq!(read(text).as_deref(), Some("A b"), "{text}");
        }
        assert_eq!(read("github.com/a/b-c.D").as_deref(), Some("a.b-c D"));
        assert_eq!(read("b()").as_deref(), Some(" b"));
        assert_eq!(read("A::B#c?").as_deref(), Some("A.B c?"));
        for text in [
            "b",
            "a/b",
            "1.5",
            "A.",
            "self.b",
            "\"A.b\"",
            "A.b c",
            "sym:A.b",
            "-A.b",
            "type:path A.b",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }

    #[test]
    fn every_text_is_a_name_outside_of_queries() {
        for (typed, outer, name) in [
            (" settle(bill) ", "", "settle"),
            ("self.total", "", "total"),
            ("Map<K, V>::get", "Map", "get"),
            ("Outer$Inner", "Outer", "Inner"),
            ("on$click", "", "on$click"),
            ("vm.$emit", "vm", "$emit"),
            ("Ptr::operator->", "Ptr", "operator->"),
            ("operator()", "", "operator()"),
            ("say \"x\"", "", "say \"x\""),
        ] {
            let read = Name::read(typed);
            assert_eq!((&*read.outer.join("."), &*read.name), (outer, name), "{typed}");
        }
    }
}
