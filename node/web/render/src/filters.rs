//! Askama filters that make text from repositories safe to display.

use std::fmt::Display;

use askama::{Result, Values, filter_fn};

use super::code::escape;
use super::html::Html;

/// Marks characters that change the reading direction in text from a repository, such as a file
/// name. Suits the content of elements, not attributes.
#[filter_fn]
pub fn visible(text: &dyn Display, _: &dyn Values) -> Result<Html> {
    let mut html = Html::default();
    escape(&text.to_string(), &mut html);
    Ok(html)
}
