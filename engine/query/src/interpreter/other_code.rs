//! Reads `pr:` and `submodules:`, which select code that is not on a repository's own branches.
//!
//! Both names also occur in code, so they are qualifiers only before a valid value.

use super::about::About;
use super::history::{Field, HistoryKind};
use super::interpret::{Interpreter, quoted};
use super::structure::{ValueOf, ValueTerm, terms};
use crate::error::{ErrorCode, QueryError};
use crate::query::Query;
use crate::syntax::lex::{Name, PatternType, Term, Token};
use crate::syntax::qualifiers::Qualifier;
use crate::tree::{Filter, Node};

/// Returns the qualifier of `name:value`, if it is one of these two. Closing parentheses may follow the value.
pub(crate) fn qualifier(name: &str, value: &str) -> Option<Qualifier> {
    let value = value.trim_end_matches(')');
    let is = |word: &str| value.eq_ignore_ascii_case(word);
    if name.eq_ignore_ascii_case("pr") {
        // Comments and commit messages often have `PR:123`.
        let is_numbered = name == "pr" && number(value).is_some();
        return (is("open") || is_numbered).then_some(Qualifier::PullRequest);
    }
    (name.eq_ignore_ascii_case("submodules") && (is("yes") || is("no")))
        .then_some(Qualifier::Submodules)
}

/// Reads the number of a pull request, as in `12` or `#12`.
pub(crate) fn number(value: &str) -> Option<u64> {
    let digits = value.strip_prefix('#').unwrap_or(value);
    if digits.starts_with(['+', '0']) {
        return None;
    }
    digits.parse().ok()
}

/// Returns whether a word looks like a term with `pr:`. The word may still be in quotes.
pub(crate) fn may_have_pull_request(input: &str) -> bool {
    let mut words = input.split_whitespace().filter_map(|word| word.split_once(':'));
    words.any(|(name, value)| {
        qualifier(name.trim_start_matches(['-', '(']), value) == Some(Qualifier::PullRequest)
    })
}

pub(crate) fn pull_request_term(tokens: &[Token]) -> Option<&Term> {
    terms(tokens).find(|term| term.name == Name::Known(Qualifier::PullRequest))
}

/// Returns the `submodules:` that applies, with its value.
pub(crate) fn submodules_term(tokens: &[Token]) -> Option<(&Term, bool)> {
    let term =
        terms(tokens).filter(|term| term.name == Name::Known(Qualifier::Submodules)).last()?;
    Some((term, term.value.text.eq_ignore_ascii_case("yes")))
}

impl Query {
    /// Returns whether the query has `pr:`. It then searches only the files that open pull requests change.
    pub fn searches_pull_requests(&self) -> bool {
        self.has(Qualifier::PullRequest)
    }

    /// Returns the value of `submodules:`, if the query has one.
    pub fn submodules(&self) -> Option<bool> {
        let tokens = self.has(Qualifier::Submodules).then(|| self.parsed_tokens())?;
        submodules_term(tokens).map(|(_, is_included)| is_included)
    }
}

impl Interpreter<'_> {
    /// Returns an error if `submodules:yes` is in a query that does not search the files of a revision.
    pub(crate) fn check_submodules(&self) -> Result<(), QueryError> {
        let Some((term, true)) = submodules_term(self.tokens) else { return Ok(()) };
        let searched = match self.mode.about {
            _ if self.mode.pull_requests => "pull requests",
            _ if self.mode.history.is_some() => "the history",
            About::Tickets(kind) => kind.names().1,
            About::Code | About::Any => return Ok(()),
        };
        Err(self.refusal(term, &format!("does not apply to {searched}")))
    }

    /// Returns an error for the first term that cannot be combined with `pr:`.
    pub(crate) fn check_pull_requests(&self, root: &Node) -> Result<(), QueryError> {
        let Some(first) = pull_request_term(self.tokens) else { return Ok(()) };
        let written = &self.input[first.position.clone()];
        let refused = |reason: &str| {
            let message = format!(
                "`{written}` {reason}; to search for the text, write `{}`",
                quoted(written)
            );
            Err(QueryError::new(ErrorCode::NotSupportedHere, first.position.clone(), message))
        };
        if self.mode.about != About::Code || self.mode.history == Some(HistoryKind::Commit) {
            let kind = self.mode.history.map_or(self.mode.about.as_str(), HistoryKind::as_str);
            return refused(&format!(
                "selects the files that pull requests change, and does not apply to `type:{kind}`"
            ));
        }
        if self.mode.pattern_type == PatternType::Question {
            return refused("needs an exact search, and does not apply to a question");
        }
        if !selects_pull_requests(root, true) {
            return refused("is negated, but only a query with `pr:open` searches pull requests");
        }
        let is_revision = |term: &Term| {
            self.filters
                .iter()
                .any(|(filter, at)| *at == term.position && filter.revision().is_some())
                || matches!(
                    ValueTerm::read(term),
                    Some(Ok(ValueTerm { of: ValueOf::Revision, .. }))
                )
        };
        for term in terms(self.tokens) {
            let reason = match term.name {
                Name::Known(
                    Qualifier::Updated
                    | Qualifier::Before
                    | Qualifier::After
                    | Qualifier::Field(Field::Message | Field::Committer),
                ) => "the commits of a pull request are not indexed",
                _ if is_revision(term) => "a pull request is searched at its latest commit",
                _ if self.kind_qualifiers.of_tickets.contains(&term.position) => {
                    "it needs `type:pr`, which searches descriptions and comments"
                }
                _ => continue,
            };
            return Err(self.refusal(term, &format!("does not apply to `{written}`: {reason}")));
        }
        Ok(())
    }

    fn refusal(&self, term: &Term, reason: &str) -> QueryError {
        let written = &self.input[term.position.clone()];
        // `repo:a/b@main` loses only its revision.
        let kept = match written.rsplit_once('@') {
            Some((name, _)) if term.name == Name::Known(Qualifier::Repository) => name,
            _ => "",
        };
        self.fault(ErrorCode::NotSupportedHere, term, reason)
            .with_rewrite(self.replaced(&term.position, kept))
    }
}

fn selects_pull_requests(node: &Node, is_positive: bool) -> bool {
    match node {
        Node::And(children) | Node::Or(children) => {
            children.iter().any(|child| selects_pull_requests(child, is_positive))
        }
        Node::Not(child) => selects_pull_requests(child, !is_positive),
        Node::Filter(Filter::PullRequest(_)) => is_positive,
        Node::All | Node::Nothing | Node::Pattern(_) | Node::Filter(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::RustAndGo;

    fn query(text: &str) -> Query {
        Query::new(text, &RustAndGo)
    }

    #[test]
    fn other_values_are_text() {
        for text in [
            "pr:foo",
            "pr:12a",
            "pr:+1",
            "pr:0",
            "expr:12",
            "\"a pr:open b\"",
            "pr:x added:y",
            "submodules:true",
            "submodules: recursive",
            "submodules: yes",
            "pr: none",
            "pr: 12",
            "fixed in PR:123",
        ] {
            let query = query(text);
            assert_eq!(query.mode(), crate::Mode::default(), "{text}");
            assert!(!query.tree().unwrap().root.any_filter(&|_| true), "{text}");
        }
    }

    #[test]
    fn changed_lines_need_no_type() {
        for (text, history) in [
            ("pr:open x", None),
            ("(pr:1 OR pr:#2) author:@ann", None),
            ("patterntype:phrase a b pr:7", None),
            ("added:x pr:open -pr:3", Some(HistoryKind::Diff)),
            ("(pr:7) removed:\"a b\"", Some(HistoryKind::Diff)),
        ] {
            let query = query(text);
            assert_eq!(query.tree().unwrap().mode, query.mode(), "{text}");
            assert_eq!(
                (query.searches_pull_requests(), query.history_kind()),
                (true, history),
                "{text}"
            );
        }
        assert_eq!(query("pr:open f(").grouped().text(), "\"f(\" pr:open");
    }

    #[test]
    fn submodules_is_an_option() {
        let either = query("a OR b submodules:no submodules:YES").with_filter("lang:go");
        assert_eq!(either.tree().unwrap().mode.submodules, Some(true));
        assert_eq!(either.with_option(Qualifier::Submodules, "no").submodules(), Some(false));
        assert_eq!(either.without_option(Qualifier::Submodules).submodules(), None);
    }

    #[test]
    fn senseless_combinations_are_refused() {
        for (text, term) in [
            ("pr:open x rev:main", "rev:main"),
            ("pr:open x repo:a/b@main", "repo:a/b@main"),
            ("pr:open x after:2026", "after:2026"),
            ("pr:open message:x", "message:x"),
            ("pr:open label:bug", "label:bug"),
            ("pr:open added:x sym:y", "sym:y"),
            ("pr:7 type:issue", "pr:7"),
            ("pr:7 type:any", "pr:7"),
            ("pr:7 type:commit", "pr:7"),
            ("pr:7 patterntype:question why", "pr:7"),
            ("x -pr:7", "pr:7"),
            ("pr:7 submodules:yes", "submodules:yes"),
            ("type:diff submodules:yes", "submodules:yes"),
            ("type:wiki submodules:yes", "submodules:yes"),
            ("x -submodules:yes", "submodules:yes"),
        ] {
            assert_eq!(&text[query(text).tree().unwrap_err().position], term, "{text}");
        }
    }
}
