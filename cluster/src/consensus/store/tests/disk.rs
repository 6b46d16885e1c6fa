//! A simulated disk that can lose power.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use aeterna_testkit::Random;
use redb::StorageBackend;

use super::super::Store;

/// The disk writes each sector completely or not at all.
const SECTOR: usize = 512;

#[derive(Clone, Debug)]
enum Write {
    Bytes { at: usize, bytes: Vec<u8> },
    Length(usize),
}

#[derive(Debug, Default)]
pub(super) struct Disk {
    /// The content that reads return.
    seen: Vec<u8>,
    /// The content that survives a loss of power.
    durable: Vec<u8>,
    pending: Vec<Write>,
    /// Number of writes and syncs until the power is lost; `None` for never.
    pub left: Option<usize>,
    /// Whether all writes fail as on a full disk.
    pub full: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Shared(Arc<Mutex<Disk>>);

fn apply(image: &mut Vec<u8>, write: &Write) {
    match write {
        Write::Length(length) => image.resize(*length, 0),
        Write::Bytes { at, bytes } => {
            let end = at + bytes.len();
            if image.len() < end {
                image.resize(end, 0);
            }
            image[*at..end].copy_from_slice(bytes);
        }
    }
}

impl Disk {
    fn spend(&mut self) -> io::Result<()> {
        match &mut self.left {
            Some(0) => Err(io::Error::other("the power is lost")),
            Some(left) => {
                *left -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }

    fn write(&mut self, write: Write) -> io::Result<()> {
        self.spend()?;
        if self.full {
            return Err(io::ErrorKind::StorageFull.into());
        }
        apply(&mut self.seen, &write);
        self.pending.push(write);
        Ok(())
    }

    /// Returns the content after a loss of power. Each unsynced write is lost, torn or kept.
    pub(crate) fn after_loss(&self, seed: u64) -> Vec<u8> {
        let mut image = self.durable.clone();
        let mut random = Random::new(seed);
        for write in &self.pending {
            match (random.below(3), write) {
                (0, _) => {}
                (1, Write::Bytes { at, bytes }) => {
                    for (number, sector) in bytes.chunks(SECTOR).enumerate() {
                        if random.once_in(2) {
                            let at = at + number * SECTOR;
                            apply(&mut image, &Write::Bytes { at, bytes: sector.to_vec() });
                        }
                    }
                }
                _ => apply(&mut image, write),
            }
        }
        image
    }
}

impl Shared {
    pub(super) fn disk(&self) -> MutexGuard<'_, Disk> {
        self.0.lock().unwrap()
    }

    pub(super) fn with(image: Vec<u8>) -> Self {
        let disk = Disk { seen: image.clone(), durable: image, ..Disk::default() };
        Self(Arc::new(Mutex::new(disk)))
    }

    pub(super) fn open(&self) -> Result<Store, redb::Error> {
        let disk = self.clone();
        Store::with_opener(move || Ok(redb::Builder::new().create_with_backend(disk.clone())?))
    }
}

impl StorageBackend for Shared {
    fn len(&self) -> io::Result<u64> {
        Ok(self.disk().seen.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let disk = self.disk();
        let bytes = disk.seen.get(offset as usize..offset as usize + out.len());
        out.copy_from_slice(bytes.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.disk().write(Write::Length(len as usize))
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut disk = self.disk();
        disk.spend()?;
        disk.durable = disk.seen.clone();
        disk.pending.clear();
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.disk().write(Write::Bytes { at: offset as usize, bytes: data.to_vec() })
    }
}
