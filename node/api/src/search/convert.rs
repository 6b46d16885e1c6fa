//! Converts the engine's outcome into the response of a search.

use aeterna_index::search as engine;

use super::{
    Count, Explain, FacetValue, Facets, Relation, SearchAnswer, SearchNotice, Shards, Skipped,
    Span, Stats, Step,
};
use crate::report::Completeness;

impl SearchAnswer {
    /// Converts the engine's response, without the results, which [`AS_JSON`] writes. `shards`
    /// is the total number of shards.
    ///
    /// [`AS_JSON`]: crate::result::AS_JSON
    pub fn from_outcome(response: engine::SearchOutcome, shards: u64) -> Self {
        let failed = failed_shards(&response.skipped).min(shards);
        let completeness = Completeness::from(&response);
        let steps: Vec<Step> = response
            .steps
            .iter()
            .map(|step| Step {
                step: step.step.to_owned(),
                duration_ms: milliseconds(step.elapsed),
            })
            .collect();
        Self {
            results: Vec::new(),
            related: Vec::new(),
            stats: Stats {
                match_count: response.counts.matches.into(),
                line_count: response.counts.lines.into(),
                document_count: response.counts.documents.into(),
                duration_ms: milliseconds(response.elapsed),
                shards: Shards { total: shards, answered: shards - failed, failed },
            },
            complete: completeness.is_complete(),
            skipped: response.skipped.into_iter().map(Skipped::from_gap).collect(),
            alerts: response.alerts.into_iter().map(SearchNotice::from).collect(),
            facets: response.facets.map(Facets::from),
            explain: response.explain.map(|explain| Explain::new(explain, steps)),
            next_cursor: response.next,
            corrected: None,
            query: None,
            completeness,
            counts: None,
        }
    }
}

/// Counts the shards that `skipped` reports as unreadable.
fn failed_shards(skipped: &[engine::Gap]) -> u64 {
    use engine::GapReason::{ShardRestoring, ShardUnavailable};
    let failed =
        skipped.iter().filter(|gap| matches!(gap.reason, ShardRestoring | ShardUnavailable));
    failed.map(|gap| gap.shards().count().max(1) as u64).sum()
}

fn milliseconds(duration: std::time::Duration) -> f64 {
    (duration.as_secs_f64() * 1e6).round() / 1e3
}

impl From<(usize, usize)> for Span {
    fn from((start, end): (usize, usize)) -> Self {
        Self { start: start as u64, end: end as u64 }
    }
}

impl From<engine::Count> for Count {
    fn from(count: engine::Count) -> Self {
        let relation = match count.relation {
            engine::Relation::Equal => Relation::Eq,
            engine::Relation::GreaterOrEqual => Relation::Gte,
        };
        Self { value: count.value, relation }
    }
}

impl From<engine::Alert> for SearchNotice {
    fn from(alert: engine::Alert) -> Self {
        Self {
            code: alert.code,
            message: alert.message,
            rewrite: alert.rewrite,
            position: alert.position.map(Span::from),
            subject: None,
        }
    }
}

impl From<engine::Facets> for Facets {
    fn from(facets: engine::Facets) -> Self {
        let values = |list: Vec<engine::FacetValue>| {
            list.into_iter()
                .map(|facet| FacetValue { value: facet.value, count: facet.count })
                .collect()
        };
        Self {
            relation: if facets.exact { Relation::Eq } else { Relation::Gte },
            language: values(facets.language),
            repository: values(facets.repository),
            author: values(facets.author),
            updated: values(facets.updated),
            topic: values(facets.topic),
            revision: values(facets.revision),
            kind: values(facets.kind),
        }
    }
}

impl Explain {
    fn new(explain: engine::Explain, steps: Vec<Step>) -> Self {
        Self {
            tree: explain.tree,
            plan: explain.plan,
            segments: explain.segments as u64,
            candidates: explain.candidates,
            verified: explain.verified,
            bytes_read: explain.bytes_read,
            posting_bytes: explain.posting_bytes,
            steps,
        }
    }
}
