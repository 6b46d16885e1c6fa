//! Policies, audit records, links to accounts, and former names.

use aeterna_node_api::access::{AuditEntry, Policies, PolicyVersion};
use aeterna_node_api::account_links::AccountLink;
use aeterna_node_api::former_names::FormerNames;
use aeterna_node_api::time_of;
use aeterna_repo::catalog::{self, LinkSource, PolicySet, RenamedRepository, UnreadableRecord};

pub(crate) fn policies(set: PolicySet) -> Policies {
    Policies { version: policy_version(set.version), documents: set.documents }
}

pub(crate) fn policy_version(stored: catalog::PolicyVersion) -> PolicyVersion {
    PolicyVersion {
        version: stored.version,
        created_at: Some(time_of(stored.created_at)),
        created_by: Some(stored.created_by),
        comment: Some(stored.comment).filter(|comment| !comment.is_empty()),
    }
}

pub(crate) fn unreadable_audit_entry(record: UnreadableRecord) -> AuditEntry {
    AuditEntry {
        sequence: record.sequence,
        at: String::new(),
        principal: String::new(),
        sign_in: String::new(),
        action: String::new(),
        resource: String::new(),
        allowed: false,
        outcome: String::new(),
        error: None,
        request_id: String::new(),
        detail: String::new(),
        hash: String::new(),
        unreadable: Some(record.reason.to_string()),
    }
}

pub(crate) fn account_link(link: catalog::AccountLink) -> AccountLink {
    AccountLink {
        principal: link.principal,
        forge: link.forge,
        login: link.login,
        // The id of a claimed name is known only if it reads a repository, which may be hidden from the caller.
        account_id: if link.source == LinkSource::Claim { None } else { link.account_id },
        source: link.source.as_str().to_owned(),
        created_at: time_of(link.created_at),
        created_by: link.created_by,
    }
}

pub(crate) fn former_names(renamed: RenamedRepository) -> FormerNames {
    FormerNames { repository: renamed.name, former_names: renamed.former_names }
}
