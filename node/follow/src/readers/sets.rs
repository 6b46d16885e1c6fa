//! Reads the teams and groups of large connections, and the accounts that read internal repositories.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use aeterna_access::without_secrets;
use aeterna_forge::sets::{INDEX, ORGANISATION, Set};
use aeterna_forge::{ForgeError, Kind};
use aeterna_repo::catalog::readings::{ACCOUNTS, Doubt, SetReading};

use super::Readings;
use crate::scan::ScanError;

/// Number of polls that fail before the refusal of a set counts. Its repositories are then read one by one, which is costly.
const REFUSED_POLLS: u32 = 3;

impl Readings<'_> {
    /// Returns whether the forge lists its sets. Otherwise, only repositories name them.
    pub(super) fn has_index(&self) -> bool {
        self.connection.kind == Kind::Github.as_str()
    }

    fn has_set(&self, name: &str) -> bool {
        self.sets.lock().contains_key(name)
    }

    /// Returns a repository's sets if they can replace the list of all its readers. Reads those that are new.
    pub(super) async fn usable(
        &self,
        names: Option<Vec<String>>,
    ) -> Result<Option<Vec<String>>, ScanError> {
        let Some(names) = names else { return Ok(None) };
        if !self.is_large() {
            return Ok(None);
        }
        let index = [INDEX.to_owned()];
        for name in if self.has_index() { &index[..] } else { &names[..] } {
            if !self.has_set(name) {
                self.repeat_set(name).await?;
            }
        }
        let sets = self.sets.lock();
        // A team that is not shown may have any repository.
        let is_usable = names.iter().all(|name| sets.get(name) == Some(&true))
            && (!self.has_index() || sets.values().all(|is_shown| *is_shown));
        Ok(is_usable.then_some(names))
    }

    pub(super) async fn repeat_set(&self, name: &str) -> Result<(), ScanError> {
        let (reading, listed) = self.read_set(name).await?;
        // The index is stored last, so that an interrupted reading of new teams is continued.
        if name == INDEX {
            for new in &listed {
                if !self.has_set(new) {
                    self.store_set(new, &self.read_set(new).await?.0).await?;
                }
            }
            let mut gone = Vec::from_iter(self.sets.lock().keys().cloned());
            gone.retain(|name| name != INDEX && !listed.contains(name));
            for name in &gone {
                // An empty reading puts the team's members in doubt.
                self.store_set(name, &reading).await?;
                self.sets.lock().remove(name);
            }
            self.catalog.forget_readings(self.connection.id, &gone, &[]).await?;
            self.dropped.lock().extend(gone);
        }
        self.store_set(name, &reading).await
    }

    /// After a refusal, the set keeps its former members, so that they are told what their answers lack.
    pub(super) async fn repeat_accounts(&self) -> Result<(), ScanError> {
        let id = self.connection.id;
        let mut reading =
            SetReading { at: self.began, is_unconfirmed: true, ..SetReading::default() };
        if let Some(found) = self.forge.internal_readers().await? {
            reading.members = found.members;
            reading.is_unconfirmed = found.is_unconfirmed;
            reading.requests = found.requests;
        } else if let Some(former) = self.catalog.stored_set(id, ACCOUNTS).await? {
            reading.members = former.members;
        }
        self.catalog.record_set(id, ACCOUNTS, &reading).await?;
        self.has_accounts.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Returns a set with the names of those that it lists. One that the forge does not show is empty.
    async fn read_set(&self, name: &str) -> Result<(SetReading, Vec<String>), ScanError> {
        let at = self.catalog.reading_time(self.connection.id).await?;
        let found = match self.forge.sets() {
            Some(sets) => sets.set(name).await?,
            None => None,
        };
        let was_shown = self.sets.lock().get(name) == Some(&true);
        if found.is_none()
            && was_shown
            && self.has_index()
            && self.connection.attempts < REFUSED_POLLS
        {
            let reason = "it no longer shows the organisation's teams, roles or members".to_owned();
            let url = without_secrets(&self.connection.url);
            return Err(ForgeError::Unexpected { url, reason }.into());
        }
        let Set { members, is_unconfirmed, repositories, names, requests } =
            found.unwrap_or_default();
        Ok((SetReading { at, requests, members, is_unconfirmed, repositories }, names))
    }

    async fn store_set(&self, name: &str, new: &SetReading) -> Result<(), ScanError> {
        let id = self.connection.id;
        if self.has_index()
            && let Some(old) = self.catalog.stored_set(id, name).await?
            && old.at < new.at
            && old.requests > 0
            && new.requests > 0
        {
            for doubt in differences(name, &old, new) {
                self.catalog.add_doubt(id, &doubt).await?;
            }
        }
        self.catalog.record_set(id, name, new).await?;
        self.sets.lock().insert(name.to_owned(), new.requests > 0);
        Ok(())
    }
}

/// Returns what webhooks would have said about a changed set, for the lists that repeat its members.
fn differences(name: &str, old: &SetReading, new: &SetReading) -> Vec<Doubt> {
    let mut doubts = Vec::new();
    for (is_loss, with, without) in [(true, old, new), (false, new, old)] {
        let everyone: BTreeSet<String> = with.members.keys().cloned().collect();
        let mut people = everyone.clone();
        people.retain(|login| !without.members.contains_key(login));
        let mut repositories = with.repositories.clone().unwrap_or_default();
        repositories
            .retain(|id| without.repositories.as_ref().is_some_and(|all| !all.contains(id)));
        // Leaving the organisation ends every other membership in it.
        let is_direct = is_loss && name == ORGANISATION;
        let sets = Vec::from_iter(is_direct.then(String::new));
        let doubt = Doubt { is_loss, is_direct, sets, ..Doubt::default() };
        if !repositories.is_empty() {
            let people = Some(everyone);
            let repositories = Some(repositories);
            doubts.push(Doubt { people, repositories, ..doubt.clone() });
        }
        if !people.is_empty() {
            let people = Some(people);
            let repositories = with.repositories.clone();
            doubts.push(Doubt { people, repositories, ..doubt });
        }
    }
    doubts
}
