//! Applies the new readers of some repositories to those of all.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use aeterna_index::{ChangeLog, RepositoryId};

use super::Permissions;

/// The new readers of some or all repositories.
#[derive(Debug)]
pub struct ReadersUpdate {
    /// `None` for all.
    pub(super) ids: Option<HashSet<RepositoryId>>,
    /// Only has entries of these repositories.
    pub(super) readers: Permissions,
}

impl ReadersUpdate {
    /// Updates `readers`, which must have received all earlier updates. Logs the repositories whose entries change, and
    /// their issues; if [`Permissions::by_forge`] changes, a new log begins.
    pub fn apply(self, readers: &mut Arc<Permissions>, changes: &mut ChangeLog) {
        let Self { ids, readers: mut new } = self;
        let Some(ids) = ids else {
            if readers.by_forge != new.by_forge {
                *changes = ChangeLog::default();
            }
            log_differences(&ids_in(readers).chain(ids_in(&new)).collect(), readers, &new, changes);
            *readers = Arc::new(new);
            return;
        };
        let has_issues = ids.iter().any(|id| readers.issues.contains_key(id));
        if !log_differences(&ids, readers, &new, changes) && !has_issues {
            return;
        }
        let all = Arc::make_mut(readers);
        if has_issues {
            all.accounts.retain(|(source, _)| !ids.contains(&source.repository));
        }
        all.accounts.append(&mut new.accounts);
        replace(&mut all.issues, &ids, new.issues);
        replace(&mut all.default_branches, &ids, new.default_branches);
        replace(&mut all.of, &ids, new.of);
        for id in &ids {
            all.known.remove(id);
        }
        all.known.extend(new.known);
    }
}

fn ids_in(readers: &Permissions) -> impl Iterator<Item = RepositoryId> {
    let Permissions { by_forge: _, issues, default_branches, known, of, accounts: _ } = readers;
    known.iter().chain(of.keys()).chain(issues.keys()).chain(default_branches.keys()).copied()
}

/// Returns whether there are any.
fn log_differences(
    ids: &HashSet<RepositoryId>,
    old: &Permissions,
    new: &Permissions,
    changes: &mut ChangeLog,
) -> bool {
    let differs = |id: &RepositoryId| {
        old.known.contains(id) != new.known.contains(id)
            || old.of.get(id) != new.of.get(id)
            || old.issues.get(id) != new.issues.get(id)
            || old.default_branches.get(id) != new.default_branches.get(id)
    };
    let before = changes.end();
    for id in ids {
        if differs(id) || new.issues.get(id).is_some_and(differs) {
            changes.push(*id);
        }
    }
    changes.end() != before
}

fn replace<V>(
    all: &mut HashMap<RepositoryId, V>,
    ids: &HashSet<RepositoryId>,
    new: HashMap<RepositoryId, V>,
) {
    for id in ids {
        all.remove(id);
    }
    all.extend(new);
}
