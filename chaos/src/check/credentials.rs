//! Checks the searches with tokens and sessions: no valid one is refused, no revoked one is accepted, and an outage of the
//! database alone keeps nobody from searching.

use std::collections::BTreeMap;

use super::Verdict;
use crate::faults::Kind;
use crate::history::{
    Admission, CredentialUse, Entry, FaultRecord, Issued, Micros, Revocation, SignIn, Span, clock,
};

/// Time without a fault in which every node's copy of the credentials must follow a change.
pub(crate) const COPY_DELAY: Micros = 10_000_000;
/// Time after a revocation for which the manual lets a node accept the credential.
pub(super) const REVOCATION_DELAY: Micros = 1_000_000;

const PAUSES: [Kind; 3] = [Kind::Pause, Kind::PauseLeader, Kind::KillThenPause];
/// The faults that take the database away, and do nothing else.
const OUTAGES: [Kind; 4] =
    [Kind::RestartDatabase, Kind::CrashDatabase, Kind::StopDatabase, Kind::StopDatabaseLong];

struct Fault<'a> {
    record: &'a FaultRecord,
    /// Until the cluster has recovered. For an outage of the database, this leaves out the preparation.
    span: Span,
    /// When the fault begins, every node's copy has the changes up to this time.
    copied: Micros,
}

impl Fault<'_> {
    fn is(&self, kinds: &[Kind]) -> bool {
        is_one_of(self.record, kinds)
    }

    fn hits(&self, node: &str) -> bool {
        self.record.outages.iter().flat_map(|outage| &outage.nodes).any(|hit| hit == node)
    }

    /// A paused node is cut off from both the database and its peers.
    fn may_hide(&self, revoked: Micros, node: &str) -> bool {
        let stops_database = self.is(&OUTAGES) || self.is(&[Kind::Failover]);
        (stops_database && revoked > self.copied) || (self.is(&PAUSES) && self.hits(node))
    }
}

fn is_one_of(record: &FaultRecord, kinds: &[Kind]) -> bool {
    kinds.iter().any(|kind| kind.name() == record.fault)
}

pub(super) fn check(entries: &[Entry], verdict: &mut Verdict) {
    let mut issued: BTreeMap<u32, &Issued> = BTreeMap::new();
    let mut revocations: BTreeMap<u32, Vec<&Revocation>> = BTreeMap::new();
    for entry in entries {
        match entry {
            Entry::Issued(one) => _ = issued.insert(one.credential, one),
            Entry::Revocation(one) => revocations.entry(one.credential).or_default().push(one),
            _ => {}
        }
    }
    let faults = faults(entries);
    for entry in entries {
        let Entry::CredentialUse(used) = entry else { continue };
        let Some(issued) = issued.get(&used.credential) else { continue };
        let revocations = revocations.get(&used.credential).map(Vec::as_slice).unwrap_or_default();
        verdict.credential_uses += 1;
        if let Some(problem) = problem(used, issued, revocations, &faults) {
            let credential = format!("{} {}", issued.sign_in.name(), used.credential);
            let asked = clock(used.span.begun);
            let what = format!("{} with {credential} (asked at {asked}): {problem}", used.node);
            verdict.violation(used.span.ended, what);
        }
    }
}

fn faults(entries: &[Entry]) -> Vec<Fault<'_>> {
    let mut faults = Vec::new();
    let mut quiet_since: Micros = 0;
    let mut copied = 0;
    for entry in entries {
        let Entry::Fault(record) = entry else { continue };
        let mut span = record.span;
        if is_one_of(record, &OUTAGES)
            && let Some(outage) = record.outages.first()
        {
            span.begun = outage.span.begun;
        }
        if span.begun >= quiet_since + COPY_DELAY {
            copied = span.begun - COPY_DELAY;
        }
        quiet_since = span.ended;
        faults.push(Fault { record, span, copied });
    }
    faults
}

fn problem(
    used: &CredentialUse,
    issued: &Issued,
    revocations: &[&Revocation],
    faults: &[Fault<'_>],
) -> Option<String> {
    let Span { begun, ended } = used.span;
    let mut during =
        faults.iter().filter(|fault| fault.span.begun < ended && begun < fault.span.ended);
    // A revocation without an answer may take effect at any later time.
    let is_valid = revocations.iter().all(|revocation| revocation.span.begun > ended);
    match &used.admission {
        Admission::Accepted => {
            let revoked = revocations.iter().find(|one| one.is_acknowledged)?.span.ended;
            if begun <= revoked + REVOCATION_DELAY
                || during.any(|fault| fault.may_hide(revoked, &used.node))
            {
                return None;
            }
            Some(format!("accepted, although it was revoked at {}", clock(revoked)))
        }
        Admission::Refused => {
            // By a clock that is years ahead, every session has expired.
            let may_be_expired = issued.sign_in == SignIn::Session
                && during.any(|fault| fault.is(&[Kind::WrongClock]) && fault.hits(&used.node));
            if !is_valid || may_be_expired {
                return None;
            }
            Some("refused, although it is valid".to_owned())
        }
        Admission::Failed(why) => {
            let is_due = during.any(|fault| {
                let is_within = fault.span.begun <= begun && ended <= fault.span.ended;
                fault.is(&OUTAGES) && is_within && issued.at <= fault.copied
            });
            if !is_valid || !is_due {
                return None;
            }
            Some(format!("{why}, although only the database was down"))
        }
    }
}
