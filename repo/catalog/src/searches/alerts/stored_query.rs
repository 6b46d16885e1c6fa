//! The columns of an alert's query. A stored query keeps its meaning, although earlier releases searched for `pr:open` as text.

use aeterna_index::search::new_query;

/// The query that earlier releases read for an alert with `pr:`. It is valid, and selects no repository.
const PLACEHOLDER: &str = "repo:/^$/ \"an alert for pull requests needs a later release\"";

/// Returns the columns `query` and `pull_request_query`.
pub(super) fn query_columns(query: &str) -> (&str, Option<&str>) {
    if new_query(query).searches_pull_requests() {
        (PLACEHOLDER, Some(query))
    } else {
        (query, None)
    }
}

/// Reverses [`query_columns`]. An earlier release changes only the first column.
pub(super) fn query_of(query: String, of_pull_requests: Option<String>) -> String {
    match of_pull_requests {
        Some(pull_request_query) if query == PLACEHOLDER => pull_request_query,
        _ => with_text_quoted(query),
    }
}

/// Quotes the terms that were text for the release that stored them.
fn with_text_quoted(text: String) -> String {
    const NEW_QUALIFIERS: [&str; 2] = ["pr:", "submodules:"];
    let lowercase = text.to_ascii_lowercase();
    if !NEW_QUALIFIERS.iter().any(|name| lowercase.contains(name)) {
        return text;
    }
    let stored = new_query(text.as_str());
    let mut query = stored.clone();
    for token in stored.tokens().into_iter().rev().filter(|token| token.qualifier.is_some()) {
        let term = token.text.to_ascii_lowercase();
        if NEW_QUALIFIERS.iter().any(|name| term.starts_with(name)) {
            query = query.with_term(token.position, &format!("{:?}", token.text));
        }
    }
    query.text().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_releases_never_read_the_qualifier() {
        let (old, new) = query_columns("pr:open AKIA");
        assert!(!old.contains("pr:") && new_query(old).tree().is_ok());
        let read = |old: &str| query_of(old.to_owned(), new.map(str::to_owned));
        assert_eq!(read(old), "pr:open AKIA");
        assert_eq!(read("changed"), "changed");
    }

    #[test]
    fn queries_of_earlier_releases_keep_their_meaning() {
        for (stored, read) in [
            ("pr:12 type:commit -submodules:no", "\"pr:12\" type:commit -\"submodules:no\""),
            ("expr:1 pr:foo \"pr:open\" type:pr", "expr:1 pr:foo \"pr:open\" type:pr"),
        ] {
            assert_eq!(query_of(stored.to_owned(), None), read);
            assert_eq!(query_columns(read), (read, None));
        }
    }
}
