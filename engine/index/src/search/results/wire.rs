//! The JSON in which nodes exchange summaries and gaps, as 0.6.0 sends and reads it.
//!
//! A gap has a [broad](GapReason::broad) reason, a message and items as text. Lists beside the gaps carry the rest.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::response::{Alert, Counts, Explain, FacetValue, Facets};
use super::summary::SourceSummary;
use crate::document::{Part, RepositoryId};
use crate::search::dependencies::UNREAD_MANIFESTS;
use crate::search::gaps::cause::GapCause;
use crate::search::gaps::files_left_out::{SELECTED_ELSEWHERE, UNKNOWN_CHANGE};
use crate::search::gaps::gap::{Gap, GapItem, GapReason};
use crate::search::gaps::parts::{CoveredPart, PartSelection};
use crate::search::snapshots::past::NO_COMMIT_THAT_OLD;
use crate::search::submodules::SubmoduleReport;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SentSummary {
    counts: Counts,
    complete: bool,
    skipped: Vec<SentGap>,
    /// Indexes into `skipped` of the gaps with [`GapReason::RepositoryNotIndexed`], which 0.6.0 sends as
    /// [`GapReason::IndexStale`]. It reads the reason itself too.
    #[serde(default, skip_serializing)]
    unindexed: Vec<usize>,
    alerts: Vec<Alert>,
    facets: Option<Facets>,
    explain: Option<Explain>,
    steps: Vec<(String, u64)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    parts: Vec<SentPart>,
    /// Indexes into `skipped`, each with the name of a finer reason. A later release may send other names.
    finer_reasons: Vec<(usize, String)>,
    content_elsewhere: u64,
    #[serde(default, skip_serializing_if = "SubmoduleReport::is_empty")]
    submodules: SubmoduleReport,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    folders: Vec<FacetValue>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unlisted_languages: Vec<FacetValue>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_estimate: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    caveats: Vec<SentGap>,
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
        let sent = SentSummary {
            counts: self.counts,
            complete: self.complete,
            skipped: self.skipped.iter().map(SentGap::from).collect(),
            unindexed: Vec::new(),
            alerts: self.alerts.clone(),
            facets: self.facets.clone(),
            explain: self.explain.clone(),
            steps: self.steps.clone(),
            parts: self.parts.iter().map(SentPart::from).collect(),
            finer_reasons: finer_reasons.collect(),
            content_elsewhere: self.content_elsewhere,
            submodules: self.submodules.clone(),
            folders: self.folders.clone(),
            unlisted_languages: self.unlisted_languages.clone(),
            is_estimate: self.is_estimate,
            caveats: self.caveats.iter().map(SentGap::from).collect(),
            gap_details: self.skipped.iter().chain(&self.caveats).map(GapDetails::from).collect(),
            has_exact_repositories: self.has_exact_repositories,
        };
        sent.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for SourceSummary {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let sent = SentSummary::deserialize(deserializer)?;
        let decode = |gaps: Vec<SentGap>| {
            let gaps: Option<Vec<Gap>> = gaps.into_iter().map(SentGap::decode).collect();
            gaps.ok_or_else(|| D::Error::custom("a gap has an unknown reason"))
        };
        let mut skipped = decode(sent.skipped)?;
        let mut caveats = decode(sent.caveats)?;
        for (gap, details) in skipped.iter_mut().chain(&mut caveats).zip(sent.gap_details) {
            details.add_to(gap);
        }
        for place in sent.unindexed {
            if let Some(gap) = skipped.get_mut(place) {
                gap.reason = GapReason::RepositoryNotIndexed;
            }
        }
        for (place, name) in sent.finer_reasons {
            if let Some(reason) = GapReason::from_name(&name)
                && let Some(gap) = skipped.get_mut(place)
            {
                gap.reason = reason;
            }
        }
        let has_exact_facets = sent.facets.as_ref().is_some_and(|facets| facets.exact);
        Ok(Self {
            counts: sent.counts,
            complete: sent.complete,
            skipped,
            alerts: sent.alerts,
            caveats,
            has_exact_repositories: sent.has_exact_repositories || has_exact_facets,
            content_elsewhere: sent.content_elsewhere,
            submodules: sent.submodules,
            facets: sent.facets,
            folders: sent.folders,
            unlisted_languages: sent.unlisted_languages,
            is_estimate: sent.is_estimate,
            explain: sent.explain,
            steps: sent.steps,
            parts: sent.parts.into_iter().map(CoveredPart::from).collect(),
        })
    }
}

fn is_finer(reason: GapReason) -> bool {
    reason != reason.broad()
}

#[derive(Serialize, Deserialize)]
struct SentGap {
    reason: String,
    message: String,
    items: Vec<String>,
}

impl From<&Gap> for SentGap {
    fn from(gap: &Gap) -> Self {
        Self {
            reason: gap.reason.as_str().to_owned(),
            message: gap.message.clone(),
            items: gap.items.iter().map(GapItem::to_string).collect(),
        }
    }
}

impl SentGap {
    /// Returns `None` if the reason is unknown.
    fn decode(self) -> Option<Gap> {
        let reason = GapReason::from_name(&self.reason)?;
        let decode = |text: String| {
            let item = decode_item(reason, &text).filter(|item| item.to_string() == text);
            item.unwrap_or(GapItem::Name(text))
        };
        let items = self.items.into_iter().map(decode).collect();
        Some(Gap { items, ..Gap::new(reason, self.message) })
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
        _ if first == "shard" => rest.parse().ok().map(GapItem::Shard),
        _ => None,
    }
}

impl Gap {
    /// Decodes a gap from its form in the API, where only the message tells the cause and the finer reason. Returns
    /// `None` if `code` names no [`GapReason`].
    pub fn decode(code: &str, message: &str, items: &[String]) -> Option<Self> {
        let sent =
            SentGap { reason: code.to_owned(), message: message.to_owned(), items: items.to_vec() };
        let mut gap = sent.decode()?;
        gap.cause = GapCause::from_message(message);
        let finer = match message {
            NO_COMMIT_THAT_OLD => Some(GapReason::NoCommitThatOld),
            UNKNOWN_CHANGE => Some(GapReason::LastChangeUnknown),
            SELECTED_ELSEWHERE => Some(GapReason::TextElsewhere),
            UNREAD_MANIFESTS => Some(GapReason::ManifestUnread),
            _ => gap.cause.map(|cause| cause.gap().reason),
        };
        if let Some(finer) = finer
            && finer.broad() == gap.reason
        {
            gap.reason = finer;
        }
        Some(gap)
    }
}

/// The fields of a [`Gap`] that a [`SentGap`] lacks.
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

impl From<&Gap> for GapDetails {
    fn from(gap: &Gap) -> Self {
        Self {
            cause: serde_json::to_value(gap.cause).unwrap_or_default(),
            unlisted: gap.unlisted,
            may_have_more: gap.may_have_more,
            files: gap.files.clone(),
        }
    }
}

impl GapDetails {
    fn add_to(self, gap: &mut Gap) {
        gap.cause = serde_json::from_value(self.cause).ok();
        gap.unlisted = self.unlisted;
        gap.may_have_more = self.may_have_more;
        gap.files = self.files;
    }
}

#[derive(Serialize, Deserialize)]
struct SentPart {
    id: RepositoryId,
    part: Part,
    /// Name of the repository; empty if the query excludes it.
    name: String,
    revisions: u64,
}

impl From<&CoveredPart> for SentPart {
    fn from(covered: &CoveredPart) -> Self {
        let name = match &covered.selection {
            PartSelection::Selected { name } => name.clone(),
            PartSelection::Excluded => String::new(),
        };
        Self { id: covered.id, part: covered.part, name, revisions: covered.revisions }
    }
}

impl From<SentPart> for CoveredPart {
    fn from(sent: SentPart) -> Self {
        let SentPart { id, part, name, revisions } = sent;
        let selection = if name.is_empty() {
            PartSelection::Excluded
        } else {
            PartSelection::Selected { name }
        };
        Self { id, part, selection, revisions }
    }
}
