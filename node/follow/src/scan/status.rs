//! Determines the state of one repository on its forge, including who may read it.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aeterna_forge::{
    Address, ForgeError, IdentifiedReaders, Kind, ListedRepository, RepositoryDetails, Visibility,
};
use aeterna_repo::catalog::{Connection, ForgeProblem, ForgeRepository, TrackedRepository};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::Scan;
use crate::links::id_list;
use crate::texts;

/// How long read permissions from GitHub are cached, as it allows only 5,000 requests per hour.
pub(super) const GITHUB_READERS_TTL: Duration = Duration::from_secs(3600);
/// A push time older than this is final: no later push can get the same timestamp, even with clock skew.
const SETTLES_IN: time::Duration = time::Duration::seconds(20);

/// The state of a repository on its forge.
pub(crate) struct RepositoryStatus {
    pub(crate) now: ForgeRepository,
    /// Why some of the data is missing.
    pub(crate) problem: Option<ForgeProblem>,
    /// Whether the forge shows the repository to everyone, or to everyone with an account.
    pub(crate) is_shown: bool,
    /// The clone URLs other than that of `now`; `None` if the forge has not described the repository.
    pub(crate) clone_urls: Option<Vec<String>>,
    pub(crate) reader_ids: Option<String>,
    /// `None` if the pull requests have the same readers as the issues.
    pub(crate) pull_request_readers: Option<String>,
}

impl RepositoryStatus {
    /// Returns the state for a repository about which the forge gave no information. It may be
    /// private by now, so nobody may find it if the forge's permissions apply.
    pub(crate) fn unconfirmed(
        by: &Connection,
        known: &ForgeRepository,
        problem: ForgeProblem,
    ) -> Self {
        let readers = by.by_forge.then(|| list(&BTreeSet::new()));
        let now = ForgeRepository { issue_readers: readers.clone(), readers, ..known.clone() };
        Self {
            now,
            problem: Some(problem),
            is_shown: false,
            clone_urls: None,
            reader_ids: None,
            pull_request_readers: None,
        }
    }

    /// Like [`Self::unconfirmed`], but the forge has refused to show the repository, so it is not public.
    pub(crate) fn hidden(by: &Connection, known: &ForgeRepository) -> Self {
        let problem = ForgeProblem { reason: String::new(), missing_since: None };
        let status = Self::unconfirmed(by, known, problem);
        Self { now: ForgeRepository { public: false, ..status.now }, problem: None, ..status }
    }

    /// Returns the state for a repository that has disappeared from the forge. A manually added
    /// repository stays, under the same restriction as with [`Self::hidden`].
    pub(crate) fn gone(by: &Connection, known: &ForgeRepository) -> Self {
        let status = Self::hidden(by, known);
        Self { now: ForgeRepository { wanted: false, ..status.now }, ..status }
    }
}

fn problem(error: &ForgeError) -> ForgeProblem {
    ForgeProblem { reason: error.to_string(), missing_since: None }
}

impl Scan<'_> {
    /// Returns whether an error affects only one repository. One unanswered request counts as such an error; two in a
    /// row mean that the forge is down.
    fn affects_one_repository(&self, error: &ForgeError) -> bool {
        match error {
            ForgeError::Unreachable { .. } => !self.is_silent.swap(true, Ordering::Relaxed),
            ForgeError::Limited { .. }
            | ForgeError::Refused(_)
            | ForgeError::SignIn { status: 401, .. } => false,
            _ => true,
        }
    }

    /// Determines the state of a repository whose visibility has been checked. Most errors affect only that repository.
    pub(super) async fn of(
        &self,
        details: RepositoryDetails,
    ) -> Result<RepositoryStatus, ForgeError> {
        let RepositoryDetails { repository: listed, clone_urls, .. } = details;
        let wanted = self.filter.passes(&listed);
        let has_readers = listed.shown_to.has_readers();
        let (mut readers, mut why) = (None, None);
        if self.connection.by_forge && has_readers {
            // Readers of a repository that the filter excludes are needed only if someone has added
            // it manually.
            let is_added = |url: &String| self.stored.restrictions.has_repository(url);
            let found = match wanted || is_added(&listed.url) || clone_urls.iter().any(is_added) {
                true => self.readers(&listed).await,
                false => Ok(IdentifiedReaders::default()),
            };
            readers = Some(match found {
                Err(error) if self.affects_one_repository(&error) => {
                    why = Some(problem(&error));
                    IdentifiedReaders::default()
                }
                found => found?,
            });
        }
        // A forge can list any URL, but its permissions must not apply to repositories on other
        // servers.
        let decides = self.stored.restrictions.is_decided_by(self.connection, &listed.url);
        let public = decides && listed.shown_to == Visibility::Everyone;
        let (topics, description) = (texts::topics(&listed), texts::description(&listed));
        let ListedRepository { id, name, url, fork, archived, pushed, .. } = listed;
        let pushed = settled(pushed, OffsetDateTime::now_utc());
        let reader_ids = readers.as_ref().and_then(id_list);
        let pull_request_readers =
            readers.as_ref().and_then(|all| all.pull_requests.as_ref()).map(list);
        let (readers, issue_readers) =
            readers.map(|all| (list(&all.logins.code), list(&all.logins.issues))).unzip();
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
            readers,
            issue_readers,
        };
        let is_shown = public || decides && self.connection.by_forge && !has_readers;
        Ok(RepositoryStatus {
            now,
            problem: why,
            is_shown,
            clone_urls: Some(clone_urls),
            reader_ids,
            pull_request_readers,
        })
    }

    /// Queries the forge about a single repository; `None` if it does not exist.
    pub(super) async fn confirm(
        &self,
        address: &Address,
        known: Option<&TrackedRepository>,
        forge_id: &str,
    ) -> Result<Option<RepositoryStatus>, ForgeError> {
        let mut status = match (self.forge.details(forge_id).await, known) {
            (Ok(found), _) => {
                self.is_silent.store(false, Ordering::Relaxed);
                let Some(mut details) = found else { return Ok(None) };
                details.repository.shown_to = self.forge.visibility(&details.repository).await;
                self.of(details).await?
            }
            (Err(error), Some(known)) if self.affects_one_repository(&error) => {
                let status = RepositoryStatus::unconfirmed(
                    self.connection,
                    &known.connected,
                    problem(&error),
                );
                return Ok(Some(status));
            }
            (Err(error), _) => return Err(error),
        };
        // The repository may have been transferred to another owner.
        status.now.wanted &= address.has(&status.now.name);
        Ok(Some(status))
    }

    async fn readers(&self, listed: &ListedRepository) -> Result<IdentifiedReaders, ForgeError> {
        let lasts = match self.connection.kind == Kind::Github.as_str() {
            true => GITHUB_READERS_TTL,
            false => Duration::ZERO,
        };
        let key = (self.connection.id, listed.id.clone());
        let known = self.forges.readers.lock().get(&key).cloned();
        if let Some((_, readers)) = known.filter(|(asked, _)| asked.elapsed() < lasts) {
            return Ok(readers);
        }
        let readers = self.forge.identified_readers(listed).await?;
        self.is_silent.store(false, Ordering::Relaxed);
        if !lasts.is_zero() {
            self.forges.readers.lock().insert(key, (Instant::now(), readers.clone()));
        }
        Ok(readers)
    }
}

/// Serialises names as JSON, which cannot fail for strings.
fn list(names: &BTreeSet<String>) -> String {
    serde_json::to_string(names).unwrap_or_default()
}

/// Returns the time of the last push, with a marker if it is recent. Another push could follow
/// within the same second, and the marker makes the next scan see a difference and fetch again.
fn settled(pushed: String, now: OffsetDateTime) -> String {
    let at = OffsetDateTime::parse(&pushed, &Rfc3339).ok();
    match at.is_some_and(|at| (now - at).abs() < SETTLES_IN) {
        true => format!("{pushed} or later"),
        false => pushed,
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
