//! The text of the search box, and the options inside it.

use aeterna_index::search::new_query;
use aeterna_query::{PatternType, Qualifier, Query, TypingPatterns};
use serde::Deserialize;
use serde_json::{Value, json};

/// Stands for a line break, which an `input` element cannot hold. The no-break space tells it from a typed arrow.
/// `app.js` has the same constant.
const LINE_BREAK: &str = "↵\u{a0}";

/// Returns a query as the box shows it.
pub(crate) fn shown(query: &str) -> String {
    query.replace('\r', "").replace('\n', LINE_BREAK)
}

/// Returns the query that the text of the box stands for.
pub(crate) fn read(text: &str) -> String {
    text.replace(LINE_BREAK, "\n")
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Toggle {
    Case,
    Word,
    Regex,
}

impl Toggle {
    pub(crate) const ALL: [Self; 3] = [Self::Case, Self::Word, Self::Regex];

    fn term(self) -> (Qualifier, &'static str) {
        match self {
            Self::Case => (Qualifier::Case, "yes"),
            Self::Word => (Qualifier::PatternType, PatternType::Word.as_str()),
            Self::Regex => (Qualifier::PatternType, PatternType::Regexp.as_str()),
        }
    }

    fn off(self, query: &Query) -> Option<Query> {
        let (qualifier, value) = self.term();
        query.without(qualifier, value)
    }

    pub(crate) fn is_on(self, query: &str) -> bool {
        self.off(&new_query(query)).is_some()
    }

    pub(crate) fn toggled(self, query: &Query) -> Query {
        let (qualifier, value) = self.term();
        self.off(query).unwrap_or_else(|| match self {
            Self::Case if !query.has(qualifier) => query.with_filter(&qualifier.with(value)),
            // This never quotes the text, which would then not be read as a regular expression.
            Self::Case | Self::Word | Self::Regex => query.with_option(qualifier, value),
        })
    }
}

/// Returns the regular expressions with which `box.js` colours and completes the text, and sets its buttons.
pub(crate) fn patterns() -> Value {
    let patterns = TypingPatterns::default();
    let setting = |toggle: Toggle| {
        let (qualifier, value) = toggle.term();
        TypingPatterns::setting(qualifier, value)
    };
    json!({
        "qualifier": patterns.qualifier,
        "quoted": patterns.quoted,
        "regex": patterns.regex,
        "operator": patterns.operator,
        "completable": patterns.completable,
        "qualified": patterns.qualified,
        "lacksValue": patterns.lacks_value,
        "toggles": {"case": setting(Toggle::Case), "word": setting(Toggle::Word), "regex": setting(Toggle::Regex)},
    })
}

/// Returns whether the box has nothing but its options.
pub(crate) fn is_blank(query: &Query) -> bool {
    let without = |query: Query, toggle: Toggle| toggle.off(&query).unwrap_or(query);
    Toggle::ALL.into_iter().fold(query.clone(), without).text().trim().is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_toggled() {
        for (toggle, before, after) in [
            (Toggle::Case, "", "case:yes"),
            (Toggle::Case, "a case:yes", "a"),
            (Toggle::Case, "a case:no b", "a case:yes b"),
            (Toggle::Case, r#""use case:yes""#, r#""use case:yes" case:yes"#),
            (Toggle::Word, "a OR b", "a OR b patterntype:word"),
            (Toggle::Word, "a patterntype:regexp", "a patterntype:word"),
            (Toggle::Word, "a patterntype:word", "a"),
            (Toggle::Regex, "a.*b", "a.*b patterntype:regexp"),
            (Toggle::Regex, "patterntype:regexp a", "a"),
        ] {
            assert_eq!(toggle.toggled(&new_query(before)).text(), after);
            assert_ne!(toggle.is_on(before), toggle.is_on(after), "{before}");
        }
        assert!(is_blank(&new_query("case:yes patterntype:regexp ")));
        assert!(!is_blank(&new_query("case:yes a")));
    }

    #[test]
    fn line_breaks_survive_the_box() {
        assert!(!shown("a\r\n b").contains(['\r', '\n']));
        assert_eq!(read(&shown("a ↵ b\r\n  c")), "a ↵ b\n  c");
    }
}
