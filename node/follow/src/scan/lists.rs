//! Finds out which repositories of a list are private. The list does not say, so their remotes are asked.
//!
//! A list restricts only the repositories that it adds itself. Anyone may name any URL in a list, so it neither begins nor
//! ends the restriction of a repository that a person has added or a forge lists.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use aeterna_forge::{ListedRepository, Visibility};
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::TrackedRepository;
use futures_util::future::join_all;

use super::Scan;

const MAX_CONCURRENT_QUESTIONS: usize = 8;
/// Time for which one scan asks remotes. The order is random, so that later scans reach the others.
const MAX_ASKING: Duration = Duration::from_secs(60);
/// The visibility of a repository that the list does not restrict. Whether visitors find it is decided elsewhere.
const UNRESTRICTED: Visibility = Visibility::Accounts;

impl Scan<'_> {
    /// Sets the visibility of a list's repositories. Without an answer from its remote, a new one counts as private.
    pub(super) async fn classify(
        &self,
        all: &mut [ListedRepository],
        known: &HashMap<String, TrackedRepository>,
    ) -> Result<(), ManagerError> {
        let catalog = self.forges.manager.catalog();
        let own = catalog.own_repositories(self.connection.id).await?;
        let urls: Vec<String> = all.iter().map(|one| one.url.clone()).collect();
        let resolutions = catalog.resolve_urls(&self.connection.tenant, &urls).await?;
        let mut unknown = Vec::new();
        for (listed, resolution) in all.iter_mut().zip(resolutions) {
            let stored = known.get(&listed.id).map(|one| &one.connected);
            let was_restricted = stored.is_some_and(|one| one.readers.is_some());
            let is_own = own.contains_key(&listed.id);
            let is_foreign = resolution.listings.iter().any(|listing| listing.is_on_host)
                || !is_own && self.restrictions.has_repository(&listed.url);
            let is_left_out = listed.url.is_empty() || !self.filter.passes(listed);
            if own.get(&listed.id) == Some(&true) || !was_restricted && (is_foreign || is_left_out)
            {
                listed.shown_to = UNRESTRICTED;
                continue;
            }
            if is_own && !was_restricted {
                listed.shown_to = UNRESTRICTED;
            }
            if !is_left_out {
                unknown.push(listed);
            }
        }
        let order = RandomState::new();
        unknown.sort_by_cached_key(|listed| order.hash_one(&listed.id));
        let started = Instant::now();
        for batch in unknown.chunks_mut(MAX_CONCURRENT_QUESTIONS) {
            if started.elapsed() > MAX_ASKING {
                break;
            }
            let mut questions = Vec::new();
            for listed in batch {
                questions.push(self.ask_remote(listed));
            }
            join_all(questions).await;
        }
        Ok(())
    }

    async fn ask_remote(&self, listed: &mut ListedRepository) {
        let tenant = &self.connection.tenant;
        match self.forges.manager.is_served_anonymously(tenant, &listed.url).await {
            Ok(true) => listed.shown_to = UNRESTRICTED,
            Ok(false) => listed.shown_to = Visibility::Members,
            Err(error) => {
                tracing::info!(%error, "cannot check whether a repository of a list is public; will retry");
            }
        }
    }
}
