//! Resolves the links in a document.

use aeterna_syntax::languages::base_name;
use percent_encoding::percent_decode_str;
use url::{ParseError, Url};

use crate::browse::location::Location;
use crate::code::plain;
use crate::links;

/// Longer links, in bytes, are shown as text.
const MAX_LINK: usize = 2_000;
/// Prefix of the ids in a document, so that they cannot collide with the page's own ids.
const ID_PREFIX: &str = "doc-";

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Destination {
    /// An address on this server.
    Local(String),
    Remote(Url),
}

impl Location {
    pub(super) fn file_name(&self) -> String {
        plain(&String::from_utf8_lossy(base_name(&self.path))).into_owned()
    }

    /// Follows a path from this file's folder. Returns `None` if it leaves the repository.
    pub(super) fn join(&self, relative: &[u8]) -> Option<Self> {
        let is_slash = |byte: &u8| *byte == b'/';
        let mut parts: Vec<&[u8]> = Vec::new();
        if !relative.starts_with(b"/") {
            parts.extend(self.path.split(is_slash));
            parts.pop();
        }
        for part in relative.split(is_slash) {
            match part {
                b"" | b"." => {}
                b".." => _ = parts.pop()?,
                _ => parts.push(part),
            }
        }
        Some(Self { path: parts.join(&b'/'), ..self.clone() })
    }

    /// Resolves a link or the source of an image. `kind` is the kind of page for a file of the repository. Returns
    /// `None` for schemes that may run code, and for paths outside the repository.
    pub(super) fn resolve(&self, link: &str, kind: &str) -> Option<Destination> {
        let link = Some(link.trim()).filter(|link| link.len() <= MAX_LINK)?;
        let scheme = if link.starts_with("//") { "https:" } else { "" };
        match Url::parse(&format!("{scheme}{link}")) {
            Ok(url) if matches!(url.scheme(), "http" | "https" | "mailto") => {
                return Some(Destination::Remote(url));
            }
            Err(ParseError::RelativeUrlWithoutBase) => {}
            _ => return None,
        }
        let (path, fragment) = link.split_once('#').unwrap_or((link, ""));
        let path = path.split('?').next().unwrap_or_default();
        let is_line =
            fragment.strip_prefix('L').is_some_and(|line| line.starts_with(char::is_numeric));
        let fragment = match fragment {
            _ if fragment.is_empty() || kind == "image" => String::new(),
            _ if is_line => format!("#{}", links::value(fragment)),
            _ => {
                format!("#{}", links::value(id(&percent_decode_str(fragment).decode_utf8_lossy())))
            }
        };
        if path.is_empty() {
            return (!fragment.is_empty()).then_some(Destination::Local(fragment));
        }
        let target = self.join(&percent_decode_str(path).collect::<Vec<u8>>())?;
        let kind = if path.ends_with('/') || target.path.is_empty() { "tree" } else { kind };
        Some(Destination::Local(target.link(kind) + &fragment))
    }
}

/// Returns the id of a heading or anchor by GitHub's rule: lower case, without punctuation, and with hyphens for spaces.
pub(super) fn id(name: &str) -> String {
    let is_kept = |c: &char| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_');
    let name: String = name.trim().to_lowercase().chars().filter(is_kept).collect();
    format!("{ID_PREFIX}{}", name.replace(' ', "-"))
}
