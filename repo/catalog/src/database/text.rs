//! Validation of strings for both databases, and helpers for building SQL statements.

use serde::Serialize;

use crate::CatalogError;

/// Limit for names, reasons, comments and descriptions, in characters.
const MAX_TEXT: usize = 2_000;
pub(crate) const MAX_IDS_PER_STATEMENT: usize = 500;

/// Refuses a text that is too long, or that PostgreSQL cannot store.
pub(crate) fn check_text(what: &'static str, text: &str) -> Result<(), CatalogError> {
    let reason = if text.contains('\0') {
        "holds a NUL character; leave it out"
    } else if text.chars().nth(MAX_TEXT).is_some() {
        "is longer than 2000 characters; shorten it"
    } else {
        return Ok(());
    };
    Err(CatalogError::InvalidText { what, reason })
}

/// Shortens a text, and replaces characters that PostgreSQL cannot store.
pub(crate) fn shortened(text: &str) -> String {
    text.replace('\0', "\u{fffd}").chars().take(MAX_TEXT).collect()
}

/// Serialisation cannot fail, because the keys of all stored maps are strings or numbers.
pub(crate) fn json(value: &(impl Serialize + ?Sized)) -> String {
    serde_json::to_string(value).unwrap_or_default()
}

pub(crate) fn placeholders(count: usize) -> String {
    let places: Vec<String> = (1..=count).map(|place| format!("${place}")).collect();
    places.join(", ")
}

pub(crate) fn escape_like(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if matches!(c, '%' | '_' | '\\') {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}
