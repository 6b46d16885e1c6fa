//! Resolves URLs to the repositories of connected forges, for additions, their permission checks, and submodules.
//!
//! The first of these that applies decides where a URL leads:
//!
//! 1. The forge on its host lists it as a clone URL of a repository that is followed.
//! 2. Git was redirected at its last check. The readers of a copy follow the same record.
//! 3. Any other entry of a forge has it as a clone URL.
//! 4. It is a clone URL with a former name of the repository.
//!
//! The target of a redirect is resolved by the last two, as it may have been renamed again.

mod checks;

use std::collections::{BTreeSet, HashMap};

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use aeterna_repo_model::git::{place, without_port};
use uuid::Uuid;

pub use self::checks::{DueCheck, ForgeHosts, ServingForge, UrlCheck, storable_place};
use super::clone_urls::{Listing, other_places, pattern_of};
use super::descriptions::topics;
use crate::database::sql::{Sql, Statement, each, row};
use crate::database::text::MAX_IDS_PER_STATEMENT;
pub use crate::permissions::readers::unlisted::Unlisted;
use crate::permissions::restrictions::forge_at;
use crate::permissions::restrictions::places::{family, is_same_server, is_wiki};
use crate::{Catalog, CatalogError};

/// With more patterns, reading all entries is faster than matching each against all of them.
const MAX_PATTERNS: usize = 32;
/// Number of folders that a URL may have before a repository's name, such as a base path and `scm`.
const MAX_BASE_FOLDERS: usize = 3;

/// Where a URL leads.
#[derive(Clone, Debug, Default)]
pub struct Resolution {
    /// The target of its redirect.
    pub moved_to: Option<String>,
    /// What forges say about the repository, or about the repository of the wiki there. The most trusted comes first.
    pub listings: Vec<Listing>,
    /// The URLs under which this server may have the same repository, best first.
    pub current_urls: Vec<String>,
    /// The current clone URL and the entry of that repository, if the forge on its host lists it under this name.
    pub listed: Option<(String, Listing)>,
    /// The connections that follow a repository with this very clone URL.
    pub followed_by: Vec<Uuid>,
}

row! {
    struct Entry {
        connection_id: Uuid,
        forge_url: String,
        repository_id: Option<Uuid>,
        url: String,
        other_urls: Option<String>,
        name: String,
        former_name: Option<String>,
        wanted: bool,
        public: bool,
        fork: bool,
        archived: bool,
        topics: String,
        description: String,
    }
}

/// Lists of URLs are left out, because they describe nothing.
const ENTRIES: &str = "c.connection_id, o.url AS forge_url, r.id AS repository_id, c.url, c.other_urls, c.name, \
     c.wanted, c.public, c.fork, c.archived, c.topics, c.description FROM codesearch_connections o \
     JOIN codesearch_connected c ON c.connection_id = o.id AND o.tenant = $1 AND o.kind <> 'list' \
     LEFT JOIN codesearch_repositories r ON r.id = c.repository_id AND r.removed_at IS NULL";
const ORDER: &str = "ORDER BY c.wanted DESC, o.created_at, c.forge_id";

impl Entry {
    /// Returns the places of its clone URLs, under the former name if it has one.
    fn places(&self) -> Vec<String> {
        let others = other_places(&self.url, self.other_urls.as_deref());
        let places = place(&self.url).into_iter().chain(others);
        let Some(former) = &self.former_name else { return places.collect() };
        let now = format!("/{}", self.name.to_lowercase());
        let former = former.to_lowercase();
        places.filter_map(|at| Some(format!("{}/{former}", at.strip_suffix(&now)?))).collect()
    }

    fn is_on_host_of(&self, place: &str) -> bool {
        without_port(place).starts_with(&without_port(&forge_at(&self.forge_url)))
    }

    fn listing(&self, place: &str) -> Listing {
        Listing {
            connection: self.connection_id,
            is_on_host: self.is_on_host_of(place),
            repository: self.repository_id.map(RepositoryId),
            name: self.name.clone(),
            public: self.public,
            fork: self.fork,
            archived: self.archived,
            topics: topics(&self.topics),
            description: self.description.clone(),
        }
    }
}

/// Entries under each of their places, by [`family`].
struct EntriesByPlace<'a>(HashMap<String, Vec<(String, &'a Entry)>>);

impl<'a> EntriesByPlace<'a> {
    fn new(entries: &'a [Entry]) -> Self {
        let mut all = Self(HashMap::new());
        for entry in entries {
            for at in entry.places() {
                all.0.entry(family(&at)).or_default().push((at, entry));
            }
        }
        all
    }

    fn at(&self, place: &str) -> Vec<(String, &'a Entry)> {
        self.0.get(&family(place)).cloned().unwrap_or_default()
    }
}

fn resolve(
    own: &str,
    redirect: Option<&String>,
    current: &EntriesByPlace<'_>,
    former: &EntriesByPlace<'_>,
) -> Resolution {
    let mut followed = current.at(own);
    followed.retain(|(at, entry)| entry.wanted && is_same_server(at, own));
    let is_taken = followed.iter().any(|(_, entry)| entry.is_on_host_of(own));
    let moved_to = if is_taken { None } else { redirect.cloned() };
    let target = moved_to.as_deref().and_then(place).unwrap_or_else(|| own.to_owned());
    let mut found = current.at(&target);
    if found.is_empty() {
        found = former.at(&target);
    }
    found.sort_by_key(|(_, entry)| !entry.is_on_host_of(&target));
    let same = found
        .iter()
        .filter(|(at, _)| is_same_server(at, &target) && is_wiki(at) == is_wiki(&target));
    let is_current = |entry: &Entry| entry.former_name.is_none() && entry.is_on_host_of(&target);
    let listed = same.clone().find(|(_, entry)| is_current(entry));
    Resolution {
        listed: listed.map(|(_, entry)| (entry.url.clone(), entry.listing(&target))),
        listings: found.iter().map(|(_, entry)| entry.listing(&target)).collect(),
        current_urls: same.map(|(_, entry)| &entry.url).chain(&moved_to).cloned().collect(),
        followed_by: followed.iter().map(|(_, entry)| entry.connection_id).collect(),
        moved_to,
    }
}

/// Returns the names that a forge may give the repository at a place.
fn possible_names(place: &str) -> Vec<String> {
    let family = family(place);
    let starts = family.match_indices('/').take(MAX_BASE_FOLDERS + 1);
    starts.map(|(at, _)| family[at + 1..].to_owned()).collect()
}

/// Returns the placeholders of the texts that follow the tenant.
fn after_tenant(count: usize) -> Vec<String> {
    (2..count + 2).map(|number| format!("${number}")).collect()
}

const ACTION: &str = "looking up a URL on the forges";

#[boxed]
impl Catalog {
    /// Returns one resolution for each URL. It calls no remote.
    pub async fn resolve_urls(
        &self,
        tenant: &str,
        urls: &[String],
    ) -> Result<Vec<Resolution>, CatalogError> {
        let own: Vec<Option<String>> = urls.iter().map(|url| storable_place(url)).collect();
        let mut places: Vec<String> = own.iter().flatten().cloned().collect();
        if places.is_empty() {
            return Ok(vec![Resolution::default(); urls.len()]);
        }
        let redirects = self.redirects_from(tenant, &places).await?;
        places.extend(redirects.values().filter_map(|url| storable_place(url)));
        let current = self.entries_near(tenant, &places).await?;
        let former = self.entries_formerly_near(tenant, &places).await?;
        let current = EntriesByPlace::new(&current);
        let former = EntriesByPlace::new(&former);
        let resolved = own.into_iter().map(|own| match own {
            Some(own) => resolve(&own, redirects.get(&own), &current, &former),
            None => Resolution::default(),
        });
        Ok(resolved.collect())
    }

    pub async fn resolve_url(&self, tenant: &str, url: &str) -> Result<Resolution, CatalogError> {
        let mut all = self.resolve_urls(tenant, &[url.to_owned()]).await?;
        Ok(all.pop().unwrap_or_default())
    }

    /// Returns the target of each place that redirects. Among the spellings of a place, the last check counts.
    async fn redirects_from(
        &self,
        tenant: &str,
        places: &[String],
    ) -> Result<HashMap<String, String>, CatalogError> {
        let mut redirects = HashMap::new();
        for some in places.chunks(MAX_IDS_PER_STATEMENT) {
            let keys: Vec<String> = some.iter().map(|at| without_port(at)).collect();
            let sql = format!(
                "SELECT host_and_path, url, moved_to FROM codesearch_url_checks \
                 WHERE tenant = $1 AND host_and_path IN ({}) AND moved_to IS NOT NULL ORDER BY checked_at",
                after_tenant(keys.len()).join(", ")
            );
            let rows: Vec<(String, String, String)> =
                self.all(ACTION, Statement::unprepared(sql), &[&tenant, &each(&keys)]).await?;
            for (key, url, target) in rows {
                let Some(checked) = place(&url) else { continue };
                for (own, own_key) in some.iter().zip(&keys) {
                    if *own_key == key && is_same_server(own, &checked) {
                        redirects.insert(own.clone(), target.clone());
                    }
                }
            }
        }
        Ok(redirects)
    }

    /// Returns at least the entries that have a clone URL at one of these places.
    async fn entries_near(
        &self,
        tenant: &str,
        places: &[String],
    ) -> Result<Vec<Entry>, CatalogError> {
        let mut patterns = BTreeSet::from_iter(places.iter().map(|at| pattern_of(&family(at))));
        if patterns.len() > MAX_PATTERNS {
            patterns = BTreeSet::from(["%".to_owned()]);
        }
        let conditions: Vec<String> = after_tenant(patterns.len())
            .iter()
            .map(|pattern| {
                format!("LOWER(c.url) LIKE {pattern} OR LOWER(c.other_urls) LIKE {pattern}")
            })
            .collect();
        let sql = format!(
            "SELECT CAST(NULL AS TEXT) AS former_name, {ENTRIES} WHERE {} {ORDER}",
            conditions.join(" OR ")
        );
        self.all(ACTION, Statement::unprepared(sql), &[&tenant, &each(patterns)]).await
    }

    /// Returns the entries with a former name in which one of these places ends.
    async fn entries_formerly_near(
        &self,
        tenant: &str,
        places: &[String],
    ) -> Result<Vec<Entry>, CatalogError> {
        let names = BTreeSet::from_iter(places.iter().flat_map(|at| possible_names(at)));
        let names = Vec::from_iter(names);
        let mut entries = Vec::new();
        for some in names.chunks(MAX_IDS_PER_STATEMENT) {
            let sql = format!(
                "SELECT f.name AS former_name, {ENTRIES} \
                 JOIN codesearch_former_names f ON f.repository_id = c.repository_id \
                 WHERE f.tenant = $1 AND LOWER(f.name) IN ({}) {ORDER}",
                after_tenant(some.len()).join(", ")
            );
            let found: Vec<Entry> =
                self.all(ACTION, Statement::unprepared(sql), &[&tenant, &each(some)]).await?;
            entries.extend(found);
        }
        Ok(entries)
    }
}
