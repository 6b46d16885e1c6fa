//! Conditions of policies that ask one question about a repository's text or topics.
//!
//! Almost every repository has its own name and description, but such a condition has only two results. A class holds
//! the result in place of the attribute, so Cedar decides once for all repositories with the same results.

use cedar_policy::pst::{BinaryOp, Expr, Literal, PatternElem, Var};

use super::resource::RepositoryAttributes;
use super::spellings::lowered;
use crate::caller::Actor;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Predicate {
    /// The text consists of these pieces, with any text between them. One piece is a test for equality.
    Like(Text, Vec<String>),
    /// The text is one of the caller's groups.
    IsGroup(Text),
    HasTopic(String),
    /// A topic is one of the caller's groups.
    HasGroupAsTopic,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Text {
    Name,
    Owner,
    Description,
}

impl Predicate {
    /// Returns the predicate whose result determines the value of `expression`, if there is one.
    pub(super) fn of(expression: &Expr) -> Option<Self> {
        let (op, left, right) = match expression {
            Expr::Like { expr, pattern } => {
                return Some(Self::Like(Text::of(expr)?, pieces(pattern)));
            }
            Expr::BinaryOp { op, left, right } => (op, &**left, &**right),
            _ => return None,
        };
        let is_topics = |one: &Expr| attribute_of(one, &Var::Resource) == Some("topics");
        let is_groups = |one: &Expr| attribute_of(one, &Var::Principal) == Some("groups");
        let equals = |text: &Expr, value: &Expr| {
            // Policies can list thousands of names, which a class looks up in a set instead.
            let text = Text::of(text).filter(|text| *text != Text::Name)?;
            Some(Self::Like(text, vec![literal(value)?]))
        };
        match op {
            BinaryOp::Eq | BinaryOp::NotEq => equals(left, right).or_else(|| equals(right, left)),
            BinaryOp::Contains if is_topics(left) => literal(right).map(Self::HasTopic),
            BinaryOp::Contains if is_groups(left) => Text::of(right).map(Self::IsGroup),
            BinaryOp::ContainsAny
                if is_topics(left) && is_groups(right) || is_groups(left) && is_topics(right) =>
            {
                Some(Self::HasGroupAsTopic)
            }
            _ => None,
        }
    }

    /// Returns the name of the repository's attribute that the predicate reads.
    pub(super) fn attribute(&self) -> &'static str {
        match self {
            Self::Like(text, _) | Self::IsGroup(text) => text.attribute(),
            Self::HasTopic(_) | Self::HasGroupAsTopic => "topics",
        }
    }

    pub(super) fn reads_caller(&self) -> bool {
        matches!(self, Self::IsGroup(_) | Self::HasGroupAsTopic)
    }

    pub(super) fn folded(&self) -> Self {
        let fold = |text: &String| lowered(text).into_owned();
        match self {
            Self::Like(text, pieces) => Self::Like(*text, pieces.iter().map(fold).collect()),
            Self::HasTopic(topic) => Self::HasTopic(fold(topic)),
            Self::IsGroup(_) | Self::HasGroupAsTopic => self.clone(),
        }
    }

    #[inline]
    pub(super) fn holds(&self, caller: &Actor, repository: &RepositoryAttributes<'_>) -> bool {
        match self {
            Self::Like(text, pieces) => is_like(text.value(repository), pieces),
            Self::IsGroup(text) => caller.groups.contains(text.value(repository)),
            Self::HasTopic(topic) => repository.topics.contains(topic),
            Self::HasGroupAsTopic => {
                repository.topics.iter().any(|one| caller.groups.contains(one))
            }
        }
    }
}

impl Text {
    fn of(expression: &Expr) -> Option<Self> {
        let name = attribute_of(expression, &Var::Resource)?;
        [Self::Name, Self::Owner, Self::Description].into_iter().find(|one| one.attribute() == name)
    }

    fn attribute(self) -> &'static str {
        match self {
            Self::Name => "name",
            Self::Owner => "owner",
            Self::Description => "description",
        }
    }

    #[inline]
    pub(super) fn value<'a>(self, repository: &RepositoryAttributes<'a>) -> &'a str {
        match self {
            Self::Name => repository.name,
            Self::Owner => repository.name.split_once('/').map_or("", |(owner, _)| owner),
            Self::Description => repository.description,
        }
    }
}

pub(super) fn attribute_of<'a>(expression: &'a Expr, variable: &Var) -> Option<&'a str> {
    let Expr::GetAttr { expr, attr } = expression else { return None };
    matches!(&**expr, Expr::Var(found) if found == variable).then_some(attr.as_str())
}

fn literal(expression: &Expr) -> Option<String> {
    let Expr::Literal(Literal::String(text)) = expression else { return None };
    Some(text.to_string())
}

/// Splits a pattern at its wildcards.
pub(super) fn pieces(pattern: &[PatternElem]) -> Vec<String> {
    let character = |element: &PatternElem| match element {
        PatternElem::Char(character) => Some(*character),
        PatternElem::Wildcard => None,
    };
    let pieces = pattern.split(|element| *element == PatternElem::Wildcard);
    pieces.map(|piece| piece.iter().filter_map(character).collect()).collect()
}

#[inline]
pub(super) fn is_like(text: &str, pieces: &[String]) -> bool {
    let [first, middle @ .., last] = pieces else { return pieces == [text] };
    let inner = text.strip_prefix(first.as_str()).and_then(|rest| rest.strip_suffix(last.as_str()));
    let Some(inner) = inner else { return false };
    middle.iter().try_fold(inner, |rest, piece| Some(rest.split_once(piece.as_str())?.1)).is_some()
}
