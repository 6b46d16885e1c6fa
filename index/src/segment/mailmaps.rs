//! The `.mailmap` files in a segment of code, parsed once.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use super::Segment;
use crate::{IndexError, Mailmap, RepositoryId};

/// A repository, the document of its `.mailmap` in some revision, and the file's entries.
pub(crate) type MailmapFile = (RepositoryId, u32, Arc<Mailmap>);

impl Segment {
    pub(crate) fn mailmaps(&self) -> Result<&[MailmapFile], IndexError> {
        if let Some(known) = self.mailmaps.get() {
            return Ok(known);
        }
        let (view, mut all, mut parsed) = (self.view()?, Vec::new(), HashMap::new());
        for id in &self.meta.repositories {
            for document in view.documents_at(view.documents_in(*id), Mailmap::PATH.as_bytes()) {
                let blob = view.documents.get(document).blob;
                if u64::from(view.blobs.get(blob).length) > Mailmap::MAX_BYTES {
                    continue;
                }
                // Forks share the content.
                if let Entry::Vacant(entry) = parsed.entry(blob) {
                    let mut text = Vec::new();
                    view.read_blob(blob, &mut text)?;
                    entry.insert(Arc::new(Mailmap::parse(&text)));
                }
                all.push((*id, document, Arc::clone(&parsed[&blob])));
            }
        }
        Ok(self.mailmaps.get_or_init(|| all))
    }
}
