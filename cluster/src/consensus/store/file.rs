//! The database, which waits for room when its disk is full.
//!
//! A write that finds no room is retried until there is some. To openraft this looks like a slow disk, and the rest of
//! the node continues to work. After a failed write, redb refuses all access, so the file is closed and reopened. The
//! failed transaction leaves nothing in the database.

use std::fmt;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use redb::Database;

use super::StoreError;

/// Interval between attempts to write to a full disk.
const LOOK_AGAIN: Duration = Duration::from_millis(500);

type Open = Box<dyn Fn() -> Result<Database, redb::Error> + Send + Sync>;

#[derive(Debug)]
enum State {
    Open(Database),
    /// The file is closed until the disk has room.
    Full,
    /// Tasks of openraft may run a little longer than the node. They must not write then, nor keep the file locked.
    Closed,
}

pub(super) struct File {
    state: RwLock<State>,
    /// Reopens the database. With `None`, a full disk is an error like any other.
    open: Option<Open>,
    /// Whether the last write found no room.
    is_full: AtomicBool,
    /// Whether writes fail instead of waiting for room.
    is_closing: AtomicBool,
}

impl File {
    pub fn new(database: Database, open: Option<Open>) -> Self {
        let state = RwLock::new(State::Open(database));
        Self { state, open, is_full: AtomicBool::default(), is_closing: AtomicBool::default() }
    }

    pub fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// Runs a transaction, and waits until there is room for it. Blocks the thread. `run` may be called several times;
    /// only the last call has an effect.
    pub fn run<T>(
        &self,
        run: impl Fn(&Database) -> Result<T, redb::Error>,
    ) -> Result<T, StoreError> {
        loop {
            match &*self.state.read() {
                State::Closed => return Err(StoreError::Closed),
                State::Full => {}
                State::Open(database) => match run(database) {
                    Ok(done) => return Ok(done),
                    Err(error) if self.may_be_waited_for(&error) => {}
                    Err(error) => return Err(error.into()),
                },
            }
            self.open_again()?;
            if self.is_closing.load(Ordering::Acquire) {
                return Err(StoreError::Closed);
            }
            std::thread::sleep(LOOK_AGAIN);
        }
    }

    pub fn written(&self) {
        if self.is_full.swap(false, Ordering::Relaxed) {
            tracing::info!("disk space is available again: the Raft log resumes");
        }
    }

    fn may_be_waited_for(&self, error: &redb::Error) -> bool {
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

    fn open_again(&self) -> Result<(), StoreError> {
        let Some(open) = &self.open else { return Ok(()) };
        let mut state = self.state.write();
        if matches!(*state, State::Closed) {
            return Err(StoreError::Closed);
        }
        // The old database must be dropped first, because it locks the file.
        *state = State::Full;
        match open() {
            Ok(database) => *state = State::Open(database),
            Err(error) if is_full(&error) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Makes all writes fail that wait for room, now or later.
    pub fn wait_no_more(&self) {
        self.is_closing.store(true, Ordering::Release);
    }

    /// Closes the file after the current transactions. All later ones fail.
    pub fn close(&self) {
        self.wait_no_more();
        *self.state.write() = State::Closed;
    }
}

impl fmt::Debug for File {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("File").field("is_full", &self.is_full).finish_non_exhaustive()
    }
}

fn is_full(error: &redb::Error) -> bool {
    let redb::Error::Io(error) = error else { return false };
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
