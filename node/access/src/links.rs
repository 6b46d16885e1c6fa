//! Links between people and their accounts on forges: who may make them, those from claims, and the notice for a person
//! without one. The catalog applies links to the readers of repositories.
//!
//! A link to a forge's account holds its id. Without a link, a name counts as a login only if an administrator has given it
//! to a token, or if the forge has the same names as this server. The notice for an unlinked person depends on no repository.

use std::collections::{BTreeSet, HashMap};

use aeterna_access::policy::Resource;
use aeterna_access::{Action, Actor, SignInMethod};
use aeterna_node_api::account_links::UNLINKED_PREFIX;
use aeterna_node_config::{Config, LinkSettings, words};
use aeterna_repo::catalog::{
    AccountLink, CatalogError, Connection, ForgeReader, LinkSource, forge_name,
};

use super::settings::read;
use super::{Access, AccessError, SignInFailure};

/// The page on which people link their accounts.
const PAGE: &str = "/accounts";
const MAX_LOGIN_BYTES: usize = 255;
/// The claims in which GitLab and Gitea, as identity providers, give a login.
const LOGIN_CLAIMS: [&str; 2] = ["preferred_username", "nickname"];

pub(crate) struct LinkOptions {
    by_forge: HashMap<String, LinkSettings>,
    /// The URL of [`PAGE`], or words for it if the server's address is unknown.
    page: String,
    /// The forges whose logins people sign in with.
    pub(super) same_names: BTreeSet<String>,
    /// Whether people sign in through another service, and not only with tokens.
    has_people: bool,
    /// The forge at which people sign in, which links them.
    sign_in_forge: Option<String>,
}

impl LinkOptions {
    pub(crate) fn new(config: &Config) -> Result<Self, AccessError> {
        let all = &config.forge_links.0;
        // The files are read again at each use. Reading them here reports a wrong path at the start.
        for file in all.iter().filter_map(|one| one.client_secret_file.as_deref()) {
            read(file)?;
        }
        let page = match &config.public_url.0 {
            Some(url) => format!("{}{PAGE}", url.trim_end_matches('/')),
            None => format!("this server's page `{PAGE}`"),
        };
        let declared = all.iter().filter(|one| one.same_names).map(LinkSettings::forge);
        Ok(Self {
            by_forge: all.iter().map(|one| (one.forge(), one.clone())).collect(),
            page,
            same_names: declared.chain(provider_of_logins(config)).collect(),
            has_people: config.openid_issuer.0.is_some()
                || config.github_client_id.0.is_some()
                || config.has_proxy(),
            sign_in_forge: config
                .github_client_id
                .0
                .as_ref()
                .map(|_| forge_name(&config.github_url)),
        })
    }

    /// Returns what a person without a link is told. It must not depend on repositories, which may be hidden.
    ///
    /// If the name counts as a login and the operator has not set up links, most people need no link. The notice is then
    /// shown only with an empty answer.
    fn notice(&self, caller: &Actor, forge: &str, kind: &str, is_empty: bool) -> Option<String> {
        let principal = &caller.principal;
        let settings = self.by_forge.get(forge);
        let has_application = settings.is_some_and(|one| one.client_id.is_some());
        let has_claim = settings.is_some_and(|one| one.claim.is_some());
        let is_login = caller.reader().is_login || self.same_names.contains(forge);
        let may_match = is_login && may_be_login(principal, kind);
        if may_match && !has_application && !has_claim && !is_empty {
            return None;
        }
        let reason = if may_match {
            format!(" unless your login there is `{principal}`")
        } else {
            ", because your account there is not linked".to_owned()
        };
        let ask = format!("ask an administrator to run `aeterna account link {principal} LOGIN`");
        let remedy = if has_application {
            format!("link your account at {}", self.page)
        } else if has_claim {
            format!("sign in again, or {ask}")
        } else {
            ask
        };
        Some(format!("{UNLINKED_PREFIX}{forge} are left out{reason}; {remedy}"))
    }
}

/// Returns the identity provider's name as a forge, if it alone names people, and does so by their logins.
fn provider_of_logins(config: &Config) -> Option<String> {
    let issuer = config.openid_issuer.0.as_ref()?;
    let claims = words(&config.openid_principal_claims);
    let has_logins = claims.first().is_some_and(|claim| LOGIN_CLAIMS.contains(&claim.as_str()));
    (has_logins && !config.has_proxy()).then(|| forge_name(issuer.as_str()))
}

/// Returns why a table of `forges.links` has no effect with these connections.
fn table_problem(table: &LinkSettings, connections: &[Connection]) -> Option<String> {
    let forge = table.forge();
    let own: Vec<&Connection> =
        connections.iter().filter(|one| one.forge_name() == forge).collect();
    let has_oauth = |one: &&Connection| ["github", "gitlab", "gitea"].contains(&one.kind.as_str());
    if own.is_empty() {
        let known: BTreeSet<String> = connections.iter().map(Connection::forge_name).collect();
        let known = Vec::from_iter(known).join(", ");
        Some(format!("fits no connected forge ({known}); write the forge's `url` without an owner"))
    } else if !own.iter().any(|one| one.uses_accounts()) {
        Some("has no effect, because no connection applies this forge's permissions".to_owned())
    } else if table.client_id.is_some() && !own.iter().any(has_oauth) {
        Some("has a `client_id`, which needs GitHub, GitLab or Gitea; use `claim`".to_owned())
    } else {
        None
    }
}

/// Only Bitbucket Data Center takes names from a directory as they are, such as e-mail addresses.
fn may_be_login(name: &str, kind: &str) -> bool {
    let is_plain = |one: char| one.is_ascii_alphanumeric() || "-_.".contains(one);
    kind == "bitbucket-dc" || name.chars().all(is_plain)
}

/// Returns whether a text can be stored and shown as a login name.
pub fn is_valid_login(login: &str) -> bool {
    (1..=MAX_LOGIN_BYTES).contains(&login.len()) && !login.contains(char::is_control)
}

/// Returns whether the forges' permissions apply to a caller by its own link or name.
fn has_account(caller: &Actor) -> bool {
    let is_token = matches!(caller.sign_in, SignInMethod::Token(_));
    caller.sign_in.is_person() || is_token && caller.grant().is_none()
}

impl Access {
    pub fn link_settings(&self, forge: &str) -> Option<&LinkSettings> {
        self.control.as_ref()?.links.by_forge.get(forge)
    }

    /// Returns who a caller is among the readers of a connection's forge.
    pub async fn reader_on(
        &self,
        caller: &Actor,
        connection: &Connection,
    ) -> Result<ForgeReader, CatalogError> {
        let forge = connection.forge_name();
        let has_same_names =
            self.control.as_ref().is_some_and(|control| control.links.same_names.contains(&forge));
        self.manager.catalog().forge_reader(connection, &caller.reader(), has_same_names).await
    }

    /// Returns the caller for whom a name alone stands: a person, or an issued token if people cannot sign in.
    pub fn caller_named(&self, tenant: &str, principal: &str) -> Actor {
        let has_people = self.control.as_ref().is_some_and(|control| control.links.has_people);
        Actor::new(tenant, principal, SignInMethod::OpenId).with_issued_name(!has_people)
    }

    /// Logs the tables of `forges.links` that have no effect. They cannot be judged before a forge is connected, because
    /// the path of a URL may be an owner or a part of the forge's root.
    pub async fn check_link_settings(&self) {
        let Some(control) = self.control.as_ref().filter(|one| !one.links.by_forge.is_empty())
        else {
            return;
        };
        match self.manager.catalog().connections(None).await {
            Ok(connections) if connections.is_empty() => {}
            Ok(connections) => {
                for table in control.links.by_forge.values() {
                    if let Some(problem) = table_problem(table, &connections) {
                        tracing::warn!("`forges.links`: the table for {} {problem}", table.url);
                    }
                }
            }
            Err(error) => {
                tracing::warn!(%error, "cannot compare `forges.links` with the connections")
            }
        }
    }

    /// Returns whether the permissions of any forge apply in a tenant.
    pub fn has_forge_permissions(&self, tenant: &str) -> bool {
        self.control.as_ref().is_some_and(|control| control.readers.links().has_forges(tenant))
    }

    /// Returns whether callers may change their own links. A narrowed token may not, because a link affects all sign-ins
    /// of its owner.
    pub fn may_link_own_account(&self, caller: &Actor) -> bool {
        has_account(caller)
            && caller.scopes.is_none()
            && caller.required_memberships().is_none()
            && self.allows(caller, Action::ManageOwnTokens, &Resource::Tenant(&caller.tenant))
    }

    /// Returns a sentence for each forge whose private repositories the caller may miss for lack of a link. A caller
    /// whose access waits for a forge's confirmation gets none.
    pub fn unlinked_notices(&self, caller: &Actor, is_empty: bool) -> Vec<String> {
        let Some(control) = &self.control else { return Vec::new() };
        if !has_account(caller) {
            return Vec::new();
        }
        let links = control.readers.links();
        let unlinked = links.unlinked(&caller.tenant, &caller.principal).into_iter();
        let notice = |(forge, kind)| control.links.notice(caller, forge, kind, is_empty);
        let notices = Vec::from_iter(unlinked.filter_map(notice));
        if notices.is_empty() || control.readers.withholds_any(caller) {
            Vec::new()
        } else {
            notices
        }
    }

    /// Returns a warning for someone who applies the permissions of the forge at `url`, if people's names are not their
    /// logins there and nothing links them.
    pub fn names_warning(&self, caller: &Actor, url: &str) -> Option<String> {
        let links = &self.control.as_ref()?.links;
        let place = format!("{}/", forge_name(url));
        let mut linked = links.by_forge.keys().chain(&links.sign_in_forge).chain(&links.same_names);
        if linked.any(|forge| place.starts_with(&format!("{forge}/"))) {
            return None;
        }
        let example = if links.has_people {
            "names from another provider".to_owned()
        } else if has_account(caller) && !may_be_login(&caller.principal, "") {
            format!("names such as `{}`", caller.principal)
        } else {
            return None;
        };
        Some(format!(
            "People here have {example}, which the forge does not know as logins. With its permissions, they find \
                 no private repository until their accounts are linked: see `forges.links` and `aeterna account link`."
        ))
    }

    /// Makes a person's links follow the claims of a sign-in. A link of an administrator stays. So does one whose claim
    /// is missing: people can decline a scope, and might be matched by name without the link.
    pub(crate) async fn link_by_claims(
        &self,
        caller: &Actor,
        claim: &(dyn Fn(&str) -> Option<String> + Sync),
    ) -> Result<(), CatalogError> {
        let Some(control) = &self.control else { return Ok(()) };
        let catalog = self.manager.catalog();
        for (forge, settings) in &control.links.by_forge {
            let Some(name) = &settings.claim else { continue };
            let Some(login) = claim(name).filter(|login| is_valid_login(login)) else {
                tracing::info!(
                    claim = name,
                    principal = caller.principal,
                    "a sign-in names no account on a forge"
                );
                continue;
            };
            let link = AccountLink::new(caller, forge, &login, LinkSource::Claim);
            catalog.link_account(caller, &link).await?;
            control.readers.refresh(catalog).await?;
        }
        Ok(())
    }

    /// Like [`Self::link_by_claims`], with the ID token of a sign-in at the identity provider.
    pub async fn link_by_id_token(
        &self,
        caller: &Actor,
        id_token: &str,
    ) -> Result<(), SignInFailure> {
        let (Some(control), Some(provider)) = (&self.control, self.provider()) else {
            return Ok(());
        };
        let mut claims = HashMap::new();
        for settings in control.links.by_forge.values() {
            let Some(name) = &settings.claim else { continue };
            let value = provider.text_claim(id_token, name).await.map_err(unavailable)?;
            claims.extend(value.map(|value| (name.clone(), value)));
        }
        self.link_by_claims(caller, &|name| claims.get(name).cloned()).await.map_err(unavailable)
    }

    /// Removes the links that a person has made, whose name may pass to someone else. The others stay, because the person
    /// might be matched by name without them.
    pub async fn unlink_own_accounts(
        &self,
        by: &Actor,
        tenant: &str,
        principal: &str,
    ) -> Result<(), CatalogError> {
        let catalog = self.manager.catalog();
        for link in catalog.account_links(tenant, principal).await? {
            if link.source == LinkSource::Person {
                catalog.unlink_account(by, LinkSource::Administrator, &link).await?;
            }
        }
        match &self.control {
            Some(control) => control.readers.refresh(catalog).await,
            None => Ok(()),
        }
    }
}

fn unavailable(error: impl std::fmt::Display) -> SignInFailure {
    tracing::warn!(%error, "cannot link the account that a sign-in names");
    SignInFailure::Unavailable
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_gives_logins_only_for_its_own_forge_and_by_a_claim_for_logins() {
        let forges = |claims: &str, proxy_header: Option<&str>| {
            let mut config = Config::default();
            config.openid_issuer.0 = Some("https://Git.test/".to_owned());
            config.openid_principal_claims = claims.to_owned();
            config.proxy_user_header.0 = proxy_header.map(str::to_owned);
            Vec::from_iter(LinkOptions::new(&config).unwrap().same_names)
        };
        assert_eq!(forges("preferred_username,sub", None), ["git.test"]);
        assert!(forges("sub", None).is_empty() && forges("name", None).is_empty());
        assert!(forges("preferred_username", Some("X-User")).is_empty());
    }

    #[test]
    fn names_that_may_match_get_a_notice_only_with_an_empty_answer() {
        let options = LinkOptions::new(&Config::default()).unwrap();
        let person = |name: &str| Actor::new("default", name, SignInMethod::OpenId);
        let of_person = options.notice(&person("ann"), "git.test", "gitea", false);
        assert!(of_person.unwrap().contains("is not linked"));
        let notice = |name: &str, kind: &str, is_empty: bool| {
            options.notice(&person(name).with_issued_name(true), "git.test", kind, is_empty)
        };
        assert_eq!(notice("ann", "gitea", false), None);
        assert_eq!(notice("ann@example.com", "bitbucket-dc", false), None);
        assert!(notice("ann", "gitea", true).unwrap().contains("unless your login there is `ann`"));
        for name in ["ann@example.com", "github:ann", "Ann Lee"] {
            assert!(notice(name, "gitlab", false).unwrap().contains("is not linked"), "{name}");
        }
    }
}
