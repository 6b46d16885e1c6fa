//! Finds comments that were edited or deleted, which the forges' lists of changed issues omit.
//!
//! | forge | edited | deleted |
//! |---|---|---|
//! | Gitea | the repository's list of comments | their total falls short, and an [inventory](super::inventory) finds the issue |
//! | GitHub | the repository's list of comments | the counts of the newest issues; for older ones, an inventory |
//! | GitLab | the issue is listed as changed, but only once a minute | as on GitHub |

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use aeterna_forge::{Comment, CommentCounts, EditedComment, Ticket as ForgeTicket};
use aeterna_index::RepositoryId;
use aeterna_repo::git::Document;
use aeterna_repo::{DocumentSink, ManagerError};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::inventory::QUIET_INTERVAL_SECONDS;
use super::{Cursor, IssueSource, REREAD, digest, document, logins, now};
use crate::feeds::FEW_REPOSITORIES;
use crate::{Forges, to_stored};

/// Every sync reads the comments of up to this many issues again. Those of `n` issues are read at most once in `n`
/// minutes, because CI may ask for a sync after each push.
const FEW_DISCUSSIONS: usize = 20;

/// What the index has of a repository's comments.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Comments {
    /// Whether `discussions` has all issues with comments. Versions up to 0.6.0 store none of these fields.
    pub(super) is_complete: bool,
    discussions: BTreeMap<u64, Discussion>,
    /// Issues to read again, by key, with the earliest time for that.
    due: BTreeMap<u64, i64>,
    /// Digests of the edits that the forge listed at the last pass.
    edits: BTreeSet<u64>,
    /// The forge's total of comments at the last pass.
    total: Option<u64>,
    /// Whether the last inventory left more comments than that. Gitea adds reviews to a pull request's count when a
    /// comment is deleted, so the count may not change.
    has_unexplained_excess: bool,
    /// The earliest time at which all comments are read again.
    reread_after: i64,
}

/// An issue with comments. It is stored as an array, because a repository can have 100,000.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Discussion(
    /// The forge's count of its comments, or `None` if they must be read again.
    Option<u64>,
    /// A digest of its document.
    u32,
    /// The number of comments in its document.
    usize,
);

/// How a forge differs from [`Comments`].
#[derive(Default)]
pub(super) struct Differences {
    /// Keys of the issues whose comments have changed.
    keys: BTreeSet<u64>,
    needs_inventory: bool,
    edits: BTreeSet<u64>,
    total: Option<u64>,
}

impl Differences {
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty() && !self.needs_inventory
    }
}

impl Comments {
    /// Returns whether the indexed comments of an issue cannot be those that it has now.
    pub(super) fn differ_from(&self, ticket: &ForgeTicket) -> bool {
        match self.discussions.get(&ticket.key) {
            Some(Discussion(count, ..)) => *count != Some(ticket.comments),
            None => ticket.comments > 0,
        }
    }

    pub(super) fn next_due(&self, now: i64) -> Option<u64> {
        self.due.iter().find(|(_, at)| **at <= now).map(|(key, _)| *key)
    }

    pub(super) fn remove(&mut self, key: u64) {
        self.discussions.remove(&key);
        self.due.remove(&key);
    }

    /// Makes the next inventory read the comments of these issues.
    pub(super) fn doubt(&mut self, keys: impl IntoIterator<Item = u64>) {
        for key in keys {
            self.discussions.entry(key).or_default().0 = None;
        }
    }

    /// Makes the next inventory read all comments, unless that was done too recently.
    pub(super) fn doubt_all(&mut self, now: i64) {
        if now < self.reread_after {
            return;
        }
        if self.discussions.len() > FEW_DISCUSSIONS {
            self.reread_after = now + 60 * self.discussions.len() as i64;
        }
        self.discussions.values_mut().for_each(|discussion| discussion.0 = None);
    }

    /// Records that an inventory has confirmed all counts.
    pub(super) fn confirm(&mut self) {
        self.has_unexplained_excess = self.total.is_some_and(|total| self.are_more_than(total));
    }

    fn are_more_than(&self, total: u64) -> bool {
        self.discussions.values().map(|discussion| discussion.2 as u64).sum::<u64>() > total
    }

    /// Records an issue that was just read, and returns whether its document may differ from the indexed one. The forge
    /// does not report an edit within `silent_seconds` of the issue's last change.
    fn record(
        &mut self,
        ticket: &ForgeTicket,
        read: Discussion,
        silent_seconds: u32,
        now: i64,
    ) -> bool {
        let before = self.discussions.remove(&ticket.key);
        self.due.remove(&ticket.key);
        if ticket.comments == 0 {
            return true;
        }
        self.discussions.insert(ticket.key, read);
        let changed = ticket.updated_at.unix_timestamp();
        if now.abs_diff(changed) < u64::from(silent_seconds) {
            self.due.insert(ticket.key, changed + i64::from(silent_seconds));
        }
        before.is_none_or(|before| before.1 != read.1)
    }
}

impl IssueSource {
    /// Records the document of an issue that was just read. Returns whether it may differ from the indexed one.
    pub(super) fn record_comments(
        &self,
        known: &mut Comments,
        ticket: &ForgeTicket,
        comments: &[Comment],
        document: &Document,
    ) -> Result<bool, ManagerError> {
        let silent_seconds = self.tickets()?.silent_edit_seconds();
        let read = Discussion(Some(ticket.comments), digest(document) as u32, comments.len());
        Ok(known.record(ticket, read, silent_seconds, now()))
    }

    /// Asks the forge about edits since the last pass, and about its numbers of comments.
    pub(super) async fn compare_comments(
        &self,
        cursor: &Cursor,
    ) -> Result<Differences, ManagerError> {
        let known = &cursor.comments;
        let mut found = Differences::default();
        if known.discussions.is_empty() {
            return Ok(found);
        }
        let Some(since) = cursor.since.as_deref() else { return Ok(found) };
        let edited = self.tickets()?.edited_comments(&self.repository, since).await;
        for edit in edited.map_err(|error| self.failed(&error))? {
            let digest = edit_digest(&edit);
            found.edits.insert(digest);
            if !known.edits.contains(&digest) {
                found.keys.insert(edit.key);
            }
        }
        // An inventory compares all counts anyway.
        let has_inventory = cursor.inventory.is_wanted();
        let counts = self.tickets()?.comment_counts(&self.repository).await;
        match counts.map_err(|error| self.failed(&error))? {
            CommentCounts::Total(total) => {
                found.total = Some(total);
                found.needs_inventory = !has_inventory && known.are_more_than(total);
            }
            CommentCounts::Newest(_) if has_inventory => {}
            CommentCounts::Newest(tickets) => {
                let changed = tickets.iter().filter(|ticket| known.differ_from(ticket));
                found.keys.extend(changed.map(|ticket| ticket.key));
                let newest: BTreeSet<u64> = tickets.iter().map(|ticket| ticket.key).collect();
                let has_older = known.discussions.keys().any(|key| !newest.contains(key));
                found.needs_inventory =
                    has_older && cursor.inventory.is_due(now(), QUIET_INTERVAL_SECONDS);
            }
        }
        Ok(found)
    }

    /// Plans the readings that bring the comments up to date.
    pub(super) async fn follow_comments(&self, cursor: &mut Cursor) -> Result<(), ManagerError> {
        let Differences { keys, needs_inventory, edits, total } =
            self.compare_comments(cursor).await?;
        cursor.comments.due.extend(keys.into_iter().map(|key| (key, 0)));
        cursor.comments.edits = edits;
        cursor.comments.total = total;
        if needs_inventory {
            cursor.inventory.want();
            if cursor.comments.has_unexplained_excess {
                cursor.comments.doubt_all(now());
            }
        }
        Ok(())
    }

    /// Reads an issue that is [due](Comments::next_due).
    pub(super) async fn read_due(
        &self,
        key: u64,
        cursor: &mut Cursor,
        into: &mut dyn DocumentSink,
    ) -> Result<(), ManagerError> {
        self.read_again(key, cursor, into).await?;
        into.reached(to_stored(cursor))
    }

    /// Reads an issue with its comments, or removes it if the forge no longer has it.
    pub(super) async fn read_again(
        &self,
        key: u64,
        cursor: &mut Cursor,
        into: &mut dyn DocumentSink,
    ) -> Result<(), ManagerError> {
        if into.is_stopped() {
            return Err(ManagerError::ShuttingDown);
        }
        if let Some(ticket) = self.one(key).await? {
            return self.read_comments(&ticket, &mut cursor.comments, into).await;
        }
        // The issue was deleted or transferred, or has become confidential.
        self.remove(key, into)?;
        cursor.seen.remove(&key);
        cursor.comments.remove(key);
        Ok(())
    }

    pub(super) async fn read_comments(
        &self,
        ticket: &ForgeTicket,
        known: &mut Comments,
        into: &mut dyn DocumentSink,
    ) -> Result<(), ManagerError> {
        let comments = self.comments(ticket).await?;
        let document = document(ticket, &comments);
        if self.record_comments(known, ticket, &comments, &document)? {
            into.put(document);
            self.record_accounts(&logins(ticket, &comments), now()).await?;
        }
        Ok(())
    }
}

fn edit_digest(edit: &EditedComment) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(edit)
}

impl Forges {
    /// Reads the comments of a repository's issues again, for a person's sync.
    pub async fn sync_comments(&self, code: RepositoryId) -> Result<(), ManagerError> {
        let catalog = self.manager.catalog();
        for (connection, forge_id, issues) in catalog.issues_beside(code).await? {
            catalog.record_issue_notification(connection, &forge_id, REREAD).await?;
            self.sync(issues).await?;
        }
        Ok(())
    }

    /// Like [`Self::sync_comments`], for all repositories of a connection. In a large one, each waits for its next poll,
    /// so that the requests are spread.
    pub async fn sync_comments_of_connection(&self, connection: Uuid) -> Result<(), ManagerError> {
        let catalog = self.manager.catalog();
        catalog.record_issue_notifications(connection, REREAD).await?;
        let all = catalog.all_issues_of(connection).await?;
        if all.len() as u64 > FEW_REPOSITORIES {
            return Ok(());
        }
        for issues in all {
            self.sync(issues).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use time::OffsetDateTime;

    use super::*;

    const READ: Discussion = Discussion(Some(1), 5, 1);

    fn ticket(key: u64, comments: u64) -> ForgeTicket {
        let at = OffsetDateTime::from_unix_timestamp(1_000).unwrap();
        ForgeTicket {
            number: key,
            key,
            is_pull: false,
            title: String::new(),
            body: String::new(),
            author: String::new(),
            state: String::new(),
            labels: Vec::new(),
            milestone: None,
            link: String::new(),
            created_at: at,
            updated_at: at,
            comments,
        }
    }

    #[test]
    fn an_issue_is_read_again_after_the_time_in_which_edits_are_silent() {
        let mut known = Comments::default();
        assert!(known.record(&ticket(7, 1), READ, 120, 1_010));
        assert_eq!([1_119, 1_120].map(|now| known.next_due(now)), [None, Some(7)]);
        assert!(!known.record(&ticket(7, 1), READ, 120, 1_120), "it is unchanged");
        assert_eq!(known.next_due(i64::MAX), None);
    }

    #[test]
    fn syncs_read_many_comments_less_often() {
        for (issues, is_read_at_once) in [(20, true), (21, false)] {
            let mut known = Comments::default();
            let mut sync = |now| {
                for key in 1..=issues {
                    known.record(&ticket(key, 1), READ, 0, now);
                }
                known.doubt_all(now);
                known.differ_from(&ticket(1, 1))
            };
            assert_eq!([sync(0), sync(1), sync(21 * 60)], [true, is_read_at_once, true]);
        }
    }
}
