//! Merges the counts, facets, alerts and skip reasons of several searches into those of one response.

use std::collections::HashMap;
use std::time::Duration;

use aeterna_query::AlertCode;

use super::response::{
    Alert, Count, Counts, Explain, FACET_VALUES, FacetValue, Facets, Relation, SKIPPED_ITEMS,
    STEPS, SearchOutcome, StepTime,
};
use crate::search::counting::folders::by_subfolder;
use crate::search::gaps::files_left_out::{self, CONTENT_ELSEWHERE};
use crate::search::gaps::gap::{Gap, GapReason};
use crate::search::gaps::parts::{CoveredPart, uneven};
use crate::search::gaps::pull_requests::drop_implied;
use crate::search::rank::facets::{most_frequent, newest};
use crate::search::submodules::SubmoduleReport;

/// A response without its results, serialisable for other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceSummary {
    /// Numbers of matches, lines and documents found.
    pub counts: Counts,
    /// See [`SearchOutcome::complete`].
    pub complete: bool,
    /// Reasons why results may be missing.
    pub skipped: Vec<Gap>,
    /// Hints about the query.
    pub alerts: Vec<Alert>,
    pub(crate) caveats: Vec<Gap>,
    pub(crate) has_exact_repositories: bool,
    /// See [`SearchOutcome::content_elsewhere`].
    pub content_elsewhere: u64,
    pub(crate) submodules: SubmoduleReport,
    /// Facets with every value, if requested.
    pub facets: Option<Facets>,
    /// See [`SearchOutcome::folders`].
    pub folders: Vec<FacetValue>,
    pub(crate) unlisted_languages: Vec<FacetValue>,
    /// See [`SearchOutcome::is_estimate`].
    pub is_estimate: bool,
    /// Explanation of how the results were found, if requested.
    pub explain: Option<Explain>,
    /// Duration of each step, in microseconds.
    pub steps: Vec<(String, u64)>,
    /// Searched parts of the repositories that are indexed in parts.
    pub parts: Vec<CoveredPart>,
}

impl From<SearchOutcome> for SourceSummary {
    fn from(response: SearchOutcome) -> Self {
        let microseconds = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let steps = response.steps.iter();
        Self {
            counts: response.counts,
            complete: response.complete,
            skipped: response.skipped,
            alerts: response.alerts,
            caveats: response.caveats,
            has_exact_repositories: response.has_exact_repositories,
            content_elsewhere: response.content_elsewhere,
            submodules: response.submodules,
            facets: response.facets,
            folders: response.folders,
            unlisted_languages: response.unlisted_languages,
            is_estimate: response.is_estimate,
            explain: response.explain,
            steps: steps.map(|step| (step.step.to_owned(), microseconds(step.elapsed))).collect(),
            parts: response.parts,
        }
    }
}

impl SourceSummary {
    /// Returns the answer without its results, steps and cursors.
    pub(crate) fn into_response(self, elapsed: Duration) -> SearchOutcome {
        SearchOutcome {
            counts: self.counts,
            complete: self.complete,
            skipped: self.skipped,
            alerts: self.alerts,
            has_exact_repositories: self.has_exact_repositories,
            content_elsewhere: self.content_elsewhere,
            submodules: self.submodules,
            facets: self.facets,
            folders: self.folders,
            unlisted_languages: self.unlisted_languages,
            is_estimate: self.is_estimate,
            explain: self.explain,
            parts: self.parts,
            elapsed,
            ..SearchOutcome::default()
        }
        .with_gaps(self.caveats)
    }
}

/// Merged summaries of several sources.
#[derive(Debug, Default)]
pub(crate) struct Together {
    /// The sums and lists so far. [`Self::response`] adds what depends on all sources.
    sum: SearchOutcome,
    summaries: usize,
    /// Revisions that sources lack, each with the number of these sources.
    unknown: Vec<(Gap, usize)>,
    /// Alerts, each with the number of sources that raised it.
    alerts: Vec<(Alert, usize)>,
    has_inexact_repositories: bool,
    facets: Option<AllFacets>,
    steps: [Option<Duration>; STEPS.len()],
}

impl Together {
    pub(crate) fn add(&mut self, summary: SourceSummary) {
        let SourceSummary { counts, complete, skipped, alerts, content_elsewhere, .. } = summary;
        let SourceSummary { caveats, facets, explain, steps, parts, .. } = summary;
        self.sum.folders.extend(summary.folders);
        self.sum.submodules.listed.extend(summary.submodules.listed);
        let unsearched = &mut self.sum.submodules.unsearched;
        unsearched.extend(summary.submodules.unsearched);
        unsearched.sort_unstable();
        unsearched.dedup();
        unsearched.truncate(SKIPPED_ITEMS);
        self.sum.unlisted_languages.extend(summary.unlisted_languages);
        self.sum.is_estimate |= summary.is_estimate;
        self.sum.parts.extend(parts);
        if !caveats.is_empty() {
            self.sum = std::mem::take(&mut self.sum).with_gaps(caveats);
        }
        self.has_inexact_repositories |= !summary.has_exact_repositories;
        self.sum.counts.matches.add(counts.matches);
        self.sum.counts.lines.add(counts.lines);
        self.sum.counts.documents.add(counts.documents);
        // If a source gives reasons for being incomplete, `response` evaluates them after all sources have ended.
        self.sum.complete &= complete || !skipped.is_empty();
        self.summaries += 1;
        skipped.into_iter().for_each(|skipped| self.skip(skipped));
        for alert in alerts {
            if alert.code == CONTENT_ELSEWHERE {
                let sum = &mut self.sum.content_elsewhere;
                *sum = sum.saturating_add(content_elsewhere);
                continue;
            }
            match self.alerts.iter_mut().find(|(known, _)| *known == alert) {
                Some((_, times)) => *times += 1,
                None => self.alerts.push((alert, 1)),
            }
        }
        if let Some(facets) = facets {
            self.facets.get_or_insert_default().add(facets);
        }
        if let Some(explain) = explain {
            match &mut self.sum.explain {
                Some(all) => all.add(&explain),
                none => *none = Some(explain),
            }
        }
        for (name, elapsed) in steps {
            let elapsed = Some(Duration::from_micros(elapsed));
            if let Some(step) = STEPS.iter().position(|step| *step == name) {
                self.steps[step] = self.steps[step].max(elapsed);
            }
        }
    }

    pub(crate) fn miss(&mut self, why: Gap) {
        self.mark_incomplete();
        self.skip(why);
    }

    /// The counts become lower bounds.
    pub(crate) fn mark_incomplete(&mut self) {
        let Counts { matches, lines, documents } = &mut self.sum.counts;
        for count in [matches, lines, documents] {
            count.relation = Relation::GreaterOrEqual;
        }
        self.facets.get_or_insert_default().inexact = true;
        self.sum.complete = false;
        self.has_inexact_repositories = true;
    }

    pub(crate) fn skip(&mut self, skipped: Gap) {
        if skipped.reason.broad() == GapReason::RevisionNotIndexed {
            let Gap { reason, cause, message, items, .. } = skipped;
            for item in items {
                let one = Gap { cause, ..Gap::new(reason, &message) }.with_items([item]);
                match self.unknown.iter_mut().find(|(known, _)| *known == one) {
                    Some((_, times)) => *times += 1,
                    None => self.unknown.push((one, 1)),
                }
            }
        } else {
            skipped.merge_into(&mut self.sum.skipped);
        }
    }

    pub(crate) fn response(mut self, elapsed: Duration) -> SearchOutcome {
        // A revision is missing only if every shard was searched, and every source lacks it.
        let lacks_shard = self.sum.skipped.iter().any(|one| {
            matches!(one.reason, GapReason::ShardUnavailable | GapReason::ShardRestoring)
        });
        for (unknown, times) in std::mem::take(&mut self.unknown) {
            if times >= self.summaries && !lacks_shard {
                unknown.merge_into(&mut self.sum.skipped);
            }
        }
        if let Some(uneven) = uneven(&self.sum.parts) {
            uneven.merge_into(&mut self.sum.skipped);
        }
        drop_implied(&mut self.sum.skipped);
        let has_exact_repositories = !self.has_inexact_repositories
            && self.sum.skipped.iter().all(|gap| !gap.hides_documents() || gap.is_absence());
        if self.sum.skipped.iter().any(Gap::hides_documents) {
            self.mark_incomplete();
        }
        let mut unlisted = HashMap::<String, u64>::new();
        for FacetValue { value, count } in self.sum.unlisted_languages {
            let listed = self.facets.as_mut().and_then(|all| all.language.get_mut(&value));
            let sum = listed.unwrap_or_else(|| unlisted.entry(value).or_default());
            *sum = sum.saturating_add(count);
        }
        // An alert about an unknown attribute is wrong if one source has a repository with the attribute.
        let is_for_all = |(alert, times): &(Alert, usize)| {
            *times >= self.summaries || alert.code != AlertCode::UnknownAttribute.as_str()
        };
        let alerts = self.alerts.into_iter().filter(is_for_all).map(|(alert, _)| alert);
        let elsewhere = files_left_out::alert_of(self.sum.content_elsewhere);
        let steps = STEPS.iter().zip(self.steps);
        let folders = Vec::from_iter(self.sum.folders.iter().map(|one| (&*one.value, one.count)));
        SearchOutcome {
            alerts: alerts.chain(elsewhere).collect(),
            has_exact_repositories,
            facets: self.facets.and_then(AllFacets::listed),
            folders: by_subfolder(&folders),
            unlisted_languages: most_frequent(unlisted, usize::MAX),
            steps: steps
                .filter_map(|(step, elapsed)| Some(StepTime { step, elapsed: elapsed? }))
                .collect(),
            elapsed,
            ..self.sum
        }
        .with_gaps([])
    }
}

impl Count {
    fn add(&mut self, other: Self) {
        self.value = self.value.saturating_add(other.value);
        if other.relation == Relation::GreaterOrEqual {
            self.relation = Relation::GreaterOrEqual;
        }
    }
}

impl Explain {
    /// Adds up the work done. The query and its plan are the same for all sources.
    fn add(&mut self, other: &Self) {
        self.segments = self.segments.saturating_add(other.segments);
        for (count, other) in [
            (&mut self.candidates, other.candidates),
            (&mut self.verified, other.verified),
            (&mut self.bytes_read, other.bytes_read),
            (&mut self.posting_bytes, other.posting_bytes),
        ] {
            *count = count.saturating_add(other);
        }
    }
}

#[derive(Debug, Default)]
struct AllFacets {
    is_reported: bool,
    inexact: bool,
    language: HashMap<String, u64>,
    repository: HashMap<String, u64>,
    author: HashMap<String, u64>,
    updated: HashMap<String, u64>,
    topic: HashMap<String, u64>,
    revision: HashMap<String, u64>,
}

impl AllFacets {
    fn add(&mut self, facets: Facets) {
        let Facets { language, repository, author, updated, topic, revision, kind: _, exact } =
            facets;
        self.is_reported = true;
        self.inexact |= !exact;
        for (all, values) in [
            (&mut self.language, language),
            (&mut self.repository, repository),
            (&mut self.author, author),
            (&mut self.updated, updated),
            (&mut self.topic, topic),
            (&mut self.revision, revision),
        ] {
            for FacetValue { value, count } in values {
                let all = all.entry(value).or_default();
                *all = all.saturating_add(count);
            }
        }
    }

    fn listed(self) -> Option<Facets> {
        self.is_reported.then(|| Facets {
            language: most_frequent(self.language, FACET_VALUES),
            repository: most_frequent(self.repository, FACET_VALUES),
            author: most_frequent(self.author, FACET_VALUES),
            updated: newest(self.updated, FACET_VALUES),
            topic: most_frequent(self.topic, FACET_VALUES),
            revision: most_frequent(self.revision, FACET_VALUES),
            kind: Vec::new(),
            exact: !self.inexact,
        })
    }
}
