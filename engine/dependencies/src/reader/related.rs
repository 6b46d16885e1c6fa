//! Reads and remembers the files that a manifest depends on.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::rc::Rc;

use super::{Files, Pace, decode};
use crate::{Unread, paths};

/// A larger manifest supplies nothing to others.
const MAX_MANIFEST_BYTES: usize = 4 << 20;
/// A file that needs more memory for its related files is too large.
const MAX_HELD_BYTES: usize = 128 << 20;
/// The estimated memory for one remembered value, without its text.
const VALUE_BYTES: usize = 128;

#[derive(Default)]
pub(super) struct Cache {
    /// `None` stands for a file that is absent or useless.
    values: HashMap<(TypeId, String), Option<Rc<dyn Any>>>,
    pub bytes: usize,
}

/// Gives a format's reader the files that a manifest inherits from.
pub(crate) struct Related<'r> {
    pub(super) files: &'r mut Files<'r>,
    pub(super) cache: &'r mut Cache,
    pub pace: &'r Pace<'r>,
}

impl Related<'_> {
    /// Parses the file at `relative` once for each type of result. `parse` takes a step for each
    /// value that it keeps.
    pub(crate) fn load<T: 'static>(
        &mut self,
        folder: &str,
        relative: &str,
        parse: fn(&str, &Pace<'_>) -> Option<T>,
    ) -> Option<Rc<T>> {
        let path = paths::join(folder, relative)?;
        self.remember(&path, |related| {
            let content = (related.files)(&path).filter(|all| all.len() <= MAX_MANIFEST_BYTES)?;
            let before = related.pace.steps();
            let value = parse(&decode(&content).ok()?, related.pace)?;
            related.hold(content.len() + VALUE_BYTES * (related.pace.steps() - before));
            Some(value)
        })
    }

    /// Computes a value once for each path and type.
    pub(crate) fn remember<T: 'static>(
        &mut self,
        path: &str,
        make: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<Rc<T>> {
        self.pace.take(1 + path.len() / 16).ok()?;
        let key = (TypeId::of::<T>(), path.to_owned());
        if let Some(known) = self.cache.values.get(&key) {
            return known.clone()?.downcast().ok();
        }
        let value = make(self).map(Rc::new);
        self.hold(VALUE_BYTES + path.len());
        self.cache.values.insert(key, value.clone().map(|value| value as Rc<dyn Any>));
        value
    }

    pub(crate) fn hold(&mut self, bytes: usize) {
        self.cache.bytes += bytes;
        if self.cache.bytes > MAX_HELD_BYTES {
            self.pace.stop(Unread::TooLarge);
        }
    }
}
