//! Counts documents by the subfolders of their deepest common folder.

use std::collections::HashMap;

use crate::search::rank::facets::most_frequent;
use crate::search::results::response::FacetValue;

/// Returns the folder of a path with its last `/`. It ends before a name that is not UTF-8.
pub(crate) fn folder_of(path: &[u8]) -> &str {
    let text = path.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    &text[..text.rfind('/').map_or(0, |slash| slash + 1)]
}

/// Adds up the counts of folders, most frequent first. The common folder itself keeps the count of its own files, so the
/// lists of several searches can be added up again.
pub(crate) fn by_subfolder(folders: &[(&str, u64)]) -> Vec<FacetValue> {
    let Some((first, _)) = folders.first() else { return Vec::new() };
    let mut common = folder_of(first.as_bytes());
    for (folder, _) in folders {
        while !folder.starts_with(common) {
            common = folder_of(&common.as_bytes()[..common.len() - 1]);
        }
    }
    let mut counts: HashMap<&str, u64> = HashMap::new();
    for (folder, count) in folders {
        let below = folder[common.len()..].find('/').map_or(0, |slash| slash + 1);
        let sum = counts.entry(&folder[..common.len() + below]).or_default();
        *sum = sum.saturating_add(*count);
    }
    most_frequent(counts.into_iter().map(|(folder, count)| (folder.to_owned(), count)), usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counted(paths: &[&[u8]]) -> Vec<FacetValue> {
        by_subfolder(&Vec::from_iter(paths.iter().map(|path| (folder_of(path), 1))))
    }

    fn pairs(values: &[FacetValue]) -> Vec<(&str, u64)> {
        values.iter().map(|one| (one.value.as_str(), one.count)).collect()
    }

    #[test]
    fn folders_are_counted_one_level_below_the_common_one() {
        let paths: [&[u8]; 5] = [b"l/ab/x/1", b"l/ab/y/2", b"l/a/3", b"l/4", b"l/caf\xe9/5"];
        assert_eq!(pairs(&counted(&paths)), [("l/", 2), ("l/ab/", 2), ("l/a/", 1)]);
        assert_eq!(pairs(&counted(&paths[..2])), [("l/ab/x/", 1), ("l/ab/y/", 1)]);
        assert_eq!(pairs(&counted(&[b"1", b"a/2"])), [("", 1), ("a/", 1)]);
        for middle in 0..=paths.len() {
            let parts = [counted(&paths[..middle]), counted(&paths[middle..])].concat();
            assert_eq!(by_subfolder(&pairs(&parts)), counted(&paths), "{middle}");
        }
    }
}
