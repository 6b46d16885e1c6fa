//! The lineage of API tokens. Earlier releases do not store a token's origin, so it is inferred once, and stored.

use aeterna_access::audit::AuditEvent;
use aeterna_access::token::{Lineage, MAX_LINEAGE, Origin, Ownership, TokenRecord};
use aeterna_access::{Action, Memberships, SignInMethod};
use aeterna_macros::boxed;
use uuid::Uuid;

use super::tokens::MAX_CLOCK_SKEW;
use crate::database::sql::{Sql, Values};
use crate::database::text::json;
use crate::{Catalog, CatalogError, TokenFilter, millis};

/// The principal of the administrator token.
const ADMINISTRATOR: &str = "administrator";
/// Number of a principal's earlier tokens that are searched for the one that a token was made with.
const MAX_EARLIER_TOKENS: u32 = 10_000;

#[boxed]
impl Catalog {
    /// Returns a token of any tenant with its ancestors; `None` if one of them is missing, or there are too many.
    pub async fn token_lineage(&self, id: Uuid) -> Result<Option<Lineage>, CatalogError> {
        let mut chain = Vec::new();
        let mut next = Some(id);
        while let Some(id) = next
            && chain.len() < MAX_LINEAGE
        {
            let Some((token, origin)) = self.token_and_origin(id).await? else { break };
            let origin = match origin {
                Some(origin) => origin,
                None => self.store_inferred_origin(&token).await?,
            };
            next = origin.made_with;
            chain.push((token, origin));
        }
        Ok(Lineage::new(chain))
    }

    async fn store_inferred_origin(&self, token: &TokenRecord) -> Result<Origin, CatalogError> {
        let origin = if token.created_by != token.principal {
            Origin { made_with: None, ownership: Ownership::Issued }
        } else if let Some(creation) = self.creation_of(token).await? {
            self.origin_by_audit(token, &creation).await?
        } else {
            self.probable_origin(token).await?
        };
        let sql = "UPDATE codesearch_tokens SET made_with = $2, ownership = $3 \
             WHERE id = $1 AND ownership IS NULL";
        let values: Values = &[&token.id, &origin.made_with, &json(&origin.ownership)];
        self.execute("storing the origin of a token", sql, values).await?;
        Ok(origin)
    }

    /// Returns the audit record of a token's creation, unless it has expired.
    async fn creation_of(&self, token: &TokenRecord) -> Result<Option<AuditEvent>, CatalogError> {
        let action = Action::ManageOwnTokens.name();
        let created_at = millis(token.created_at);
        let sql = "SELECT sign_in, detail FROM codesearch_audit WHERE tenant = $1 AND principal = $2 \
             AND action = $3 AND allowed AND at BETWEEN $4 AND $5 AND resource LIKE $6 \
             ORDER BY sequence LIMIT 1";
        let values: Values = &[
            &token.tenant,
            &token.created_by,
            &action,
            &created_at.saturating_sub(MAX_CLOCK_SKEW),
            &created_at.saturating_add(MAX_CLOCK_SKEW),
            &format!("token {} %", token.id),
        ];
        let row: Option<(String, String)> =
            self.optional("reading the creation of a token", sql, values).await?;
        Ok(row.map(|(sign_in, detail)| AuditEvent {
            tenant: token.tenant.clone(),
            at: token.created_at,
            principal: token.created_by.clone(),
            sign_in,
            action: action.to_owned(),
            resource: String::new(),
            allowed: true,
            request_id: String::new(),
            detail,
        }))
    }

    async fn origin_by_audit(
        &self,
        token: &TokenRecord,
        creation: &AuditEvent,
    ) -> Result<Origin, CatalogError> {
        let Some(creator) = creation.actor() else { return self.probable_origin(token).await };
        let made_with = match creator.sign_in {
            SignInMethod::Token(id) => Some(id),
            method if method.is_person() => {
                self.record_first_sign_in(&creator, creation.at).await?;
                None
            }
            _ => {
                return Ok(Origin { made_with: None, ownership: Ownership::Issued });
            }
        };
        // Roles and groups that were not named were copied from the creator.
        let creator = creator.memberships();
        let ownership = Ownership::Own {
            narrows_roles: token.roles != creator.roles,
            narrows_groups: token.groups != creator.groups,
            granted: token.memberships().without(&creator),
        };
        Ok(Origin { made_with, ownership })
    }

    /// Infers the origin of a token that its principal created, without the audit log. The owner is the person of that
    /// name, or else the newest token that was issued to the name and could have created this one.
    async fn probable_origin(&self, token: &TokenRecord) -> Result<Origin, CatalogError> {
        let granted = Memberships::default();
        let ownership = Ownership::Own { narrows_roles: true, narrows_groups: true, granted };
        if self.person_record(&token.tenant, &token.principal).await?.last_sign_in.is_some() {
            return Ok(Origin { made_with: None, ownership });
        }
        if token.principal == ADMINISTRATOR {
            return Ok(Origin { made_with: None, ownership: Ownership::Issued });
        }
        let earlier = TokenFilter {
            tenant: token.tenant.clone(),
            principal: Some(token.principal.clone()),
            after: Some(token.id),
            limit: MAX_EARLIER_TOKENS,
        };
        let earlier = self.tokens(&earlier).await?;
        let issued = earlier.iter().filter(|other| {
            let ends = [other.revoked_at, other.expires_at];
            other.created_by != other.principal
                && ends.into_iter().flatten().all(|end| end >= token.created_at)
        });
        let lacks = |other: &&TokenRecord| {
            !token.roles.is_subset(&other.roles) || !token.groups.is_subset(&other.groups)
        };
        Ok(Origin { made_with: issued.min_by_key(lacks).map(|other| other.id), ownership })
    }
}
