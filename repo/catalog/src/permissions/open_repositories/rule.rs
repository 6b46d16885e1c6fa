//! Decides which repositories are open, until when, and whose evidence needs a check.
//!
//! A remote repository is open while its evidence is valid and no connected forge calls it private. A local one must be
//! marked as public, and also follows those of its origins that are known. Times are in milliseconds.

use std::collections::{HashMap, HashSet};

use aeterna_index::RepositoryId;
use aeterna_repo_model::StoredUrl;
use aeterna_repo_model::git::place;
use uuid::Uuid;

use super::evidence::{Evidence, Source};
use crate::database::sql::row;
use crate::forges::clone_urls::other_places;
use crate::permissions::restrictions::places::{family, is_below, is_same_server};
use crate::permissions::restrictions::prefix_of;

const ALWAYS: i64 = i64::MAX;

row! {
    #[derive(Default)]
    pub(super) struct RepositoryRow {
        id: Uuid,
        part_of: Option<Uuid>,
        url: String,
        url_key: String,
        public: bool,
        /// Whether its last fetch needed no credential, or its forge has marked it as public.
        is_flagged: bool,
        /// The time since which the catalog keeps evidence, if the repository is older.
        upgraded_at: Option<i64>,
    }
}

impl RepositoryRow {
    fn is_local(&self) -> bool {
        self.url.starts_with('/')
    }

    fn key(&self) -> &str {
        if self.is_local() { &self.url } else { &self.url_key }
    }
}

row! {
    #[derive(Default)]
    pub(super) struct ListedRow {
        connection_id: Uuid,
        repository_id: Option<Uuid>,
        url: String,
        other_urls: Option<String>,
        public: bool,
    }
}

#[derive(Default)]
pub(super) struct Rows {
    pub(super) evidence: Vec<Evidence>,
    pub(super) repositories: Vec<RepositoryRow>,
    pub(super) listed: Vec<ListedRow>,
    /// The URLs of connections.
    pub(super) forges: Vec<String>,
    /// Restricted places.
    pub(super) restricted: Vec<String>,
}

/// Something that is known of a place.
enum Fact {
    /// `main` is the place of the URL that the connection fetches from.
    Listed {
        connection: Uuid,
        is_public: bool,
        main: String,
    },
    Restricted,
    Indexed,
    Evidence {
        key: String,
    },
}

/// What a node can do for a repository's evidence, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// Read the remotes of a local repository.
    Origins,
    /// Ask a remote that no forge vouches for, and whose evidence is missing or has passed half of its lifetime.
    Renew,
    /// The same for a repository that its forge called public when it last answered.
    RenewListed,
    /// Ask a remote that has refused.
    Retry,
    /// Test the current word of a forge.
    Sample,
}

pub struct PublicFacts {
    now: i64,
    lifetime: i64,
    repositories: Vec<RepositoryRow>,
    evidence: HashMap<String, Evidence>,
    /// For each repository that forges list, whether all call it public.
    listed: HashMap<Uuid, bool>,
    /// Places with their facts, by [`family`].
    places: HashMap<String, Vec<(String, Fact)>>,
    prefixes: Vec<String>,
}

impl PublicFacts {
    pub(super) fn new(rows: Rows, now: i64, lifetime: i64) -> Self {
        let mut places: HashMap<String, Vec<(String, Fact)>> = HashMap::new();
        let mut add = |place: Option<String>, fact: Fact| {
            if let Some(place) = place {
                places.entry(family(&place)).or_default().push((place, fact));
            }
        };
        let mut listed = HashMap::new();
        for row in rows.listed {
            let connection = row.connection_id;
            let is_public = row.public;
            if let Some(id) = row.repository_id {
                *listed.entry(id).or_insert(true) &= is_public;
            }
            let Some(main) = place(&row.url) else { continue };
            let others = other_places(&row.url, row.other_urls.as_deref());
            for at in others.into_iter().chain([main.clone()]) {
                add(Some(at), Fact::Listed { connection, is_public, main: main.clone() });
            }
        }
        // Only local repositories are decided by these facts.
        if rows.repositories.iter().any(RepositoryRow::is_local) {
            for at in rows.restricted {
                add(Some(at), Fact::Restricted);
            }
            for row in &rows.repositories {
                add(place(&row.url), Fact::Indexed);
            }
            for one in &rows.evidence {
                add(place(&one.url), Fact::Evidence { key: one.url_key.clone() });
            }
        }
        let evidence = rows.evidence.into_iter().map(|one| (one.url_key.clone(), one)).collect();
        let prefixes = rows.forges.iter().filter_map(|url| prefix_of(url)).collect();
        Self { now, lifetime, repositories: rows.repositories, evidence, listed, places, prefixes }
    }

    /// Returns the open repositories and their parts, each with the time at which it closes unless it is renewed.
    pub fn open(&self) -> Vec<(RepositoryId, i64)> {
        let wholes: HashMap<Uuid, i64> =
            self.wholes().filter_map(|row| Some((row.id, self.open_until(row)?))).collect();
        let with_end = |row: &RepositoryRow| {
            Some((RepositoryId(row.id), *wholes.get(&row.part_of.unwrap_or(row.id))?))
        };
        self.repositories.iter().filter_map(with_end).collect()
    }

    /// Returns the possible checks, each with the repository and its URL.
    pub fn checks(&self) -> Vec<(Check, RepositoryId, String)> {
        let of =
            |row: &RepositoryRow| Some((self.check(row)?, RepositoryId(row.id), row.url.clone()));
        self.wholes().filter_map(of).collect()
    }

    /// Returns the keys of the lapsed records that belong to no repository.
    pub fn unused(&self) -> Vec<String> {
        let used: HashSet<&str> = self.repositories.iter().map(RepositoryRow::key).collect();
        let lapsed = self.evidence.values().filter(|one| self.end_of(one.seen_at).is_none());
        let unused = lapsed.filter(|one| !used.contains(one.url_key.as_str()));
        let mut keys: Vec<String> = unused.map(|one| one.url_key.clone()).collect();
        // Nodes that delete them at the same time then lock them in the same order.
        keys.sort_unstable();
        keys
    }

    /// Returns the recorded origins of a local repository, and whether any of them was ever known.
    pub fn origins(&self, path: &str) -> Option<(Vec<String>, bool)> {
        let record = self.evidence.get(path)?;
        Some((serde_json::from_str(&record.origins).ok()?, !record.is(Source::Disk)))
    }

    /// A place below a connection is known even if the forge does not list it: the forge may be hiding it.
    pub fn is_known(&self, place: &str) -> bool {
        !self.facts_at(place).is_empty()
            || self.prefixes.iter().any(|prefix| is_below(place, prefix))
    }

    fn wholes(&self) -> impl Iterator<Item = &RepositoryRow> {
        self.repositories.iter().filter(|row| row.part_of.is_none_or(|whole| whole == row.id))
    }

    fn open_until(&self, row: &RepositoryRow) -> Option<i64> {
        if self.is_called_private(row) {
            return None;
        }
        // A forge that lists a path of this server sets the same flag, but cannot vouch for it.
        let is_marked = row.public && !self.listed.contains_key(&row.id);
        if row.is_local() {
            return if is_marked { self.local_until(&row.url) } else { None };
        }
        if StoredUrl::read(&row.url).folder().is_some() {
            return is_marked.then_some(ALWAYS);
        }
        match self.evidence.get(row.key()) {
            Some(record) => self.valid_until(record),
            // Nodes of the last release record nothing, so what they showed counts as seen at the upgrade.
            None if row.is_flagged => self.end_of(row.upgraded_at?),
            None => None,
        }
    }

    fn local_until(&self, path: &str) -> Option<i64> {
        let (origins, was_known) = self.origins(path)?;
        let known = origins.iter().filter(|origin| self.is_known(origin));
        // `None` is the smallest, so one closed origin closes the clone.
        let earliest = known.map(|origin| self.origin_until(origin)).min();
        earliest.unwrap_or((!was_known).then_some(ALWAYS))
    }

    fn origin_until(&self, origin: &str) -> Option<i64> {
        let mut facts = self.facts_at(origin);
        for fact in facts.clone() {
            if let Fact::Listed { main, .. } = fact {
                facts.extend(self.facts_at(main));
            }
        }
        let mut until: Option<i64> = None;
        for fact in &facts {
            match fact {
                Fact::Restricted => return None,
                Fact::Evidence { key } => {
                    let record = self.evidence.get(key).filter(|one| !one.is(Source::Refusal))?;
                    until = until.max(self.valid_until(record));
                }
                Fact::Listed { .. } | Fact::Indexed => {}
            }
        }
        let until = until?;
        if is_listed_as_private(&facts) { None } else { Some(until) }
    }

    /// Returns the facts about the repository at a place: at its port, or over ssh.
    fn facts_at(&self, place: &str) -> Vec<&Fact> {
        let all = self.places.get(&family(place)).into_iter().flatten();
        all.filter(|(other, _)| is_same_server(place, other)).map(|(_, fact)| fact).collect()
    }

    fn is_called_private(&self, row: &RepositoryRow) -> bool {
        match self.listed.get(&row.id) {
            Some(is_public) => !is_public,
            None => place(&row.url).is_some_and(|at| is_listed_as_private(&self.facts_at(&at))),
        }
    }

    fn valid_until(&self, record: &Evidence) -> Option<i64> {
        if record.is(Source::Forge) || record.is(Source::Git) {
            self.end_of(record.seen_at)
        } else {
            None
        }
    }

    /// A time far in the future comes from a wrong clock, and proves nothing.
    fn end_of(&self, seen_at: i64) -> Option<i64> {
        ((self.now - seen_at).abs() < self.lifetime).then(|| seen_at.saturating_add(self.lifetime))
    }

    fn check(&self, row: &RepositoryRow) -> Option<Check> {
        if row.is_local() {
            return Some(Check::Origins);
        }
        let is_http = row.url.starts_with("https://") || row.url.starts_with("http://");
        if !is_http || self.is_called_private(row) {
            return None;
        }
        match self.evidence.get(row.key()) {
            // The forge contradicts the refusal, which may have been a passing one.
            Some(record) if record.is(Source::Refusal) && self.listed.contains_key(&row.id) => {
                Some(Check::Retry)
            }
            Some(record) if (self.now - record.seen_at).abs() < self.lifetime / 2 => {
                record.is(Source::Forge).then_some(Check::Sample)
            }
            Some(record) if record.is(Source::Refusal) => Some(Check::Retry),
            // A host may answer this server for its address alone, so a check never opens a repository for the first time.
            None if !row.is_flagged => None,
            _ if self.listed.contains_key(&row.id) => Some(Check::RenewListed),
            _ => Some(Check::Renew),
        }
    }
}

/// A connection that lists a place both ways has the entry of a deleted repository beside that of its successor.
fn is_listed_as_private(facts: &[&Fact]) -> bool {
    let mut by_connection: HashMap<Uuid, bool> = HashMap::new();
    for fact in facts {
        if let Fact::Listed { connection, is_public, .. } = fact {
            *by_connection.entry(*connection).or_default() |= *is_public;
        }
    }
    by_connection.into_values().any(|is_public| !is_public)
}

#[cfg(test)]
mod tests {
    use super::*;

    const APP: &str = "https://git.example/acme/app";
    const ID: Uuid = Uuid::from_u128(1);

    fn with_repository(url: &str) -> Rows {
        let (url, url_key) = (url.to_owned(), url.to_owned());
        let row = RepositoryRow { id: ID, url, url_key, ..RepositoryRow::default() };
        Rows { repositories: vec![row], ..Rows::default() }
    }

    fn seen(url: &str, source: Source, seen_at: i64) -> Evidence {
        let url = url.to_owned();
        let source = source.as_str().to_owned();
        Evidence { url_key: url.clone(), url, seen_at, source, origins: "[]".to_owned() }
    }

    fn listed(public: bool) -> ListedRow {
        let other_urls = Some(r#"["git@keys.example:acme/app.git"]"#.to_owned());
        ListedRow { url: APP.to_owned(), other_urls, public, ..ListedRow::default() }
    }

    /// Decides at the time 1000, with a lifetime of 100.
    fn decide(rows: Rows) -> (Option<i64>, Option<Check>) {
        let facts = PublicFacts::new(rows, 1000, 100);
        let until = facts.open().into_iter().find(|(id, _)| id.0 == ID).map(|(_, until)| until);
        (until, facts.checks().first().map(|(check, ..)| *check))
    }

    #[test]
    fn evidence_is_checked_before_it_lapses() {
        assert_eq!(decide(with_repository(APP)), (None, None));
        for (source, at, expected) in [
            (Source::Git, 990, (Some(1090), None)),
            (Source::Forge, 990, (Some(1090), Some(Check::Sample))),
            (Source::Git, 950, (Some(1050), Some(Check::Renew))),
            (Source::Forge, 900, (None, Some(Check::Renew))),
            (Source::Git, 5000, (None, Some(Check::Renew))),
            (Source::Refusal, 990, (None, None)),
            (Source::Refusal, 950, (None, Some(Check::Retry))),
        ] {
            let rows = || Rows { evidence: vec![seen(APP, source, at)], ..with_repository(APP) };
            assert_eq!(decide(rows()), expected, "{source:?} at {at}");
            assert_eq!(decide(Rows { listed: vec![listed(false)], ..rows() }), (None, None));
            let made_again = vec![listed(false), listed(true)];
            assert_eq!(decide(Rows { listed: made_again, ..rows() }), expected);
        }
    }

    #[test]
    fn a_refusal_that_the_forge_contradicts_is_checked_again_at_once() {
        let listed = vec![ListedRow { repository_id: Some(ID), ..listed(true) }];
        let evidence = vec![seen(APP, Source::Refusal, 999)];
        assert_eq!(
            decide(Rows { listed, evidence, ..with_repository(APP) }),
            (None, Some(Check::Retry))
        );
    }

    #[test]
    fn the_flag_of_the_last_release_counts_as_seen_at_the_upgrade() {
        for (upgraded_at, until) in [(Some(990), Some(1090)), (Some(900), None), (None, None)] {
            let mut rows = with_repository(APP);
            rows.repositories[0].is_flagged = true;
            rows.repositories[0].upgraded_at = upgraded_at;
            assert_eq!(decide(rows), (until, Some(Check::Renew)));
        }
    }

    #[test]
    fn a_path_is_open_only_if_it_is_marked() {
        for url in ["/src/app", "folder:///src/app"] {
            let rows = |public: bool| {
                let mut rows = with_repository(url);
                rows.repositories[0].public = public;
                rows.repositories[0].upgraded_at = Some(990);
                rows.evidence.push(seen(url, Source::Disk, 0));
                rows
            };
            assert_eq!(decide(rows(true)).0, Some(ALWAYS), "{url}");
            assert_eq!(decide(rows(false)).0, None, "{url}");
            assert_eq!(decide(Rows { evidence: Vec::new(), ..rows(false) }).0, None, "{url}");
            let listed = vec![ListedRow { repository_id: Some(ID), ..listed(true) }];
            assert_eq!(decide(Rows { listed, ..rows(true) }).0, None, "{url}");
        }
    }

    #[test]
    fn a_clone_follows_what_is_known_of_its_origin() {
        let until = |origin: &str, source: Source, change: &dyn Fn(&mut Rows)| {
            let mut rows = with_repository("/src/app");
            rows.repositories[0].public = true;
            let origins = format!(r#"["other.example/a/b", "{}"]"#, place(origin).unwrap());
            rows.evidence.push(Evidence { origins, ..seen("/src/app", source, 0) });
            change(&mut rows);
            decide(rows).0
        };
        assert_eq!(decide(with_repository("/src/app")).0, None);
        assert_eq!(until(APP, Source::Disk, &|_| {}), Some(ALWAYS));
        assert_eq!(until(APP, Source::Clone, &|_| {}), None);
        let connected = |rows: &mut Rows| rows.forges.push("https://git.example/acme".to_owned());
        assert_eq!(until(APP, Source::Disk, &connected), None);
        let restricted = |rows: &mut Rows| rows.restricted.push(place(APP).unwrap());
        assert_eq!(until(APP, Source::Disk, &restricted), None);
        let other_port = "https://git.example:8443/acme/app";
        assert_eq!(until(other_port, Source::Disk, &restricted), Some(ALWAYS));
        for origin in [APP, "git@git.example:Acme/App.git", "git@keys.example:acme/app"] {
            for (public, source, at, expected) in [
                (true, Source::Forge, 990, Some(1090)),
                (true, Source::Forge, 900, None),
                (true, Source::Refusal, 990, None),
                (false, Source::Git, 990, None),
            ] {
                let change = |rows: &mut Rows| {
                    rows.listed.push(listed(public));
                    rows.evidence.push(seen(APP, source, at));
                };
                assert_eq!(until(origin, Source::Disk, &change), expected, "{origin} {source:?}");
            }
        }
    }
}
