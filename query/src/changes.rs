//! Changes a query at the positions that the parser found, so that the rest stays as it was typed.

use std::ops::Range;

use super::error::AlertCode;
use super::lex::{Name, PatternType, Term, Token};
use super::parse::parse_once;
use super::predicates::Predicate;
use super::qualifiers::Qualifier;
use super::query::Query;
use super::repository_names::{MAX_LIST_BYTES, RepositoryNames};
use super::restate::with_whole_words;
use super::sets::{GLOBAL_SET, restricted_to, with_groups};
use super::simplify::simplify;
use super::structure::terms;
use super::terms::negated;
use super::tokens::TokenKind;

/// The replacement of one part of a text.
#[derive(Clone)]
pub(super) struct Change {
    start: usize,
    removed: String,
    /// The end of the replacement in the changed text.
    end: usize,
}

impl Change {
    /// Maps a range of the changed text to the text before.
    fn position_before(&self, position: Range<usize>) -> Range<usize> {
        let behind = |at: usize| self.start + self.removed.len() + at.saturating_sub(self.end);
        let start = match position.start {
            at if at < self.end => at.min(self.start),
            at => behind(at),
        };
        let end = if position.end <= self.start { position.end } else { behind(position.end) };
        start..end.max(start)
    }

    /// Takes the change out of a rewrite of `text`, if the rewrite has it at the same distance from one end.
    fn rewrite_before(&self, text: &str, rewrite: &str) -> Option<String> {
        let (before, after) = (text.get(..self.start)?, text.get(self.end..)?);
        let parts = match rewrite.strip_prefix(text.get(..self.end)?) {
            Some(rest) => [before, self.removed.as_str(), rest],
            None => [rewrite.strip_suffix(text.get(self.start..)?)?, self.removed.as_str(), after],
        };
        Some(parts.concat())
    }
}

impl Query {
    /// Returns the query without spaces around it. A text that lacks the structure of a query becomes a quoted phrase,
    /// so that terms can be added.
    #[must_use]
    pub fn grouped(&self) -> Self {
        let quoted = self.rewrite_for(AlertCode::LiteralQuery);
        self.changed(quoted.as_deref().unwrap_or(self.text().trim()))
    }

    /// Appends a printed filter. If it would then apply to one side of an `OR` only, the alternatives are grouped.
    #[must_use]
    pub fn with_filter(&self, filter: &str) -> Self {
        let grouped = self.grouped();
        let appended = grouped.appended(filter);
        let is_or = grouped
            .is_or(|| grouped.appended("repo:a").rewrite_for(AlertCode::UngroupedOr).is_some());
        match is_or.then(|| appended.rewrite_for(AlertCode::UngroupedOr)).flatten() {
            Some(text) => grouped.changed(text.trim()),
            None => appended,
        }
    }

    /// Appends the negation of a printed filter, like [`Self::with_filter`].
    #[must_use]
    pub fn excluding(&self, filter: &str) -> Self {
        self.with_filter(&negated(filter))
    }

    /// Puts a printed filter before the query, so that it applies to all alternatives.
    #[must_use]
    pub fn restricted_to(&self, filter: &str) -> Self {
        self.changed(&restricted_to(&self.without_idle_or(), filter, &self.parse_options()))
    }

    /// Removes each `OR` beside an option, as in `x OR count:5`. It has no effect, and would lack an operand once the
    /// options are moved to the end.
    fn without_idle_or(&self) -> String {
        const OR: &str = " OR ";
        let options = self.parse_options();
        let tree = |text: &str| parse_once(text, &options).ok().map(|tree| simplify(tree.root));
        let mut text = self.text().to_owned();
        for token in self.parsed_tokens().iter().rev() {
            let Token::Or(or) = token else { continue };
            let (before, rest) =
                text.split_at_checked(or.start.saturating_sub(1)).unwrap_or_default();
            let Some(after) = rest.strip_prefix(OR) else { continue };
            let words = [before.split_whitespace().next_back(), after.split_whitespace().next()];
            let may_be_option = words.into_iter().flatten().any(|word| word.contains(':'));
            let shorter = format!("{before} {after}");
            if may_be_option && tree(&shorter) == tree(&text) {
                text = shorter;
            }
        }
        text
    }

    /// Puts a printed term, group or word at a position that this query has reported for one of its parts.
    #[must_use]
    pub fn with_term(&self, position: Range<usize>, term: &str) -> Self {
        self.replaced(vec![(position, term)])
    }

    /// Negates the first group in parentheses. Returns `None` if the query has none.
    pub fn with_first_group_negated(&self) -> Option<Self> {
        let open = self.tokens().into_iter().find(|token| token.kind == TokenKind::Open)?;
        Some(self.with_term(open.position, &negated(open.text)))
    }

    /// Replaces the value of the option that applies, or appends the option.
    #[must_use]
    pub fn with_option(&self, qualifier: Qualifier, value: &str) -> Self {
        self.with_value(qualifier, value).unwrap_or_else(|| self.appended(&qualifier.with(value)))
    }

    /// Removes every term with an option such as `count:`.
    #[must_use]
    pub fn without_option(&self, qualifier: Qualifier) -> Self {
        let tokens = self.tokens().into_iter().filter(|token| token.qualifier == Some(qualifier));
        self.replaced(tokens.map(|token| (token.position, "")).collect())
    }

    /// Replaces the value of `type:`, or puts `type:` before the query.
    #[must_use]
    pub fn with_type(&self, value: &str) -> Self {
        let prepended = || self.prepended(&Qualifier::Type.with(value));
        self.with_value(Qualifier::Type, value).unwrap_or_else(prepended)
    }

    /// Puts `patterntype:` before the query, where it overrules any other.
    #[must_use]
    pub fn with_pattern_type(&self, pattern_type: PatternType) -> Self {
        self.prepended(&Qualifier::PatternType.with(pattern_type.as_str()))
    }

    /// Returns the same words as a question.
    #[must_use]
    pub fn as_question(&self) -> Self {
        self.with_pattern_type(PatternType::Question)
    }

    /// Restricts all words to whole words, as `grep -w` does.
    #[must_use]
    pub fn with_whole_words(&self) -> Self {
        self.changed(&with_whole_words(self.text(), &self.parse_options()))
    }

    /// Replaces each of [`Self::named_sets`] by the printed filter at the same index.
    #[must_use]
    pub fn with_sets(&self, filters: &[String]) -> Self {
        let grouped = self.changed(&with_groups(self.text(), &self.parse_options()));
        let places = grouped.named_sets().into_iter().map(|(_, place)| place);
        grouped.replaced(places.zip(filters.iter().map(String::as_str)).collect())
    }

    /// Returns the rest of a query that starts with `set:global` and has no other set, unless that is an operand.
    pub fn without_global_set(&self) -> Option<Self> {
        let start = format!("{} ", Qualifier::Set.with(GLOBAL_SET));
        let next = self.text().strip_prefix(&start)?.split_whitespace().next();
        let is_free = self.named_sets().len() == 1 && !matches!(next, Some("AND" | "OR"));
        is_free.then(|| self.replaced(vec![(0..start.len(), "")]))
    }

    /// Replaces a predicate, wherever it occurs, by the repositories that satisfy it.
    #[must_use]
    pub fn with_repositories(&self, predicate: &Predicate, names: &RepositoryNames) -> Self {
        let filter = names.filter();
        let all = terms(self.parsed_tokens());
        let all = all.filter(|term| Predicate::read(term).as_ref() == Some(predicate));
        // This many copies make the query too long anyway.
        let most = (MAX_LIST_BYTES + self.parse_options().max_length) / filter.len() + 1;
        self.replaced(all.take(most).map(|term| (term.position.clone(), filter.as_str())).collect())
    }

    /// Maps a range of [`Self::text`] to the text as it was typed. A range within a replacement becomes what was
    /// replaced.
    pub fn typed_position(&self, position: Range<usize>) -> Range<usize> {
        self.changes()
            .iter()
            .rev()
            .fold(position, |position, change| change.position_before(position))
    }

    /// Takes the changes out of a suggested rewrite of [`Self::text`]. Returns `None` if the rewrite touches them.
    pub fn typed_rewrite(&self, rewrite: &str) -> Option<String> {
        let (mut text, mut rewrite) = (self.text().to_owned(), rewrite.to_owned());
        for change in self.changes().iter().rev() {
            rewrite = change.rewrite_before(&text, &rewrite)?;
            text.replace_range(change.start..change.end, &change.removed);
        }
        Some(rewrite)
    }

    fn rewrite_for(&self, code: AlertCode) -> Option<String> {
        self.tree().ok()?.alerts.iter().find(|alert| alert.code == code)?.rewrite.clone()
    }

    /// Returns the terms with a qualifier outside of parentheses.
    fn outer_terms(&self, qualifier: Qualifier) -> Vec<&Term> {
        let (mut found, mut depth) = (Vec::new(), 0_usize);
        for token in self.parsed_tokens() {
            match token {
                Token::Open(_) => depth += 1,
                Token::Close(_) => depth = depth.saturating_sub(1),
                Token::Term(term) if depth == 0 && term.name == Name::Known(qualifier) => {
                    found.push(term);
                }
                _ => {}
            }
        }
        found
    }

    /// Returns `None` if the query lacks the option.
    fn with_value(&self, qualifier: Qualifier, value: &str) -> Option<Self> {
        let all = self.outer_terms(qualifier);
        let applying = if qualifier == Qualifier::PatternType { all.first() } else { all.last() };
        let place = applying?.position.clone();
        let (name, _) = self.text().get(place.clone())?.split_once(':')?;
        Some(self.replaced(vec![(place, super::qualifiers::term(name, value).as_str())]))
    }

    fn prepended(&self, term: &str) -> Self {
        self.replaced(vec![(0..0, format!("{term} ").as_str())])
    }

    fn appended(&self, term: &str) -> Self {
        self.changed(format!("{} {term}", self.text().trim()).trim())
    }

    /// Replaces ranges of the text, which are in order and do not overlap.
    fn replaced(&self, parts: Vec<(Range<usize>, &str)>) -> Self {
        let (mut text, mut changes) = (self.text().to_owned(), Vec::new());
        for (place, instead) in parts.into_iter().rev() {
            let Some(removed) = text.get(place.clone()).map(str::to_owned) else { continue };
            changes.push(Change { start: place.start, removed, end: place.start + instead.len() });
            text.replace_range(place, instead);
        }
        self.after(text, changes)
    }

    /// Returns the query with another text. What lies between the common start and the common end is one change.
    pub(super) fn changed(&self, new: &str) -> Self {
        let old = self.text();
        if new == old {
            return self.clone();
        }
        let length = |(a, b): (char, char)| (a == b).then_some(a.len_utf8());
        let start: usize = match new.ends_with(old) {
            true => 0,
            false => old.chars().zip(new.chars()).map_while(length).sum(),
        };
        let ends = old[start..].chars().rev().zip(new[start..].chars().rev());
        let kept: usize = ends.map_while(length).sum();
        self.replaced(vec![(start..old.len() - kept, &new[start..new.len() - kept])])
    }
}
