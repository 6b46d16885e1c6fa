//! The JSON in which nodes exchange summaries and gaps, as 0.6.0 sends and reads it.
//!
//! A gap has a [broad](GapReason::broad) reason, a message and items as text. Lists beside the gaps carry the rest.
//! 0.6.0 ignores the causes and fields that it does not know. It sends no subjects, and no cause for some gaps, so this
//! module, and no other, recovers them from the texts.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::response::{Alert, Counts, Explain, FacetValue, Facets};
use super::summary::SourceSummary;
use crate::document::{OmitReason, Part, RepositoryId};
use crate::search::gaps::cause::{GapCause, Subjects};
use crate::search::gaps::gap::{Gap, GapReason};
use crate::search::gaps::item::{GapItem, GapSubject};
use crate::search::gaps::parts::{CoveredPart, PartSelection};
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
        let mut details = sent.gap_details.into_iter();
        let mut decode = |gaps: Vec<SentGap>| {
            let gaps = gaps.into_iter().map(|gap| gap.decode(details.next().unwrap_or_default()));
            let gaps: Option<Vec<Gap>> = gaps.collect();
            gaps.ok_or_else(|| D::Error::custom("a gap has an unknown reason"))
        };
        let mut skipped = decode(sent.skipped)?;
        let caveats = decode(sent.caveats)?;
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
    fn decode(self, details: GapDetails) -> Option<Gap> {
        let reason = GapReason::from_name(&self.reason)?;
        let cause = match &details.cause {
            Some(name) => GapCause::from_name(name),
            None => GapCause::ALL.iter().copied().find(|cause| cause.message() == self.message),
        };
        let sent_subject =
            |text: &str| details.subjects.iter().find(|one| one.to_string() == text).cloned();
        let decode_item = |text: String| {
            if let Some(subject) = sent_subject(&text) {
                return GapItem::Subject(subject);
            }
            let item = parse_number(reason, &text)
                .or_else(|| Some(GapItem::Subject(parse_subject(cause?, &text))));
            item.filter(|item| item.to_string() == text).unwrap_or(GapItem::Name(text))
        };
        let decode_file = |text: &String| sent_subject(text).unwrap_or_else(|| parse_label(text));
        Some(Gap {
            reason,
            items: self.items.into_iter().map(decode_item).collect(),
            files: details.files.iter().map(decode_file).collect(),
            message: self.message,
            brief: None,
            unlisted: details.unlisted,
            may_have_more: details.may_have_more,
            cause,
        })
    }
}

/// Reads a shard, or a number of files.
fn parse_number(reason: GapReason, text: &str) -> Option<GapItem> {
    let (first, rest) = text.split_once(' ')?;
    match reason.broad() {
        GapReason::RevisionNotIndexed => None,
        GapReason::FileNotIndexed => {
            let Some(count) = first.strip_suffix(':') else {
                return Some(GapItem::Unparsed {
                    count: first.parse().ok()?,
                    cause: rest.to_owned(),
                });
            };
            let count = count.parse().ok()?;
            Some(match OmitReason::ALL.into_iter().find(|reason| reason.explain() == rest) {
                Some(reason) => GapItem::Omitted { count, reason },
                None => GapItem::Files { count, cause: rest.to_owned() },
            })
        }
        _ if first == "shard" => rest.parse().ok().map(GapItem::Shard),
        _ => None,
    }
}

fn parse_subject(cause: GapCause, text: &str) -> GapSubject {
    // Other paths have no remark, and may end in brackets.
    let has_remarks = cause.subjects() != Subjects::Files || cause == GapCause::ManifestsUnreadable;
    match text.strip_suffix(')').and_then(|text| text.split_once(" (")) {
        Some((label, remark)) if has_remarks => {
            let line =
                remark.strip_prefix("line ").and_then(|rest| rest.split(':').next()?.parse().ok());
            GapSubject { line, remark: Some(remark.to_owned()), ..parse_label(label) }
        }
        _ => parse_label(text),
    }
}

/// Reverses [`GapSubject::label`].
fn parse_label(mut label: &str) -> GapSubject {
    let mut subject = GapSubject::default();
    if let Some((origin, path)) = label.split_once(':') {
        subject.path = Some(path.to_owned());
        label = origin;
    }
    if let Some((repository, commit)) = label.rsplit_once('@') {
        subject.commit = Some(commit.to_owned());
        label = repository;
    }
    if let Some((repository, number)) = label.rsplit_once('#')
        && let Ok(number) = number.parse()
    {
        subject.pull_request = Some(number);
        label = repository;
    }
    label.clone_into(&mut subject.repository);
    subject
}

/// The fields of a [`Gap`] that a [`SentGap`] lacks.
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct GapDetails {
    /// A later release may send a name that is no [`GapCause`] here.
    cause: Option<String>,
    unlisted: u64,
    may_have_more: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    files: Vec<String>,
    /// The subjects among the items and files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    subjects: Vec<GapSubject>,
}

impl From<&Gap> for GapDetails {
    fn from(gap: &Gap) -> Self {
        Self {
            cause: gap.cause.map(GapCause::name),
            unlisted: gap.unlisted,
            may_have_more: gap.may_have_more,
            files: gap.files.iter().map(GapSubject::to_string).collect(),
            subjects: gap.subjects().chain(&gap.files).cloned().collect(),
        }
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
