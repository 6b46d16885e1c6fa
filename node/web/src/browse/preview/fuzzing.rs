//! Entry points for the fuzz targets of previews. Each returns the markup of a first page.

use super::writer::Writer;
use super::{Location, MAX_PAGE};

pub fn markdown(text: &str) -> String {
    let location = Location::new("a", b"a.md", "");
    super::markdown::render(text, 0, Writer::new(&location, MAX_PAGE, 1)).html.0
}

pub fn notebook(text: &str) -> Option<String> {
    let location = Location::new("a", b"a.ipynb", "");
    super::notebook::image(text, 0, 0);
    Some(super::notebook::render(text, 0, "", Writer::new(&location, MAX_PAGE, 1))?.html.0)
}
