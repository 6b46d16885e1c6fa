//! The released encoding of gaps and summaries, which nodes exchange and caches store.
//!
//! The encoding has eight reasons, and its items are text. Additional fields carry the finer reasons. A node of an
//! earlier release does not send these fields, so decoding then recovers the finer reasons from the messages.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::convert_all;
use super::results::SearchResponse;
use crate::document::{Part, RepositoryId};
use crate::search::dependencies::UNREAD_MANIFESTS;
use crate::search::gaps::cause::{GapCause, HISTORY_ARCHIVED};
use crate::search::gaps::files_left_out::{ALERT_START, SELECTED_ELSEWHERE, UNKNOWN_CHANGE};
use crate::search::snapshots::past;
use crate::search::{
    Alert, Counts, CoveredPart, Explain, FacetValue, Facets, Gap, GapItem, GapReason,
    PartSelection, SearchOutcome, SourceSummary, SubmoduleReport,
};

/// The message for a date before the first commit of every selected repository.
#[deprecated(note = "use `GapReason::NoCommitThatOld`")]
pub const NO_COMMIT_THAT_OLD: &str = past::NO_COMMIT_THAT_OLD;

/// Reason why an answer may lack results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[deprecated(note = "use `GapReason`")]
pub enum SkipReason {
    /// A part of the index is being restored, or was damaged and is being rebuilt.
    ShardRestoring,
    /// A part of the index cannot be read.
    ShardUnavailable,
    /// The deadline passed.
    ShardTimeout,
    /// A limit on matches, bytes or results was reached.
    MatchLimit,
    /// A revision named in the query is not indexed.
    RevisionNotIndexed,
    /// The text or the definitions of some files are not in the index. Binary files do not count.
    FileNotIndexed,
    /// The index lags behind: symbols, for example, are still being read.
    IndexStale,
    /// A repository is not in the index.
    RepositoryNotIndexed,
}

impl SkipReason {
    /// Returns the name of the reason in the API.
    pub fn as_str(self) -> &'static str {
        GapReason::from(self).as_str()
    }
}

impl From<SkipReason> for GapReason {
    fn from(reason: SkipReason) -> Self {
        match reason {
            SkipReason::ShardRestoring => Self::ShardRestoring,
            SkipReason::ShardUnavailable => Self::ShardUnavailable,
            SkipReason::ShardTimeout => Self::ShardTimeout,
            SkipReason::MatchLimit => Self::MatchLimit,
            SkipReason::RevisionNotIndexed => Self::RevisionNotIndexed,
            SkipReason::FileNotIndexed => Self::FileNotIndexed,
            SkipReason::IndexStale => Self::IndexStale,
            SkipReason::RepositoryNotIndexed => Self::RepositoryNotIndexed,
        }
    }
}

impl From<GapReason> for SkipReason {
    fn from(reason: GapReason) -> Self {
        match reason {
            GapReason::ShardRestoring => Self::ShardRestoring,
            GapReason::ShardUnavailable => Self::ShardUnavailable,
            GapReason::ShardTimeout => Self::ShardTimeout,
            GapReason::MatchLimit => Self::MatchLimit,
            GapReason::RevisionNotIndexed | GapReason::NoCommitThatOld => Self::RevisionNotIndexed,
            GapReason::FileNotIndexed
            | GapReason::LastChangeUnknown
            | GapReason::TextElsewhere
            | GapReason::ManifestUnread => Self::FileNotIndexed,
            GapReason::IndexStale
            | GapReason::OwnersUnknown
            | GapReason::HistoryCut
            | GapReason::UnevenParts => Self::IndexStale,
            GapReason::RepositoryNotIndexed => Self::RepositoryNotIndexed,
        }
    }
}

/// Something that is missing from an answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[deprecated(note = "use `Gap`")]
pub struct Skipped {
    /// Reason why it is missing.
    pub reason: SkipReason,
    /// Explanation for people.
    pub message: String,
    /// The missing items: all shards, or at most ten other items.
    pub items: Vec<String>,
}

impl From<Gap> for Skipped {
    fn from(gap: Gap) -> Self {
        let items = gap.items.iter().map(GapItem::to_string).collect();
        Self { reason: gap.reason.into(), message: gap.message, items }
    }
}

impl From<Skipped> for Gap {
    fn from(skipped: Skipped) -> Self {
        let Skipped { reason, message, items } = skipped;
        let cause = cause_of(&message);
        let reason = match (reason, message.as_str()) {
            (SkipReason::RevisionNotIndexed, past::NO_COMMIT_THAT_OLD) => {
                GapReason::NoCommitThatOld
            }
            (SkipReason::FileNotIndexed, UNKNOWN_CHANGE) => GapReason::LastChangeUnknown,
            (SkipReason::FileNotIndexed, SELECTED_ELSEWHERE) => GapReason::TextElsewhere,
            (SkipReason::FileNotIndexed, UNREAD_MANIFESTS) => GapReason::ManifestUnread,
            _ => {
                let finer = cause.map(|cause| cause.gap().reason);
                finer
                    .filter(|finer| SkipReason::from(*finer) == reason)
                    .unwrap_or_else(|| reason.into())
            }
        };
        let decode = |text: String| {
            let item = decode_item(reason, &text).filter(|item| item.to_string() == text);
            item.unwrap_or(GapItem::Name(text))
        };
        Self { items: items.into_iter().map(decode).collect(), cause, ..Self::new(reason, message) }
    }
}

/// Recovers a cause from the released forms that have only its message: a [`Skipped`], and the error of a source of
/// past revisions.
pub(crate) fn cause_of(message: &str) -> Option<GapCause> {
    let known = GapCause::ALL.iter().copied().find(|cause| cause.message() == message);
    known.or_else(|| message.ends_with(HISTORY_ARCHIVED).then_some(GapCause::HistoryArchived))
}

/// Converts the released list of archived repositories, which ends after the eleventh.
pub(crate) fn caveats_of(archived: &[String]) -> Vec<Gap> {
    let mut gap = GapCause::Archived.gap().with_names(archived);
    gap.may_have_more = gap.unlisted > 0;
    Vec::from_iter((!archived.is_empty()).then_some(gap))
}

/// The fields of a [`Gap`] that a [`Skipped`] lacks.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct GapDetails {
    /// A later release may send a name that is no [`GapCause`] here.
    cause: serde_json::Value,
    unlisted: u64,
    may_have_more: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    files: Vec<String>,
}

impl GapDetails {
    fn of(gap: &Gap) -> Self {
        let cause = serde_json::to_value(gap.cause).unwrap_or_default();
        let files = gap.files.clone();
        Self { cause, unlisted: gap.unlisted, may_have_more: gap.may_have_more, files }
    }

    fn add_to(self, gap: &mut Gap) {
        gap.cause = serde_json::from_value(self.cause).ok();
        (gap.unlisted, gap.may_have_more) = (self.unlisted, self.may_have_more);
        gap.files = self.files;
    }
}

/// Returns `None` for a name.
fn decode_item(reason: GapReason, text: &str) -> Option<GapItem> {
    let (first, rest) = text.split_once(' ')?;
    match reason.broad() {
        GapReason::RevisionNotIndexed => None,
        GapReason::FileNotIndexed => Some(match first.strip_suffix(':') {
            Some(count) => GapItem::Files { count: count.parse().ok()?, cause: rest.to_owned() },
            None => GapItem::Unparsed { count: first.parse().ok()?, cause: rest.to_owned() },
        }),
        _ => rest.parse().ok().filter(|_| first == "shard").map(GapItem::Shard),
    }
}

/// Reads [`SearchOutcome::content_elsewhere`] from the message of its alert.
pub(super) fn content_elsewhere(alerts: &[Alert]) -> u64 {
    let count = |alert: &Alert| -> Option<u64> {
        alert.message.strip_prefix(ALERT_START)?.split(',').next()?.parse().ok()
    };
    alerts.iter().find_map(count).unwrap_or(0)
}

/// A part of a repository, with the revisions that were searched.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(note = "use `CoveredPart`")]
pub struct SearchedPart {
    /// Id of the part, not of the whole repository.
    pub id: RepositoryId,
    /// Number of the part, and the whole that it belongs to.
    pub part: Part,
    /// Name of the repository; empty if the query excludes it. Such parts are still listed, because a node of an
    /// earlier release would report them as missing.
    pub name: String,
    /// Hash of the names and commits of all revisions.
    pub revisions: u64,
}

impl From<CoveredPart> for SearchedPart {
    fn from(covered: CoveredPart) -> Self {
        let CoveredPart { id, part, selection, revisions } = covered;
        let name = match selection {
            PartSelection::Selected { name } => name,
            PartSelection::Excluded => String::new(),
        };
        Self { id, part, name, revisions }
    }
}

impl From<SearchedPart> for CoveredPart {
    fn from(searched: SearchedPart) -> Self {
        let SearchedPart { id, part, name, revisions } = searched;
        let selection = match name.is_empty() {
            true => PartSelection::Excluded,
            false => PartSelection::Selected { name },
        };
        Self { id, part, selection, revisions }
    }
}

/// A response without its results, serialisable for other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[deprecated(note = "use `SourceSummary`")]
pub struct Summary {
    /// Numbers of matches, lines and documents found.
    pub counts: Counts,
    /// See [`SearchResponse::complete`].
    pub complete: bool,
    /// Reasons why results may be missing.
    pub skipped: Vec<Skipped>,
    /// Indexes into `skipped` of the entries with [`SkipReason::RepositoryNotIndexed`]. These entries are sent as
    /// [`SkipReason::IndexStale`], since earlier versions cannot decode the newer reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unindexed: Vec<usize>,
    /// Hints about the query, except for the alert that follows from `archived`.
    pub alerts: Vec<Alert>,
    /// See [`SearchResponse::archived`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub archived: Vec<String>,
    /// Facets with every value, if requested.
    #[serde(default)]
    pub facets: Option<Facets>,
    /// Explanation of how the results were found, if requested.
    #[serde(default)]
    pub explain: Option<Explain>,
    /// Duration of each step, in microseconds.
    #[serde(default)]
    pub steps: Vec<(String, u64)>,
    /// Searched parts of the repositories that are indexed in parts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<SearchedPart>,
}

impl From<SearchResponse> for Summary {
    fn from(response: SearchResponse) -> Self {
        SourceSummary::from(SearchOutcome::from(response)).into()
    }
}

impl From<SourceSummary> for Summary {
    fn from(summary: SourceSummary) -> Self {
        let mut skipped: Vec<Skipped> = convert_all(summary.skipped);
        let mut unindexed = Vec::new();
        for (place, one) in skipped.iter_mut().enumerate() {
            if one.reason == SkipReason::RepositoryNotIndexed {
                one.reason = SkipReason::IndexStale;
                unindexed.push(place);
            }
        }
        Self {
            counts: summary.counts,
            complete: summary.complete,
            skipped,
            unindexed,
            alerts: summary.alerts,
            archived: summary.archived,
            facets: summary.facets,
            explain: summary.explain,
            steps: summary.steps,
            parts: convert_all(summary.parts),
        }
    }
}

impl From<Summary> for SourceSummary {
    fn from(mut summary: Summary) -> Self {
        for place in summary.unindexed {
            if let Some(one) = summary.skipped.get_mut(place) {
                one.reason = SkipReason::RepositoryNotIndexed;
            }
        }
        Self {
            counts: summary.counts,
            complete: summary.complete,
            skipped: convert_all(summary.skipped),
            content_elsewhere: content_elsewhere(&summary.alerts),
            submodules: SubmoduleReport::default(),
            caveats: caveats_of(&summary.archived),
            has_exact_repositories: summary.facets.as_ref().is_some_and(|facets| facets.exact),
            alerts: summary.alerts,
            archived: summary.archived,
            facets: summary.facets,
            folders: Vec::new(),
            unlisted_languages: Vec::new(),
            is_estimate: false,
            explain: summary.explain,
            steps: summary.steps,
            parts: convert_all(summary.parts),
        }
    }
}

/// Returns whether [`SkipReason`] lacks the reason.
fn is_finer(reason: GapReason) -> bool {
    reason != reason.broad()
}

/// The fields of a [`Summary`], and further ones that released nodes ignore. `#[serde(flatten)]` would buffer every
/// value of the facets.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SentSummary {
    counts: Counts,
    complete: bool,
    skipped: Vec<Skipped>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unindexed: Vec<usize>,
    alerts: Vec<Alert>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    archived: Vec<String>,
    #[serde(default)]
    facets: Option<Facets>,
    #[serde(default)]
    explain: Option<Explain>,
    #[serde(default)]
    steps: Vec<(String, u64)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    parts: Vec<SearchedPart>,
    /// Indexes into `skipped`, each with the name of a finer reason. A later release may send other names, and
    /// an earlier one sends no list.
    #[serde(default)]
    finer_reasons: Option<Vec<(usize, String)>>,
    #[serde(default)]
    content_elsewhere: Option<u64>,
    #[serde(default, skip_serializing_if = "SubmoduleReport::is_empty")]
    submodules: SubmoduleReport,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    folders: Vec<FacetValue>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unlisted_languages: Vec<FacetValue>,
    /// Released nodes never ask for estimates.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_estimate: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    caveats: Vec<Skipped>,
    /// One for each of `skipped`, and then for each of `caveats`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    gap_details: Vec<GapDetails>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_exact_repositories: bool,
}

impl Serialize for SourceSummary {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let finer = self.skipped.iter().enumerate().filter(|(_, gap)| is_finer(gap.reason));
        let finer_reasons = finer.map(|(place, gap)| (place, gap.reason.name().to_owned()));
        let summary = Summary::from(self.clone());
        let sent = SentSummary {
            counts: summary.counts,
            complete: summary.complete,
            skipped: summary.skipped,
            unindexed: summary.unindexed,
            alerts: summary.alerts,
            archived: summary.archived,
            facets: summary.facets,
            explain: summary.explain,
            steps: summary.steps,
            parts: summary.parts,
            finer_reasons: Some(finer_reasons.collect()),
            content_elsewhere: Some(self.content_elsewhere),
            submodules: self.submodules.clone(),
            folders: self.folders.clone(),
            unlisted_languages: self.unlisted_languages.clone(),
            is_estimate: self.is_estimate,
            caveats: convert_all(self.caveats.clone()),
            gap_details: self.skipped.iter().chain(&self.caveats).map(GapDetails::of).collect(),
            has_exact_repositories: self.has_exact_repositories,
        };
        sent.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for SourceSummary {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let sent = SentSummary::deserialize(deserializer)?;
        let mut summary = Self::from(Summary {
            counts: sent.counts,
            complete: sent.complete,
            skipped: sent.skipped,
            unindexed: sent.unindexed,
            alerts: sent.alerts,
            archived: sent.archived,
            facets: sent.facets,
            explain: sent.explain,
            steps: sent.steps,
            parts: sent.parts,
        });
        (summary.folders, summary.is_estimate) = (sent.folders, sent.is_estimate);
        summary.unlisted_languages = sent.unlisted_languages;
        summary.submodules = sent.submodules;
        summary.has_exact_repositories |= sent.has_exact_repositories;
        if !sent.caveats.is_empty() {
            summary.caveats = convert_all(sent.caveats);
        }
        let gaps = summary.skipped.iter_mut().chain(&mut summary.caveats);
        gaps.zip(sent.gap_details).for_each(|(gap, details)| details.add_to(gap));
        let Some(finer_reasons) = sent.finer_reasons else { return Ok(summary) };
        summary.skipped.iter_mut().for_each(|gap| gap.reason = gap.reason.broad());
        for (place, name) in finer_reasons {
            let known = GapReason::from_name(&name).filter(|reason| is_finer(*reason));
            if let (Some(reason), Some(gap)) = (known, summary.skipped.get_mut(place)) {
                gap.reason = reason;
            }
        }
        summary.content_elsewhere = sent.content_elsewhere.unwrap_or_default();
        Ok(summary)
    }
}

impl Gap {
    /// Decodes a gap from its form in the API. Returns `None` if `code` names no [`GapReason`].
    pub fn decode(code: &str, message: &str, items: &[String]) -> Option<Self> {
        let code = serde::de::value::StrDeserializer::<serde::de::value::Error>::new(code);
        let reason = SkipReason::deserialize(code).ok()?;
        Some(Skipped { reason, message: message.to_owned(), items: items.to_vec() }.into())
    }
}
