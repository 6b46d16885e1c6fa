//! What a token says about its bearer, and what it leaves open.
//!
//! Providers omit the claim for an empty list, so an ID token without groups belongs to a person without groups. The
//! claims of a person's access token depend on the client that requested it, so one without groups says nothing.
//!
//! Such a claim comes from the person's last sign-in, or the token is refused if the claim could restrict it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Provider;
use super::claims::find;
use super::error::SignInError;
use super::settings::Settings;
use super::verify::{Claims, contains};
use crate::caller::Actor;
use crate::names::same;
use crate::policy::PolicyEvaluator;

/// The configured claims that a sign-in lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MissingClaims {
    pub tenant: bool,
    pub roles: bool,
    pub groups: bool,
}

impl MissingClaims {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The bearer of a verified token.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The caller by the token's own claims.
    pub caller: Actor,
    pub missing: MissingClaims,
    /// Whether the token is an access token that a client may have got for a person.
    pub is_delegated: bool,
}

impl Identity {
    /// Returns the claims whose values are unknown, as opposed to empty.
    pub fn unknown(&self) -> MissingClaims {
        if self.is_delegated { self.missing } else { MissingClaims::default() }
    }
}

impl Provider {
    /// Verifies a bearer token: an ID token for this client, or an access token for the configured audience.
    pub async fn identify(&self, token: &str) -> Result<Identity, SignInError> {
        let claims = self.verify_bearer(token).await?;
        let has_access_type = jsonwebtoken::decode_header(token)
            .is_ok_and(|header| header.typ.is_some_and(|typ| !typ.eq_ignore_ascii_case("jwt")));
        Ok(Identity {
            caller: self.settings.caller(&claims)?,
            missing: self.settings.missing(&claims),
            is_delegated: (has_access_type || self.settings.is_access_token(&claims))
                && !is_of_service(&claims),
        })
    }

    /// Verifies a token as [`Self::identify`] does, and returns one of its claims if that is a string.
    pub async fn text_claim(&self, token: &str, name: &str) -> Result<Option<String>, SignInError> {
        let claims = self.verify_bearer(token).await?;
        Ok(find(&claims, name).and_then(Value::as_str).map(str::to_owned))
    }

    /// Verifies an ID token that renews `previous`. Claims that both lack do not count as missing.
    pub async fn identify_renewed(
        &self,
        token: &str,
        previous: &str,
    ) -> Result<Identity, SignInError> {
        let mut renewed = self.identify(token).await?;
        // The provider may have withdrawn the key of the previous token, which then excuses nothing.
        if let Ok(claims) = self.verify_expired(previous).await {
            let before = self.settings.missing(&claims);
            renewed.missing.tenant &= !before.tenant;
            renewed.missing.roles &= !before.roles;
            renewed.missing.groups &= !before.groups;
        }
        Ok(renewed)
    }

    /// Fills in a caller's `unknown` claims from the same person's `last` sign-in. Returns the caller, and the claims
    /// that neither knows.
    pub fn complete(
        &self,
        caller: &Actor,
        unknown: MissingClaims,
        last: &Actor,
        unknown_before: MissingClaims,
    ) -> (Actor, MissingClaims) {
        let mut caller = caller.clone();
        if unknown.roles {
            caller.roles.extend(self.claimed_roles(last));
        }
        if unknown.groups {
            caller.groups.clone_from(&last.groups);
            caller.roles.extend(self.settings.roles_of(&last.groups));
        }
        let unknown = MissingClaims {
            tenant: unknown.tenant && unknown_before.tenant,
            roles: unknown.roles && unknown_before.roles,
            groups: unknown.groups && unknown_before.groups,
        };
        (caller, unknown)
    }

    /// Returns the name of a claim that the person's `last` sign-in had, and `renewed` lacks.
    pub fn lost_claim(&self, renewed: &Identity, last: &Actor) -> Option<&str> {
        let names = &self.settings.claims;
        if renewed.missing.groups && !last.groups.is_empty() {
            return Some(&names.groups);
        }
        let has_lost_roles = renewed.missing.roles && !self.claimed_roles(last).is_empty();
        has_lost_roles.then_some(names.roles.as_str())
    }

    /// Returns the name of an `unknown` claim without which the caller may be allowed more than the person is.
    pub fn needed_claim(
        &self,
        caller: &Actor,
        unknown: MissingClaims,
        policies: &PolicyEvaluator,
    ) -> Option<&str> {
        self.settings.needed_claim(caller, unknown, policies)
    }

    /// Returns the roles of a caller that do not come from the settings.
    fn claimed_roles(&self, caller: &Actor) -> BTreeSet<String> {
        &(&caller.roles - &self.settings.roles_of(&caller.groups)) - &self.settings.default_roles
    }
}

impl Settings {
    pub(super) fn needed_claim(
        &self,
        caller: &Actor,
        unknown: MissingClaims,
        policies: &PolicyEvaluator,
    ) -> Option<&str> {
        let names = &self.claims;
        let escaped = policies.restricted_roles() - &caller.roles;
        let gives_escaped = |roles: &BTreeSet<String>| {
            roles.iter().any(|role| escaped.iter().any(|other| same(role, other)))
        };
        let groups_restrict =
            policies.restricts_groups() || self.group_roles.values().any(gives_escaped);
        if unknown.groups && groups_restrict {
            Some(&names.groups)
        } else if unknown.roles && !escaped.is_empty() {
            Some(&names.roles)
        } else if unknown.tenant {
            names.tenant.as_deref()
        } else {
            None
        }
    }

    pub(super) fn missing(&self, claims: &Claims) -> MissingClaims {
        let lacks = |claim: &String| find(claims, claim).is_none();
        MissingClaims {
            tenant: self.claims.tenant.as_ref().is_some_and(lacks),
            roles: lacks(&self.claims.roles),
            groups: lacks(&self.claims.groups),
        }
    }

    pub(super) fn roles_of(&self, groups: &BTreeSet<String>) -> BTreeSet<String> {
        groups.iter().filter_map(|group| self.group_roles.get(group)).flatten().cloned().collect()
    }

    /// Some providers address access tokens to the client, too. Their other claims then tell them from ID tokens.
    fn is_access_token(&self, claims: &Claims) -> bool {
        let text = |claim: &str| claims.get(claim).and_then(Value::as_str);
        let is_other = |client: &str| client != self.client_id;
        let has = |claim: &str| claims.contains_key(claim);
        let is_for_service = self
            .audience
            .as_deref()
            .is_some_and(|audience| is_other(audience) && contains(claims.get("aud"), audience));
        !contains(claims.get("aud"), &self.client_id)
            || CLIENT_CLAIMS.into_iter().filter_map(text).any(is_other)
            || text("typ") == Some("Bearer")
            || (is_for_service || has("scope") || has("scp")) && !has("nonce") && !has("at_hash")
    }
}

/// The claims in which providers name the client that requested a token.
const CLIENT_CLAIMS: [&str; 4] = ["client_id", "azp", "cid", "appid"];

/// Returns whether a client has got the token for itself: by RFC 9068, or as Auth0 and Entra ID mark it.
fn is_of_service(claims: &Claims) -> bool {
    let text = |claim: &str| claims.get(claim).and_then(Value::as_str);
    CLIENT_CLAIMS.into_iter().filter_map(text).any(|client| Some(client) == text("sub"))
        || text("gty") == Some("client-credentials")
        || text("idtyp") == Some("app")
        || text("oid").is_some() && text("oid") == text("sub") && text("scp").is_none()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::testing::FakeProvider;
    use super::*;

    const AUDIENCE: &str = "https://search.example.com";

    fn provider(fake: &FakeProvider) -> Provider {
        fake.provider(|settings| {
            settings.audience = Some(AUDIENCE.to_owned());
            settings.group_roles = [("leads".to_owned(), ["lead".to_owned()].into())].into();
        })
    }

    async fn identity(fake: &FakeProvider, more: Value) -> Identity {
        let mut claims = fake.claims("ann");
        claims.extend(more.as_object().unwrap().clone());
        provider(fake).identify(&fake.sign(&claims)).await.unwrap()
    }

    #[tokio::test]
    async fn only_a_persons_access_token_leaves_groups_unknown() {
        let fake = FakeProvider::start();
        for (claims, is_unknown) in [
            (json!({}), false),
            (json!({"aud": ["aeterna", AUDIENCE], "at_hash": "x"}), false),
            (json!({"aud": AUDIENCE, "groups": []}), false),
            (json!({"aud": AUDIENCE, "client_id": "ann"}), false),
            (json!({"aud": AUDIENCE, "idtyp": "app"}), false),
            (json!({"aud": AUDIENCE}), true),
            (json!({"aud": AUDIENCE, "groups": null}), true),
            (json!({"aud": ["aeterna", AUDIENCE]}), true),
            (json!({"client_id": "editor"}), true),
            (json!({"scp": "search"}), true),
        ] {
            assert_eq!(
                identity(&fake, claims.clone()).await.unknown().groups,
                is_unknown,
                "{claims}"
            );
        }
    }

    #[tokio::test]
    async fn each_unknown_claim_comes_from_the_last_sign_in() {
        let fake = FakeProvider::start();
        let last = identity(&fake, json!({"groups": ["leads"], "roles": ["guest"]})).await;
        for (claims, roles, groups) in [
            (json!({"aud": AUDIENCE}), json!(["guest", "lead"]), json!(["leads"])),
            (json!({"aud": AUDIENCE, "groups": ["web"]}), json!(["guest"]), json!(["web"])),
            (json!({"aud": AUDIENCE, "roles": []}), json!(["lead"]), json!(["leads"])),
        ] {
            let new = identity(&fake, claims).await;
            let (caller, unknown) =
                provider(&fake).complete(&new.caller, new.unknown(), &last.caller, last.unknown());
            assert_eq!((json!(caller.roles), json!(caller.groups)), (roles, groups));
            assert!(unknown.is_empty());
        }
    }

    #[tokio::test]
    async fn a_renewal_must_not_lose_a_claim() {
        let fake = FakeProvider::start();
        let last = identity(&fake, json!({"groups": ["leads"], "roles": ["guest"]})).await.caller;
        for (claims, lost) in [
            (json!({"roles": []}), Some("groups")),
            (json!({"groups": []}), Some("roles")),
            (json!({"groups": [], "roles": []}), None),
        ] {
            assert_eq!(provider(&fake).lost_claim(&identity(&fake, claims).await, &last), lost);
        }
        let provider = provider(&fake);
        let bare = fake.token("ann");
        for (previous, lost) in [(bare.as_str(), None), ("forged", Some("groups"))] {
            let renewed = provider.identify_renewed(&bare, previous).await.unwrap();
            assert_eq!(provider.lost_claim(&renewed, &last), lost);
        }
    }

    #[tokio::test]
    async fn an_unknown_claim_is_needed_if_it_may_restrict() {
        let fake = FakeProvider::start();
        for (holder, known, needed) in [
            (r#"Group::"a""#, "roles", Some("groups")),
            (r#"Group::"a""#, "groups", None),
            (r#"Role::"lead""#, "roles", Some("groups")),
            (r#"Role::"guest""#, "roles", None),
            (r#"Role::"guest""#, "groups", Some("roles")),
        ] {
            let text = format!("forbid (principal in Aeterna::{holder}, action, resource);");
            let policies = PolicyEvaluator::new(&[("a".to_owned(), text)].into()).unwrap();
            let agent = identity(&fake, json!({"aud": AUDIENCE, known: []})).await;
            let provider = provider(&fake);
            let found = provider.needed_claim(&agent.caller, agent.unknown(), &policies);
            assert_eq!(found, needed, "{holder} with {known}");
        }
    }
}
