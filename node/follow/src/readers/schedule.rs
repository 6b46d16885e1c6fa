//! Chooses the stored lists that a poll or a webhook reads again.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use aeterna_forge::Kind;
use aeterna_repo::catalog::readings::{ACCOUNTS, Doubt, StoredReading};
use aeterna_repo::catalog::{CatalogError, Connection, now};

use super::Readings;
use crate::budget::pace::shortest_rounds;

const HOUR: i64 = 3_600_000;
/// Maximum number of requests that are sent at once: for a sync, and for the doubts of a small connection.
const MAX_AT_ONCE: i64 = 1_000;
/// The same for a webhook of a large connection, for sets and again for repositories. Polls read the rest.
const MAX_FOR_WEBHOOK: i64 = 200;

pub(crate) enum Due {
    Set(String),
    /// With the forge's id.
    Repository(String, StoredReading),
}

type Lists = Vec<(String, StoredReading)>;

fn cost(list: &StoredReading) -> i64 {
    list.requests.max(1)
}

/// Keeps the first lists, up to the one that reaches a number of requests.
fn limited(mut lists: Lists, mut requests: i64) -> Lists {
    lists.retain(|(_, list)| {
        let fits = requests > 0;
        requests -= cost(list);
        fits
    });
    lists
}

/// The newest doubt comes first, so that it does not wait for a wide one.
fn by_urgency(lists: HashMap<String, StoredReading>) -> Lists {
    let mut lists = Vec::from_iter(lists);
    lists.sort_by_key(|(_, list)| (Reverse(list.doubted_at), list.at));
    lists
}

/// The lists that are due at the end of a poll.
#[derive(Default)]
pub(crate) struct Plan {
    /// These are read whatever they cost.
    pub(crate) required: Vec<Due>,
    /// These are read in order, as far as the budget and the time until the next poll allow.
    pub(crate) round: Vec<Due>,
}

/// Returns the lists that are in doubt or were refused, and the others that were read until a time, oldest first.
fn urgent_and_old(lists: HashMap<String, StoredReading>, until: i64) -> (Lists, Lists) {
    let (urgent, mut old): (Lists, Lists) = by_urgency(lists)
        .into_iter()
        .partition(|(_, list)| list.doubted_at.is_some() || list.requests == 0);
    old.retain(|(_, list)| list.at <= until);
    (urgent, old)
}

/// Merges queues so that each has about as many requests in any beginning of the result. A poll may end after one list, so
/// the queues take turns at being first.
fn interleaved(sets: [Lists; 2], repositories: [Lists; 2], turn: usize) -> Vec<Due> {
    let queues =
        sets.map(|all| (true, all)).into_iter().chain(repositories.map(|all| (false, all)));
    let mut placed = Vec::new();
    for (number, (is_set, queue)) in queues.enumerate() {
        let mut before = 0;
        for (key, list) in queue {
            let place = (before, (number + turn) % 4);
            before += cost(&list);
            placed.push((place, if is_set { Due::Set(key) } else { Due::Repository(key, list) }));
        }
    }
    placed.sort_by_key(|(place, _)| *place);
    placed.into_iter().map(|(_, due)| due).collect()
}

fn due(sets: Lists, repositories: Lists) -> Vec<Due> {
    let repositories = repositories.into_iter().map(|(id, list)| Due::Repository(id, list));
    sets.into_iter().map(|(name, _)| Due::Set(name)).chain(repositories).collect()
}

impl Readings<'_> {
    /// Deletes what no longer counts, and returns the lists that are due at the end of a poll.
    pub(crate) async fn plan(&self, kind: Kind, period: Duration) -> Result<Plan, CatalogError> {
        let Connection { id, by_forge, has_new_members, .. } = self.connection;
        if !by_forge {
            return Ok(Plan::default());
        }
        self.catalog.record_expiry(*id).await?;
        let mut stored = self.catalog.stored_readings(*id).await?;
        let has_index = self.has_index();
        // A refused group is remembered for an hour, although no repository names it.
        let unused: Vec<String> = stored
            .sets
            .extract_if(|name, _| {
                (!has_index || name == ACCOUNTS) && !stored.named_sets.contains(name)
            })
            .filter(|(_, set)| set.at < now() - HOUR)
            .map(|(name, _)| name)
            .collect();
        self.catalog.forget_readings(*id, &unused, &stored.settled).await?;
        if self.forge.sets().is_none() {
            stored.sets.retain(|_, set| set.at < self.began);
            let required = stored.sets.into_keys().map(Due::Set).collect();
            return Ok(Plan { required, round: Vec::new() });
        }
        for set in stored.sets.values_mut() {
            // A credential that may not read a set is rarely replaced, so the set waits for its turn.
            set.requests = cost(set);
        }
        for lists in [&mut stored.sets, &mut stored.repositories] {
            lists.retain(|_, list| list.at < self.began || list.doubted_at.is_some());
        }
        if *has_new_members {
            let count = stored.sets.len() + stored.repositories.len();
            let first = |lists| limited(by_urgency(lists), MAX_AT_ONCE);
            let required = due(first(stored.sets), first(stored.repositories));
            // A longer poll could use up the rate limit, and the lists would expire while it waits.
            if required.len() < count {
                self.catalog.add_doubt(*id, &Doubt::of_any_gain()).await?;
            }
            return Ok(Plan { required, round: Vec::new() });
        }
        // A list is due at the last poll before its round ends.
        let [sets_until, until] = shortest_rounds(kind).map(|round| {
            self.began - i64::try_from(round.saturating_sub(period).as_millis()).unwrap_or(0)
        });
        let (mut urgent, old) = urgent_and_old(stored.repositories, until);
        let mut required = Vec::new();
        if !self.is_large() {
            required = due(Vec::new(), limited(std::mem::take(&mut urgent), MAX_AT_ONCE));
        }
        let sets = urgent_and_old(stored.sets, sets_until).into();
        let turn = usize::try_from(self.began % 4).unwrap_or(0);
        Ok(Plan { required, round: interleaved(sets, [urgent, old], turn) })
    }

    /// Returns the lists that were read until a time, and whose newest doubt has one of these times.
    pub(super) async fn doubted(
        &self,
        doubts: RangeInclusive<i64>,
        read_until: i64,
    ) -> Result<Vec<Due>, CatalogError> {
        let mut stored = self.catalog.stored_readings(self.connection.id).await?;
        // Every departure concerns the set of all accounts. It waits for a poll if it is long, or was refused.
        stored
            .sets
            .retain(|name, set| name != ACCOUNTS || (1..=MAX_FOR_WEBHOOK).contains(&set.requests));
        let [sets, repositories] = [stored.sets, stored.repositories].map(|mut lists| {
            lists.retain(|_, list| {
                list.at <= read_until && list.doubted_at.is_some_and(|at| doubts.contains(&at))
            });
            limited(by_urgency(lists), if self.is_large() { MAX_FOR_WEBHOOK } else { MAX_AT_ONCE })
        });
        Ok(due(sets, repositories))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn doubts_teams_and_the_oldest_repositories_share_a_poll() {
        let lists = |name: &'static str, requests, doubted_at| {
            (0..100).map(move |at| {
                (
                    format!("{name}{at}"),
                    StoredReading { at, requests, doubted_at, source: String::new() },
                )
            })
        };
        let sets = urgent_and_old(lists("team", 2, None).collect(), 9);
        let repositories =
            urgent_and_old(lists("old", 1, None).chain(lists("doubt", 1, Some(0))).collect(), 49);
        let round = interleaved(sets.into(), repositories.into(), 0);
        assert_eq!(round.len(), 10 + 50 + 100);
        let names = round.iter().map(|due| match due {
            Due::Set(name) | Due::Repository(name, _) => name,
        });
        assert!(names.take(6).eq(["team0", "doubt0", "old0", "doubt1", "old1", "team1"]));
    }
}
