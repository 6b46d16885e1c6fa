//! Splits queries for `type:any` into one query per kind of document.

use super::about::About;
use super::error::{ErrorCode, QueryError};
use super::lex::{Name, Term, Token};
use super::options::ParseOptions;
use super::parse::{find_pattern_type, parse, read};
use super::qualifiers::Qualifier;
use crate::ticket::TicketKind;

/// Expands a `type:any` query into one query per kind of document. A kind is skipped if one of the qualifiers does not
/// apply to it.
///
/// # Errors
/// Returns an error if the query is invalid, or if no kind supports all of its qualifiers.
pub fn of_each_kind(
    input: &str,
    options: &ParseOptions<'_>,
) -> Result<Vec<(About, String)>, QueryError> {
    let query = parse(input, options)?;
    let tokens = find_pattern_type(input).map(|pattern_type| read(input, pattern_type, options));
    let tokens = tokens.ok().and_then(Result::ok).map(|(tokens, _)| tokens).unwrap_or_default();
    let terms = || {
        tokens.iter().filter_map(|token| match token {
            Token::Term(term) => Some(term),
            _ => None,
        })
    };
    let asks_for_any = |term: &&Term| {
        matches!(term.name, Name::Known(Qualifier::Type | Qualifier::Is))
            && About::of_value(&term.value.text) == Some(About::Any)
    };
    let Some(any) = terms().find(asks_for_any) else {
        return Ok(vec![(About::Code, input.to_owned())]);
    };
    let refused = |message: &str| {
        Err(QueryError::new(ErrorCode::NotSupportedHere, any.position.clone(), message))
    };
    if query.options.select.is_some() {
        return refused("`type:any` lists whole documents: leave out `select:`");
    }
    // In searches of code, these names are plain text.
    let is_of_issues =
        |term: &Term| matches!(term.name, Name::Known(Qualifier::Milestone | Qualifier::Mentions));
    let code = (!terms().any(is_of_issues)).then_some(About::Code);
    let kinds = code.into_iter().chain(TicketKind::ALL.map(About::Tickets));
    let queries = kinds.map(|about| {
        let (before, after) = (&input[..any.position.start], &input[any.position.end..]);
        (about, format!("{before}type:{}{after}", about.as_str()))
    });
    let queries: Vec<_> = queries.filter(|(_, text)| parse(text, options).is_ok()).collect();
    match queries.is_empty() {
        true => refused("no kind of document has all of these qualifiers"),
        false => Ok(queries),
    }
}
