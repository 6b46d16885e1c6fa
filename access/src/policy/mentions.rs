//! The texts with which policies compare the names of repositories, and the addresses of requests.

use cedar_policy::Policy;
use cedar_policy::pst::Expr;

use super::class::reduce;
use super::impossible::{attribute, compared, of_text};
use super::predicate::{is_like, pieces};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mentioned {
    Name,
    Owner,
    Host,
    Url,
}

/// A literal or a pattern that a policy compares with an attribute of the resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mention {
    pub attribute: Mentioned,
    /// The text between the wildcards. A literal has one piece.
    pub pieces: Vec<String>,
}

impl Mention {
    /// Returns the text with `*` for each wildcard. A pattern matches its own text.
    pub fn text(&self) -> String {
        self.pieces.join("*")
    }

    pub fn is_pattern(&self) -> bool {
        self.pieces.len() > 1
    }

    pub fn matches(&self, value: &str) -> bool {
        is_like(value, &self.pieces)
    }

    fn new(attribute: &str, pieces: Vec<String>) -> Option<Self> {
        let attribute = match attribute {
            "name" => Mentioned::Name,
            "owner" => Mentioned::Owner,
            "host" => Mentioned::Host,
            "url" => Mentioned::Url,
            _ => return None,
        };
        pieces.iter().any(|piece| !piece.is_empty()).then_some(Self { attribute, pieces })
    }
}

/// Returns a policy's mentions, except the values that cannot occur.
pub(super) fn of(policy: &Policy) -> Vec<Mention> {
    let mentions = |expression: &Expr| {
        if let Expr::Like { expr, pattern } = expression {
            return Some(Vec::from_iter(Mention::new(attribute(expr)?, pieces(pattern))));
        }
        let mut all = compared(expression);
        all.retain(|&(name, text)| of_text(name, text).is_none());
        let all =
            all.into_iter().filter_map(|(name, text)| Mention::new(name, vec![text.to_owned()]));
        Some(Vec::from_iter(all)).filter(|found| !found.is_empty())
    };
    reduce(policy, &mentions, &|one, other| [one, other].concat(), Vec::new()).unwrap_or_default()
}
