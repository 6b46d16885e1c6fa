//! Prints terms and groups of terms, so that no other crate spells the syntax of a query.

use crate::interpreter::interpret::quoted;
use crate::syntax::qualifiers::Qualifier;

const HAS_OWNER: &str = "has.owner(";

impl Qualifier {
    /// Prints a term with its value in quotes, even if it needs none.
    pub fn quoting(self, value: &str) -> String {
        format!("{}:{}", self.name(), quoted(value))
    }

    /// Prints a term whose value has a syntax that quotes would turn into text, such as a glob. The value must be one
    /// word.
    pub fn unquoted(self, value: &str) -> String {
        format!("{}:{value}", self.name())
    }

    /// Prints the filter for the files of an owner, as `CODEOWNERS` names them. An empty name stands for any owner.
    pub fn owned_by(owner: &str) -> String {
        Self::File.unquoted(&format!("{HAS_OWNER}{owner})"))
    }

    /// Returns the owner in a value of `file:`, or `None` if the value is a path.
    pub fn owner_in(value: &str) -> Option<&str> {
        Some(value.strip_prefix(HAS_OWNER)?.strip_suffix(')')?.trim())
    }

    /// Prints the option with which each result lists its values of one kind: `owner`, `rev`, a group's number or
    /// `$NAME`.
    pub fn listing_values(kind: &str) -> String {
        Self::Select.unquoted(&format!("value.{kind}"))
    }

    /// Prints the option that keeps only the matches with one value of a kind.
    pub fn having_value(kind: &str, value: &str) -> String {
        Self::Select.quoting(&format!("value.{kind}={value}"))
    }
}

/// Prints a group that matches if any of the printed terms does. There must be at least one.
pub fn any_of(terms: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    format!("({})", joined(terms, " OR "))
}

/// Prints terms that must all match, without parentheses. Empty terms are left out.
pub fn all_of(terms: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    joined(terms, " ")
}

/// Prints the negation of one term or group.
pub fn negated(term: &str) -> String {
    format!("-{term}")
}

fn joined(terms: impl IntoIterator<Item = impl AsRef<str>>, separator: &str) -> String {
    let mut text = String::new();
    for term in terms.into_iter().filter(|term| !term.as_ref().is_empty()) {
        if !text.is_empty() {
            text.push_str(separator);
        }
        text.push_str(term.as_ref());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Query;
    use crate::options::RustAndGo;

    #[test]
    fn printed_terms_are_a_valid_query() {
        let paths = any_of([Qualifier::Path.unquoted("*.rs"), Qualifier::Path.quoting("a")]);
        let unowned = negated(&Qualifier::owned_by(""));
        let text = all_of([paths, String::new(), unowned, Qualifier::listing_values("owner")]);
        assert_eq!(text, r#"(path:*.rs OR path:"a") -file:has.owner() select:value.owner"#);
        assert!(Query::new(text, &RustAndGo).tree().is_ok_and(|tree| !tree.is_literal()));
        assert_eq!(Qualifier::having_value("1", "a b"), r#"select:"value.1=a b""#);
        assert_eq!(["has.owner( @a)", "a.rs"].map(Qualifier::owner_in), [Some("@a"), None]);
    }
}
