//! Collections, which keep documents such as issues apart from code.
//!
//! A collection is stored as a tenant with a suffix, so code searches do not see it. Each repository in a collection is
//! named after the code repository or forge that its documents belong to.

use aeterna_index::RepositoryId;
use aws_lc_rs::digest::{Context, SHA256};
use uuid::Uuid;

pub const ISSUES: &str = "issues";
pub const ACCOUNTS: &str = "accounts";
/// Separates the tenant from the collection. Names cannot contain this character.
const SEPARATOR: char = '\u{1f}';

pub fn collection(tenant: &str, name: &str) -> String {
    format!("{tenant}{SEPARATOR}{name}")
}

/// Strips the collection suffix. Credentials and policies are looked up by the plain tenant.
pub fn tenant_of(tenant: &str) -> &str {
    tenant.split_once(SEPARATOR).map_or(tenant, |(tenant, _)| tenant)
}

pub fn is_of_issues(tenant: &str) -> bool {
    tenant.split_once(SEPARATOR).is_some_and(|(_, name)| name == ISSUES)
}

pub fn is_of_documents(tenant: &str) -> bool {
    tenant.contains(SEPARATOR)
}

/// Returns the repository id that controls the visibility of an account on a forge.
pub fn account(connection: Uuid, login: &str) -> RepositoryId {
    let mut digest = Context::new(&SHA256);
    digest.update(connection.as_bytes());
    digest.update(login.to_lowercase().as_bytes());
    let digest = digest.finish();
    let bytes = digest.as_ref().first_chunk().copied().unwrap_or_default();
    RepositoryId(uuid::Builder::from_custom_bytes(bytes).into_uuid())
}
