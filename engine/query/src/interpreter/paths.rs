//! Interprets `path:` with its globs, and `file:` with its regular expressions.

use super::interpret::{Interpreter, checked};
use crate::advice::hints::looks_like_regex;
use crate::error::{AlertCode, QueryError};
use crate::patterns::names::{is_glob, path_glob};
use crate::syntax::lex::{Form, Term};
use crate::syntax::qualifiers::Qualifier;
use crate::tree::{Case, Matcher, Node, Pattern, Scope};

impl Interpreter<'_> {
    pub(crate) fn path(&mut self, term: &Term, case: Case) -> Result<Node, QueryError> {
        let value = &term.value;
        let text = value.text.as_str();
        self.refuse_predicate(term)?;
        let is_regex = term.qualifier() == Some(Qualifier::File) || is_anchored(value.form, text);
        if is_regex || value.form == Form::Slashes {
            let rewrite = (value.form != Form::Slashes).then(|| instead_of_regex(text)).flatten();
            let instead = rewrite.as_ref().map(|path| self.replaced(&term.position, path));
            let node = self.pattern(term, true, Scope::Path, case);
            let node = node.map_err(|error| error.with_rewrite(instead))?;
            if let Some(path) = rewrite {
                self.alert_with(
                    AlertCode::LooksLikeGlob,
                    &term.position,
                    format!("`{text}` is read as a regular expression; the glob is `{path}`"),
                    Some(&path),
                );
            }
            return Ok(node);
        }
        if value.form == Form::Bare {
            self.foreign_path(term);
        }
        let text = match text.strip_prefix("./") {
            Some(_) if value.form == Form::Bare => &text[1..],
            _ => text,
        };
        let matcher = match value.form {
            Form::Bare if is_glob(text) => Matcher::Regex(path_glob(text)),
            Form::Bare if text.starts_with('/') => {
                Matcher::Regex(format!(r"\A{}", regex_syntax::escape(&text[1..])))
            }
            _ => Matcher::Literal(text.to_owned()),
        };
        checked(Pattern { matcher, case, scope: Scope::Path, position: value.position.clone() })
    }

    /// Alerts on values that look like a regular expression, a glob with a character class, a Windows path, or a path
    /// with a line number as compilers print it.
    fn foreign_path(&mut self, term: &Term) {
        let text = term.value.text.as_str();
        let (code, message, instead) = if let Some(path) = windows_path(text) {
            (AlertCode::ForeignPath, "paths are stored with `/`", format!("path:{path}"))
        } else if let Some(path) = without_place(text) {
            (AlertCode::ForeignPath, "a path has no line number", format!("path:{path}"))
        } else if let Some(glob) = without_classes(text) {
            (AlertCode::LooksLikeGlob, "globs choose with braces", format!("path:{glob}"))
        } else if reads_as_regex(text) {
            let source = text.replace('/', "\\/");
            let hint = "put a regular expression in slashes";
            (AlertCode::LooksLikeRegex, hint, format!("path:/{source}/"))
        } else {
            return;
        };
        self.alert_with(
            code,
            &term.position,
            format!("`{text}` may find nothing: {message}"),
            Some(&instead),
        );
    }
}

/// Returns whether a value of `path:` has an anchor, which globs do not have.
fn is_anchored(form: Form, text: &str) -> bool {
    form == Form::Bare && text.len() > 1 && (text.starts_with('^') || text.ends_with('$'))
}

/// Returns the `path:` term to suggest for a value that was read as a regular expression but looks like a glob or a
/// Windows path.
fn instead_of_regex(text: &str) -> Option<String> {
    let path = match windows_path(text) {
        Some(path) => path,
        None if repeats_like_glob(text) => {
            let rooted = text.strip_prefix('^').map(|rest| format!("/{rest}"));
            let path = rooted.unwrap_or_else(|| text.to_owned()).replace("\\.", ".");
            path.strip_suffix('$').unwrap_or(&path).to_owned()
        }
        None => return None,
    };
    // An unquoted value cannot contain spaces, and a quoted one would be plain text.
    Some(format!("path:{}", path.replace(char::is_whitespace, "?")))
}

/// Returns whether a `*` would make no sense in a regular expression for paths, as in `*.go`, `src/*.rs` or `test_*`.
fn repeats_like_glob(text: &str) -> bool {
    // The previous character, and whether it is escaped.
    let mut before: Option<(char, bool)> = None;
    for c in text.chars() {
        let repeats = |(c, escaped)| escaped || matches!(c, '.' | ']' | ')' | '}');
        if c == '*' && !before.is_some_and(repeats) {
            return true;
        }
        before = Some((c, matches!(before, Some(('\\', false)))));
    }
    false
}

/// Replaces `\` by `/` in a path such as `src\main.rs`.
fn windows_path(text: &str) -> Option<String> {
    let is_name = |part: &str| {
        part.len() > 1
            && part.chars().all(|c| c.is_alphanumeric() || matches!(c, '.' | '_' | '-' | ' '))
            && part.starts_with(|c: char| c.is_alphanumeric() || c == '_')
    };
    (text.contains('\\') && text.split('\\').all(is_name)).then(|| text.replace('\\', "/"))
}

/// Removes the line and column from `src/main.rs:12:5`.
fn without_place(text: &str) -> Option<&str> {
    let path = text.trim_end_matches(|c: char| c.is_ascii_digit() || c == ':');
    let place = &text[path.len()..];
    let place = place.find(':').map(|at| (path.len() + at, &place[at + 1..]));
    let (end, number) = place?;
    (end > 0 && number.starts_with(|c: char| c.is_ascii_digit())).then(|| &text[..end])
}

/// Rewrites `*.[ch]` as `*.{c,h}`. Elsewhere, brackets are part of names such as `pages/[id].tsx`.
fn without_classes(text: &str) -> Option<String> {
    let open = text.find(".[").or_else(|| text.find("*["))? + 1;
    let length = text[open..].find(']')?;
    let class = &text[open + 1..open + length];
    let is_plain = class.len() > 1 && class.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let choices: Vec<String> = class.chars().map(String::from).collect();
    (is_plain && text.contains('*')).then(|| {
        format!("{}{{{}}}{}", &text[..open], choices.join(","), &text[open + length + 1..])
    })
}

/// Returns whether a value of `path:` looks like a regular expression. `test.*` and `.*rc` are globs.
fn reads_as_regex(text: &str) -> bool {
    let any = text.match_indices(".*").any(|(at, _)| {
        let before = text[..at].chars().next_back();
        let after = text[at + 2..].chars().next();
        before.is_some_and(|c| c != '/')
            && after.is_some_and(|c| c.is_alphanumeric() || matches!(c, '_' | '\\' | '(' | '['))
    });
    any || looks_like_regex(&text.replace(".*", ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn globs_are_distinguished_from_regular_expressions() {
        for glob in ["*.go", "src/*.rs", "test_*.py", "src/**/x", r"^src/*\.rs$"] {
            assert!(repeats_like_glob(glob), "{glob}");
        }
        for regex in ["src/.*", r"_test\.go$", "[a-z]*", "(ab)*", r"\w*", "a{2}*", r"\.*"] {
            assert!(!repeats_like_glob(regex), "{regex}");
        }
    }

    #[test]
    fn paths_of_other_programs_are_read() {
        assert_eq!(windows_path(r"src\main.rs").as_deref(), Some("src/main.rs"));
        assert_eq!(windows_path(r"_test\.go"), None);
        assert_eq!(windows_path(r"a\d+"), None);
        assert_eq!(without_place("src/main.rs:12:5"), Some("src/main.rs"));
        assert_eq!(without_place("src/main.rs:12"), Some("src/main.rs"));
        assert_eq!(without_place("v2"), None);
        assert_eq!(without_place("a:b2"), None);
        assert_eq!(without_classes("*.[ch]").as_deref(), Some("*.{c,h}"));
        assert_eq!(without_classes("pages/[id].tsx"), None);
        for regex in ["foo.*bar", r"src/.*\.rs", "a.*(b|c)"] {
            assert!(reads_as_regex(regex), "{regex}");
        }
        for glob in ["test.*", ".*rc", "jquery.*.js", "src/.*"] {
            assert!(!reads_as_regex(glob), "{glob}");
        }
    }
}
