//! Completes the current word in the search box.

use std::collections::BTreeSet;

use aeterna_index::languages::Language;
use axum::Json;
use serde::{Deserialize, Serialize};

use super::links;
use super::query::filter;
use super::visitor::Visitor;
use crate::api::repos::{Repository, RepositoryList};
use crate::api::search::SearchAnswer;
use crate::http::extract::Parameters;
use crate::http::problem::Problem;

/// Maximum number of suggestions.
const MAX_SUGGESTIONS: usize = 8;

/// Qualifiers with their descriptions.
const QUALIFIERS: &[(&str, &str)] = &[
    ("repo:", "a repository, such as owner/name"),
    ("lang:", "a language"),
    ("path:", "a folder, file or glob"),
    ("file:", "paths, by a regular expression"),
    ("sym:", "definitions with this name"),
    ("rev:", "a branch or tag"),
    ("author:", "files that someone changed last"),
    ("updated:", "files by their last change, such as <30d"),
    ("type:", "file, path, repo, symbol, issue, pr or wiki"),
    ("select:", "repo, file, content or symbol"),
    ("is:", "vendored, generated, archived, fork, public or private"),
    ("case:", "yes to tell upper from lower case"),
    ("patterntype:", "question for plain English, exact for matches alone"),
    ("content:", "text in files, not in their paths"),
    ("org:", "an organisation or user"),
    ("license:", "a licence, such as MIT"),
    ("topic:", "repositories with this topic on their forge"),
    ("state:", "issues that are open or closed"),
    ("label:", "issues with this label"),
    ("milestone:", "issues of this milestone"),
    ("mentions:", "issues that name someone"),
    ("created:", "issues by the time they were made, such as <30d"),
];

/// The values of qualifiers that have a fixed set.
const VALUES: &[(&str, &[&str])] = &[
    ("type", &["file", "path", "repo", "symbol", "issue", "pr", "wiki"]),
    ("state", &["open", "closed", "merged", "draft"]),
    ("select", &["repo", "file", "content", "symbol", "symbol.function", "symbol.class"]),
    ("is", &["vendored", "generated", "archived", "fork", "public", "private"]),
    ("case", &["yes", "no", "auto"]),
    ("archived", &["yes", "no", "only"]),
    ("fork", &["yes", "no", "only"]),
    ("patterntype", &["literal", "regexp", "phrase", "question", "exact"]),
];

#[derive(Debug, Deserialize)]
pub struct SuggestParameters {
    /// The word up to the caret.
    #[serde(default)]
    word: String,
    /// The whole query.
    #[serde(default)]
    q: String,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Suggestion {
    text: String,
    about: String,
}

pub async fn suggest(
    visitor: Visitor,
    Parameters(typed): Parameters<SuggestParameters>,
) -> Result<Json<Vec<Suggestion>>, Problem> {
    let word = typed.word.trim_start_matches(['-', '(']);
    let before = &typed.word[..typed.word.len() - word.len()];
    let Some((name, value)) = word.split_once(':') else {
        return Ok(Json(qualifiers(before, word)));
    };
    let value = value.trim_start_matches('"');
    let found: Vec<(String, String)> = match name.to_ascii_lowercase().as_str() {
        "repo" | "r" => repositories(&visitor, value).await?,
        "rev" | "branch" | "b" => branches(&visitor, &typed.q, value).await,
        "sym" | "symbol" => definitions(&visitor, value).await?,
        "lang" | "language" | "l" => languages(value),
        other => fixed(other, value),
    };
    let suggestion = |(value, about): (String, String)| Suggestion {
        text: format!("{before}{}", filter(name, &value)),
        about,
    };
    Ok(Json(found.into_iter().take(MAX_SUGGESTIONS).map(suggestion).collect()))
}

fn qualifiers(before: &str, word: &str) -> Vec<Suggestion> {
    let word = word.to_ascii_lowercase();
    let found = QUALIFIERS.iter().filter(|(name, _)| !word.is_empty() && name.starts_with(&word));
    let suggestion = |(name, about): &(&str, &str)| Suggestion {
        text: format!("{before}{name}"),
        about: (*about).to_owned(),
    };
    found.take(MAX_SUGGESTIONS).map(suggestion).collect()
}

fn fixed(name: &str, value: &str) -> Vec<(String, String)> {
    let values = VALUES.iter().find(|(of, _)| *of == name).map_or(&[][..], |(_, values)| *values);
    let found = values.iter().filter(|one| one.starts_with(value) && **one != value);
    found.map(|one| ((*one).to_owned(), String::new())).collect()
}

/// Returns the languages whose name starts with `value` or that have it as an alias, then those
/// whose name contains it.
fn languages(value: &str) -> Vec<(String, String)> {
    let value = value.to_lowercase();
    let begins = |language: &Language| {
        let mut aliases = language.aliases().iter();
        language.name().to_lowercase().starts_with(&value) || aliases.any(|alias| *alias == value)
    };
    let (first, others): (Vec<_>, Vec<_>) = Language::all().partition(begins);
    let others = others.into_iter().filter(|other| other.name().to_lowercase().contains(&value));
    let names = first.into_iter().chain(others).map(|language| language.name().to_owned());
    names.take(MAX_SUGGESTIONS).map(|name| (name, String::new())).collect()
}

async fn repositories(visitor: &Visitor, value: &str) -> Result<Vec<(String, String)>, Problem> {
    let list = format!("/api/v1/repos?limit={MAX_SUGGESTIONS}&name={}", links::value(value));
    let list: RepositoryList = visitor.get(&list).await?;
    Ok(list.repositories.into_iter().map(|one| (one.name, one.state)).collect())
}

/// Returns branches and tags of the repository that the query names.
async fn branches(visitor: &Visitor, query: &str, value: &str) -> Vec<(String, String)> {
    let named = query.split_whitespace().find_map(|word| word.strip_prefix("repo:"));
    let Some(name) = named else { return Vec::new() };
    // The name may be incomplete, so there may be no such repository.
    let repository = visitor.get::<Repository>(&links::api(name, "")).await;
    let revisions = repository.map(|repository| repository.revisions).unwrap_or_default();
    let found = revisions.into_iter().filter(|revision| revision.name.contains(value));
    found.take(MAX_SUGGESTIONS).map(|revision| (revision.name, String::new())).collect()
}

async fn definitions(visitor: &Visitor, value: &str) -> Result<Vec<(String, String)>, Problem> {
    if value.len() < 2 {
        return Ok(Vec::new());
    }
    let query = format!("type:symbol {}", filter("sym", value));
    let list = format!("/api/v1/search?pageSize=50&chunks=false&q={}", links::value(query));
    let answer: SearchAnswer = visitor.get(&list).await?;
    let found = answer.results.into_iter().filter_map(|result| result.symbol);
    let mut known = BTreeSet::new();
    let new = found.filter(|symbol| known.insert(symbol.name.clone()));
    Ok(new.take(MAX_SUGGESTIONS).map(|symbol| (symbol.name, symbol.kind)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn qualifiers_and_values_are_completed() {
        let texts =
            |found: Vec<Suggestion>| found.into_iter().map(|one| one.text).collect::<Vec<_>>();
        assert_eq!(texts(qualifiers("-", "re")), ["-repo:", "-rev:"]);
        assert_eq!(texts(qualifiers("", "")), Vec::<String>::new());
        assert_eq!(fixed("case", "y"), [("yes".to_owned(), String::new())]);
        assert_eq!(fixed("no-such", "y"), []);
        assert_eq!(languages("rus")[0].0, "Rust");
        assert_eq!(languages("cpp")[0].0, "C++");
    }
}
