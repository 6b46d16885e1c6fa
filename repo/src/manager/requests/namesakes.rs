//! Chooses the shard of a new repository. Forks need one shard to share their contents, and usually keep the last part of
//! their name. So a repository is compared with its namesakes: it joins a relative, and otherwise gets a shard of its own.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::{RepositoryId, ShardSet};
use aeterna_macros::boxed;
use uuid::Uuid;
use xxhash_rust::xxh3::xxh3_64;

use super::folders::Source;
use super::operations::Operations;
use crate::catalog::naming::Namesake;
use crate::git::{FetchContext, GitError, Lineage, Mirror, MirrorPaths, RemoteUrl};
use crate::manager::model::validation::check_name;
use crate::manager::state::inner::Inner;
use crate::repository::Repository;
use crate::{GitConfig, ManagerError, blocking};

/// Number of namesakes that a new repository is compared with, oldest first.
const MAX_NAMESAKES: u32 = 100;
/// Time for all comparisons of one repository, which delay its addition.
const MAX_TIME: Duration = Duration::from_secs(10);
/// Maximum size of a remote repository that is fetched for a comparison.
const MAX_BYTES: u64 = 64 << 20;

/// The namesakes that a new repository may be related to.
#[derive(Clone, Copy, derive_more::Debug)]
pub enum Relatives<'a> {
    Any,
    /// Those that the caller may find. The others do not affect the shard, which would reveal them.
    #[debug("Among")]
    Among(&'a (dyn Fn(&Repository) -> bool + Sync)),
    /// Its forge says that the repository is no fork, so it is unrelated to others of which a forge says so.
    Forks,
}

/// The shard that a new repository should get.
#[derive(Clone, Debug)]
pub struct ShardChoice {
    tenant: String,
    /// Determines the shard without a relative, and the alternatives to it.
    key: String,
    relative: Option<RepositoryId>,
}

impl ShardChoice {
    /// Returns the choice for a repository without namesakes, which follows from the last part of its name.
    pub fn by_name(tenant: &str, name: &str) -> Self {
        Self { tenant: tenant.to_owned(), key: name.to_owned(), relative: None }
    }

    fn by_hash(tenant: &str, text: &str) -> Self {
        Self::by_name(tenant, &format!("{:016x}", xxh3_64(text.as_bytes())))
    }

    pub fn id(&self, index: &ShardSet) -> RepositoryId {
        self.beside_relative(index).unwrap_or_else(|| index.new_id(&self.tenant, &self.key))
    }

    /// Returns an id in the chosen shard, and then endless alternatives for the case that the shard is unavailable.
    pub fn ids(&self, index: &ShardSet) -> impl Iterator<Item = RepositoryId> {
        self.beside_relative(index).into_iter().chain(index.new_ids(&self.tenant, &self.key))
    }

    fn beside_relative(&self, index: &ShardSet) -> Option<RepositoryId> {
        Some(id_beside(index, self.relative?))
    }
}

/// Returns a new id in the shard of another repository.
pub(super) fn id_beside(index: &ShardSet, other: RepositoryId) -> RepositoryId {
    ShardSet::id_beside(other, RepositoryId(Uuid::now_v7()), index.count())
}

#[boxed]
impl Operations<'_> {
    /// Chooses the shard for a repository that is about to be added. An invalid URL or name is no error here, because
    /// the addition reports it.
    pub async fn choose_shard(
        &self,
        url: &str,
        name: Option<&str>,
        relatives: Relatives<'_>,
    ) -> Result<ShardChoice, ManagerError> {
        let inner = &self.manager.inner;
        let tenant = self.tenant;
        let by_name = ShardChoice::by_name(tenant, name.unwrap_or(url));
        let (url, default_name) = match self.parse_source(url).await {
            Ok(Source::Git(url)) => (url.to_string(), url.default_name()),
            Ok(Source::Plain { url, name, .. }) => (url, name),
            Err(_) => return Ok(by_name),
        };
        if name.is_some_and(|name| check_name(name).is_err()) {
            return Ok(by_name);
        }
        let name = name.unwrap_or(&default_name);
        let last = name.rsplit('/').next().unwrap_or(name);
        let apart = ShardChoice::by_hash(tenant, &format!("{name} {url}"));
        let mut namesakes = inner.catalog.namesakes(tenant, last, MAX_NAMESAKES).await?;
        match relatives {
            Relatives::Any | Relatives::Forks if namesakes.is_empty() => return Ok(by_name),
            Relatives::Any => {}
            Relatives::Among(may_find) => {
                namesakes = inner.visible_namesakes(namesakes, may_find).await?;
                if namesakes.is_empty() {
                    return Ok(apart);
                }
            }
            Relatives::Forks => {
                namesakes.retain(|namesake| !namesake.is_original);
                // Another node may be adding a fork right now, and both must choose by the root.
                if namesakes.is_empty() && !inner.catalog.lists_fork_named(tenant, last).await? {
                    return Ok(apart);
                }
            }
        }
        let beside = |relative: Option<&Namesake>| ShardChoice {
            relative: relative.map(|relative| relative.id),
            ..by_name.clone()
        };
        if let Some(same) = namesakes.iter().find(|namesake| namesake.url == url) {
            return Ok(beside(Some(same)));
        }
        let deadline = Instant::now() + MAX_TIME;
        let lineage = inner.lineage(tenant, &url, None, deadline).await?;
        let root = match lineage {
            Lineage::Known { root, .. } => root,
            Lineage::Empty => return Ok(apart),
            // Large repositories gain most from sharing.
            Lineage::Unknown => return Ok(beside(namesakes.first())),
        };
        for namesake in &namesakes {
            let other = inner.lineage(tenant, &namesake.url, Some(namesake.id), deadline).await?;
            if lineage.is_related(other) {
                return Ok(beside(Some(namesake)));
            }
        }
        Ok(ShardChoice::by_hash(tenant, &root.to_string()))
    }
}

impl Inner {
    async fn visible_namesakes(
        &self,
        all: Vec<Namesake>,
        may_find: &(dyn Fn(&Repository) -> bool + Sync),
    ) -> Result<Vec<Namesake>, ManagerError> {
        let mut visible = Vec::new();
        for namesake in all {
            let record = self.catalog.record(namesake.id).await?;
            if record.is_some_and(|record| may_find(&record.repository)) {
                visible.push(namesake);
            }
        }
        Ok(visible)
    }

    /// `id` names the repository if it was added before, and so may have a mirror on this node.
    async fn lineage(
        self: &Arc<Self>,
        tenant: &str,
        url: &str,
        id: Option<RepositoryId>,
        deadline: Instant,
    ) -> Result<Lineage, ManagerError> {
        let key = (tenant.to_owned(), url.to_owned());
        if let Some(known) = self.lineages.get(&key) {
            return Ok(known);
        }
        let turn = tokio::time::timeout_at(deadline.into(), self.lineages.turns.acquire()).await;
        if turn.is_err() || Instant::now() >= deadline {
            return Ok(Lineage::Unknown);
        }
        let inner = Arc::clone(self);
        blocking::run("read-lineage", move || {
            let read = inner.read_lineage(&key.0, &key.1, id, deadline);
            // A repository that cannot be read is added all the same, and its job reports the reason.
            let lineage = read.unwrap_or_else(|error| {
                tracing::debug!(%error, "cannot compare a repository with its namesakes");
                Lineage::Unknown
            });
            // An empty repository may get its first push at any moment.
            if lineage != Lineage::Empty {
                inner.lineages.insert(key, lineage);
            }
            Ok(lineage)
        })
        .await
    }

    fn read_lineage(
        &self,
        tenant: &str,
        url: &str,
        id: Option<RepositoryId>,
        deadline: Instant,
    ) -> Result<Lineage, ManagerError> {
        let stop = || self.stopping() || Instant::now() >= deadline;
        // A job may replace the mirror meanwhile, so any problem with it leads to the remote.
        if let Some(id) = id
            && let Ok(Some(mirror)) = Mirror::open(&self.config.mirror_path(id))
            && let Ok(known @ Lineage::Known { .. }) = Lineage::of_mirror(&mirror, &stop)
        {
            return Ok(known);
        }
        let url = RemoteUrl::parse_stored(url, &self.config.git)?;
        let usual = &self.config.git;
        let config = GitConfig {
            connect_timeout: usual.connect_timeout.min(MAX_TIME),
            stall_timeout: usual.stall_timeout.min(MAX_TIME),
            max_repository_bytes: usual.max_repository_bytes.min(MAX_BYTES),
            ..usual.clone()
        };
        let home = self.config.temporary_path();
        let temporary = self.config.temporary_path();
        let place = MirrorPaths { home: &home, temporary: &temporary };
        self.remotes.caller(tenant, &url).call(&stop, |remote, context| {
            let context =
                FetchContext { config: &config, location: context.location.clone(), ..*context };
            match Lineage::of_remote(remote, place, &context) {
                // These limits are no failure of the remote.
                Err(GitError::TooLarge { .. } | GitError::Cancelled) => Ok(Lineage::Unknown),
                read => read,
            }
        })
    }
}
