//! Limits the walk to the entries that the local server has named.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use aeterna_node_control::Places;

use crate::walk::Walk;

/// The entries that the walk visits, by their paths as it forms them. The value says whether everything below an entry
/// is visited too.
pub(crate) struct Visits(HashMap<PathBuf, bool>);

impl Visits {
    pub(crate) fn everything(walk: &Walk<'_>) -> Self {
        Self(walk.paths.iter().map(|path| (path.clone(), true)).collect())
    }

    /// Leaves only the candidates in a directory of the arguments, and the excluded entries that flags may select.
    pub(crate) fn narrow(&mut self, walk: &Walk<'_>, directory: &Path, places: &Places) {
        self.0.insert(directory.to_owned(), false);
        self.0.reserve(places.candidates.len());
        let excluded = places.excluded.iter().map(|path| directory.join(path));
        let selected = excluded.filter(|path| walk.widens() || walk.selects(path));
        for entry in places.candidates.iter().map(|path| directory.join(path)).chain(selected) {
            self.add(directory, entry);
        }
    }

    /// Returns whether the walk visits nothing but the arguments themselves.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.values().all(|is_whole| !is_whole)
    }

    pub(crate) fn includes(&self, path: &Path) -> bool {
        self.0.contains_key(path)
            || path.ancestors().skip(1).any(|above| self.0.get(above) == Some(&true))
    }

    /// Returns whether the walk visits an entry and everything below it.
    pub(crate) fn covers(&self, path: &Path) -> bool {
        path.ancestors().any(|one| self.0.get(one) == Some(&true))
    }

    pub(crate) fn covers_all_of(&self, other: &Self) -> bool {
        other.0.iter().all(|(path, is_whole)| !is_whole || self.covers(path))
    }

    fn add(&mut self, directory: &Path, entry: PathBuf) {
        for above in entry.ancestors().take_while(|above| *above != directory).skip(1) {
            if self.0.contains_key(above) {
                break;
            }
            self.0.insert(above.to_owned(), false);
        }
        self.0.insert(entry, true);
    }
}
