//! Maps each unit to the documents with text in it.

use super::View;

/// The documents of each unit in one array. A search for a common word needs the documents of most units, and following
/// units to pieces, blobs and documents would cause a cache miss at every step.
pub(crate) struct UnitDocuments {
    /// Start of each unit's documents in `documents`, and the end of the last.
    starts: Vec<u32>,
    documents: Vec<u32>,
}

impl UnitDocuments {
    pub(super) fn new(view: &View) -> Self {
        let mut starts = Vec::with_capacity(view.units.len() as usize + 1);
        let mut documents = Vec::with_capacity(view.pieces.len() as usize);
        for unit in 0..view.units.len() {
            starts.push(documents.len() as u32);
            for piece in view.pieces_of(unit) {
                documents.extend(view.documents_of(view.pieces.get(piece).blob));
            }
        }
        starts.push(documents.len() as u32);
        documents.shrink_to_fit();
        Self { starts, documents }
    }

    pub(crate) fn of(&self, unit: u32) -> &[u32] {
        let unit = unit as usize;
        &self.documents[self.starts[unit] as usize..self.starts[unit + 1] as usize]
    }
}
