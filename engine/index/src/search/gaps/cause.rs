//! The states in which a selected repository is not wholly searched, and what each means for an answer.

use serde::{Deserialize, Serialize};

use super::gap::{Gap, GapReason};

/// Message of the gap for archived histories. A source of past revisions fails with it too.
pub const HISTORY_ARCHIVED: &str = "the history is archived for lack of use; a search with `repo:` \
    starts its restore, and finds it a moment later";

macro_rules! causes {
    ($($cause:ident: $reason:ident, $message:expr;)*) => {
        /// The state of the repositories that a [`Gap`] names. Answers list their gaps in this order.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "camelCase")]
        pub enum GapCause {
            $(
                #[doc = concat!("A cause of [`GapReason::", stringify!($reason), "`].")]
                $cause,
            )*
        }

        impl GapCause {
            pub(crate) const ALL: &[Self] = &[$(Self::$cause,)*];

            fn reason(self) -> GapReason {
                match self {
                    $(Self::$cause => GapReason::$reason,)*
                }
            }

            pub(crate) fn message(self) -> &'static str {
                match self {
                    $(Self::$cause => $message,)*
                }
            }
        }
    };
}

// Clients recognise some causes by their messages, and 0.6.0 merges gaps whose messages are equal.
causes! {
    Waiting: RepositoryNotIndexed, "these repositories are not indexed yet";
    Failed: RepositoryNotIndexed, "these repositories could not be indexed; `aeterna repo show` says why";
    Archived: RepositoryNotIndexed,
        "these repositories are archived; restore them with `aeterna repo restore`, or exclude them with `-repo:`";
    Stale: IndexStale, "these repositories may be out of date, as their updates fail; `aeterna repo show` says why";
    Damaged: ShardRestoring, "a part of the index was damaged and these repositories are being indexed again";
    UnevenParts: UnevenParts, "these repositories are indexed in parts, of which some are missing or of another commit";
    LastChangesUnread: IndexStale,
        "who changed the files of these repositories last is still being read; ask again in a moment";
    OwnersUnknown: OwnersUnknown,
        "the owners of some files are not known: `CODEOWNERS` is too large, or the repository is indexed in parts";
    WithoutIssues: RepositoryNotIndexed, "the issues and wikis of these repositories are not indexed, or you may not read them";
    PullRequestsWaiting: RepositoryNotIndexed, "the pull requests of these repositories are not indexed yet";
    PullRequestsFailed: RepositoryNotIndexed,
        "the pull requests of these repositories could not be indexed; `aeterna repo show` says why";
    PullRequestLeftOut: RepositoryNotIndexed, "the latest files of these pull requests are not indexed";
    TooManyPullRequests: RepositoryNotIndexed, "these repositories have too many open pull requests to index all of them";
    PullRequestsWithheld: RepositoryNotIndexed,
        "the forge does not list the pull requests of these repositories, or shows them only to members";
    PullRequestsOutdated: RepositoryNotIndexed,
        "the last update of these repositories' pull requests failed; the server's log has the cause";
    PullRequestPending: IndexStale, "these pull requests are still being indexed; ask again in a moment";
    PullRequestsUnread: IndexStale, "the pull requests of these repositories are still being read; ask again in a moment";
    WithoutPullRequests: RepositoryNotIndexed, "the pull requests of these repositories are not indexed, or you may not read them";
    HistoryUnread: IndexStale, "the history of these repositories is still being read; ask again in a moment";
    HistoryLimited: HistoryCut, "these repositories have more commits than are indexed (`history.max_commits`); add `after:`";
    HistoryShallow: HistoryCut, "the server lacks older commits of these repositories, as in a shallow clone";
    HistoryOutdated: IndexStale, "the history of these repositories is being read again, as this version also indexes the \
        changes of merges and lock files; ask again later";
    HistoryArchived: HistoryCut, HISTORY_ARCHIVED;
    AccessUnconfirmed: RepositoryNotIndexed,
        "some repositories are hidden until their forge confirms your access; if this lasts, ask an administrator";
}

impl GapCause {
    /// Recovers a cause where only its message is known: in the API, and in the error of a source of past revisions.
    pub(crate) fn from_message(message: &str) -> Option<Self> {
        if message.ends_with(HISTORY_ARCHIVED) {
            return Some(Self::HistoryArchived);
        }
        Self::ALL.iter().copied().find(|cause| cause.message() == message)
    }

    /// Returns a gap without items.
    pub fn gap(self) -> Gap {
        Gap { cause: Some(self), ..Gap::new(self.reason(), self.message()) }
    }

    /// Returns the code of the alert for a caveat, which is a cause that leaves an answer complete.
    pub fn alert_code(self) -> Option<&'static str> {
        match self {
            Self::Archived => Some("archived"),
            Self::Stale => Some("stale"),
            Self::WithoutIssues => Some("without-issues"),
            _ => None,
        }
    }

    /// Returns whether the repositories have no results at all, so that the count of any listed repository stays exact.
    pub fn is_absence(self) -> bool {
        matches!(
            self,
            Self::Waiting
                | Self::Failed
                | Self::Archived
                | Self::WithoutIssues
                | Self::PullRequestsWaiting
                | Self::PullRequestsFailed
                | Self::PullRequestsWithheld
                | Self::WithoutPullRequests
                | Self::AccessUnconfirmed
        )
    }

    /// Returns false if the items are single pull requests.
    pub fn names_repositories(self) -> bool {
        !matches!(self, Self::PullRequestLeftOut | Self::PullRequestPending)
    }
}
