//! Looks up the encodings that the `.gitattributes` files of a commit declare for single files.

use std::collections::{HashMap, HashSet};

use aeterna_index::encoding::{Encoding, depends_on_declaration};
use aeterna_index::{Attributes, FileKind};
use gix::hash::ObjectId;
use gix::objs::tree::EntryKind;

use super::tree::{Entries, MAX_ATTRIBUTES_BYTES, Trees, file_kind, find_entry};
use crate::GitError;

const ATTRIBUTES_FILE: &[u8] = b".gitattributes";

/// The declarations in one tree. A folder is read once, when the first file in it needs its rules.
pub struct DeclaredEncodings {
    root: ObjectId,
    /// The subfolders and the attributes file of each tree object that has been read.
    entries: HashMap<ObjectId, Entries>,
    /// The folders whose rules are in `rules`.
    folders: HashSet<Vec<u8>>,
    rules: Attributes,
}

impl DeclaredEncodings {
    pub fn new(root: ObjectId) -> Self {
        Self {
            root,
            entries: HashMap::new(),
            folders: HashSet::new(),
            rules: Attributes::default(),
        }
    }

    /// Returns the encoding that is declared for a file with these bytes. Nothing is read for text in UTF-8.
    pub fn lookup(
        &mut self,
        trees: &mut Trees<'_, '_>,
        path: &[u8],
        bytes: &[u8],
    ) -> Result<Option<Encoding>, GitError> {
        if !depends_on_declaration(bytes) {
            return Ok(None);
        }
        let mut tree = self.root;
        let mut start = 0;
        for name in path.split(|byte| *byte == b'/') {
            self.read_folder(trees, &path[..start], tree)?;
            let entry = self.entries.get(&tree).and_then(|entries| find_entry(entries, name));
            match entry {
                Some(entry) if entry.kind == EntryKind::Tree => tree = entry.id,
                _ => break,
            }
            start += name.len() + 1;
        }
        Ok(self.rules.lookup(path).encoding)
    }

    /// Adds the rules of a folder. A damaged folder has none.
    fn read_folder(
        &mut self,
        trees: &mut Trees<'_, '_>,
        folder: &[u8],
        tree: ObjectId,
    ) -> Result<(), GitError> {
        if !self.folders.insert(folder.to_vec()) {
            return Ok(());
        }
        let entries = match self.entries.remove(&tree) {
            Some(entries) => entries,
            None => {
                let mut entries = trees.entries(&tree)?.unwrap_or_default();
                entries.retain(|(name, entry)| {
                    entry.kind == EntryKind::Tree || name == ATTRIBUTES_FILE
                });
                entries
            }
        };
        if let Some(file) = find_entry(&entries, ATTRIBUTES_FILE)
            && file_kind(file.kind) == Some(FileKind::File)
            && let Some(text) = trees.content(&file.id, MAX_ATTRIBUTES_BYTES)?
        {
            self.rules.add_file(folder, text);
        }
        self.entries.insert(tree, entries);
        Ok(())
    }
}

/// The declarations for the two sides of a diff.
pub struct DiffEncodings {
    pub(crate) old: DeclaredEncodings,
    pub(crate) new: DeclaredEncodings,
}

impl DiffEncodings {
    /// Takes the root trees. Without `old`, the declarations of `new` apply to both sides.
    pub fn new(old: Option<ObjectId>, new: ObjectId) -> Self {
        Self { old: DeclaredEncodings::new(old.unwrap_or(new)), new: DeclaredEncodings::new(new) }
    }
}
