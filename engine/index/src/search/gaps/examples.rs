//! Names a few of the files that a gap counts.

use super::gap::NAMED_FILES;
use super::item::GapSubject;
use crate::search::candidates::segment::SegmentCandidates;

/// Returns the first files. `documents` returns those of one segment, which the caller must be
/// allowed to see. Only the paths of the named files are read.
pub(crate) fn first_files(
    segments: &[SegmentCandidates],
    documents: impl Fn(&SegmentCandidates) -> Vec<u32>,
) -> Vec<GapSubject> {
    let mut all = Vec::new();
    for (place, segment) in segments.iter().enumerate() {
        let mut documents = documents(segment);
        if documents.is_empty() {
            continue;
        }
        documents.sort_unstable();
        for id in &segment.loaded.segment.meta.repositories {
            let Some(own) = segment.snapshot.infos.get(id) else { continue };
            let (name, folder) = match segment.mount {
                Some(one) => (one.mount.parent.info.name.as_str(), one.mount.folder.as_str()),
                None => (own.name.as_str(), ""),
            };
            let range = segment.view.documents_in(*id);
            let first = documents.partition_point(|document| *document < range.start);
            let inside = documents[first..].iter().take_while(|document| **document < range.end);
            all.extend(inside.take(NAMED_FILES).map(|document| (name, folder, place, *document)));
        }
    }
    all.sort_unstable();
    let named = all.into_iter().take(NAMED_FILES).map(|(name, folder, place, document)| {
        let path = String::from_utf8_lossy(segments[place].view.path(document));
        GapSubject::file(name, format!("{folder}{path}"))
    });
    named.collect()
}
