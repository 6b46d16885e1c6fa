//! Splits queries in Sourcegraph's language into words.

use super::parse::PatternType;
use super::qualifiers::name_of;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Parentheses {
    /// Parentheses form groups, except within a pattern.
    Group,
    /// Parentheses are text, as they are not balanced.
    Text,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Token {
    Open,
    Close,
    And,
    Or,
    Not,
    Pattern {
        text: String,
        is_regex: bool,
    },
    Qualifier {
        /// The full name, also if an alias was written.
        name: &'static str,
        /// The value without quotes.
        value: String,
        is_negated: bool,
    },
}

/// Splits a query into tokens. Fails if a quoted value is not closed.
pub(super) fn tokens(
    input: &str,
    kind: PatternType,
    parentheses: Parentheses,
) -> Result<Vec<Token>, String> {
    let mut read = Vec::new();
    let mut rest = input.trim_start();
    while !rest.is_empty() {
        let (token, length) = next(rest, kind, parentheses, read.is_empty())?;
        read.push(token);
        rest = rest[length..].trim_start();
    }
    Ok(read)
}

fn next(
    rest: &str,
    kind: PatternType,
    parentheses: Parentheses,
    is_first: bool,
) -> Result<(Token, usize), String> {
    if parentheses == Parentheses::Group {
        let is_text = kind != PatternType::Keyword && balanced_word_length(rest).is_some();
        match rest.as_bytes() {
            [b'(', ..] if !is_text => return Ok((Token::Open, 1)),
            [b')', ..] => return Ok((Token::Close, 1)),
            _ => {}
        }
    }
    match operator(rest) {
        Some((Token::And | Token::Or, _)) if is_first => {}
        Some(operator) => return Ok(operator),
        None => {}
    }
    if let Some((name, is_negated, start)) = qualifier(rest) {
        let (value, length) = value(&rest[start..], parentheses)?;
        return Ok((Token::Qualifier { name, value, is_negated }, start + length));
    }
    let delimiters: &[char] = match kind {
        PatternType::Keyword | PatternType::Regexp => &['"', '\'', '/'],
        PatternType::Standard => &['/'],
        PatternType::Literal => &[],
    };
    if let Some(delimiter) = rest.chars().next().filter(|c| delimiters.contains(c))
        && let Some((text, length)) = delimited(rest, delimiter)
        && rest[length..].chars().next().is_none_or(|c| c.is_whitespace() || c == ')')
    {
        return Ok((Token::Pattern { text, is_regex: delimiter == '/' }, length));
    }
    let together = if kind == PatternType::Keyword { None } else { balanced_word_length(rest) };
    let length = together.unwrap_or_else(|| word(rest, parentheses));
    let is_regex = kind == PatternType::Regexp;
    let mut text = rest[..length].to_owned();
    if is_regex && together.is_none() {
        text = with_parentheses_as_text(&text);
    }
    Ok((Token::Pattern { text, is_regex }, length))
}

/// Reads `and`, `or` or `not`, in any case and followed by a space.
fn operator(rest: &str) -> Option<(Token, usize)> {
    let (word, _) = rest.split_once(char::is_whitespace)?;
    let token = match word.to_ascii_lowercase().as_str() {
        "and" => Token::And,
        "or" => Token::Or,
        "not" => Token::Not,
        _ => return None,
    };
    Some((token, word.len()))
}

/// Returns the name of a qualifier, whether it is negated, and the start of its value.
fn qualifier(rest: &str) -> Option<(&'static str, bool, usize)> {
    let (name, _) = rest.split_once(':')?;
    let is_negated = name.starts_with('-');
    let full = name_of(&name[usize::from(is_negated)..])?;
    Some((full, is_negated, name.len() + 1))
}

fn value(rest: &str, parentheses: Parentheses) -> Result<(String, usize), String> {
    if let Some(quote) = rest.chars().next().filter(|c| ['"', '\''].contains(c)) {
        return delimited(rest, quote).ok_or_else(|| format!("a {quote} is not closed"));
    }
    // The arguments of calls such as `has.file(path:x)` are not interpreted here.
    let is_call = ["has.", "contains."].iter().any(|start| rest.starts_with(start));
    let call = is_call
        .then(|| rest.find('('))
        .flatten()
        .and_then(|at| Some(at + parenthesised_length(&rest[at..], |_| true)?));
    let length =
        call.or_else(|| balanced_word_length(rest)).unwrap_or_else(|| word(rest, parentheses));
    Ok((rest[..length].to_owned(), length))
}

/// Returns the text up to the closing delimiter, and its length with both delimiters.
fn delimited(rest: &str, delimiter: char) -> Option<(String, usize)> {
    let mut text = String::new();
    let mut characters = rest.char_indices().skip(1);
    while let Some((at, c)) = characters.next() {
        match c {
            c if c == delimiter => return Some((text, at + 1)),
            '\\' => match characters.next()?.1 {
                c if c == delimiter => text.push(c),
                c if delimiter == '/' => text.extend(['\\', c]),
                '\\' => text.push('\\'),
                'n' => text.push('\n'),
                'r' => text.push('\r'),
                't' => text.push('\t'),
                c => text.extend(['\\', c]),
            },
            c => text.push(c),
        }
    }
    None
}

/// Returns the length of a word with balanced parentheses, which may contain spaces: `main(int
/// argc, char **argv)`. Returns `None` if they are unbalanced, or if an operator or a qualifier
/// inside shows that they are a group.
fn balanced_word_length(rest: &str) -> Option<usize> {
    let is_text = |rest: &str| {
        operator(rest.trim_start()).is_none() && qualifier(rest.trim_start()).is_none()
    };
    let mut at = 0;
    while let Some(c) = rest[at..].chars().next() {
        match c {
            '(' => at += parenthesised_length(&rest[at..], is_text)?,
            c if c == ')' || c.is_whitespace() => break,
            c => at += length(&rest[at..], c),
        }
    }
    (at > 0).then_some(at)
}

/// Returns the length of a text in parentheses. Returns `None` unless `is_text` accepts the start of each word in it.
fn parenthesised_length(rest: &str, is_text: impl Fn(&str) -> bool) -> Option<usize> {
    let mut at = 0;
    let mut open = 0_usize;
    while let Some(c) = rest[at..].chars().next() {
        at += length(&rest[at..], c);
        match c {
            '(' => open += 1,
            ')' => open -= 1,
            _ => {}
        }
        if open == 0 {
            return Some(at);
        }
        if (c == '(' || c.is_whitespace()) && !is_text(&rest[at..]) {
            return None;
        }
    }
    None
}

/// Returns the length of a character or an escape sequence.
fn length(rest: &str, c: char) -> usize {
    let escaped = if c == '\\' { rest[1..].chars().next() } else { None };
    c.len_utf8() + escaped.map_or(0, char::len_utf8)
}

/// Returns the length of the text up to a space, or to a parenthesis that closes a group.
fn word(rest: &str, parentheses: Parentheses) -> usize {
    let mut open = 0_usize;
    for (at, c) in rest.char_indices() {
        match c {
            c if c.is_whitespace() => return at,
            '(' => open += 1,
            ')' if open > 0 => open -= 1,
            ')' if parentheses == Parentheses::Group => return at,
            _ => {}
        }
    }
    rest.len()
}

fn with_parentheses_as_text(regex: &str) -> String {
    let mut text = String::with_capacity(regex.len() + 2);
    let mut characters = regex.chars();
    while let Some(c) = characters.next() {
        if matches!(c, '(' | ')') {
            text.push('\\');
        }
        text.push(c);
        if c == '\\' {
            text.extend(characters.next());
        }
    }
    text
}
