//! URLs of the pages of repositories and files, with their names escaped.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};

/// Characters that are escaped in a path; slashes are kept.
const PATH: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// Characters that are escaped in a parameter value or a single path segment.
const VALUE: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// Marks the end of the repository's name. It is unambiguous, because no segment of a name begins with a dash.
pub const SEPARATOR: &str = "/-/";

/// Escapes a parameter value or a single path segment.
pub fn value(text: impl AsRef<[u8]>) -> String {
    percent_encode(text.as_ref(), VALUE).to_string()
}

pub fn repository(name: &str) -> String {
    format!("/r/{}", percent_encode(name.as_bytes(), PATH))
}

pub fn commit(name: &str, id: &str) -> String {
    format!("{}{SEPARATOR}commit/{}", repository(name), value(id))
}

/// Returns the URL of a file or folder; `kind` is `file`, `raw` or `tree`.
pub fn path(kind: &str, name: &str, path: &[u8], revision: &str) -> String {
    let revision =
        if revision.is_empty() { String::new() } else { format!("?rev={}", value(revision)) };
    format!("{}{SEPARATOR}{kind}/{}{revision}", repository(name), percent_encode(path, PATH))
}

/// Returns the query string that passes a path and a revision to the API.
pub fn api_path(path: &[u8], revision: &str) -> String {
    let path = match std::str::from_utf8(path) {
        Ok(path) => format!("?path={}", value(path)),
        Err(_) => {
            let (_, encoded) = super::text_of(path.to_vec());
            format!("?pathBase64={}", value(encoded.unwrap_or_default()))
        }
    };
    if revision.is_empty() { path } else { format!("{path}&rev={}", value(revision)) }
}

/// Returns the API path of a repository; `what` is empty or begins with a slash.
pub fn api(name: &str, what: &str) -> String {
    format!("/api/v1/repos/{}{what}", value(name))
}
