//! Determines the case sensitivity of a scope, which is a query or a group.

use super::interpret::Interpreter;
use crate::error::{AlertCode, ErrorCode, QueryError};
use crate::syntax::group::Raw;
use crate::syntax::lex::{Form, Name, Term};
use crate::syntax::qualifiers::Qualifier;
use crate::tree::Case;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Setting {
    Yes,
    No,
    Auto,
}

/// Returns the case sensitivity that a query or group sets with `case:`. Nested groups are ignored.
pub(crate) fn of_scope(
    raw: &Raw,
    outer: Case,
    interpreter: &mut Interpreter<'_>,
) -> Result<Case, QueryError> {
    let mut terms = Vec::new();
    collect(raw, Qualifier::Case, false, &mut terms);
    let mut setting = None;
    for (term, negated) in terms {
        let this = read(term, negated, interpreter)?;
        if setting.is_some_and(|before| before != this) {
            interpreter.alert_with(
                AlertCode::RepeatedOption,
                &term.position,
                "`case:` is given more than once; this one applies".to_owned(),
                None,
            );
        }
        setting = Some(this);
    }
    let regexp = interpreter.is_regexp();
    Ok(match setting {
        None => outer,
        Some(Setting::Yes) => Case::Sensitive,
        Some(Setting::Auto) if has_uppercase(raw, regexp) => Case::Sensitive,
        Some(Setting::No | Setting::Auto) => Case::Insensitive,
    })
}

/// Collects the terms with a qualifier outside of nested groups, each with whether it is negated.
pub(crate) fn collect<'a>(
    raw: &'a Raw,
    qualifier: Qualifier,
    negated: bool,
    terms: &mut Vec<(&'a Term, bool)>,
) {
    match raw {
        Raw::And(parts) | Raw::Or(parts) => {
            for part in parts {
                collect(part, qualifier, false, terms);
            }
        }
        Raw::Not(child) => collect(child, qualifier, !negated, terms),
        Raw::Term(term) if term.name == Name::Known(qualifier) => terms.push((term, negated)),
        Raw::Term(_) | Raw::Group(_) => {}
    }
}

fn read(term: &Term, negated: bool, interpreter: &Interpreter<'_>) -> Result<Setting, QueryError> {
    match (term.value.text.to_ascii_lowercase().as_str(), negated) {
        ("yes", false) | ("no", true) => Ok(Setting::Yes),
        ("no", false) | ("yes", true) => Ok(Setting::No),
        ("auto", false) => Ok(Setting::Auto),
        ("auto", true) => Err(term.error(
            ErrorCode::Misplaced,
            "`case:auto` cannot be negated; write `case:yes` or `case:no`",
        )),
        (value, _) => {
            let instead = match value {
                "true" | "sensitive" => Some("case:yes"),
                "false" | "insensitive" => Some("case:no"),
                _ => None,
            };
            let rewrite = instead.map(|instead| interpreter.replaced(&term.position, instead));
            Err(term.invalid("`case:` is `yes`, `no` or `auto`").with_rewrite(rewrite))
        }
    }
}

/// Returns whether any searched text has an upper-case letter. Escapes such as `\W` do not count.
fn has_uppercase(raw: &Raw, regexp: bool) -> bool {
    match raw {
        Raw::And(parts) | Raw::Or(parts) => parts.iter().any(|part| has_uppercase(part, regexp)),
        Raw::Not(child) | Raw::Group(child) => has_uppercase(child, regexp),
        Raw::Term(term) => {
            let (searched, regex) = match &term.name {
                Name::None | Name::Known(Qualifier::Content) => (true, regexp),
                Name::Known(Qualifier::Field(field)) => (!field.is_person(), regexp),
                Name::Known(Qualifier::File) => (true, true),
                Name::Known(Qualifier::Path | Qualifier::Symbol) => (true, false),
                _ => (false, false),
            };
            let is_regex = match term.value.form {
                Form::Slashes => true,
                Form::Bare => regex,
                Form::Quoted => term.name == Name::Known(Qualifier::File),
            };
            searched
                && if is_regex {
                    without_escapes(&term.value.text).any(char::is_uppercase)
                } else {
                    term.value.text.chars().any(char::is_uppercase)
                }
        }
    }
}

/// Returns the characters of a regular expression, without `\W`, `\pL`, `\p{Lu}`, `(?R)` and `(?P<Name>`.
fn without_escapes(source: &str) -> impl Iterator<Item = char> {
    let mut characters = source.chars().peekable();
    std::iter::from_fn(move || {
        loop {
            let c = characters.next()?;
            if c == '\\' {
                let class = matches!(characters.next(), Some('p' | 'P'));
                if class && characters.next() == Some('{') {
                    characters.by_ref().find(|c| *c == '}');
                }
            } else if c == '(' && characters.peek() == Some(&'?') {
                characters.by_ref().find(|c| matches!(c, ':' | ')' | '>'));
            } else {
                return Some(c);
            }
        }
    })
}
