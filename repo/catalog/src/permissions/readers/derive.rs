//! Computes the readers of repositories from rows.
//!
//! Rows may only be joined by their [links](super::tables), because the input lacks all rows that are not linked.

use std::collections::{BTreeMap, HashMap, HashSet};

use aeterna_index::RepositoryId;
use aeterna_repo_model::collection::{account, code_of_pull_requests};
use aeterna_repo_model::git::place;
use uuid::Uuid;

use super::Permissions;
use super::links::Links;
use super::lists::Names;
use super::rows::RepositoryRow;
use super::tables::{Connected, Forge, ReaderTables};
use super::unlisted::{Unlisted, unlisted};
use crate::forges::accounts::{AccountSource, owners};
use crate::forges::descriptions::topics;
use crate::permissions::restrictions::places::{RestrictedPlaces, is_wiki};
use crate::permissions::restrictions::{Restriction, RestrictionsByTenant, serves};

/// Rows with all rows that they are linked to.
#[derive(Default)]
pub(super) struct Related<'a> {
    pub(super) repositories: BTreeMap<RepositoryId, &'a RepositoryRow>,
    /// Each with its connection.
    pub(super) connected: Vec<(Uuid, &'a Forge, &'a Connected)>,
    pub(super) restrictions: RestrictionsByTenant,
}

impl Related<'_> {
    /// Returns the repositories for which these rows decide.
    pub(super) fn ids(&self) -> impl Iterator<Item = RepositoryId> {
        let connected = self.connected.iter();
        let named = connected.flat_map(|(.., one)| one.repository.into_iter().chain(one.issues));
        self.repositories.keys().copied().chain(named)
    }

    /// Returns the repositories that are not removed.
    pub(super) fn present(&self) -> impl Iterator<Item = (RepositoryId, &RepositoryRow)> {
        self.repositories.iter().filter(|(_, row)| !row.is_removed).map(|(id, row)| (*id, *row))
    }

    fn get(&self, id: RepositoryId) -> Option<&RepositoryRow> {
        self.repositories.get(&id).copied().filter(|row| !row.is_removed)
    }

    /// Returns the repositories that forges show only to some people.
    fn restricted(&self) -> impl Iterator<Item = (&Forge, &Connected)> {
        let restricting = self.connected.iter().filter(|(_, forge, _)| forge.restricts);
        restricting.filter(|(.., one)| one.lists.is_some()).map(|(_, forge, one)| (*forge, *one))
    }

    /// Returns the repositories that the forge at their host and port shows to everyone.
    fn public(&self) -> HashSet<RepositoryId> {
        let public = self.connected.iter().filter(|(_, forge, one)| {
            let place = one.place_and_identity.as_ref().map(|(place, _)| place);
            one.public && one.wanted && place.is_some_and(|place| serves(&forge.authority, place))
        });
        public.filter_map(|(.., one)| one.repository).collect()
    }
}

pub(super) struct Derived {
    pub(super) readers: Permissions,
    pub(super) unlisted: Vec<(RepositoryId, Unlisted)>,
    pub(super) has_legacy_restrictions: bool,
}

pub(super) fn derive(tables: &ReaderTables, rows: &Related<'_>) -> Derived {
    let (places, has_legacy_restrictions) = restricted_places(tables, rows);
    let mut trusted = TrustedReaders::new(rows, &places, &tables.account_links);
    trusted.add_by_place(rows, &places);
    let TrustedReaders { mut of, of_issues, of_pull_requests, .. } = trusted;
    let unlisted = unlisted(tables, rows, &places);
    of.extend(unlisted.iter().map(|(id, _)| (*id, Names::default())));
    for (id, row) in rows.present() {
        if let Some(readers) = row.part_of.and_then(|whole| of.get(&RepositoryId(whole)).cloned()) {
            of.insert(id, readers);
        }
    }
    let by_forge = tables.is_by_forge();
    let known = if by_forge { rows.present().map(|(id, _)| id).collect() } else { HashSet::new() };
    let mut readers = Permissions { by_forge, known, of, ..Permissions::default() };
    for (connection, _, one) in &rows.connected {
        let Some((issues, code)) = one.issues.zip(one.repository) else { continue };
        readers.issues.insert(issues, code);
        let branch = rows.repositories.get(&code).and_then(|row| row.default_branch.clone());
        readers.default_branches.extend(branch.map(|name| (code, name)));
        if one.wanted
            && let Some(row) = rows.get(code)
        {
            let source = account_source(*connection, one, row, issues);
            readers.accounts.push((source, one.granted.code.members()));
        }
    }
    // A connection without the forge's permissions may have added the same issues.
    for (id, code) in &readers.issues {
        if let Some(names) = of_issues.get(code) {
            readers.of.entry(*id).or_insert_with(|| names.clone());
        }
    }
    for (id, row) in rows.present() {
        let Some(code) = code_of_pull_requests(&row.url) else { continue };
        let Some(code_row) = rows.get(code) else { continue };
        readers.issues.insert(id, code);
        readers.default_branches.extend(code_row.default_branch.clone().map(|name| (code, name)));
        readers.of.extend(of_pull_requests.get(&code).map(|names| (id, names.clone())));
    }
    Derived { readers, unlisted, has_legacy_restrictions }
}

/// Returns the restrictions of each tenant as they are after
/// [`adopt_legacy_restrictions`](crate::Catalog::adopt_legacy_restrictions), and whether that changes any.
fn restricted_places(
    tables: &ReaderTables,
    rows: &Related<'_>,
) -> (HashMap<String, RestrictedPlaces>, bool) {
    let mut marks = rows.restrictions.clone();
    let mut differs = false;
    for (forge, one) in rows.restricted() {
        let Some((place, identity)) = &one.place_and_identity else { continue };
        let is_connected = |authority: &str| {
            let mut all = tables.forges.values();
            all.any(|other| other.tenant == forge.tenant && other.authority == authority)
        };
        let of_tenant = marks.entry(forge.tenant.clone()).or_default();
        let identity = match of_tenant.get(place) {
            None => identity.clone(),
            Some(mark) if mark.moves_to(&forge.authority, place, is_connected) => {
                mark.identity.clone()
            }
            Some(_) => continue,
        };
        of_tenant.insert(place.clone(), Restriction { identity, forge: forge.authority.clone() });
        differs = true;
    }
    let places = marks.into_iter().map(|(tenant, marks)| (tenant, RestrictedPlaces::new(marks)));
    (places.collect(), differs)
}

/// Merges `names` into the set of a repository, because several connections may report it.
fn add(all: &mut HashMap<RepositoryId, Names>, id: RepositoryId, names: &Names) {
    let known = all.entry(id).or_insert_with(|| names.clone());
    if known != names {
        *known = Names::union([&*known, names]);
    }
}

/// The readers that one connection reports for a repository.
struct Report<'a> {
    forge: &'a str,
    code: Names,
    issues: Names,
    pull_requests: Names,
}

/// The readers of restricted repositories, as far as their forges are trusted.
#[derive(Default)]
struct TrustedReaders<'a> {
    of: HashMap<RepositoryId, Names>,
    /// The readers of issues, by the id of their code repository.
    of_issues: HashMap<RepositoryId, Names>,
    of_pull_requests: HashMap<RepositoryId, Names>,
    /// By tenant and identity.
    reports: HashMap<(String, String), Vec<Report<'a>>>,
}

impl<'a> TrustedReaders<'a> {
    fn new(
        rows: &'a Related<'_>,
        places: &HashMap<String, RestrictedPlaces>,
        links: &Links,
    ) -> Self {
        let mut all = Self::default();
        for (forge, one) in rows.restricted() {
            let people = |accounts: &Names| links.people(forge, accounts);
            let code = people(&one.granted.code);
            let issues = people(&one.granted.issues);
            let pull_requests = people(&one.granted.pull_requests);
            // A forge always controls access to its own issues.
            if let Some(id) = one.issues {
                add(&mut all.of, id, &issues);
            }
            let places = places.get(&forge.tenant);
            let is_foreign =
                |place: &str| places.is_some_and(|all| all.is_foreign(&forge.authority, place));
            // This row's forge only has a copy, or reports a URL that it does not serve.
            if one.place_and_identity.as_ref().is_some_and(|(place, _)| is_foreign(place)) {
                continue;
            }
            // The repository may have been fetched from a URL that the forge reported earlier.
            if let Some(id) = one.repository
                && !rows.get(id).and_then(|row| place(&row.url)).is_some_and(|at| is_foreign(&at))
            {
                add(&mut all.of, id, &code);
                add(&mut all.of_issues, id, &issues);
                add(&mut all.of_pull_requests, id, &pull_requests);
            }
            if let Some((_, identity)) = &one.place_and_identity {
                let reports = all.reports.entry((forge.tenant.clone(), identity.clone()));
                reports.or_default().push(Report {
                    forge: &forge.authority,
                    code,
                    issues,
                    pull_requests,
                });
            }
        }
        all
    }

    /// Adds the repositories at restricted places that no connection has added.
    fn add_by_place(&mut self, rows: &Related<'_>, places: &HashMap<String, RestrictedPlaces>) {
        let public = rows.public();
        for (id, row) in rows.present() {
            let Some(places) = places.get(&row.tenant) else { continue };
            if self.of.contains_key(&id) {
                continue;
            }
            let Some(place) = row.governing_place(places) else { continue };
            let marks: &[(String, Restriction)] = match places.exact(&place) {
                Some(exact) => std::slice::from_ref(exact),
                // The restriction may belong to a repository of the same name on another port of this host.
                None if public.contains(&id) => continue,
                None => places.of_family(&place),
            };
            if marks.is_empty() {
                continue;
            }
            // With restrictions on several other ports, it is unknown which applies.
            if let [(restricted, mark)] = marks {
                let reports = self.reports.get(&(row.tenant.clone(), mark.identity.clone()));
                // A forge may list a URL of another forge's repository as a further clone URL.
                let trusted = reports.into_iter().flatten().filter(|report| {
                    mark.is_of(report.forge, restricted)
                        && !places.is_foreign(report.forge, restricted)
                });
                for Report { code, issues, pull_requests, .. } in trusted {
                    add(&mut self.of, id, if is_wiki(&place) { issues } else { code });
                    add(&mut self.of_issues, id, issues);
                    add(&mut self.of_pull_requests, id, pull_requests);
                }
            }
            self.of.entry(id).or_default();
        }
    }
}

fn account_source(
    connection: Uuid,
    one: &Connected,
    row: &RepositoryRow,
    issues: RepositoryId,
) -> AccountSource {
    let owners = owners(&one.name);
    AccountSource {
        repository: RepositoryId(row.id),
        tenant: row.tenant.clone(),
        name: row.name.clone(),
        former_names: row.former_names.clone(),
        public: row.public,
        fork: row.fork,
        archived: row.archived,
        topics: topics(&row.topics),
        description: row.description.clone(),
        default_branch: row.default_branch.clone().unwrap_or_default(),
        issues,
        of_code: owners.iter().map(|login| account(connection, login)).collect(),
        of_issues: one.participants.clone(),
    }
}
