//! Collections, which keep documents such as issues apart from code.
//!
//! Each repository in a collection is named after the code repository or forge that its documents belong to.
//! The collection is stored as a suffix of the tenant. All releases read this format, so it must not change.

use aeterna_index::RepositoryId;
use aws_lc_rs::digest::{Context, SHA256};
use uuid::Uuid;

use crate::StoredUrl;

pub const ISSUES: &str = "issues";
pub const ACCOUNTS: &str = "accounts";
/// The files that open pull requests change. Their titles and comments belong to [`ISSUES`].
pub const PULL_REQUESTS: &str = "pull-requests";

/// Separates the tenant from the collection. Names cannot contain this character.
const SEPARATOR: char = '\u{1f}';

/// Returns the tenant under which a collection is stored, so that code searches do not see it.
pub fn collection(tenant: &str, name: &str) -> String {
    format!("{tenant}{SEPARATOR}{name}")
}

/// Strips the collection. Credentials and policies are looked up by the plain tenant.
pub fn tenant_of(tenant: &str) -> &str {
    tenant.split_once(SEPARATOR).map_or(tenant, |(tenant, _)| tenant)
}

pub fn is_of_issues(tenant: &str) -> bool {
    tenant.split_once(SEPARATOR).is_some_and(|(_, name)| name == ISSUES)
}

pub fn is_of_pull_requests(tenant: &str) -> bool {
    tenant.split_once(SEPARATOR).is_some_and(|(_, name)| name == PULL_REQUESTS)
}

pub fn is_of_documents(tenant: &str) -> bool {
    tenant.contains(SEPARATOR)
}

/// Returns the URL of the repository that holds the open pull requests of `code`.
pub fn pull_requests_url(code: RepositoryId) -> String {
    StoredUrl::Documents { address: &format!("{PULL_REQUESTS}/{}", code.0) }.to_string()
}

/// Reverses [`pull_requests_url`].
pub fn code_of_pull_requests(url: &str) -> Option<RepositoryId> {
    let StoredUrl::Documents { address } = StoredUrl::read(url) else { return None };
    address.strip_prefix(PULL_REQUESTS)?.strip_prefix('/')?.parse().ok().map(RepositoryId)
}

/// Returns whether each repository of a collection belongs to a code repository, whose permissions also apply to it.
pub fn belongs_to_code(tenant: &str) -> bool {
    is_of_issues(tenant) || is_of_pull_requests(tenant)
}

/// Returns the id that takes the place of an [`account`] whose profile needs a sign-in.
pub fn behind_sign_in(account: RepositoryId) -> RepositoryId {
    RepositoryId(Uuid::from_u128(account.0.as_u128() ^ 1))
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
