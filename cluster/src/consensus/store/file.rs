//! A redb database whose writes wait for free space when the disk is full.
//!
//! A write to a full disk is retried until it succeeds. To openraft this looks like a slow disk, and the rest of the
//! node continues to work. After a failed write, redb refuses all access, so the file is closed and reopened. The
//! failed transaction leaves nothing in the database.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use redb::Database;

use super::StoreError;

const RETRY_INTERVAL: Duration = Duration::from_millis(500);

type Opener = Box<dyn Fn() -> Result<Database, redb::Error> + Send + Sync>;

#[derive(Debug)]
enum FileState {
    Open(Database),
    /// The file is closed until the disk has free space.
    Full,
    /// The store was shut down. openraft's tasks may outlive it briefly, and must neither write nor keep the file
    /// locked.
    Closed,
}

#[derive(derive_more::Debug)]
#[debug("File {{ is_full: {is_full:?}, .. }}")]
pub(super) struct File {
    state: RwLock<FileState>,
    /// Reopens the database. With `None`, a full disk is an error like any other.
    open: Option<Opener>,
    /// Whether the last write failed because the disk was full.
    is_full: AtomicBool,
    /// Whether writes fail instead of waiting for free space.
    is_closing: AtomicBool,
}

impl File {
    pub(super) fn new(database: Database, open: Option<Opener>) -> Self {
        let state = RwLock::new(FileState::Open(database));
        Self { state, open, is_full: AtomicBool::default(), is_closing: AtomicBool::default() }
    }

    pub(super) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// Runs a transaction, and retries it while the disk is full. Blocks the thread. `run` may be called several times;
    /// only the last call has an effect.
    pub(super) fn run<T>(
        &self,
        run: impl Fn(&Database) -> Result<T, redb::Error>,
    ) -> Result<T, StoreError> {
        loop {
            match &*self.state.read() {
                FileState::Closed => return Err(StoreError::Closed),
                FileState::Full => {}
                FileState::Open(database) => match run(database) {
                    Ok(done) => return Ok(done),
                    Err(error) if self.is_retryable(&error) => {}
                    Err(error) => return Err(error.into()),
                },
            }
            self.reopen()?;
            if self.is_closing.load(Ordering::Acquire) {
                return Err(StoreError::Closed);
            }
            std::thread::sleep(RETRY_INTERVAL);
        }
    }

    pub(crate) fn note_write_succeeded(&self) {
        if self.is_full.swap(false, Ordering::Relaxed) {
            tracing::info!("disk space is available again: the Raft log resumes");
        }
    }

    fn is_retryable(&self, error: &redb::Error) -> bool {
        let is_full = is_full(error);
        if is_full && self.open.is_some() && !self.is_full.swap(true, Ordering::Relaxed) {
            tracing::error!(
                %error,
                "the disk of the Raft group's log is full: this node takes no part in the group until \
                 there is room; searches go on"
            );
        }
        // redb also refuses transactions that ran in parallel to the failed write.
        self.open.is_some() && (is_full || matches!(error, redb::Error::PreviousIo))
    }

    fn reopen(&self) -> Result<(), StoreError> {
        let Some(open) = &self.open else { return Ok(()) };
        let mut state = self.state.write();
        if matches!(*state, FileState::Closed) {
            return Err(StoreError::Closed);
        }
        // The old database must be dropped first, because it locks the file.
        *state = FileState::Full;
        match open() {
            Ok(database) => *state = FileState::Open(database),
            Err(error) if is_full(&error) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Makes current and future writes fail instead of waiting for free space.
    pub(crate) fn cancel_waits(&self) {
        self.is_closing.store(true, Ordering::Release);
    }

    /// Closes the file after the current transactions. All later ones fail.
    pub(super) fn close(&self) {
        self.cancel_waits();
        *self.state.write() = FileState::Closed;
    }
}

fn is_full(error: &redb::Error) -> bool {
    let redb::Error::Io(error) = error else { return false };
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
