//! Metrics of the search for new matches of alerts after a push.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

/// Limits for the seconds from the indexing of a push to the end of its evaluation.
const DELAY_BUCKETS: [f64; 11] = [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 30.0, 300.0];

#[derive(Debug)]
pub struct EvaluationMetrics {
    pub delay: Histogram,
    pub searches: Counter,
    pub cut: Counter,
    pub failures: Counter,
    pub pending: Gauge,
}

impl Default for EvaluationMetrics {
    fn default() -> Self {
        Self {
            delay: Histogram::new(DELAY_BUCKETS),
            searches: Counter::default(),
            cut: Counter::default(),
            failures: Counter::default(),
            pending: Gauge::default(),
        }
    }
}

impl EvaluationMetrics {
    pub(super) fn register(&self, to: &mut Registry) {
        to.register_with_unit(
            "code_search_alert_evaluation_delay",
            "Time from the indexing of a push until its events are stored",
            Unit::Seconds,
            self.delay.clone(),
        );
        to.register(
            "code_search_alert_evaluation_searches",
            "Alerts that were searched in a push, because filters and trigrams did not rule them out",
            self.searches.clone(),
        );
        to.register(
            "code_search_alert_evaluation_cuts",
            "Events for which a limit left out a part of the push",
            self.cut.clone(),
        );
        to.register(
            "code_search_alert_evaluation_failures",
            "Evaluations that failed and will be repeated",
            self.failures.clone(),
        );
        to.register(
            "code_search_alert_evaluation_pending_repositories",
            "Repositories with pushes that are not evaluated yet",
            self.pending.clone(),
        );
    }
}
