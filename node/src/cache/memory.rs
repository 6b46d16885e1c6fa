//! An in-memory cache with a size limit, which evicts the least recently used values.

use std::collections::{BTreeMap, HashMap};
use std::time::Instant;

use axum::body::Bytes;
use parking_lot::Mutex;

use super::key::Key;
use super::{EXPIRES_AFTER, Store, Unavailable};

/// Estimated memory of an entry besides its value.
const ENTRY_BYTES: usize = 256;

pub struct Memory {
    /// Limit of the total size, in bytes.
    most: usize,
    entries: Mutex<Entries>,
}

#[derive(Default)]
struct Entries {
    by_key: HashMap<Key, Entry>,
    /// Keys by the number of their last use, the oldest first.
    by_use: BTreeMap<u64, Key>,
    /// Counter of uses.
    uses: u64,
    bytes: usize,
}

struct Entry {
    value: Bytes,
    used: u64,
    expires: Instant,
}

impl Memory {
    pub fn new(most: usize) -> Self {
        Self { most, entries: Mutex::default() }
    }
}

impl Store for Memory {
    fn get(&self, key: &Key) -> Result<Option<Bytes>, Unavailable> {
        let mut entries = self.entries.lock();
        Ok(entries.get(key, Instant::now()))
    }

    fn put(&self, key: &Key, value: Bytes) {
        let mut entries = self.entries.lock();
        entries.remove(key);
        if value.len() + ENTRY_BYTES <= self.most {
            entries.insert(*key, value, Instant::now() + EXPIRES_AFTER);
            entries.shrink_to(self.most);
        }
    }
}

impl Entries {
    fn get(&mut self, key: &Key, now: Instant) -> Option<Bytes> {
        let value = self.remove(key).filter(|entry| entry.expires > now)?;
        self.insert(*key, value.value.clone(), value.expires);
        Some(value.value)
    }

    fn insert(&mut self, key: Key, value: Bytes, expires: Instant) {
        self.uses += 1;
        self.bytes += value.len() + ENTRY_BYTES;
        self.by_use.insert(self.uses, key);
        self.by_key.insert(key, Entry { value, used: self.uses, expires });
    }

    fn remove(&mut self, key: &Key) -> Option<Entry> {
        let entry = self.by_key.remove(key)?;
        self.by_use.remove(&entry.used);
        self.bytes -= entry.value.len() + ENTRY_BYTES;
        Some(entry)
    }

    fn shrink_to(&mut self, most: usize) {
        while self.bytes > most
            && let Some((_, key)) = self.by_use.first_key_value()
        {
            let key = *key;
            self.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cache::Kind;

    fn key(number: u8) -> Key {
        Key { kind: Kind::FirstPage, digest: [number; 32] }
    }

    #[test]
    fn the_values_that_were_used_last_stay() {
        let memory = Memory::new(2 * (ENTRY_BYTES + 10));
        let has = |number| matches!(memory.get(&key(number)), Ok(Some(_)));
        for number in [1, 2] {
            memory.put(&key(number), Bytes::from(vec![number; 10]));
        }
        assert!(has(1));
        memory.put(&key(3), Bytes::from(vec![3; 10]));
        assert_eq!([1, 2, 3].map(has), [true, false, true]);
        // A value that exceeds the limit evicts no others.
        memory.put(&key(4), Bytes::from(vec![4; 1000]));
        assert_eq!([1, 3, 4].map(has), [true, true, false]);
        // A replaced value no longer counts towards the size.
        for _ in 0..9 {
            memory.put(&key(3), Bytes::from(vec![5; 10]));
        }
        assert_eq!([1, 3].map(has), [true, true]);
    }

    #[test]
    fn values_expire() {
        let (mut entries, now) = (Entries::default(), Instant::now());
        entries.insert(key(1), Bytes::from_static(b"value"), now + EXPIRES_AFTER);
        assert!(entries.get(&key(1), now).is_some());
        assert!(entries.get(&key(1), now + EXPIRES_AFTER).is_none());
        assert_eq!((entries.bytes, entries.by_use.len()), (0, 0));
    }
}
