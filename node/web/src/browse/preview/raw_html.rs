//! Sanitises the HTML within Markdown. Allowed tags are rewritten with only their allowed attributes; all other tags
//! are shown as text.

use pulldown_cmark::{Event, Parser};

use super::destination::id;
use super::writer::{Writer, shortened};

/// Longer tags, in bytes, are shown as text.
const MAX_TAG: usize = 2_000;
/// Bytes of the longest character reference, `&CounterClockwiseContourIntegral;`.
const MAX_REFERENCE: usize = 33;

const TAGS: &[&str] = &[
    "a",
    "abbr",
    "b",
    "big",
    "blockquote",
    "br",
    "caption",
    "center",
    "cite",
    "code",
    "dd",
    "del",
    "details",
    "div",
    "dl",
    "dt",
    "em",
    "figcaption",
    "figure",
    "font",
    "h1",
    "h2",
    "h3",
    "h4",
    "h5",
    "h6",
    "hr",
    "i",
    "img",
    "ins",
    "kbd",
    "li",
    "mark",
    "ol",
    "p",
    "picture",
    "pre",
    "q",
    "s",
    "samp",
    "small",
    "source",
    "span",
    "strong",
    "sub",
    "summary",
    "sup",
    "table",
    "tbody",
    "td",
    "tfoot",
    "th",
    "thead",
    "tr",
    "tt",
    "u",
    "ul",
    "var",
];

struct Tag<'a> {
    name: &'static str,
    is_end: bool,
    attributes: Vec<(&'a str, &'a str)>,
}

pub(super) fn write(html: &str, writer: &mut Writer<'_>) {
    let mut rest = html;
    while let Some((text, after)) = rest.split_once('<') {
        if writer.must_cut() {
            return;
        }
        writer.text(&decoded(text));
        rest = if let Some(comment) = after.strip_prefix("!--") {
            comment.split_once("-->").map_or("", |(_, after)| after)
        } else if let Some((tag, length)) = Tag::parse(shortened(after, MAX_TAG)) {
            tag.write(writer);
            &after[length..]
        } else {
            writer.text("<");
            after
        };
    }
    writer.text(&decoded(rest));
}

impl<'a> Tag<'a> {
    /// Parses an allowed tag, starting after its `<`, and returns the tag and its length.
    fn parse(text: &'a str) -> Option<(Self, usize)> {
        let ends_name = |c: char| c.is_ascii_whitespace() || "/>=<".contains(c);
        let rest = text.strip_prefix('/').unwrap_or(text);
        let (name, mut rest) = rest.split_at(rest.find(ends_name)?);
        let name = TAGS.iter().find(|known| known.eq_ignore_ascii_case(name))?;
        let mut tag = Self { name, is_end: text.starts_with('/'), attributes: Vec::new() };
        loop {
            rest = rest.trim_start_matches(|c: char| c.is_ascii_whitespace() || c == '/');
            if let Some(after) = rest.strip_prefix('>') {
                return Some((tag, text.len() - after.len()));
            }
            let (name, after) = rest.split_at(rest.find(ends_name).filter(|end| *end > 0)?);
            let (value, after) = match after.trim_ascii_start().strip_prefix('=') {
                Some(value) => split_value(value.trim_ascii_start())?,
                None => ("", after),
            };
            tag.attributes.push((name, value));
            rest = after;
        }
    }

    fn get(&self, wanted: &str) -> Option<String> {
        let found = self.attributes.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted));
        found.map(|(_, value)| decoded(value))
    }

    /// Returns the named attributes whose values are numbers of pixels or percentages.
    fn numbers(&self, names: [&'static str; 2]) -> Vec<(&'static str, &'a str)> {
        let number = |wanted: &'static str| {
            let (_, value) =
                self.attributes.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted))?;
            let value = value.strip_suffix("px").unwrap_or(value);
            value.strip_suffix('%').unwrap_or(value).parse::<u16>().ok().map(|_| (wanted, value))
        };
        names.into_iter().filter_map(number).collect()
    }

    fn write(&self, writer: &mut Writer<'_>) {
        match self.name {
            _ if self.is_end => writer.close_raw(self.name),
            "br" | "hr" => writer.tag(self.name, &[]),
            "img" => {
                let [source, description] =
                    ["src", "alt"].map(|name| self.get(name).unwrap_or_default());
                writer.image(&source, &description, &self.numbers(["width", "height"]));
            }
            // The sibling `img` element is shown instead.
            "source" => {}
            _ => {
                if matches!(self.name, "a" | "p") {
                    writer.close_raw(self.name);
                }
                writer.open_raw(self.name, |writer| self.open(writer));
            }
        }
    }

    fn open(&self, writer: &mut Writer<'_>) {
        let class = match self.get("align").as_deref() {
            Some("center") => "center",
            Some("right") => "right",
            _ if self.name == "center" => "center",
            _ => "",
        };
        match self.name {
            "a" => match (self.get("href"), self.get("name").or_else(|| self.get("id"))) {
                (None, Some(name)) => writer.open("span", &[("id", &id(&name))]),
                (link, _) => writer.open_link(&link.unwrap_or_default()),
            },
            // Browsers close a misplaced `div` early, and its end tag would then close a `div` of the surrounding page.
            "div" | "center" => {
                writer.open("span", &[("class", format!("box {class}").trim_end())])
            }
            // A `span` is used, because a Markdown paragraph inside a `p` would close the `p`.
            "p" => writer.open("span", &[("class", format!("box paragraph {class}").trim_end())]),
            "abbr" => writer.open("abbr", &[("title", &self.get("title").unwrap_or_default())]),
            "big" | "font" | "picture" | "span" => writer.open("", &[]),
            "details" if self.get("open").is_some() => writer.open("details", &[("open", "")]),
            "pre" | "table" => writer.open(self.name, &[("tabindex", "0")]),
            "tt" => writer.open("code", &[]),
            name => match name.strip_prefix('h').and_then(|level| level.parse().ok()) {
                Some(level) => writer.open_heading(level, class),
                None => {
                    let mut attributes = self.numbers(["colspan", "rowspan"]);
                    attributes.extend((!class.is_empty()).then_some(("class", class)));
                    writer.open(name, &attributes);
                }
            },
        }
    }
}

/// Splits the value of an attribute from the rest of its tag.
fn split_value(text: &str) -> Option<(&str, &str)> {
    match text.chars().next()? {
        quote @ ('"' | '\'') => text[1..].split_once(quote),
        _ => Some(text.split_at(text.find(|c: char| c.is_ascii_whitespace() || c == '>')?)),
    }
}

/// Replaces character references such as `&nbsp;`, with the table of the Markdown parser.
fn decoded(text: &str) -> String {
    let mut pieces = text.split('&');
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let is_name = |name: &str| {
            name.len() < MAX_REFERENCE
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'#')
        };
        let Some((name, rest)) = piece.split_once(';').filter(|(name, _)| is_name(name)) else {
            plain.extend(["&", piece]);
            continue;
        };
        for event in Parser::new(&format!("&{name};")) {
            if let Event::Text(text) = event {
                plain.push_str(&text);
            }
        }
        plain.push_str(rest);
    }
    plain
}
