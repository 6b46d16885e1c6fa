//! Helps to show a query: the unit of its count, and the place of an error in it.

use aeterna_query::Query;
use aeterna_query::tree::{ResultType, Select};

/// The unit of a search's total count and of its results. The two differ only for `select:repo`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counting {
    Documents,
    /// `type:repo`: the count and the results are both repositories.
    Repositories,
    /// `select:repo`: the count is of matching documents, and the results are their repositories.
    DocumentsOfRepositories,
}

impl Counting {
    pub fn for_query(query: &Query) -> Self {
        match query.options() {
            Some(options) if options.result_type == ResultType::Repository => Self::Repositories,
            Some(options) if options.select == Some(Select::Repository) => {
                Self::DocumentsOfRepositories
            }
            _ => Self::Documents,
        }
    }
}

/// Splits a query into the text before, inside and after a byte range.
pub fn parts(query: &str, start: u64, end: u64) -> [&str; 3] {
    let place = |at: u64| {
        let at = usize::try_from(at).unwrap_or(usize::MAX).min(query.len());
        query.floor_char_boundary(at)
    };
    let (start, end) = (place(start), place(end.max(start)));
    [&query[..start], &query[start..end], &query[end..]]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_clamped_to_the_query() {
        assert_eq!(parts("foo lang:x y", 9, 10), ["foo lang:", "x", " y"]);
        assert_eq!(parts("äö", 1, 99), ["", "äö", ""]);
    }
}
