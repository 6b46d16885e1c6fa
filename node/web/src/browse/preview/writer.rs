//! Writes the markup of a document. Names of elements and attributes are constants, all text is escaped, and every
//! element is closed.

use std::collections::HashMap;

use aeterna_syntax::highlight::snippet_colours;

use super::destination::{Destination, id};
use crate::browse::location::Location;
use crate::code::{Code, escape, plain};
use crate::frame::Html;
use crate::links;

/// Raw HTML elements that are nested deeper are omitted.
const MAX_DEPTH: usize = 32;
/// Bytes of text that are written between two checks of the limit.
const CHUNK: usize = 200;
/// Heading ids and image descriptions use at most this many bytes of their text.
const MAX_LABEL: usize = 300;
const HEADINGS: [&str; 6] = ["h1", "h2", "h3", "h4", "h5", "h6"];

pub(super) struct Rendered {
    pub html: Html,
    /// Where the next page begins.
    pub next: Option<usize>,
    /// Whether a block was too large for the page.
    pub is_cut: bool,
}

struct Element {
    /// Empty if the element has no tag in the output.
    name: &'static str,
    /// The tag's name in the document, if it is raw HTML.
    raw: Option<&'static str>,
}

struct Heading {
    /// Offset in the markup at which the heading's id is inserted.
    at: usize,
    depth: usize,
    text: String,
}

pub(super) struct Writer<'a> {
    pub location: &'a Location,
    html: Html,
    limit: usize,
    is_cut: bool,
    open: Vec<Element>,
    heading: Option<Heading>,
    /// The level of the page's heading above the document.
    base_level: usize,
    /// Heading levels of the currently open sections, as written in the document.
    sections: Vec<usize>,
    /// Number of uses of each id so far.
    ids: HashMap<String, usize>,
}

impl<'a> Writer<'a> {
    /// `limit` is in bytes of markup.
    pub(super) fn new(location: &'a Location, limit: usize, base_level: usize) -> Self {
        Self {
            location,
            html: Html::default(),
            limit,
            is_cut: false,
            open: Vec::new(),
            heading: None,
            base_level,
            sections: Vec::new(),
            ids: HashMap::new(),
        }
    }

    pub(super) fn finish(mut self, next: Option<usize>) -> Rendered {
        self.close_to(0);
        Rendered { html: self.html, next, is_cut: self.is_cut }
    }

    /// Returns whether the next block belongs on the next page.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.html.0.len() > self.limit / 4 * 3
    }

    /// Returns whether the limit is reached. The caller then leaves out the rest of its block.
    pub(crate) fn must_cut(&mut self) -> bool {
        self.is_cut |= self.html.0.len() > self.limit;
        self.is_cut
    }

    pub(crate) fn is_in(&self, name: &str) -> bool {
        self.open.iter().any(|element| element.name == name)
    }

    /// Writes a void element or a start tag.
    pub(crate) fn tag(&mut self, name: &'static str, attributes: &[(&'static str, &str)]) {
        self.html.0.extend(["<", name]);
        for (attribute, value) in attributes {
            self.html.0.extend([" ", attribute, "=\""]);
            escape(&plain(value), &mut self.html);
            self.html.0.push('"');
        }
        self.html.0.push('>');
    }

    pub(super) fn open(&mut self, name: &'static str, attributes: &[(&'static str, &str)]) {
        if !name.is_empty() {
            self.tag(name, attributes);
        }
        self.open.push(Element { name, raw: None });
    }

    /// Closes the element most recently opened by [`Self::open`], and any raw HTML left open inside it.
    pub(crate) fn close(&mut self) {
        let depth = self.open.iter().rposition(|element| element.raw.is_none());
        self.close_to(depth.unwrap_or(0));
    }

    pub(crate) fn depth(&self) -> usize {
        self.open.len()
    }

    pub(crate) fn close_to(&mut self, depth: usize) {
        while self.open.len() > depth {
            let depth = self.open.len();
            if let Some(heading) = self.heading.take_if(|heading| heading.depth == depth) {
                self.anchor(&heading);
            }
            if let Some(element) = self.open.pop().filter(|element| !element.name.is_empty()) {
                self.html.0.extend(["</", element.name, ">"]);
            }
        }
    }

    /// Calls `open`, which must open exactly one element, and records that element as the raw HTML `tag`.
    pub(crate) fn open_raw(&mut self, tag: &'static str, open: impl FnOnce(&mut Self)) {
        if self.open.len() < MAX_DEPTH {
            open(self);
            if let Some(element) = self.open.last_mut() {
                element.raw = Some(tag);
            }
        }
    }

    /// Closes an element of raw HTML, unless it began outside the current element of Markdown.
    pub(crate) fn close_raw(&mut self, tag: &str) {
        let last = self.open.iter().rposition(|element| element.raw.is_none_or(|raw| raw == tag));
        if let Some(depth) = last.filter(|depth| self.open[*depth].raw.is_some()) {
            self.close_to(depth);
        }
    }

    pub(super) fn text(&mut self, text: &str) {
        if let Some(heading) = &mut self.heading {
            heading.text.push_str(shortened(text, MAX_LABEL.saturating_sub(heading.text.len())));
        }
        self.coloured("", text);
    }

    pub(crate) fn code_block(&mut self, language: &str, text: &str, class: &str) {
        self.open("pre", &[("class", class), ("tabindex", "0")]);
        self.open("code", &[]);
        self.coloured(language, text.trim_end());
        self.close();
        self.close();
    }

    fn coloured(&mut self, language: &str, text: &str) {
        let text = shortened(text, self.limit + CHUNK).replace("\r\n", "\n");
        let styles = snippet_colours(language, text.as_bytes());
        let code = Code { text: text.as_bytes(), styles: &styles, marks: &[] };
        let mut at = 0;
        while at < text.len() && !self.must_cut() {
            let end = text.floor_char_boundary(at + CHUNK);
            code.write(at..end, &mut self.html);
            at = end;
        }
    }

    /// Opens a heading. Screen readers expect that no level is skipped, so headings are renumbered, and the document's
    /// `level` appears only in the class.
    pub(crate) fn open_heading(&mut self, level: usize, class: &str) {
        if self.heading.is_some() {
            return self.open("", &[]);
        }
        self.sections.retain(|outer| *outer < level);
        let name = HEADINGS.get(self.base_level + self.sections.len()).unwrap_or(&"h6");
        self.sections.push(level);
        self.open(name, &[("class", format!("h{level} {class}").trim_end())]);
        let at = self.html.0.len() - ">".len();
        let depth = self.open.len();
        self.heading = Some(Heading { at, depth, text: String::new() });
    }

    fn anchor(&mut self, heading: &Heading) {
        let name = id(&heading.text);
        let uses = self.ids.entry(name.clone()).or_default();
        let name = if *uses == 0 { name } else { format!("{name}-{uses}") };
        *uses += 1;
        // An id has only letters, digits, `-` and `_`.
        self.html.0.insert_str(heading.at, &format!(" id=\"{name}\""));
        if !self.is_in("a") {
            let link = format!("#{}", links::value(&name));
            self.tag(
                "a",
                &[("class", "anchor"), ("href", &link), ("aria-label", "Link to this section")],
            );
            self.html.0.push_str("</a>");
        }
    }

    /// Opens an `a` element. If the destination is refused, the link's text is written without a tag.
    pub(crate) fn open_link(&mut self, link: &str) {
        let destination = if self.is_in("a") { None } else { self.location.resolve(link, "file") };
        match destination {
            Some(Destination::Local(link)) => self.open("a", &[("href", &link)]),
            Some(Destination::Remote(url)) => {
                self.open("a", &[("href", url.as_str()), ("rel", "nofollow noreferrer")]);
            }
            None => self.open("", &[]),
        }
    }

    /// Writes an image from the repository. An image on another host is not loaded; its description becomes a link.
    pub(crate) fn image(&mut self, source: &str, description: &str, size: &[(&'static str, &str)]) {
        let name = source.split(['?', '#']).next().and_then(|path| path.rsplit('/').next());
        let description = match description.trim() {
            "" => name.filter(|name| !name.is_empty()).unwrap_or("image"),
            description => description,
        };
        let description = shortened(description, MAX_LABEL);
        if let Some(Destination::Local(link)) = self.location.resolve(source, "image") {
            let attributes = [("src", &*link), ("alt", description), ("loading", "lazy")];
            return self.tag("img", &[&attributes, size].concat());
        }
        self.open_link(source);
        self.open("span", &[("class", "remote"), ("title", "An image outside the repository")]);
        self.coloured("", description);
        self.close();
        self.close();
    }
}

pub(crate) fn shortened(text: &str, bytes: usize) -> &str {
    &text[..text.floor_char_boundary(bytes)]
}
