//! Finds violations in a history, with pure functions.

mod acknowledged;
mod alerts;
mod answers;
mod credentials;
mod disks;
mod long_answers;
mod model;
mod ownership;
#[cfg(test)]
mod tests;

pub(crate) use self::alerts::watched_since;
pub(crate) use self::credentials::COPY_DELAY;
pub(crate) use self::disks::excess;
use crate::history::{Entry, Micros, clock};

/// The client that sends the final requests, after all faults and changes have ended.
pub(crate) const JUDGE: &str = "judge";

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Rules {
    /// Maximum age of a complete answer. With replicas, a copy may be behind its owner.
    pub(crate) staleness: Micros,
    /// Number of nodes that hold each shard.
    pub(crate) copies: usize,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Verdict {
    /// Violations, with the times when they were seen.
    pub(crate) violations: Vec<String>,
    pub(crate) answers: usize,
    pub(crate) long_answers: usize,
    /// Number of searches with an ordinary token or a session.
    pub(crate) credential_uses: usize,
    /// Number of green statuses that were compared with the disks.
    pub(crate) greens: usize,
    /// Number of messages that the alert has sent.
    pub(crate) alerts: usize,
    /// Number of complete answers that had an older commit than an earlier answer. This is allowed until a node reports
    /// the newer commit as indexed.
    pub(crate) stepped_back: usize,
    pub(crate) maps: usize,
    /// Number of ownership changes that were observed.
    pub(crate) epochs: u64,
}

pub(crate) fn judge(entries: &[Entry], rules: Rules) -> Verdict {
    let mut verdict = Verdict::default();
    let facts = model::gather(entries);
    answers::check(entries, &facts, rules, &mut verdict);
    long_answers::check(entries, &facts, rules, &mut verdict);
    disks::check(entries, &facts, rules, &mut verdict);
    acknowledged::check(entries, &facts, &mut verdict);
    alerts::check(entries, &facts, &mut verdict);
    credentials::check(entries, &mut verdict);
    ownership::check(entries, &mut verdict);
    for entry in entries {
        match entry {
            Entry::Ended(ended) => {
                let what = format!("{} ended by itself with {}", ended.node, ended.status);
                verdict.violation(ended.at, what);
            }
            Entry::Pending(pending) => {
                for work in &pending.work {
                    let what = format!("at the end {} lists pending work: {work}", pending.node);
                    verdict.violation(pending.at, what);
                }
            }
            Entry::Wrong(wrong) => verdict.violation(wrong.at, wrong.what.clone()),
            _ => {}
        }
    }
    verdict
}

impl Verdict {
    fn violation(&mut self, at: Micros, what: impl AsRef<str>) {
        self.violations.push(format!("{} {}", clock(at), what.as_ref()));
    }
}
