//! Counts matches by an attribute of their files, or by the text that they capture.

use aeterna_node_api::counts::{CountAnswer, CountParameters, CountedValue};
use aeterna_node_api::search::{FacetValue, SearchResult};
use aeterna_node_request::problem::Problem;
use aeterna_query::regex::escaped;
use aeterna_query::{Qualifier, in_slashes, quoted};

use super::tally::{MAX_VALUES, Tally, ValuesOf, matches_of, selected_values};
use crate::execute::within;

const DEFAULT_LIMIT: i64 = 100;

enum By {
    Repository,
    Folder,
    Language,
    Owner,
    /// A group's number, or `$NAME`.
    Capture(String),
}

impl By {
    fn read(text: &str) -> Result<Self, Problem> {
        let name = text.trim_start_matches('$');
        let is_name = !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || c == '_');
        Ok(match text {
            "repo" | "repository" => Self::Repository,
            "folder" => Self::Folder,
            "lang" | "language" => Self::Language,
            "owner" => Self::Owner,
            _ if text.parse::<u16>().is_ok() => Self::Capture(text.to_owned()),
            // Shells expand `$X`, so a variable may lack its sign.
            _ if is_name && (name != text || !name.contains(char::is_lowercase)) => {
                Self::Capture(format!("${name}"))
            }
            _ => {
                let detail = format!(
                    "matches cannot be counted by `{text}`; choose `repo`, `folder`, `lang`, `owner`, \
                     the number of a group, or `$NAME`"
                );
                return Err(Problem::parameter("by", detail));
            }
        })
    }

    /// Returns the terms that make the results list their values, and the function that reads these.
    fn selection(&self) -> (String, ValuesOf) {
        fn whole(result: &SearchResult, value: String) -> Vec<FacetValue> {
            vec![FacetValue { value, count: matches_of(result) }]
        }
        match self {
            Self::Repository => (String::new(), |result| whole(&result, result.repository.clone())),
            Self::Folder => (String::new(), |result| {
                let folder = result.path.rsplit_once('/').map_or("", |(folder, _)| folder);
                whole(&result, format!("{}:{folder}/", result.repository))
            }),
            Self::Language => (String::new(), |result| {
                whole(&result, result.language.clone().unwrap_or_default())
            }),
            Self::Owner => ("select:value.owner".to_owned(), selected_values),
            Self::Capture(name) => (format!("select:value.{name}"), selected_values),
        }
    }

    /// Returns the terms that select the matches with a value.
    fn terms_for(&self, value: &str) -> Option<String> {
        Some(match self {
            Self::Repository => Qualifier::Repository.with(value),
            Self::Folder => {
                let (repository, folder) = value.split_once(':')?;
                let files = format!("^{}[^/]*$", escaped(folder.trim_start_matches('/')));
                format!(
                    "{} path:{}",
                    Qualifier::Repository.with(repository),
                    in_slashes(&format!("(?-i){files}"))
                )
            }
            Self::Language => {
                Qualifier::Language.with(Some(value).filter(|name| !name.is_empty())?)
            }
            Self::Owner if value.is_empty() => "-file:has.owner()".to_owned(),
            Self::Owner if value.contains(['(', ')', '"', '\\', '[']) => return None,
            Self::Owner => format!("file:has.owner({value})"),
            Self::Capture(name) => format!("select:{}", quoted(&format!("value.{name}={value}"))),
        })
    }
}

pub(super) fn count(
    mut tally: Tally<'_>,
    parameters: &CountParameters,
) -> Result<CountAnswer, Problem> {
    let limit = within("limit", parameters.limit.unwrap_or(DEFAULT_LIMIT), 1, MAX_VALUES as u64)?;
    let by = By::read(&parameters.by)?;
    let (terms, values_of) = by.selection();
    tally.add(&terms, values_of)?;
    let mut sums = Vec::from_iter(&tally.sums);
    sums.sort_unstable_by_key(|(value, sum)| (std::cmp::Reverse(sum.matches), *value));
    let other_values = (sums.len() as u64).saturating_sub(limit);
    let values = sums.into_iter().take(limit as usize).map(|(value, sum)| CountedValue {
        value: value.clone(),
        count: sum.matches,
        files: sum.files,
        query: by.terms_for(value).map(|terms| tally.text_with(&terms)),
    });
    let values = values.collect();
    // Other patterns of the query may have matches too.
    let total = match by {
        By::Capture(_) => tally.sums.values().map(|sum| sum.matches).sum(),
        _ => tally.total,
    };
    let Tally { skipped, alerts, .. } = tally;
    Ok(CountAnswer { values, other_values, total, complete: skipped.is_empty(), skipped, alerts })
}
