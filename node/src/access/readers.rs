//! Read permissions that forges define for their private repositories.

use std::sync::Arc;

use aeterna_access::{Caller, SignIn};
use aeterna_index::RepositoryId;
use aeterna_repo::catalog::{Catalog, CatalogError, Readers, ReadersVersion};
use parking_lot::RwLock;

pub struct ForgeReaders(RwLock<VersionedReaders>);

struct VersionedReaders {
    version: Option<ReadersVersion>,
    /// `None` if no forge restricts access.
    now: Option<Arc<Readers>>,
}

impl ForgeReaders {
    pub async fn load(catalog: &Catalog) -> Result<Self, CatalogError> {
        let loaded = Self(RwLock::new(VersionedReaders { version: None, now: None }));
        loaded.refresh(catalog).await?;
        Ok(loaded)
    }

    pub fn now(&self) -> Option<Arc<Readers>> {
        self.0.read().now.clone()
    }

    /// Returns whether a repository may be hidden because of outdated permissions: it has no
    /// readers, and the permissions of some forge have expired.
    pub fn is_outdated(&self, id: RepositoryId) -> bool {
        let known = self.0.read();
        let Some(readers) = &known.now else { return false };
        let has_none = |id: &RepositoryId| readers.of.get(id).is_some_and(|names| names.is_empty());
        known.version.is_some_and(|version| version.outdated > 0)
            && (has_none(&id) || readers.issues.get(&id).is_some_and(has_none))
    }

    /// Reloads the permissions if their version has changed. After an error, the old permissions
    /// remain.
    pub async fn refresh(&self, catalog: &Catalog) -> Result<(), CatalogError> {
        let version = catalog.readers_version().await?;
        let before = self.0.read().version;
        if before == version {
            return Ok(());
        }
        let outdated = |version: Option<ReadersVersion>| version.map_or(0, |one| one.outdated);
        if outdated(version) > outdated(before) {
            tracing::warn!(
                connections = outdated(version),
                "private repositories are hidden because the permissions from their forge have expired; \
                 `aeterna connect list` shows why"
            );
        }
        let now = match version {
            Some(_) => Some(Arc::new(catalog.readers().await?)),
            None => None,
        };
        *self.0.write() = VersionedReaders { version, now };
        Ok(())
    }
}

/// Returns whether the forges allow the caller to find a repository. A repository that the catalog
/// does not list yet is hidden.
pub fn may_find(readers: Option<&Readers>, caller: &Caller, id: RepositoryId) -> bool {
    let decides = |readers: &&Readers| {
        readers.by_forge && !matches!(caller.sign_in, SignIn::Local | SignIn::Node)
    };
    let Some(readers) = readers.filter(decides) else { return true };
    match readers.of.get(&id) {
        Some(names) => names.contains(&caller.principal.to_lowercase()),
        None => readers.known.contains(&id),
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn only_readers_find_restricted_repositories() {
        let [shown, kept, new] = [1, 2, 3].map(|number| RepositoryId(Uuid::from_u128(number)));
        let readers = Readers {
            by_forge: true,
            known: [shown, kept].into(),
            of: [(kept, Arc::new(["ann".to_owned()].into()))].into(),
            ..Readers::default()
        };
        let caller = |name: &str| Caller {
            principal: name.to_owned(),
            sign_in: SignIn::OpenId,
            ..Caller::local()
        };
        let found = |name| [shown, kept, new].map(|id| may_find(Some(&readers), &caller(name), id));
        assert_eq!(found("Ann"), [true, true, false]);
        assert_eq!(found("bob"), [true, false, false]);
        assert!(may_find(None, &caller("bob"), kept));
        assert!(may_find(Some(&readers), &Caller::local(), kept));
    }
}
