//! Finds the absolute paths in the arguments of a call, and rewrites them for the API.

use std::ops::Range;
use std::path::{Path, PathBuf};

use aeterna_query::regex::escaped;
use aeterna_query::{Qualifier, TokenKind};

use super::disk::{exists_below, resolved};
use crate::api::{Checkout, Failure};
use crate::locate::Written;
use crate::query::tool_query;
use crate::tools::Arguments;

/// Maximum number of absolute paths that are resolved in one query.
const MAX_PATHS: usize = 64;

#[derive(Debug)]
pub(super) struct AbsolutePath {
    argument: &'static str,
    /// The position of its term, if the argument is a query.
    term: Option<Range<usize>>,
    pub is_negated: bool,
    pub path: PathBuf,
}

/// Returns the paths that lie in `open` folders. A leading `/` can also stand for the root of the `current` tree. This
/// blocks.
pub(super) fn find(
    arguments: &Arguments,
    open: &[&Path],
    current: &Path,
) -> Result<Vec<AbsolutePath>, Failure> {
    let inside = |text: &str| {
        resolved(text).filter(|path| open.iter().any(|folder| path.starts_with(folder)))
    };
    let mut found = Vec::new();
    for argument in ["file", "path", "at"] {
        let text = arguments.text(argument).unwrap_or_default();
        let name = Written::new(text).name;
        if let Some(path) = inside(text.trim().trim_matches(['"', '\'', '`'])) {
            found.push(AbsolutePath { argument, term: None, is_negated: false, path });
        } else if name.starts_with('/')
            && Path::new(&name).exists()
            && !exists_below(current, &name)
        {
            let current = current.display();
            return Err(Failure(format!("{name} is outside of {current} and its worktrees")));
        }
    }
    for argument in ["query", "filter"] {
        let query = tool_query(arguments.text(argument).unwrap_or_default());
        let terms = query.tokens().into_iter().filter(|token| match token.qualifier {
            Some(Qualifier::Path | Qualifier::File | Qualifier::Repository) => true,
            _ => argument == "filter" && token.kind != TokenKind::Qualified,
        });
        for token in terms.filter(|token| token.value.starts_with('/')).take(MAX_PATHS) {
            if let Some(path) = inside(&token.value)
                && !exists_below(current, &token.value)
            {
                let term = Some(token.position);
                let is_negated = token.is_negated;
                found.push(AbsolutePath { argument, term, is_negated, path });
            }
        }
    }
    Ok(found)
}

/// Replaces paths with `owner/name:path`, or in a query with filters.
pub(super) fn rewrite(
    arguments: &mut Arguments,
    paths: &[AbsolutePath],
    checkouts: &[Checkout],
) -> Result<(), Failure> {
    // Later terms go first, so that the positions of the others stay valid.
    for one in paths.iter().rev() {
        let text = match &one.term {
            Some(term) => {
                let Some(filter) = filter(one, checkouts) else { continue };
                let query = tool_query(arguments.text(one.argument).unwrap_or_default());
                query.with_term(term.clone(), &filter).to_string()
            }
            None => {
                let (repository, inner) = split(&one.path, checkouts).ok_or_else(|| {
                    let path = one.path.display();
                    Failure(format!("{path} is in no repository; `list` without a path names them"))
                })?;
                format!("{repository}:{inner}")
            }
        };
        arguments.replace(one.argument, text);
    }
    Ok(())
}

/// Returns the innermost repository around a path, and the path from its root.
fn split<'a>(path: &'a Path, checkouts: &'a [Checkout]) -> Option<(&'a str, &'a str)> {
    let around = checkouts.iter().filter_map(|one| {
        Some((one.repository.as_str(), path.strip_prefix(&one.root).ok()?.to_str()?))
    });
    around.min_by_key(|(_, inner)| inner.len())
}

/// Returns the filter for the files below a path, including those of nested repositories.
fn filter(absolute: &AbsolutePath, checkouts: &[Checkout]) -> Option<String> {
    let below = checkouts.iter().filter(|one| one.root.starts_with(&absolute.path));
    let mut terms = Vec::from_iter(below.map(|one| Qualifier::Repository.with(&one.repository)));
    if terms.len() == checkouts.len() {
        // A group would keep the words of the query from being read as a phrase or a question.
        return Some(Qualifier::Repository.matching("."));
    }
    let around = split(&absolute.path, checkouts).filter(|(_, inner)| !inner.is_empty());
    if let Some((repository, inner)) = around {
        let path = if inner.contains(['*', '?', '{']) {
            Qualifier::Path.unquoted(&format!("/{}", inner.replace(' ', "?")))
        } else {
            Qualifier::Path.matching(&format!("^{}(/|$)", escaped(inner)))
        };
        if checkouts.len() == 1 {
            return Some(path);
        }
        terms.push(format!("{} {path}", Qualifier::Repository.with(repository)));
    }
    match terms.as_slice() {
        [] => None,
        [only] if !absolute.is_negated => Some(only.clone()),
        _ => Some(format!("({})", terms.join(" OR "))),
    }
}
