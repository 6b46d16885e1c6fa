//! Determines the kind of documents that a query searches, and checks that its qualifiers apply to that kind.

use std::ops::Range;

use super::dates::DateRange;
use super::interpret::{Interpreter, checked};
use super::structure::terms;
use crate::error::{ErrorCode, QueryError};
use crate::interpreter::ticket::{
    LATEST_TICKET_TIME, TicketAttribute as Attribute, TicketFilter, TicketKind,
};
use crate::patterns::names::NameMatch;
use crate::syntax::lex::{Name, Term, Token};
use crate::syntax::qualifiers::Qualifier;
use crate::tree::{Case, Filter, Matcher, Node, Pattern, Scope};

const WIKI: About = About::Tickets(TicketKind::WikiPage);

/// Kind of documents that a query searches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum About {
    /// Files of repositories.
    #[default]
    Code,
    /// Issues, pull requests, wiki pages, users or organisations.
    Tickets(TicketKind),
    /// All kinds, with a separate query for each: see [`of_each_kind`](crate::of_each_kind).
    Any,
}

impl About {
    /// Parses a value of `type:` or `is:`. Returns `None` for all values but `any` and the kinds of tickets.
    pub(crate) fn of_value(value: &str) -> Option<Self> {
        let value = value.to_ascii_lowercase();
        if value == "any" {
            return Some(Self::Any);
        }
        let is_kind = |kind: &TicketKind| value.trim_end_matches('s') == kind.as_str();
        TicketKind::ALL.into_iter().find(is_kind).map(Self::Tickets)
    }

    /// Returns the value of `type:` for this kind.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Code => "file",
            Self::Tickets(kind) => kind.as_str(),
            Self::Any => "any",
        }
    }

    /// Reads a term with `type:` or `is:`, like [`Self::of_value`].
    pub(crate) fn of_term(term: &Term) -> Option<Self> {
        let names_kind = matches!(term.name, Name::Known(Qualifier::Type | Qualifier::Is));
        names_kind.then(|| Self::of_value(&term.value.text))?
    }

    pub(crate) fn asked_by(tokens: &[Token]) -> Self {
        terms(tokens).filter_map(Self::of_term).last().unwrap_or_default()
    }

    /// Returns whether the documents are accounts of a forge.
    pub fn is_of_accounts(self) -> bool {
        matches!(self, Self::Tickets(kind) if kind.is_account())
    }

    /// Returns the internal branch under which the index stores documents of this kind; `None` for code and `Any`.
    pub fn branch(self) -> Option<&'static str> {
        match self {
            Self::Code | Self::Any => None,
            Self::Tickets(kind) => Some(kind.branch()),
        }
    }

    /// Returns the filter that only documents of this kind pass.
    pub(crate) fn filter(self) -> Option<Node> {
        let branch = self.branch()?.to_owned();
        Some(Node::Filter(Filter::Revision(NameMatch::Exact(branch))))
    }
}

/// Positions of qualifiers that may not apply to the kind of documents searched.
#[derive(Default)]
pub(crate) struct KindQualifiers {
    /// Qualifiers that apply only to files.
    pub(crate) of_files: Vec<Range<usize>>,
    /// Qualifiers that apply only to issues, pull requests and wiki pages.
    pub(crate) of_tickets: Vec<Range<usize>>,
    /// The qualifiers in `of_tickets` that do not apply to wiki pages.
    pub(crate) of_issues: Vec<Range<usize>>,
    pub(crate) of_repositories: Vec<Range<usize>>,
}

impl Interpreter<'_> {
    pub(crate) fn scope_of_words(&self) -> Scope {
        match self.mode.about {
            About::Code | About::Any if self.mode.history.is_none() => Scope::Either,
            About::Code | About::Any | About::Tickets(_) => Scope::Content,
        }
    }

    pub(crate) fn attribute(
        &mut self,
        attribute: Attribute,
        value: &str,
        term: &Term,
    ) -> Result<Node, QueryError> {
        if value.is_empty() {
            return Err(self.fault(ErrorCode::InvalidValue, term, "wants a value"));
        }
        let value = Some(value.to_owned());
        let seconds = 0..=LATEST_TICKET_TIME;
        Ok(self.ticket_filter(TicketFilter { attribute, value, seconds }, term))
    }

    pub(crate) fn attribute_in(
        &mut self,
        attribute: Attribute,
        range: DateRange,
        term: &Term,
    ) -> Result<Node, QueryError> {
        let from = range.from.unwrap_or(0).clamp(0, LATEST_TICKET_TIME);
        let last = range.to.map_or(LATEST_TICKET_TIME, |to| to - 1).clamp(0, LATEST_TICKET_TIME);
        if from > last {
            return Ok(Node::Nothing);
        }
        Ok(self.ticket_filter(TicketFilter { attribute, value: None, seconds: from..=last }, term))
    }

    pub(crate) fn mentions(&mut self, name: &str, term: &Term) -> Result<Node, QueryError> {
        self.kind_qualifiers.of_tickets.push(term.position.clone());
        let name = regex_syntax::escape(name.trim_start_matches('@'));
        checked(Pattern {
            matcher: Matcher::Regex(format!(r"@{name}(?:[^\w-]|$)")),
            case: Case::Insensitive,
            scope: Scope::Content,
            position: term.position.clone(),
        })
    }

    fn ticket_filter(&mut self, filter: TicketFilter, term: &Term) -> Node {
        self.kind_qualifiers.of_tickets.push(term.position.clone());
        if !matches!(filter.attribute, Attribute::Author | Attribute::Updated) {
            self.kind_qualifiers.of_issues.push(term.position.clone());
        }
        self.written(Filter::Ticket(filter), &term.position)
    }

    /// Returns an error for the first qualifier that does not apply to the kind of documents searched.
    pub(crate) fn check_kind_qualifiers(&self) -> Result<(), QueryError> {
        let KindQualifiers { of_files, of_tickets, of_issues, of_repositories } =
            &self.kind_qualifiers;
        let written = |position: &Range<usize>| &self.input[position.clone()];
        let refused = |position: &Range<usize>, message: String, rewrite: String| {
            let error = QueryError::new(ErrorCode::NotSupportedHere, position.clone(), message);
            Err(error.with_rewrite(rewrite))
        };
        let of_issues = if self.mode.about == WIKI { of_issues.first() } else { None };
        // Accounts have only text, so no filter on repositories or tickets applies to them.
        let of_others = if self.mode.about.is_of_accounts() {
            of_repositories.first().or(of_tickets.first())
        } else {
            None
        };
        match (self.mode.about, of_files.first().or(of_issues).or(of_others), of_tickets.first()) {
            (About::Code, _, Some(position)) => refused(
                position,
                format!(
                    "`{}` is for issues and pull requests: add `type:issue` or `type:pr`",
                    written(position)
                ),
                format!("type:issue {}", self.input.trim()),
            ),
            (About::Tickets(kind), Some(position), _) => refused(
                position,
                format!("`{}` does not apply to {}", written(position), kind.names().1),
                self.replaced(position, ""),
            ),
            _ => Ok(()),
        }
    }
}
