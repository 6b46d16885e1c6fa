//! Links between people and their accounts on forges.
//!
//! A person has at most one link on each forge, and an account may be linked to several principals. A link holds the
//! account's id, because a login name can pass to someone else. As in lists of readers, the case of names is ignored.

use std::collections::{BTreeMap, HashMap};

use aeterna_access::audit::{AuditEvent, Completion, Object, Outcome};
use aeterna_access::names::folded;
use aeterna_access::reader::Reader;
use aeterna_access::{Action, Actor};
use aeterna_common::named_enum;
use aeterna_macros::boxed;
use time::OffsetDateTime;
use uuid::Uuid;

use super::audit_outcomes::with_audit_outcome;
use crate::database::sql::{Column, Sql, Transaction, Values, row};
use crate::database::text::check_text;
use crate::forges::connections::Connection;
use crate::permissions::restrictions::forge_at;
use crate::{Catalog, CatalogError, Names, millis};

const IDENTIFYING: &str = "finding the accounts that claims name";

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum LinkSource {
        /// The person has signed in at the forge to link the account.
        Person = "person",
        Claim = "claim",
        /// The person signs in here with this account.
        SignIn = "signIn",
        Administrator = "administrator",
    }

    pub fn as_str(self) -> &'static str;
    fn from_name(name: &str) -> Option<Self>;
}

impl LinkSource {
    /// People cannot replace links that others have set, since a person without a link may be matched by name.
    pub fn replaces(self, stored: Self) -> bool {
        match self {
            Self::Person => stored == Self::Person,
            Self::Claim | Self::SignIn => stored != Self::Administrator,
            Self::Administrator => true,
        }
    }
}

impl Column for LinkSource {
    type Stored = String;

    /// A source of a later release counts as the strongest.
    fn from_stored(text: String) -> Result<Self, CatalogError> {
        Ok(Self::from_name(&text).unwrap_or(Self::Administrator))
    }
}

row! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct AccountLink {
        pub tenant: String,
        /// Stored in lower case, because links ignore the case of names.
        pub principal: String,
        /// See [`forge_name`].
        pub forge: String,
        /// `None` until the forge confirms the login name that a claim gave. The link grants nothing until then.
        pub account_id: Option<String>,
        /// The account's name when it was linked, in lower case.
        pub login: String,
        pub source: LinkSource,
        pub created_at: OffsetDateTime,
        pub created_by: String,
    }
}

impl AccountLink {
    /// Returns a link that `by` makes for themselves.
    pub fn new(by: &Actor, forge: &str, login: &str, source: LinkSource) -> Self {
        Self {
            tenant: by.tenant.clone(),
            principal: folded(&by.principal),
            forge: forge.to_owned(),
            account_id: None,
            login: folded(login),
            source,
            created_at: OffsetDateTime::now_utc(),
            created_by: by.principal.clone(),
        }
    }

    #[must_use]
    pub fn with_account_id(self, id: u64) -> Self {
        Self { account_id: Some(id.to_string()), ..self }
    }

    #[must_use]
    pub fn for_person(self, tenant: &str, principal: &str) -> Self {
        Self { tenant: tenant.to_owned(), principal: folded(principal), ..self }
    }

    /// An unchanged claim keeps the account that it first named.
    fn repeats(&self, stored: &Self) -> bool {
        (self.source, &self.login) == (stored.source, &stored.login)
            && (self.account_id.is_none() || self.account_id == stored.account_id)
    }

    fn audit_event(&self, by: &Actor, as_source: LinkSource, operation: &str) -> AuditEvent {
        let Self { tenant, principal, forge, login, .. } = self;
        let id = self.account_id.as_ref().map(|id| format!(" (id {id})")).unwrap_or_default();
        let object = Object::from(format!(
            "link of {principal} in the tenant {tenant} to {login}{id} on {forge}, source: {}",
            self.source.as_str()
        ));
        let action = match as_source {
            LinkSource::Administrator => Action::ManageTokens,
            _ => Action::ManageOwnTokens,
        };
        AuditEvent::decision(by, action, &object, operation, true)
    }
}

/// Returns the name of a forge in links: its host, port and base path, as in `example.com/git`. `root` is the forge's URL
/// without an owner; the scheme may be missing.
pub fn forge_name(root: &str) -> String {
    let rest = root.split_once("://").map_or(root, |(_, rest)| rest);
    let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let scheme = root.split_once("://").map_or("https", |(scheme, _)| scheme);
    forge_below(&format!("{scheme}://{host}"), path)
}

pub(crate) fn forge_below(url: &str, server_path: &str) -> String {
    format!("{}{}", forge_at(url), server_path.trim_end_matches('/'))
}

impl Connection {
    /// See [`forge_name`].
    pub fn forge_name(&self) -> String {
        forge_below(&self.url, &self.server_path)
    }
}

macro_rules! link_columns {
    () => {
        "SELECT tenant, principal, forge, account_id, login, source, created_at, created_by \
         FROM codesearch_account_links "
    };
}

impl Transaction<'_> {
    /// Makes every node read the links again.
    async fn announce_links(&mut self) -> Result<(), CatalogError> {
        let sql = "INSERT INTO codesearch_link_changes (id, stamp) VALUES (1, $1) \
             ON CONFLICT (id) DO UPDATE SET stamp = excluded.stamp";
        self.execute("recording a change of links", sql, &[&Uuid::now_v7()]).await?;
        self.count_repositories().await
    }
}

/// Links also change during sign-ins, whose response does not tell how the change has ended.
fn completion(is_written: &Result<bool, CatalogError>) -> Completion {
    match is_written {
        Ok(true) => Outcome::Succeeded.into(),
        Ok(false) => Outcome::Failed.into(),
        Err(error) => Completion::failed(error.code()),
    }
}

#[boxed]
impl Catalog {
    /// Returns a person's links, by forge.
    pub async fn account_links(
        &self,
        tenant: &str,
        principal: &str,
    ) -> Result<Vec<AccountLink>, CatalogError> {
        check_text("the tenant", tenant)?;
        check_text("the principal", principal)?;
        let action = "reading a person's linked accounts";
        let sql = concat!(link_columns!(), "WHERE tenant = $1 AND principal = $2 ORDER BY forge");
        self.all(action, sql, &[&tenant, &folded(principal)]).await
    }

    /// Returns the links of the first `people` principals whose names follow `after`.
    pub async fn tenant_account_links(
        &self,
        tenant: &str,
        after: &str,
        people: u32,
    ) -> Result<Vec<AccountLink>, CatalogError> {
        check_text("the tenant", tenant)?;
        check_text("the cursor", after)?;
        let sql = concat!(
            link_columns!(),
            "WHERE tenant = $1 AND principal IN (SELECT DISTINCT principal FROM codesearch_account_links \
             WHERE tenant = $1 AND principal > $2 ORDER BY principal LIMIT $3) ORDER BY principal, forge"
        );
        self.all("listing linked accounts", sql, &[&tenant, &after, &i64::from(people)]).await
    }

    /// Stores a link, after its record in the audit log. Returns false if the person has a link that the new one cannot
    /// [replace](LinkSource::replaces). A repeated link writes nothing.
    pub async fn link_account(&self, by: &Actor, new: &AccountLink) -> Result<bool, CatalogError> {
        check_text("the login name", &new.login)?;
        let mut stored = self.account_links(&new.tenant, &new.principal).await?.into_iter();
        let stored = stored.find(|one| one.forge == new.forge);
        match &stored {
            Some(stored) if new.repeats(stored) => return Ok(true),
            Some(stored) if !new.source.replaces(stored.source) => return Ok(false),
            _ => {}
        }
        let replaced = stored.map_or(new.source, |stored| stored.source);
        with_audit_outcome(self, Box::pin(self.store_link(by, new, replaced)), completion).await
    }

    async fn store_link(
        &self,
        by: &Actor,
        new: &AccountLink,
        replaced: LinkSource,
    ) -> Result<bool, CatalogError> {
        self.append_audit(&[new.audit_event(by, new.source, "link")]).await?;
        let action = "linking an account";
        let mut tx = self.begin(action).await?;
        // The condition keeps a link that another source has made since it was read.
        let sql = "INSERT INTO codesearch_account_links \
             (tenant, principal, forge, account_id, login, source, created_at, created_by) \
             VALUES ($1, $2, $3, $4, $5, $6, $7, $8) ON CONFLICT (tenant, principal, forge) DO UPDATE SET \
             account_id = excluded.account_id, login = excluded.login, source = excluded.source, \
             created_at = excluded.created_at, created_by = excluded.created_by \
             WHERE codesearch_account_links.source = $9 OR excluded.source = 'administrator'";
        let values: Values = &[
            &new.tenant,
            &new.principal,
            &new.forge,
            &new.account_id,
            &new.login,
            &new.source.as_str(),
            &millis(new.created_at),
            &new.created_by,
            &replaced.as_str(),
        ];
        let written = tx.execute(action, sql, values).await?;
        tx.announce_links().await?;
        tx.commit().await?;
        if new.account_id.is_none() {
            let connections = self.connections(Some(&new.tenant)).await?;
            for connection in connections.iter().filter(|one| one.forge_name() == new.forge) {
                self.identify_claimed_accounts(connection).await?;
            }
        }
        Ok(written == 1)
    }

    /// Links a person to the account with which they have signed in. `root` is as for [`forge_name`].
    pub async fn link_signed_in(
        &self,
        person: &Actor,
        root: &str,
        account_id: u64,
        login: &str,
    ) -> Result<(), CatalogError> {
        let link = AccountLink::new(person, &forge_name(root), login, LinkSource::SignIn);
        self.link_account(person, &link.with_account_id(account_id)).await.map(drop)
    }

    /// Removes a stored link, after its record in the audit log. Returns false if `as_source` cannot
    /// [replace](LinkSource::replaces) it.
    pub async fn unlink_account(
        &self,
        by: &Actor,
        as_source: LinkSource,
        link: &AccountLink,
    ) -> Result<bool, CatalogError> {
        if !as_source.replaces(link.source) {
            return Ok(false);
        }
        with_audit_outcome(self, Box::pin(self.delete_link(by, as_source, link)), completion).await
    }

    async fn delete_link(
        &self,
        by: &Actor,
        as_source: LinkSource,
        link: &AccountLink,
    ) -> Result<bool, CatalogError> {
        self.append_audit(&[link.audit_event(by, as_source, "unlink")]).await?;
        let action = "unlinking an account";
        let mut tx = self.begin(action).await?;
        let sql = "DELETE FROM codesearch_account_links WHERE tenant = $1 AND principal = $2 AND forge = $3 \
             AND (source = $4 OR $5)";
        let values: Values = &[
            &link.tenant,
            &link.principal,
            &link.forge,
            &link.source.as_str(),
            &(as_source == LinkSource::Administrator),
        ];
        tx.execute(action, sql, values).await?;
        tx.announce_links().await?;
        tx.commit().await?;
        Ok(true)
    }

    /// Returns the login names of the links on a connection's forge that have no id, the newest first.
    pub async fn claimed_logins(
        &self,
        connection: &Connection,
    ) -> Result<Vec<String>, CatalogError> {
        let sql = "SELECT login FROM codesearch_account_links \
             WHERE tenant = $1 AND forge = $2 AND account_id IS NULL GROUP BY login ORDER BY MAX(created_at) DESC, login";
        self.all(IDENTIFYING, sql, &[&connection.tenant, &connection.forge_name()]).await
    }

    /// Gives each link that has only a login name the id under which a connection lists that name as a reader.
    pub async fn identify_claimed_accounts(
        &self,
        connection: &Connection,
    ) -> Result<(), CatalogError> {
        if !connection.by_forge {
            return Ok(());
        }
        let claimed = self.claimed_logins(connection).await?;
        if claimed.is_empty() {
            return Ok(());
        }
        let readers = Names::union(self.code_readers(connection.id).await?.values());
        let ids: HashMap<&String, &String> = readers
            .people()
            .filter_map(|one| Some((&one.name, one.account_id.as_ref()?)))
            .collect();
        let found: BTreeMap<String, String> = claimed
            .iter()
            .filter_map(|login| Some((login.clone(), String::clone(ids.get(login)?))))
            .collect();
        self.record_account_ids(connection, &found).await
    }

    /// Completes the links on a connection's forge that have only a login name. `ids` are by login name.
    pub async fn record_account_ids(
        &self,
        connection: &Connection,
        ids: &BTreeMap<String, String>,
    ) -> Result<(), CatalogError> {
        if ids.is_empty() {
            return Ok(());
        }
        let forge = connection.forge_name();
        let mut tx = self.begin(IDENTIFYING).await?;
        for (login, id) in ids {
            let sql = "UPDATE codesearch_account_links SET account_id = $4 \
                 WHERE tenant = $1 AND forge = $2 AND login = $3 AND account_id IS NULL";
            let values: Values = &[&connection.tenant, &forge, &login.as_str(), &id.as_str()];
            tx.execute(IDENTIFYING, sql, values).await?;
        }
        tx.announce_links().await?;
        tx.commit().await
    }

    /// Returns how a person is recognised among the readers of a connection's repositories. `has_same_names` says whether
    /// people sign in here with their logins on its forge.
    pub async fn forge_reader(
        &self,
        connection: &Connection,
        person: &Reader,
        has_same_names: bool,
    ) -> Result<ForgeReader, CatalogError> {
        let name = (person.is_login || has_same_names).then(|| person.name.clone());
        let mut reader = ForgeReader { name, stored: HashMap::new() };
        if !connection.by_forge {
            return Ok(reader);
        }
        let forge = connection.forge_name();
        let mut links = self.account_links(&connection.tenant, &person.name).await?.into_iter();
        let link = links.find(|one| one.forge == forge);
        let readers = self.code_readers(connection.id).await?;
        if link.is_some() {
            reader.name = None;
        }
        let id = link.and_then(|link| link.account_id).unwrap_or_default();
        let logins = self.reader_lists.logins_of(connection.id, &id);
        for (forge_id, names) in readers {
            let is_listed = match &reader.name {
                Some(name) => names.contains(name),
                None => logins.iter().any(|login| names.has_account(login, &id)),
            };
            reader.stored.insert(forge_id, is_listed);
        }
        Ok(reader)
    }
}

/// Returns the ids by login name. An unreadable list has none.
pub(crate) fn parse_ids(list: &str) -> HashMap<String, String> {
    serde_json::from_str(list).unwrap_or_default()
}

/// A person as a reader of one connection's repositories, also of those that are not added.
#[derive(Clone, Debug)]
pub struct ForgeReader {
    /// `None` for a person with a link, or whose name is no login.
    name: Option<String>,
    /// Whether the person reads each restricted repository, by the forge's id.
    stored: HashMap<String, bool>,
}

impl ForgeReader {
    /// `logins` are the readers of the repository with that id on the forge, in case the catalog has none.
    pub fn reads(&self, forge_id: &str, logins: &[String]) -> bool {
        let is_listed = || self.name.as_ref().is_some_and(|name| logins.contains(name));
        self.stored.get(forge_id).copied().unwrap_or_else(is_listed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_a_forge_have_one_name() {
        for root in ["https://Git.example.com/", "git.example.com", "https://git.example.com:443"] {
            assert_eq!(forge_name(root), forge_below("https://git.example.com/acme", "/"));
        }
        let below = forge_below("http://127.0.0.1:3000/git/acme", "/git/");
        assert_eq!(forge_name("http://127.0.0.1:3000/git/"), below);
        assert_eq!(forge_name(&below), below);
        assert_ne!(forge_name("http://127.0.0.1:3000"), below);
    }
}
