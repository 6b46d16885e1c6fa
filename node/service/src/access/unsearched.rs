//! Decides who learns of the repositories that a forge lists and searches do not cover.

use aeterna_access::policy::RepositoryAttributes;
use aeterna_access::{Actor, SignInMethod};
use aeterna_repo::catalog::UnsearchedEntry;

use super::Access;

impl Access {
    /// Returns whether a caller's answers lack an entry that they would otherwise cover.
    pub fn misses(&self, caller: &Actor, entry: &UnsearchedEntry) -> bool {
        if entry.info.tenant != caller.tenant || caller.is_visitor() {
            return false;
        }
        let Some(control) = self.control_of(caller) else {
            return !entry.is_stand_in && self.confinement(caller).is_none();
        };
        let passes_forge = if matches!(caller.sign_in, SignInMethod::Local | SignInMethod::Node) {
            !entry.is_stand_in
        } else {
            control.readers.links().admits(entry, &caller.reader())
        };
        passes_forge && self.would_find(caller, attributes(entry))
    }
}

fn attributes(entry: &UnsearchedEntry) -> RepositoryAttributes<'_> {
    let UnsearchedEntry { info, texts, .. } = entry;
    RepositoryAttributes {
        id: RepositoryAttributes::NOT_ADDED,
        tenant: &info.tenant,
        name: &info.name,
        former_names: &[],
        public: info.public,
        fork: info.fork,
        archived: info.archived,
        topics: &texts.topics,
        description: &texts.description,
        default_branch: "",
    }
}
