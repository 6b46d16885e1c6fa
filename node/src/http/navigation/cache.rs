//! A cache of values that never change, within a size limit.

use std::collections::HashMap;
use std::hash::Hash;

use parking_lot::Mutex;

/// Values enter the newer of two generations, and return to it when they are used. Once it has half
/// of the limit, it replaces the older one.
pub struct Cache<K, V> {
    max_bytes: usize,
    generations: Mutex<Generations<K, V>>,
}

struct Generations<K, V> {
    newer: HashMap<K, (V, usize)>,
    older: HashMap<K, (V, usize)>,
    newer_bytes: usize,
}

impl<K: Eq + Hash, V: Clone> Cache<K, V> {
    pub fn new(max_bytes: usize) -> Self {
        let empty = Generations { newer: HashMap::new(), older: HashMap::new(), newer_bytes: 0 };
        Self { max_bytes, generations: Mutex::new(empty) }
    }

    pub fn get(&self, key: &K) -> Option<V> {
        let mut generations = self.generations.lock();
        if let Some((value, _)) = generations.newer.get(key) {
            return Some(value.clone());
        }
        let (key, (value, bytes)) = generations.older.remove_entry(key)?;
        drop(generations);
        self.put(key, value.clone(), bytes);
        Some(value)
    }

    pub fn put(&self, key: K, value: V, bytes: usize) {
        if bytes > self.max_bytes / 2 {
            return;
        }
        // These values are freed after the lock is released.
        let mut _evicted = HashMap::new();
        let mut generations = self.generations.lock();
        if generations.newer_bytes + bytes > self.max_bytes / 2 {
            let full = std::mem::take(&mut generations.newer);
            _evicted = std::mem::replace(&mut generations.older, full);
            generations.newer_bytes = 0;
        }
        generations.newer_bytes += bytes;
        generations.newer.insert(key, (value, bytes));
    }
}
