//! Counts matches by an attribute of their files or commits, or by the text that they capture.

use std::collections::{BTreeSet, HashMap};

use aeterna_node_api::counts::{CountParameters, CountedValue, Counts, lowers_counts};
use aeterna_node_api::search::{FacetValue, ResultType, SearchNotice, SearchResult};
use aeterna_node_http::problem::Problem;
use aeterna_query::regex::escaped;
use aeterna_query::{About, Qualifier, all_of, negated};
use aeterna_syntax::languages::{Language, further_languages};

use super::SEVERAL_BRANCHES;
use super::authors::{Authors, authored_by};
use super::tally::{
    Counter, MAX_VALUES, NO_VALUES, Sum, Tally, add_alerts, add_gaps, matches_of, notice,
};
use crate::request::within;
use crate::run::unsupported;

const DEFAULT_LIMIT: i64 = 100;

enum By {
    Repository,
    Folder,
    Language,
    Owner,
    Author,
    /// `package` or `version`.
    Dependency(String),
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
            "author" => Self::Author,
            "package" | "version" => Self::Dependency(text.to_owned()),
            _ if text.parse::<u16>().is_ok() => Self::Capture(text.to_owned()),
            // Shells expand `$X`, so a variable may lack its sign.
            _ if is_name && (name != text || !name.contains(char::is_lowercase)) => {
                Self::Capture(format!("${name}"))
            }
            _ => {
                let detail = format!(
                    "matches cannot be counted by `{text}`; choose `repo`, `folder`, `lang`, `owner`, \
                     `author`, `package`, `version`, the number of a group, or `$NAME`"
                );
                return Err(Problem::parameter("by", detail));
            }
        })
    }

    /// Returns the terms that make the results list their values.
    fn selection(&self) -> String {
        match self {
            Self::Repository | Self::Folder | Self::Language | Self::Author => String::new(),
            Self::Owner => Qualifier::listing_values("owner"),
            Self::Dependency(name) | Self::Capture(name) => Qualifier::listing_values(name),
        }
    }

    /// Returns the terms that select the matches with a value.
    fn terms_for(&self, value: &str) -> Option<String> {
        Some(match self {
            Self::Repository => Qualifier::Repository.with(value),
            Self::Folder => {
                let (repository, folder) = value.split_once(':')?;
                let files = format!("^{}[^/]*$", escaped(folder.trim_start_matches('/')));
                let path = Qualifier::Path.matching(&format!("(?-i){files}"));
                all_of([Qualifier::Repository.with(repository), path])
            }
            Self::Language => {
                Qualifier::Language.with(Some(value).filter(|name| !name.is_empty())?)
            }
            Self::Owner if value.is_empty() => negated(&Qualifier::owned_by("")),
            Self::Owner if value.contains(['(', ')', '"', '\\', '[']) => return None,
            Self::Owner => Qualifier::owned_by(value),
            Self::Author => authored_by(value),
            Self::Dependency(name) | Self::Capture(name) => Qualifier::having_value(name, value),
        })
    }
}

/// Reads the values of results, and notes the facts that the rows cannot show.
#[derive(Default)]
struct Reader {
    /// The spelling of each owner that is shown, by the form in which owners are compared.
    spellings: HashMap<String, String>,
    /// Whether some match is of a pattern that lacks the group.
    has_other_matches: bool,
    /// The first branch of the first result in each repository.
    branches: HashMap<String, Option<String>>,
    has_several_branches: bool,
    /// The languages that files were detected as. Only these get a row.
    languages: BTreeSet<String>,
    authors: Authors,
}

impl Reader {
    fn values(&mut self, by: &By, result: SearchResult) -> Option<Vec<FacetValue>> {
        let count = matches_of(&result);
        let branch = result.branches.first();
        if self.branches.len() < MAX_VALUES {
            let first = self
                .branches
                .entry(result.repository_id.clone())
                .or_insert_with(|| branch.cloned());
            self.has_several_branches |= first.as_ref() != branch;
        }
        let whole = |value: String| FacetValue { value, count };
        Some(match by {
            By::Repository => vec![whole(result.repository)],
            By::Folder => {
                let folder = result.path.rsplit_once('/').map_or("", |(folder, _)| folder);
                vec![whole(format!("{}:{folder}/", result.repository))]
            }
            By::Language => {
                let detected = result.language.unwrap_or_default();
                let path = result.path;
                self.languages.insert(detected.clone());
                let all = further_languages(Language::from_name(&detected), Some(path.as_bytes()));
                all.iter().map(Language::to_string).chain([detected]).map(whole).collect()
            }
            By::Owner => {
                let owners = result.values?.into_iter().map(|one| self.owner(one.value));
                BTreeSet::from_iter(owners).into_iter().map(whole).collect()
            }
            By::Author => vec![self.authors.value(result)?],
            By::Dependency(_) => result.values?,
            By::Capture(_) => {
                let mut values = result.values?;
                let rest = count.saturating_sub(values.iter().map(|one| one.count).sum());
                self.has_other_matches |= rest > 0;
                match values.iter().position(|one| one.value.is_empty()) {
                    Some(at) => values[at].count += rest,
                    None if rest > 0 => {
                        values.push(FacetValue { value: String::new(), count: rest })
                    }
                    None => {}
                }
                values
            }
        })
    }

    /// Returns a name as `file:has.owner(…)` compares it.
    fn owner(&mut self, written: String) -> String {
        let compared = written.trim_start_matches('@').to_ascii_lowercase();
        // The smallest spelling does not depend on the order of the results.
        let is_shown = match self.spellings.get(&compared) {
            Some(shown) => written < *shown,
            None => self.spellings.len() < MAX_VALUES,
        };
        if is_shown {
            self.spellings.insert(compared.clone(), written);
        }
        compared
    }
}

pub(super) fn count(
    counter: &Counter<'_>,
    parameters: &CountParameters,
) -> Result<Counts, Problem> {
    let limit = within("limit", parameters.limit.unwrap_or(DEFAULT_LIMIT), 1, MAX_VALUES as u64)?;
    let by = By::read(&parameters.by)?;
    let is_of_text = counter.query().tree().is_ok_and(|tree| !tree.mode.dependencies);
    if matches!(by, By::Dependency(_)) && is_of_text {
        return Err(unsupported(format!("counting by {} needs `type:dependency`", parameters.by)));
    }
    let query = counter.query();
    let is_of_history = query.history_kind().is_some();
    let of_commits = matches!(by, By::Author);
    let finds_commits =
        is_of_history && !query.searches_pull_requests() && counter.kind_without_values().is_none();
    if of_commits && !finds_commits {
        return Err(unsupported(
            "counting by author needs `type:commit` or `type:diff`, without `pr:` and `select:`",
        ));
    }
    match (&by, counter.kind_without_values()) {
        (By::Repository, _) | (_, None) | (By::Folder | By::Language, Some(ResultType::Symbol)) => {
        }
        _ => return Err(unsupported(NO_VALUES)),
    }
    let mut reader = Reader::default();
    let Tally { sums, total, gaps, mut alerts } =
        counter.count(&by.selection(), &mut |result| reader.values(&by, result))?;
    let spelled =
        |(value, sum): (String, Sum)| (reader.spellings.remove(&value).unwrap_or(value), sum);
    let mut sums = Vec::from_iter(sums.into_iter().map(spelled));
    sums.retain(|(value, _)| !matches!(by, By::Language) || reader.languages.contains(value));
    sums.sort_unstable_by(|a, b| b.1.matches.cmp(&a.1.matches).then_with(|| a.0.cmp(&b.0)));
    let other_values = (sums.len() as u64).saturating_sub(limit);
    let row = |(value, sum): (String, Sum)| {
        let counts_other_matches = value.is_empty() && reader.has_other_matches;
        let terms = if counts_other_matches { None } else { by.terms_for(&value) };
        let query = terms.map(|terms| counter.text_with(&terms));
        CountedValue { value, count: sum.matches, files: sum.files, query }
    };
    let values = sums.into_iter().take(limit as usize).map(row).collect();
    if total.matches == 0 {
        add_alerts(&mut alerts, counter.advice(""));
    }
    let is_of_code = query.about() == About::Code && !is_of_history;
    if reader.has_several_branches && (is_of_code || of_commits) && !query.names_revision() {
        let model = if of_commits { "`git shortlog`" } else { "a trend" };
        let message = format!(
            "the counts cover several branches; `rev:HEAD` counts only the default branch, as {model} does"
        );
        let rewrite = Some(counter.text_with(&Qualifier::Revision.with("HEAD")));
        alerts.push(SearchNotice { rewrite, ..notice(SEVERAL_BRANCHES, message) });
    }
    let is_by_place = matches!(by, By::Repository | By::Folder);
    let lacks_only_absent =
        gaps.iter().all(|gap| gap.is_absence() || !lowers_counts(&gap.clone().into()));
    let mut skipped = Vec::new();
    add_gaps(&mut skipped, gaps);
    let total = if of_commits { reader.authors.commits } else { total.matches };
    let mut counts = Counts::new(values, other_values, total, skipped, alerts);
    counts.of_commits = of_commits;
    counts.exact_values |= is_by_place && lacks_only_absent;
    Ok(counts)
}
