//! Answers `file:has.owner(…)`.

use std::collections::{BTreeMap, HashMap};

use aeterna_query::HistoryKind;

use super::finder::Finder;
use crate::IndexError;
use crate::bits::Bits;
use crate::owners::is_owner;
use crate::search::running::pace::Pace;
use crate::shard::owners::Owners;

/// Steps, as counted by `Pace`, for matching one path.
const PATH_STEPS: usize = 500;

impl Finder<'_, '_> {
    /// Returns the documents of `within` that have an owner. A commit has the owners of all files that it changed. The
    /// set is exact unless a limit is reached.
    pub(crate) fn owned_by(
        &self,
        wanted: &str,
        within: &Bits,
        pace: &Pace,
    ) -> Result<Bits, IndexError> {
        if self.query.history != Some(HistoryKind::Commit) {
            return self.files_owned_by(wanted, within, pace);
        }
        let changes = self.view.commits().widened(within);
        let owned = self.files_owned_by(wanted, &changes, pace)?;
        Ok(self.query.of_files(self.view, owned))
    }

    /// A change that renames a file has the owners of both paths.
    fn files_owned_by(&self, wanted: &str, within: &Bits, pace: &Pace) -> Result<Bits, IndexError> {
        let mut found = Bits::none(self.documents());
        let mut former_paths: BTreeMap<u32, &[u8]> = BTreeMap::new();
        if self.query.history.is_some() {
            for (document, path) in self.view.former_paths()? {
                former_paths.insert(*document, &path[..]);
            }
        }
        for id in &self.loaded.segment.meta.repositories {
            let documents = self.view.documents_in(*id);
            if !within.any_in(documents.start, documents.end) {
                continue;
            }
            let Owners::Read(owners) = self.snapshot.owners(*id)? else { continue };
            if !owners.mentions(wanted) {
                continue;
            }
            // A path recurs in each branch and each commit that changes its file.
            let mut judged: HashMap<&[u8], bool> = HashMap::new();
            for document in documents.filter(|document| within.contains(*document)) {
                if pace.take(PATH_STEPS).is_err() {
                    return Ok(found);
                }
                let former_path = former_paths.get(&document).copied();
                for path in self.query.path_of(self.view, document).into_iter().chain(former_path) {
                    let judge = || owners.of(path).iter().any(|one| is_owner(one, wanted));
                    if *judged.entry(path).or_insert_with(judge) {
                        found.insert(document);
                    }
                }
            }
        }
        Ok(found)
    }
}
