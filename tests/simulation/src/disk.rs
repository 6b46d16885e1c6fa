//! Simulates a node's disk for the Raft group. A crash loses writes that were not synced, or parts of them.

use std::fmt;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aeterna_cluster::consensus::DiskScheduler;
use aeterna_testkit::Random;
use async_trait::async_trait;
use parking_lot::Mutex;
use redb::StorageBackend;
use tokio::time::sleep;

/// The disk writes each sector completely or not at all.
const SECTOR: usize = 512;
const HUNG_POLL_INTERVAL: Duration = Duration::from_millis(100);

enum Write {
    Bytes { at: usize, bytes: Vec<u8> },
    Length(usize),
}

impl Write {
    fn apply(&self, image: &mut Vec<u8>) {
        match self {
            Self::Length(length) => image.resize(*length, 0),
            Self::Bytes { at, bytes } => put(image, *at, bytes),
        }
    }
}

fn put(image: &mut Vec<u8>, at: usize, bytes: &[u8]) {
    let end = at + bytes.len();
    if image.len() < end {
        image.resize(end, 0);
    }
    image[at..end].copy_from_slice(bytes);
}

/// A write that has not been synced, with the content that it replaced.
struct UnsyncedWrite {
    write: Write,
    length: usize,
    at: usize,
    bytes: Vec<u8>,
}

#[derive(Default)]
struct Image {
    /// The content that reads return.
    seen: Vec<u8>,
    pending: Vec<UnsyncedWrite>,
    /// Set by a crash: all handles to the disk then fail.
    dead: bool,
}

#[derive(Clone, Default)]
pub(crate) struct Disk(Arc<Mutex<Image>>);

impl fmt::Debug for Disk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Disk").finish_non_exhaustive()
    }
}

impl Disk {
    /// Simulates a loss of power, and returns the disk as it is found afterwards. Each unsynced write is lost, torn or
    /// kept.
    pub(crate) fn crash(&self, rng: &mut Random) -> Self {
        let mut image = self.0.lock();
        image.dead = true;
        let mut left = std::mem::take(&mut image.seen);
        let pending = std::mem::take(&mut image.pending);
        for UnsyncedWrite { length, at, bytes, .. } in pending.iter().rev() {
            left.resize(*length, 0);
            put(&mut left, *at, bytes);
        }
        for UnsyncedWrite { write, .. } in &pending {
            match (rng.below(3), write) {
                (0, _) => {}
                (1, Write::Bytes { at, bytes }) => {
                    for (number, sector) in bytes.chunks(SECTOR).enumerate() {
                        if rng.permille(500) {
                            put(&mut left, at + number * SECTOR, sector);
                        }
                    }
                }
                _ => write.apply(&mut left),
            }
        }
        Self(Arc::new(Mutex::new(Image { seen: left, ..Image::default() })))
    }

    pub(crate) fn open(&self) -> Result<redb::Database, redb::DatabaseError> {
        redb::Builder::new().set_cache_size(1 << 20).create_with_backend(self.clone())
    }
}

impl Image {
    fn alive(&self) -> io::Result<()> {
        if self.dead { Err(io::Error::other("the power is lost")) } else { Ok(()) }
    }

    fn write(&mut self, write: Write) -> io::Result<()> {
        self.alive()?;
        let length = self.seen.len();
        let (from, to) = match &write {
            Write::Length(to) => ((*to).min(length), length),
            Write::Bytes { at, bytes } => ((*at).min(length), (at + bytes.len()).min(length)),
        };
        let bytes = self.seen[from..to].to_vec();
        write.apply(&mut self.seen);
        self.pending.push(UnsyncedWrite { write, length, at: from, bytes });
        Ok(())
    }
}

impl StorageBackend for Disk {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.lock().seen.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let image = self.0.lock();
        image.alive()?;
        let from = usize::try_from(offset).map_err(io::Error::other)?;
        let bytes = image.seen.get(from..from + out.len());
        out.copy_from_slice(bytes.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let length = usize::try_from(len).map_err(io::Error::other)?;
        self.0.lock().write(Write::Length(length))
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut image = self.0.lock();
        image.alive()?;
        image.pending.clear();
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let at = usize::try_from(offset).map_err(io::Error::other)?;
        self.0.lock().write(Write::Bytes { at, bytes: data.to_vec() })
    }
}

#[derive(Debug)]
pub(crate) struct DiskLatency {
    state: Mutex<(Random, Duration)>,
    is_hung: AtomicBool,
}

impl DiskLatency {
    /// Returns a scheduler that delays each disk access by up to `most`.
    pub(crate) fn new(rng: Random, most: Duration) -> Arc<Self> {
        Arc::new(Self { state: Mutex::new((rng, most)), is_hung: AtomicBool::default() })
    }

    pub(crate) fn set(&self, most: Duration) {
        self.state.lock().1 = most;
    }

    pub(crate) fn set_hung(&self, is_hung: bool) {
        self.is_hung.store(is_hung, Ordering::Relaxed);
    }

    pub(crate) fn is_hung(&self) -> bool {
        self.is_hung.load(Ordering::Relaxed)
    }

    fn next(&self) -> Duration {
        let mut state = self.state.lock();
        let most = u64::try_from(state.1.as_millis()).unwrap_or(u64::MAX);
        state.0.millis(0, most)
    }
}

#[async_trait]
impl DiskScheduler for DiskLatency {
    async fn turn(&self) {
        while self.is_hung() {
            sleep(HUNG_POLL_INTERVAL).await;
        }
        let wait = self.next();
        if !wait.is_zero() {
            sleep(wait).await;
        }
    }
}
