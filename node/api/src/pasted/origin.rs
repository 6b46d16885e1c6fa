//! Reads the names by which a line of a log tells its origin: a file, a class or a module, perhaps with a line number.

use super::header::is_exception;
use crate::frames::frames;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The likely name of the file, without its folder and extension.
    pub stem: String,
    pub line: Option<u32>,
}

/// Returns the origins that the names of `loggers` and the places in a whole `line` suggest, the likeliest first.
pub(super) fn origins(loggers: &str, line: &str) -> Vec<Origin> {
    let places = frames(line).into_iter().filter_map(|frame| {
        let stem = frame.path.rsplit('/').next()?.split('.').next()?.to_owned();
        Some(Origin { stem, line: frame.line })
    });
    let mut all: Vec<Origin> = places.collect();
    if all.is_empty() {
        let loggers = loggers.replace("::", ".");
        let is_of_name = |c: char| c.is_ascii_alphanumeric() || "_.$-".contains(c);
        let mut rest = loggers.as_str();
        while let Some(start) = rest.find(is_of_name) {
            let from = &rest[start..];
            let (name, after) = from.split_at(from.find(|c| !is_of_name(c)).unwrap_or(from.len()));
            all.extend(of_name(name, after));
            rest = after;
        }
        // The thread comes before the logger.
        all.reverse();
    }
    all
}

/// Reads `shop.Cart$Line`, `shop.Cart.total`, `shop.cart`, `CartLine` and `Cart@17`.
fn of_name(name: &str, after: &str) -> Option<Origin> {
    let digits = after.strip_prefix(['@', ':', '(']).unwrap_or_default();
    let line = digits.split(|c: char| !c.is_ascii_digit()).next()?.parse::<u32>().ok();
    let name = name.split('$').next()?.trim_matches('.');
    let class = name.rsplit('.').find(|part| part.starts_with(char::is_uppercase));
    let stem = class.or(name.rsplit('.').next())?;
    let is_logger = name.contains('.')
        || class.is_some() && (line.is_some() || stem[1..].contains(char::is_uppercase));
    let is_stem = stem.starts_with(char::is_alphabetic)
        && stem.contains(char::is_lowercase)
        && !stem.contains('-')
        && !is_exception(name);
    (is_logger && is_stem).then(|| Origin { stem: stem.to_owned(), line })
}
