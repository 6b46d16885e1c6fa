//! Collections, which keep documents such as issues apart from code.
//!
//! Each repository in a collection is named after the code repository or forge that its documents belong to.

use aeterna_index::RepositoryId;
use aws_lc_rs::digest::{Context, SHA256};
use uuid::Uuid;

pub use crate::compat::{code_of_pull_requests, is_of_pull_requests, pull_requests_url};
pub use crate::compat::{collection, is_of_documents, is_of_issues, tenant_of};

pub const ISSUES: &str = "issues";
pub const ACCOUNTS: &str = "accounts";
/// The files that open pull requests change. Their titles and comments belong to [`ISSUES`].
pub const PULL_REQUESTS: &str = "pull-requests";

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
