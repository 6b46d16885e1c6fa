//! Finds the server's mirrors and archives, and uploads them.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aeterna_node_cluster::cold_config;
use aeterna_repo::catalog::{Archive, ArchivePhase, PageFilter};
use aeterna_repo::cold_storage::ColdStorage;
use aeterna_repo::git::{GitError, Mirror};
use aeterna_repo::manager::import_mirror;
use aeterna_repo::{GitConfig, ManagerError, Repository, State, StoredUrl};
use indicatif::HumanBytes;
use tokio::task::JoinSet;
use uuid::Uuid;

use super::source::{ELSEWHERE, Source, TemporaryFolder};
use super::{Failure, Progress, exists};

const UPLOADS_AT_ONCE: usize = 4;

pub(super) struct GitData {
    pub repositories: Vec<Arc<Repository>>,
    /// The repositories that were skipped, each with the reason.
    pub skipped: Vec<String>,
    uploads: Vec<Upload>,
    may_skip: bool,
}

#[derive(Clone)]
struct Upload {
    repository: Arc<Repository>,
    content: Content,
    bytes: u64,
}

#[derive(Clone)]
enum Content {
    Mirror(Mirror),
    Archive { from: Arc<ColdStorage>, bundle: String },
}

impl GitData {
    pub(super) async fn find(source: &Source, may_skip: bool) -> Result<Self, Failure> {
        let config = &source.settings.config;
        let catalog = &source.snapshot.catalog;
        let place = cold_config(config)?;
        let mirrors = std::path::absolute(&config.base_path)?;
        let archives = exists(&place).then(|| ColdStorage::open(place, config.cold_limits()));
        let archives = archives.transpose()?.map(Arc::new);
        let (repositories, skipped, uploads) = Default::default();
        let mut found = Self { repositories, skipped, uploads, may_skip };
        let mut pages = catalog.pages(None, PageFilter::All);
        while let Some(page) = pages.next().await? {
            for record in page.into_iter().filter(|record| !record.is_erased()) {
                let repository = Arc::new(record.repository);
                let archive = catalog.archive(repository.id).await?;
                let mirror = mirrors.join(source.snapshot.id_on_server(repository.id).to_string());
                found.add(repository, archive, &mirror, archives.as_ref()).await?;
            }
        }
        Ok(found)
    }

    async fn add(
        &mut self,
        repository: Arc<Repository>,
        archive: Option<Archive>,
        path: &Path,
        archives: Option<&Arc<ColdStorage>>,
    ) -> Result<(), Failure> {
        self.repositories.push(Arc::clone(&repository));
        let mirror = Mirror::open(path);
        // A mirror beside such an archive may be partly deleted or restored.
        let is_needed = |archive: &Archive| {
            matches!(archive.phase, ArchivePhase::Archived | ArchivePhase::Restoring)
                || archive.keeps_text()
                || !matches!(mirror, Ok(Some(_)))
        };
        let bundle = archive.filter(is_needed).and_then(|one| Some((one.bundle?, one.bytes)));
        let (content, bytes) = match (bundle, mirror) {
            (Some((bundle, bytes)), _) => {
                let lost = format!("its archive {bundle} is missing or damaged; {ELSEWHERE}");
                let Some(from) = archives else { return self.skip(&repository, &lost) };
                match from.read_archive(&bundle).await {
                    Ok(_) => (Content::Archive { from: Arc::clone(from), bundle }, bytes),
                    Err(error) if error.is_lost() => return self.skip(&repository, &lost),
                    Err(error) => return Err(error.into()),
                }
            }
            _ if repository.state == State::Archived => return Ok(()),
            (None, Ok(Some(mirror))) => (Content::Mirror(mirror), repository.size_bytes),
            (None, Ok(None)) if repository.revisions.is_empty() => return Ok(()),
            (None, Ok(None)) => {
                let reason = format!("its mirror {} is missing; {ELSEWHERE}", path.display());
                return self.skip(&repository, &reason);
            }
            (None, Err(error)) => return self.skip(&repository, &describe(error)),
        };
        self.uploads.push(Upload { repository, content, bytes });
        Ok(())
    }

    fn skip(&mut self, repository: &Repository, reason: &str) -> Result<(), Failure> {
        let problem = format!("{}: {reason}", repository.name);
        if !self.may_skip {
            let advice = "With --skip-damaged, nodes fetch such repositories from their remotes.";
            return Err(format!("{problem}\n{advice}").into());
        }
        self.skipped.push(problem);
        Ok(())
    }

    pub(super) fn summary(&self) -> Vec<(&'static str, u64)> {
        let code = self.repositories.iter();
        let code = code.filter(|one| !StoredUrl::read(&one.url).is_of_documents());
        vec![("repositories", code.count() as u64), ("archives", self.ids().1.len() as u64)]
    }

    pub(super) fn size(&self) -> HumanBytes {
        HumanBytes(self.uploads.iter().map(|upload| upload.bytes).sum())
    }

    /// Returns the repositories with a mirror, and those with an archive.
    fn ids(&self) -> (HashSet<Uuid>, HashSet<Uuid>) {
        let mut mirrors = HashSet::new();
        let mut archives = HashSet::new();
        for upload in &self.uploads {
            match upload.content {
                Content::Mirror(_) => mirrors.insert(upload.repository.id.0),
                Content::Archive { .. } => archives.insert(upload.repository.id.0),
            };
        }
        (mirrors, archives)
    }

    /// The server may have run since an interrupted import, and removed repositories or credentials.
    pub(super) async fn prune(
        &self,
        cold: &ColdStorage,
        shares_bucket: bool,
    ) -> Result<(), Failure> {
        let (mirrors, archives) = self.ids();
        Ok(cold.prune_import(&mirrors, (!shares_bucket).then_some(&archives)).await?)
    }

    pub(super) async fn upload(
        &mut self,
        cold: &Arc<ColdStorage>,
        source: &Source,
    ) -> Result<(), Failure> {
        eprintln!("uploading mirrors and archives");
        let progress = Progress::new("mirrors and archives");
        let git = Arc::new(source.settings.config.manager().git);
        let mut waiting = self.uploads.clone().into_iter();
        let mut running = JoinSet::new();
        let total = self.uploads.len() as u64;
        let size = self.size();
        let mut done = 0;
        let mut bytes = 0;
        let mut outcome = Ok(());
        loop {
            progress.update(done, total, format!("{} of {size}", HumanBytes(bytes)));
            // After a failure, the running uploads end before their folder is removed.
            while outcome.is_ok()
                && running.len() < UPLOADS_AT_ONCE
                && let Some(upload) = waiting.next()
            {
                let cold = Arc::clone(cold);
                let git = Arc::clone(&git);
                let folder = source.temporary.0.join(upload.repository.id.to_string());
                running.spawn(async move { (upload.run(&cold, &git, folder).await, upload) });
            }
            let Some(ended) = running.join_next().await else { return outcome };
            let (result, upload) = ended?;
            (done, bytes) = (done + 1, bytes + upload.bytes);
            outcome = outcome.and(match result {
                Ok(None) => Ok(()),
                Ok(Some(damage)) => self.skip(&upload.repository, &damage),
                Err(error) => Err(format!("{}: {error}", upload.repository.name).into()),
            });
        }
    }
}

impl Upload {
    /// Returns the reason if the mirror or archive is damaged.
    async fn run(
        &self,
        cold: &ColdStorage,
        git: &GitConfig,
        folder: PathBuf,
    ) -> Result<Option<String>, Failure> {
        let folder = TemporaryFolder::create(folder)?;
        let uploaded = match &self.content {
            Content::Mirror(mirror) => {
                import_mirror(cold, &self.repository, mirror, git, &folder.0).await
            }
            Content::Archive { from, bundle } => {
                cold.import_archive(from, bundle, &folder.0).await.map_err(ManagerError::from)
            }
        };
        match uploaded {
            Ok(()) => Ok(None),
            Err(error) if error.is_disk_full() => {
                Err(format!("{error}; set TMPDIR to a folder with more space").into())
            }
            Err(ManagerError::Git(error @ (GitError::Bundle { .. } | GitError::Mirror { .. }))) => {
                Ok(Some(describe(error)))
            }
            Err(ManagerError::Cold(error)) if error.is_lost() => Ok(Some(error.to_string())),
            Err(error) => Err(error.into()),
        }
    }
}

/// Leaves out the promise of a new clone, which only a running server keeps.
fn describe(error: GitError) -> String {
    match error {
        GitError::Mirror { path, detail } => {
            format!("its mirror {} is damaged: {detail}", path.display())
        }
        error => error.to_string(),
    }
}
