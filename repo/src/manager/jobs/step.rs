//! Chooses a job's next step. The catalog stores only three kinds of jobs, so the step follows from the repository's state.

use aeterna_repo_model::kind::Kind;

use crate::catalog::{ArchivePhase, JobKind};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Deletes the index, the mirror and the row.
    Remove,
    /// Deletes only the index of a hidden repository.
    Unindex,
    /// Marks the repository as removed, which turns the job into a removal.
    Abandon,
    Archive,
    /// Deletes the index and the mirror of an archived repository.
    Clear,
    ArchiveHistory,
    RestoreMirror,
    /// Indexes the mirror as it is.
    IndexStored,
    /// Fetches, and indexes the result.
    Fetch,
    /// Reports the error of the fetch.
    Fail,
}

/// How far a job has come.
#[derive(Clone, Copy, Debug)]
pub(super) enum After {
    Start,
    Restore(Indexed),
    FailedFetch(Indexed),
    /// The fetch has found that the repository's source does not exist.
    MissingSource(Indexed),
}

/// What the index has of a repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Indexed {
    Nothing,
    /// Nothing, although a cluster has indexed the repository before and has its whole mirror, as after an import.
    OnlyMirror,
    /// Files that were selected by other exclusions or branches than the wanted ones.
    OtherRules,
    AsWanted,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Facts {
    pub(super) job: JobKind,
    pub(super) kind: Kind,
    pub(super) is_erased: bool,
    pub(super) is_hidden: bool,
    pub(super) phase: Option<ArchivePhase>,
    pub(super) archives_history: bool,
}

pub(super) fn next(facts: Facts, after: After) -> Step {
    match after {
        After::Start if facts.is_erased || facts.job == JobKind::Remove => Step::Remove,
        After::Start if facts.is_hidden => Step::Unindex,
        After::Start if facts.phase == Some(ArchivePhase::Archived) => Step::Clear,
        After::Start if facts.phase == Some(ArchivePhase::Archiving) => Step::Archive,
        After::Start if facts.archives_history => Step::ArchiveHistory,
        After::Start => Step::RestoreMirror,
        // The remote may be slow or gone.
        After::Restore(Indexed::Nothing | Indexed::OnlyMirror)
            if facts.phase == Some(ArchivePhase::Restoring) =>
        {
            Step::IndexStored
        }
        After::Restore(Indexed::OnlyMirror) if facts.job == JobKind::Sync => Step::IndexStored,
        After::Restore(_) => Step::Fetch,
        After::MissingSource(_) if facts.kind.needs_connection() => Step::Abandon,
        After::FailedFetch(indexed) | After::MissingSource(indexed) => match indexed {
            Indexed::Nothing | Indexed::OnlyMirror | Indexed::OtherRules => Step::IndexStored,
            Indexed::AsWanted => Step::Fail,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SYNC: Facts = Facts {
        job: JobKind::Sync,
        kind: Kind::Git,
        is_erased: false,
        is_hidden: false,
        phase: None,
        archives_history: false,
    };

    #[test]
    fn a_removal_goes_before_archiving_and_that_before_a_fetch() {
        let idle = Facts { archives_history: true, ..SYNC };
        let archiving = Facts { phase: Some(ArchivePhase::Archiving), ..idle };
        let hidden = Facts { is_hidden: true, ..archiving };
        let removed = Facts { is_erased: true, ..archiving };
        assert_eq!(
            [removed, hidden, archiving, idle, SYNC].map(|facts| next(facts, After::Start)),
            [Step::Remove, Step::Unindex, Step::Archive, Step::ArchiveHistory, Step::RestoreMirror]
        );
    }

    #[test]
    fn new_rules_apply_although_the_fetch_failed() {
        assert_eq!(next(SYNC, After::FailedFetch(Indexed::OtherRules)), Step::IndexStored);
        assert_eq!(next(SYNC, After::FailedFetch(Indexed::AsWanted)), Step::Fail);
    }

    #[test]
    fn code_outlives_its_source_and_issues_do_not() {
        let gone = After::MissingSource(Indexed::AsWanted);
        assert_eq!(next(SYNC, gone), Step::Fail);
        assert_eq!(next(Facts { kind: Kind::Issues, ..SYNC }, gone), Step::Abandon);
    }
}
