//! Interprets the qualifiers that set options, such as the number of results.

use std::time::Duration;

use super::about::About;
use super::history::HistoryKind;
use super::interpret::{Interpreter, Nesting};
use super::structure::ValueTerm;
use crate::error::{AlertCode, ErrorCode, QueryError};
use crate::interpreter::symbol_kind::SymbolKind;
use crate::syntax::lex::Term;
use crate::syntax::qualifiers::Qualifier;
use crate::tree::{Count, ResultType, Select};

const TYPES: &str = "`file`, `path`, `repo`, `symbol`, `dependency`, `diff`, `commit`, `issue`, `pr`, `wiki`, `user`, `org` or `any`";
const SELECTS: &str = "`repo`, `file`, `content`, `symbol`, or a kind of symbol such as \
     `symbol.function`";

impl Interpreter<'_> {
    pub(crate) fn option(
        &mut self,
        qualifier: Qualifier,
        term: &Term,
        place: Nesting,
    ) -> Result<(), QueryError> {
        // `case:` applies to a scope, and was read when the scope began.
        if qualifier == Qualifier::Case {
            return Ok(());
        }
        if place.negated || place.grouped {
            let what = if place.negated {
                "cannot be negated"
            } else {
                "applies to the whole query, and cannot be in parentheses"
            };
            return Err(self.fault(ErrorCode::Misplaced, term, what));
        }
        if let Some(value) = ValueTerm::read(term) {
            return value.map(drop);
        }
        let repeated = match qualifier {
            Qualifier::Type => {
                let before = self.query_options.result_type;
                self.query_options.result_type = self.result_type(term)?;
                before != ResultType::default() && before != self.query_options.result_type
            }
            Qualifier::Select => overrule(&mut self.query_options.select, select(term)?),
            Qualifier::Count => overrule(&mut self.query_options.count, count(term)?),
            Qualifier::Timeout => overrule(&mut self.query_options.timeout, timeout(term)?),
            _ => false,
        };
        if repeated {
            self.alert_with(
                AlertCode::RepeatedOption,
                &term.position,
                "this option is given more than once; this one applies".to_owned(),
                None,
            );
        }
        Ok(())
    }

    fn result_type(&self, term: &Term) -> Result<ResultType, QueryError> {
        let value = term.value.text.to_ascii_lowercase();
        if let Some(about) = About::of_value(&value) {
            if about == self.mode.about {
                return Ok(self.query_options.result_type);
            }
            let message = "a query has one of `type:issue`, `type:pr`, `type:wiki`, `type:user`, \
                `type:org` and `type:any`";
            return Err(term.error(ErrorCode::Misplaced, message));
        }
        let error = term.invalid(format!("`type:` is {TYPES}"));
        let instead = match value.as_str() {
            "file" => return Ok(ResultType::File),
            "path" => return Ok(ResultType::Path),
            "repo" => return Ok(ResultType::Repository),
            "symbol" => return Ok(ResultType::Symbol),
            _ if HistoryKind::of_term(term).is_some() => return Ok(self.query_options.result_type),
            "dependency" => return Ok(self.query_options.result_type),
            "dependencies" | "dep" | "deps" | "package" | "packages" => "type:dependency",
            "filename" => "type:path",
            "filematch" | "code" => "type:file",
            "repository" | "repositories" => "type:repo",
            _ => return Err(error),
        };
        Err(error.with_rewrite(self.replaced(&term.position, instead)))
    }
}

/// Sets an option, and returns whether it had another value.
fn overrule<T: PartialEq>(option: &mut Option<T>, value: T) -> bool {
    let before = option.replace(value);
    before.is_some() && before != *option
}

fn select(term: &Term) -> Result<Select, QueryError> {
    let value = term.value.text.to_ascii_lowercase();
    match value.as_str() {
        "repo" => Ok(Select::Repository),
        "file" => Ok(Select::File),
        "content" => Ok(Select::Content),
        "symbol" => Ok(Select::Symbol(None)),
        other => match other.strip_prefix("symbol.") {
            Some(name) => match SymbolKind::from_name(name) {
                Some(kind) => Ok(Select::Symbol(Some(kind))),
                None => Err(term.invalid(no_kind(name))),
            },
            None => Err(term.invalid(format!("`select:` is {SELECTS}"))),
        },
    }
}

fn count(term: &Term) -> Result<Count, QueryError> {
    if term.value.text.eq_ignore_ascii_case("all") {
        return Ok(Count::All);
    }
    match term.value.text.parse() {
        Ok(limit) if limit > 0 => Ok(Count::Limit(limit)),
        _ => Err(term.invalid("`count:` is a positive number or `all`")),
    }
}

fn timeout(term: &Term) -> Result<Duration, QueryError> {
    parse_duration(&term.value.text)
        .filter(|duration| !duration.is_zero())
        .ok_or_else(|| term.invalid("`timeout:` is a duration such as `500ms`, `5s` or `1m30s`"))
}

fn no_kind(name: &str) -> String {
    let kinds: Vec<&str> = SymbolKind::ALL.iter().map(|kind| kind.as_str()).collect();
    format!("there is no symbol kind `{name}`; the kinds are {}", kinds.join(", "))
}

/// Parses a duration such as `500ms`, `5s`, `1m30s` or `1h`, up to one day.
fn parse_duration(text: &str) -> Option<Duration> {
    let mut total = Duration::ZERO;
    let mut rest = text;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit())?;
        let count: u32 = rest[..digits].parse().ok()?;
        rest = &rest[digits..];
        let unit = rest.find(|c: char| c.is_ascii_digit()).unwrap_or(rest.len());
        let one = match &rest[..unit] {
            "ms" => Duration::from_millis(1),
            "s" => Duration::from_secs(1),
            "m" => Duration::from_secs(60),
            "h" => Duration::from_secs(3_600),
            _ => return None,
        };
        rest = &rest[unit..];
        total = total.checked_add(one.checked_mul(count)?)?;
    }
    (total <= Duration::from_secs(86_400)).then_some(total)
}
