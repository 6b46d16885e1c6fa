//! Escaped HTML.

use std::fmt;

use askama::{FastWritable, Values};

/// The place in a template for content that follows later in the same response.
const PLACEHOLDER: &str = "<!--later-->";

/// HTML that is already escaped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Html(pub String);

impl fmt::Display for Html {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FastWritable for Html {
    fn write_into(&self, dest: &mut dyn fmt::Write, _: &dyn Values) -> askama::Result<()> {
        Ok(dest.write_str(&self.0)?)
    }
}

impl askama::filters::HtmlSafe for Html {}

/// Returns the parts of a page before and after its placeholder.
pub fn split_at_placeholder(page: &str) -> Option<(&str, &str)> {
    page.split_once(PLACEHOLDER)
}
