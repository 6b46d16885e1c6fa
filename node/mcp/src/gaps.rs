//! Tells the agent what a search left out.

use aeterna_index::search::GapReason;
use aeterna_node_api::repos::NotIndexedList;
use aeterna_node_api::search::{SearchAnswer, Skipped};
use aeterna_query::Qualifier;

use super::answer::Answer;
use super::api::{Api, Call, Failure, ask};
use super::query::{at_path, restricted, tool_query};
use super::results::{Page, sample};
use super::rows::one_line;

/// Omitted files are counted instead of named if there are more than this.
const MAX_NAMED: usize = 3;
/// Maximum number of repositories that are checked for omitted files.
const MAX_REPOSITORIES: i64 = 10;
/// Maximum number of omitted files that are checked against the query's filters; each check is a search.
const MAX_TESTED: usize = 8;

/// Code of the alert that sums up the changes that a search of the history has omitted.
pub const CHANGES_OMITTED: &str = "changes-omitted";

#[derive(Debug)]
pub struct Gaps {
    /// The first page's messages about omitted files. Later pages repeat them with different counts.
    reported: Vec<String>,
}

impl Gaps {
    /// Notes the files that a search omitted, by name if possible.
    pub async fn of_first_page(api: &impl Api, page: &Page, answer: &mut Answer) -> Self {
        let mut reported = Vec::new();
        for skipped in page.found.skipped.iter().filter(|skipped| is_about_files(skipped)) {
            reported.push(skipped.message.clone());
            if page.found.alerts.iter().any(|alert| alert.code == CHANGES_OMITTED) {
                continue;
            }
            // If the names cannot be fetched, the server's message still reports the gap.
            answer.gap(match name_files(api, page, skipped).await {
                Ok(Some(names)) => format!("not searched: {names}"),
                Ok(None) | Err(_) => skipped.sentence(),
            });
        }
        Self { reported }
    }

    /// Notes all other gaps of a page.
    pub fn note(&self, found: &SearchAnswer, answer: &mut Answer) {
        let new = found.skipped.iter().filter(|skipped| !self.reported.contains(&skipped.message));
        new.for_each(|skipped| answer.gap(skipped.sentence()));
        if !found.complete && found.skipped.is_empty() {
            answer.gap("some files that may match were not searched".to_owned());
        }
    }
}

/// Notes the gaps of a search whose empty result is replaced by that of another query.
pub fn note_replaced(found: &SearchAnswer, answer: &mut Answer) {
    let gaps = found.skipped.iter().filter(|skipped| !is_about_files(skipped));
    gaps.for_each(|skipped| answer.gap(skipped.sentence()));
}

fn is_about_files(skipped: &Skipped) -> bool {
    skipped.reason == GapReason::FileNotIndexed.as_str()
}

/// Returns the omitted files with their reasons; `None` unless all of them can be named. A search only counts them, so
/// the names come from each repository's list of files that are not indexed.
async fn name_files(
    api: &impl Api,
    page: &Page,
    skipped: &Skipped,
) -> Result<Option<String>, Failure> {
    let (counts, causes): (Vec<u64>, Vec<String>) = skipped.omitted_files().into_iter().unzip();
    let counts = counts.into_iter().map(|count| usize::try_from(count).unwrap_or(usize::MAX));
    let count = counts.fold(0, usize::saturating_add);
    if !(1..=MAX_NAMED).contains(&count) {
        return Ok(None);
    }
    let selection = tool_query(page.query.required_repository_filters()).with_type("repo");
    let repositories = sample(api, &selection, MAX_REPOSITORIES).await?;
    let mut names = Vec::new();
    let mut tested = 0;
    for repository in repositories.results.into_iter().map(|result| result.repository) {
        let list: NotIndexedList = ask(api, Call::NotIndexed(repository.clone())).await?;
        for file in list.files.iter().filter(|file| causes.contains(&file.message)) {
            let only = restricted(&page.query, &at_path(&file.path))
                .map(|query| query.restricted_to(&Qualifier::Repository.with(&repository)));
            let Some(query) = only.filter(|_| tested < MAX_TESTED) else {
                return Ok(None);
            };
            tested += 1;
            let gaps = sample(api, &query, 1).await?.skipped;
            if gaps.iter().any(|gap| gap.message == skipped.message) {
                names.push(format!("{repository}:{} ({})", one_line(&file.path), file.message));
            }
            if names.len() == count {
                return Ok(Some(names.join(", ")));
            }
        }
    }
    Ok(None)
}
