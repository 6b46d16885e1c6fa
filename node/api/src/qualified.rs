//! Qualified names, such as `Context.invoke`. A definition seldom has that text, so it is added as a related result.

use std::ops::Range;

use aeterna_index::symbols::package::components;
use aeterna_query::{Qualifier, Query};

use crate::search::{SearchAnswer, SearchResult};

/// Code of the alert which says that the related results are definitions.
pub const RELATED_DEFINITION: &str = "related-definition";
const MAX_BYTES: usize = 512;
/// First parts that say nothing about the place of a definition.
const RELATIVE: [&str; 7] = ["self", "Self", "this", "super", "crate", "static", "parent"];

/// A query that consists of one qualified name, apart from filters.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct QualifiedName {
    /// The packages and types around the name, outermost first. There is at least one.
    pub outer: Vec<String>,
    pub name: String,
    /// The parts of a name that has only dots between them, as the path of a key in a configuration file has.
    #[doc(hidden)]
    pub keys: Vec<String>,
    /// Byte range of the whole name in the query.
    pub position: Range<usize>,
}

impl QualifiedName {
    pub fn in_query(query: &Query) -> Option<Self> {
        let text = query.text();
        if text.len() > MAX_BYTES || query.has(Qualifier::Type) || query.has(Qualifier::Select) {
            return None;
        }
        // `(*Pool).Get` and `Map.put(K, V)` are malformed as queries.
        if query.is_literal() {
            return Self::read(text.trim(), 0..text.len());
        }
        let word = query.only_word().filter(|word| !word.is_symbol)?;
        Self::read(&word.text, word.term)
    }

    fn read(text: &str, position: Range<usize>) -> Option<Self> {
        let text = text.trim_matches(['`', '@', ';']);
        // The templates of Helm name a key after `.Values`.
        let dotted = text.trim_start_matches(['$', '.']);
        let dotted = dotted.strip_prefix("Values.").unwrap_or(dotted);
        let mut keys = Vec::from_iter(dotted.split('.').map(str::to_owned));
        if !keys.iter().all(|key| is_name(&key.replace('-', "_"))) {
            keys.clear();
        }
        let called = text.strip_suffix(')').and_then(|call| call.rsplit_once('('));
        let text = called.map_or(text, |(name, _)| name);
        // The `!` of a macro in Rust is no part of its name, unlike that of a method in Ruby.
        let text = if text.contains(['.', '#']) { text } else { text.trim_end_matches('!') };
        let mut outer = components(text);
        let name = outer.pop()?;
        let before = &text[..text.rfind(&name)?];
        let is_qualified =
            [".", "::", "#", "->", "\\", "$"].iter().any(|end| before.ends_with(end));
        outer.retain(|part| !RELATIVE.contains(&part.as_str()) && part != "prototype");
        let is_valid = (keys.len() > 1
            || is_name(name.trim_start_matches('~').trim_end_matches(['?', '!', '='])))
            && !outer.is_empty()
            && outer.iter().all(|part| is_name(&part.replace('-', "_")));
        (is_qualified && is_valid).then_some(Self { outer, name, keys, position })
    }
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
    use aeterna_index::search::new_query;

    use super::*;

    #[test]
    fn names_are_read_in_all_usual_spellings() {
        let read = |text: &str| {
            let found = QualifiedName::in_query(&new_query(text))?;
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
        assert_eq!(read("A::B#c?").as_deref(), Some("A.B c?"));
        for text in [
            "b",
            "b()",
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
}
