//! Determines the state of one repository on its forge, including who may read it.

use std::sync::atomic::Ordering;

use aeterna_forge::{Address, ForgeError, ListedRepository, Visibility};
use aeterna_repo::catalog::readings::Reading;
use aeterna_repo::catalog::{Connection, ForgeProblem, ForgeRepository, TrackedRepository};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::{Scan, ScanError};
use crate::{is_list, texts};

/// The list of readers in the description of a restricted repository. The catalog takes the people from a [`Reading`].
pub(crate) const RESTRICTED: &str = "[]";
/// A push time older than this is final: no later push can get the same timestamp, even with clock skew.
const SETTLES_IN: time::Duration = time::Duration::seconds(20);

/// What becomes of the stored readers of a restricted repository.
pub(crate) enum NewReaders {
    Read(Box<Reading>),
    /// They wait for their turn, and so does the problem of their last reading.
    Kept,
    /// The filter excludes the repository, and nobody has added it.
    NotNeeded,
    Nobody,
}

/// The state of a repository on its forge.
pub(crate) struct RepositoryStatus {
    pub(crate) now: ForgeRepository,
    /// Why some of the data is missing.
    pub(crate) problem: Option<ForgeProblem>,
    /// Whether the forge shows the repository to everyone, or a list does not restrict it.
    pub(crate) is_shown: bool,
    /// The clone URLs other than that of `now`; `None` if the forge has not described the repository.
    pub(crate) clone_urls: Option<Vec<String>>,
    pub(crate) readers: NewReaders,
}

impl RepositoryStatus {
    /// Returns the state for a repository about which the forge gave no information. It may be
    /// private by now, so nobody may find it if the forge's permissions apply.
    pub(crate) fn unconfirmed(
        by: &Connection,
        known: &ForgeRepository,
        problem: ForgeProblem,
    ) -> Self {
        // A list's silence says nothing about a repository that is hosted elsewhere.
        let is_restricted = by.by_forge && (!is_list(by) || known.readers.is_some());
        let readers = is_restricted.then(|| RESTRICTED.to_owned());
        let now = ForgeRepository { readers, ..known.clone() };
        Self {
            now,
            problem: Some(problem),
            is_shown: false,
            clone_urls: None,
            readers: NewReaders::Nobody,
        }
    }

    /// Like [`Self::unconfirmed`], but the forge has refused to show the repository, so it is not public.
    pub(crate) fn hidden(by: &Connection, known: &ForgeRepository) -> Self {
        let problem = ForgeProblem { reason: String::new(), missing_since: None };
        let status = Self::unconfirmed(by, known, problem);
        Self { now: ForgeRepository { public: false, ..status.now }, problem: None, ..status }
    }

    /// Returns the state for a repository that was deleted, or that the credential no longer sees: forges answer 404 for
    /// both. A manually added repository stays, under the same restriction as with [`Self::hidden`].
    pub(crate) fn gone(by: &Connection, known: &ForgeRepository) -> Self {
        let status = Self::hidden(by, known);
        let reason = "the forge no longer has it".to_owned();
        let problem =
            Some(ForgeProblem { reason, missing_since: Some(aeterna_repo::catalog::now()) });
        Self { now: ForgeRepository { wanted: false, ..status.now }, problem, ..status }
    }
}

fn problem(error: &ForgeError) -> ForgeProblem {
    ForgeProblem { reason: error.to_string(), missing_since: None }
}

impl Scan<'_> {
    pub(super) fn has_readers(&self, listed: &ListedRepository) -> bool {
        listed.shown_to.has_readers() || self.is_internal(listed)
    }

    /// A list has no accounts. It gives this visibility to the repositories that it does not restrict.
    fn is_internal(&self, listed: &ListedRepository) -> bool {
        listed.shown_to == Visibility::Accounts && !is_list(self.connection)
    }

    /// Determines the state of a repository whose visibility has been checked. Most errors affect only that repository.
    /// With `may_keep`, stored readers may wait for their turn.
    pub(super) async fn of(
        &self,
        listed: ListedRepository,
        may_keep: bool,
    ) -> Result<RepositoryStatus, ScanError> {
        let wanted = self.filter.passes(&listed);
        let has_readers = self.has_readers(&listed);
        let mut readers = NewReaders::Nobody;
        let mut why = None;
        let is_restricted = self.connection.by_forge && has_readers;
        if is_restricted {
            // Readers of a repository that the filter excludes are needed only if someone has added
            // it manually.
            let is_added = |url: &String| self.restrictions.has_repository(url);
            let is_needed =
                wanted || is_added(&listed.url) || listed.clone_urls.iter().any(is_added);
            if is_needed {
                self.has_internal.fetch_or(self.is_internal(&listed), Ordering::Relaxed);
                (readers, why) =
                    match self.readings.of(&listed, listed.sets.clone(), may_keep).await? {
                        Some((reading, why)) => (NewReaders::Read(Box::new(reading)), why),
                        None => (NewReaders::Kept, None),
                    };
            } else if !self.readings.has_reading(&listed.id) {
                readers = NewReaders::NotNeeded;
            }
        }
        // A forge can list any URL, but its permissions must not apply to repositories on other
        // servers.
        let decides = self.restrictions.is_decided_by(self.connection, &listed.url);
        let public = decides && listed.shown_to == Visibility::Everyone;
        let topics = texts::topics(&listed);
        let description = texts::description(&listed);
        let ListedRepository { id, name, url, fork, archived, pushed, empty, clone_urls, .. } =
            listed;
        let pushed = if empty {
            ForgeRepository::NEVER_PUSHED.to_owned()
        } else {
            settled(pushed, OffsetDateTime::now_utc())
        };
        let now = ForgeRepository {
            forge_id: id,
            name,
            url,
            public,
            fork,
            archived,
            topics,
            description,
            pushed,
            wanted,
            readers: is_restricted.then(|| RESTRICTED.to_owned()),
            issue_readers: None,
        };
        let is_shown = public || decides && self.connection.by_forge && !has_readers;
        Ok(RepositoryStatus { now, problem: why, is_shown, clone_urls: Some(clone_urls), readers })
    }

    /// Queries the forge about a single repository; `None` if it does not exist.
    pub(super) async fn confirm(
        &self,
        address: &Address,
        known: Option<&TrackedRepository>,
        forge_id: &str,
    ) -> Result<Option<RepositoryStatus>, ScanError> {
        let mut status = match (self.forge.repository(forge_id).await, known) {
            (Ok(found), _) => {
                self.readings.note_response();
                let Some(mut listed) = found else { return Ok(None) };
                listed.shown_to = self.forge.visibility(&listed).await;
                self.of(listed, false).await?
            }
            // The new URLs of a list wait for a successful scan, which must have stored the dropped ones.
            (Err(error), _) if is_list(self.connection) => return Err(error.into()),
            (Err(error), Some(known)) if self.readings.affects_one_repository(&error) => {
                let status = RepositoryStatus::unconfirmed(
                    self.connection,
                    &known.connected,
                    problem(&error),
                );
                return Ok(Some(status));
            }
            (Err(error), _) => return Err(error.into()),
        };
        // The repository may have been transferred to another owner.
        status.now.wanted &= address.has(&status.now.name);
        Ok(Some(status))
    }
}

/// Returns the time of the last push, with a marker if it is recent. Another push could follow
/// within the same second, and the marker makes the next scan see a difference and fetch again.
fn settled(pushed: String, now: OffsetDateTime) -> String {
    let at = OffsetDateTime::parse(&pushed, &Rfc3339).ok();
    if at.is_some_and(|at| (now - at).abs() < SETTLES_IN) {
        format!("{pushed} or later")
    } else {
        pushed
    }
}

#[cfg(test)]
mod tests {
    use time::macros::datetime;

    use super::*;

    #[test]
    fn a_push_is_settled_after_a_while() {
        let pushed = "2026-12-20T05:07:14Z";
        let settled = |now| settled(pushed.to_owned(), now);
        assert_ne!(settled(datetime!(2026-12-20 05:07:15 UTC)), pushed);
        assert_eq!(settled(datetime!(2026-12-20 05:08:00 UTC)), pushed);
        assert_eq!(super::settled(String::new(), OffsetDateTime::now_utc()), "");
    }
}
