//! The policies in force: from the catalog, or from files.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::policy::{PolicyError, PolicyEvaluator};
use aeterna_repo::catalog::{Catalog, CatalogError, PolicyVersion};
use parking_lot::{Mutex, RwLock};

use super::documents::may_be_incomplete;
use super::policy_sets::PolicySets;
use super::{Access, Control};
use crate::sets::names::missing_set_warning;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Time without further versions after which a series of changes counts as complete.
const SETTLES_IN: Duration = Duration::from_secs(2);
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Orders versions by age, although a database that went back in time uses their numbers again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    rewinds: u64,
    /// 0 for the built-in policies.
    number: u64,
}

pub(super) struct Policies {
    /// A file, or a folder with `*.cedar` files. `None` stands for the catalog, where the built-in policies apply until
    /// someone stores others.
    path: Option<PathBuf>,
    now: RwLock<Arc<PolicyEvaluator>>,
    /// The documents in force, if they come from files. The files may since have become invalid.
    files: Mutex<Option<BTreeMap<String, String>>>,
    version: Mutex<Version>,
    /// The newest version that may belong to a series of changes, and the time at which it was
    /// first seen.
    unsettled: Mutex<(u64, Instant)>,
    /// Serialises refreshes, so that a slow refresh cannot overwrite newer repository sets with
    /// outdated ones.
    refreshing: tokio::sync::Mutex<()>,
}

#[derive(Clone, Debug)]
pub struct PolicyChange {
    /// The version to replace; `None` for the newest.
    pub expected: Option<u64>,
    /// Cedar policies by document name.
    pub documents: BTreeMap<String, String>,
    pub comment: String,
}

/// Reasons to reject new policies. The previous policies stay in force.
#[derive(Debug, thiserror::Error)]
pub enum PolicyChangeError {
    #[error(transparent)]
    Invalid(#[from] PolicyError),
    #[error("the policies are read from {0} (`access.policies`); change them there")]
    FromFiles(PathBuf),
    #[error("there is no policy document {0:?}")]
    NoSuchDocument(String),
    #[error(
        "{0:?} is the only policy document: without it nobody could do anything; store another one first"
    )]
    LastDocument(String),
    #[error(
        "this server has no access control; set `access.administrator_token_file` or `openid.issuer`"
    )]
    Off,
    #[error(transparent)]
    Catalog(#[from] CatalogError),
}

#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error(transparent)]
    Invalid(#[from] PolicyError),
    #[error("cannot read {path}: {source}")]
    File { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Catalog(#[from] CatalogError),
}

impl Policies {
    pub(super) async fn load(path: Option<PathBuf>, catalog: &Catalog) -> Result<Self, LoadError> {
        let rewinds = catalog.rewinds();
        let (version, documents) = read(path.as_deref(), catalog, None).await?;
        let policies = evaluator(documents.as_ref(), catalog).await?;
        log_missing_sets(&policies);
        let now = RwLock::new(Arc::new(policies));
        let unsettled = Mutex::new((version, Instant::now()));
        let files = Mutex::new(if path.is_some() { documents } else { None });
        Ok(Self {
            path,
            files,
            now,
            version: Mutex::new(Version { rewinds, number: version }),
            unsettled,
            refreshing: Default::default(),
        })
    }

    pub(super) fn now(&self) -> Arc<PolicyEvaluator> {
        Arc::clone(&self.now.read())
    }

    /// Returns the version in force; 0 for the built-in policies, `None` for policies from files.
    pub(super) fn version(&self) -> Option<u64> {
        self.path.is_none().then(|| self.version.lock().number)
    }

    fn set(&self, version: Version, policies: Arc<PolicyEvaluator>) {
        let mut known = self.version.lock();
        if self.path.is_some() || version >= *known {
            *known = version;
            *self.now.write() = policies;
        }
    }

    pub(super) async fn refresh(&self, catalog: &Catalog) -> Result<(), LoadError> {
        let stored = match self.path {
            None => catalog.newest_policy_version().await?,
            Some(_) => 0,
        };
        self.refresh_to(catalog, stored).await
    }

    /// `stored` is the catalog's newest version, which was just read.
    async fn refresh_to(&self, catalog: &Catalog, stored: u64) -> Result<(), LoadError> {
        let _alone = self.refreshing.lock().await;
        let rewinds = catalog.rewinds();
        let mut wanted = None;
        if let Some(version) = self.version() {
            let is_rewound = self.version.lock().rewinds != rewinds;
            if is_rewound || stored > version {
                wanted = match catalog.policy_versions(None, 1).await?.pop() {
                    Some(newest) => self.has_settled(&newest).then_some(newest.version),
                    // The loss of the whole database must not lift the policies.
                    None if catalog.is_recreated().await? => None,
                    None => Some(0),
                };
            }
            if wanted.is_none() && (is_rewound || self.has_current_sets(catalog).await?) {
                return Ok(());
            }
            wanted = wanted.or(Some(version));
        }
        let replaced = self.replace(catalog, wanted, rewinds).await;
        // While the files are refused, the sets of the policies in force may still change.
        if replaced.is_err() && self.path.is_some() && !self.has_current_sets(catalog).await? {
            let documents = self.files.lock().clone();
            let policies = evaluator(documents.as_ref(), catalog).await?;
            self.set(Version { rewinds, number: 0 }, Arc::new(policies));
        }
        replaced
    }

    /// Puts the files in force, or the `wanted` version.
    async fn replace(
        &self,
        catalog: &Catalog,
        wanted: Option<u64>,
        rewinds: u64,
    ) -> Result<(), LoadError> {
        let (version, documents) = read(self.path.as_deref(), catalog, wanted).await?;
        let policies = evaluator(documents.as_ref(), catalog).await?;
        // A version was checked when it was stored.
        if self.path.is_some() && *self.files.lock() != documents {
            policies.check_sets(&self.now(), |_| None)?;
        }
        if policies.fingerprint() != self.now().fingerprint() {
            tracing::info!(version, fingerprint = policies.fingerprint(), "policies changed");
            for warning in policies.warnings() {
                tracing::warn!("policies: {warning}");
            }
            log_missing_sets(&policies);
        }
        self.set(Version { rewinds, number: version }, Arc::new(policies));
        *self.files.lock() = if self.path.is_some() { documents } else { None };
        Ok(())
    }

    /// Returns whether the sets that the policies name are unchanged.
    async fn has_current_sets(&self, catalog: &Catalog) -> Result<bool, CatalogError> {
        let policies = self.now();
        let Some(revision) = policies.sets_revision() else { return Ok(true) };
        Ok(PolicySets::read(&policies, catalog).await?.revision() == revision)
    }

    /// Returns whether a version is final, and not part of a series of changes that is still going
    /// on.
    fn has_settled(&self, newest: &PolicyVersion) -> bool {
        if !may_be_incomplete(newest) {
            return true;
        }
        let mut unsettled = self.unsettled.lock();
        if unsettled.0 != newest.version {
            *unsettled = (newest.version, Instant::now());
        }
        unsettled.1.elapsed() >= SETTLES_IN
    }
}

/// Returns the policies with the members of their sets.
async fn evaluator(
    documents: Option<&BTreeMap<String, String>>,
    catalog: &Catalog,
) -> Result<PolicyEvaluator, LoadError> {
    let policies = documents.map_or_else(PolicyEvaluator::builtin, PolicyEvaluator::new)?;
    Ok(PolicySets::read(&policies, catalog).await?.apply(policies)?)
}

fn log_missing_sets(policies: &PolicyEvaluator) {
    for name in policies.missing_sets() {
        tracing::warn!("policies: {}", missing_set_warning(name));
    }
}

/// Returns the number and the documents of a version, by default the newest. `None` in place of the
/// documents stands for the built-in policies.
async fn read(
    path: Option<&Path>,
    catalog: &Catalog,
    version: Option<u64>,
) -> Result<(u64, Option<BTreeMap<String, String>>), LoadError> {
    if let Some(path) = path {
        return Ok((0, Some(files(path)?)));
    }
    let newest = catalog.policies(version).await?;
    Ok(newest.map_or((0, None), |set| (set.version.version, Some(set.documents))))
}

fn files(path: &Path) -> Result<BTreeMap<String, String>, LoadError> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| LoadError::File { path, source }
    };
    let is_policy = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "cedar");
    let paths: Vec<PathBuf> = if path.is_dir() {
        let entries = fs::read_dir(path).map_err(failed(path))?;
        let paths: Result<Vec<_>, _> =
            entries.map(|entry| entry.map(|entry| entry.path())).collect();
        paths.map_err(failed(path))?.into_iter().filter(is_policy).collect()
    } else {
        vec![path.to_owned()]
    };
    let mut documents = BTreeMap::new();
    for path in paths {
        let size = fs::metadata(&path).map_err(failed(&path))?.len();
        if size > MAX_FILE_BYTES {
            let reason = format!("it has {size} bytes; at most {MAX_FILE_BYTES} are read");
            return Err(failed(&path)(io::Error::other(reason)));
        }
        let text = aeterna_common::text::read(&path).map_err(failed(&path))?;
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        documents.insert(name, text);
    }
    Ok(documents)
}

impl Control {
    /// Reloads the policies and the forges' permissions. A failure of one does not keep the other outdated.
    async fn refresh(&self, catalog: &Catalog) -> Result<(), LoadError> {
        let asked_at = aeterna_repo::catalog::now();
        let (policies, readers) = match catalog.activity().await {
            Ok(activity) => (
                self.policies.refresh_to(catalog, activity.policy_version()).await,
                self.readers.refresh_to(catalog, activity.readers_version(), asked_at).await,
            ),
            // The statement reads many tables. The separate queries report the failure if it concerns them.
            Err(_) => (self.policies.refresh(catalog).await, self.readers.refresh(catalog).await),
        };
        let open = match &self.visitors {
            Some(visitors) => visitors.refresh(catalog).await,
            None => Ok(()),
        };
        policies.and(readers.and(open).map_err(LoadError::from))
    }
}

impl Access {
    /// Regularly reloads the policies and the forges' permissions, until the catalog is closed. Invalid policies are
    /// only logged.
    pub async fn follow(self: Arc<Self>) {
        let Some(control) = &self.control else { return };
        let mut last_error = String::new();
        let mut checked = String::new();
        let mut rewinds = 0;
        loop {
            let now = self.manager.catalog().rewinds();
            if std::mem::replace(&mut rewinds, now) != now {
                control.callers.credentials.forget_recent();
            }
            let policies = control.policies.now();
            if policies.fingerprint() != checked {
                policies.fingerprint().clone_into(&mut checked);
                for warning in self.name_warnings(&policies) {
                    tracing::warn!("policies: {warning}");
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            match control.refresh(self.manager.catalog()).await {
                Ok(()) => last_error.clear(),
                Err(LoadError::Catalog(error)) if error.is_closed() => return,
                Err(error) => {
                    let error = error.to_string();
                    if error != last_error {
                        tracing::error!(%error, "cannot load the policies; the previous policies stay in force");
                        last_error = error;
                    }
                }
            }
        }
    }

    /// Stores new policies, and returns their version. They apply on this node at once, and on
    /// other nodes within a second.
    ///
    /// # Errors
    ///
    /// When the policies are invalid, or another version was stored in the meantime.
    pub async fn change_policies(
        &self,
        by: &str,
        change: PolicyChange,
    ) -> Result<u64, PolicyChangeError> {
        let in_force = self.stored_policies()?;
        let policies = self.with_sets(PolicyEvaluator::new(&change.documents)?).await?;
        policies.check_sets(&in_force.now(), |_| None)?;
        let catalog = self.manager.catalog();
        let expected = match change.expected {
            Some(expected) => expected,
            None => catalog.newest_policy_version().await?,
        };
        let rewinds = catalog.rewinds();
        let version =
            catalog.replace_policies(expected, &change.documents, by, &change.comment).await?;
        in_force.set(Version { rewinds, number: version }, Arc::new(policies));
        // The version may have been stored before the rewind or after it.
        if catalog.rewinds() != rewinds
            && let Err(error) = in_force.refresh(catalog).await
        {
            tracing::warn!(%error, "cannot reload the policies; the next poll tries again");
        }
        Ok(version)
    }

    /// Resolves the repository sets that the policies name to their current members.
    pub async fn with_sets(
        &self,
        policies: PolicyEvaluator,
    ) -> Result<PolicyEvaluator, PolicyChangeError> {
        Ok(PolicySets::read(&policies, self.manager.catalog()).await?.apply(policies)?)
    }

    /// Returns whether a repository set is named by the policies in force, or by newer policies
    /// that are about to take effect.
    pub async fn policy_names_set(&self, full_name: &str) -> Result<bool, LoadError> {
        let Some(Control { policies, .. }) = &self.control else { return Ok(false) };
        let names_it = |one: &PolicyEvaluator| one.sets().iter().any(|name| name == full_name);
        let catalog = self.manager.catalog();
        let in_force = *policies.version.lock();
        if names_it(&policies.now()) {
            return Ok(true);
        }
        if policies.version().is_some()
            && in_force.number == catalog.newest_policy_version().await?
            && in_force.rewinds == catalog.rewinds()
        {
            return Ok(false);
        }
        let (_, documents) = read(policies.path.as_deref(), catalog, None).await?;
        Ok(names_it(&evaluator(documents.as_ref(), catalog).await?))
    }

    /// Applies a changed set to the policies of this node at once.
    pub async fn reload_sets(&self) {
        let Some(Control { policies, .. }) = &self.control else { return };
        if !policies.now().sets().is_empty()
            && let Err(error) = policies.refresh(self.manager.catalog()).await
        {
            tracing::warn!(%error, "cannot reload the sets of the policies; the next poll tries again");
        }
    }

    /// Refuses new policies with values that can never occur, as their conditions would have no
    /// effect.
    pub fn check_values(&self, new: &PolicyEvaluator) -> Result<(), PolicyError> {
        self.control.as_ref().map_or(Ok(()), |control| new.check_values(&control.policies.now()))
    }

    /// Returns the policies in force, if they can be changed through the API.
    pub(super) fn stored_policies(&self) -> Result<&Policies, PolicyChangeError> {
        let control = self.control.as_ref().ok_or(PolicyChangeError::Off)?;
        match &control.policies.path {
            None => Ok(&control.policies),
            Some(path) => Err(PolicyChangeError::FromFiles(path.clone())),
        }
    }

    /// Returns the documents in force if they come from files.
    pub fn policy_files(&self) -> Option<BTreeMap<String, String>> {
        self.control.as_ref()?.policies.files.lock().clone()
    }

    /// Returns why people should not edit the policies on this server, if so.
    pub async fn policies_read_only(&self) -> Result<Option<String>, PolicyChangeError> {
        if let Err(reason) = self.stored_policies() {
            return Ok(Some(reason.to_string()));
        }
        let newest = self.manager.catalog().policy_versions(None, 1).await?.pop();
        let reason = "OPAL has stored the newest version, and would overwrite a change; change the policies in its git repository";
        Ok(newest.filter(may_be_incomplete).map(|_| reason.to_owned()))
    }

    /// Returns `None` without access control.
    pub fn policies_in_force(&self) -> Option<Arc<PolicyEvaluator>> {
        self.control.as_ref().map(|control| control.policies.now())
    }

    /// Returns the version in force; `None` without access control, and for policies from files.
    pub fn policy_version(&self) -> Option<u64> {
        self.control.as_ref()?.policies.version()
    }
}
