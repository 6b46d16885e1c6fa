//! Reports the lines that name a package, unless an entry of their repository covers them.

use aeterna_dependencies::{Kind, Mention, kind};

use super::revisions::Revision;
use crate::rounds::complete;
use crate::search::verify::verifier::{Interrupted, Verifier};

/// Number of a revision's manifests and lock files in which entries are looked for. Further ones cover no mention.
const MAX_COVERING_FILES: usize = 64;

impl<'a> Verifier<'a> {
    /// Adds a document to the unread ones if one of its mentions is not covered in one of its revisions.
    pub(super) fn report_mentions(
        &mut self,
        number: usize,
        segment: u32,
        document: u32,
        mentions: &[Mention],
    ) -> Result<(), Interrupted> {
        let candidates = &self.segments[segment as usize];
        for revision in candidates.revisions_with(self.query, document) {
            let mut open = Vec::from_iter(mentions);
            for (segment, document) in self.covering_files(segment, revision)? {
                if open.is_empty() {
                    break;
                }
                self.segments[segment as usize].view.check_pieces(document)?;
                let read = self.read_manifest(number, segment, document)?;
                for found in read.entries.iter().filter(|found| found.is_in(revision.name)) {
                    open.retain(|mention| !mention.is_covered_by(&found.entry));
                }
            }
            if let Some(Mention { line, text, .. }) = open.first() {
                candidates.manifests.lock().add_mention(document, *line, text);
                break;
            }
        }
        Ok(())
    }

    /// Returns the candidates of a revision that have a reader. Lock files come last, as they take longest to read.
    fn covering_files(
        &self,
        segment: u32,
        revision: Revision<'a>,
    ) -> Result<Vec<(u32, u32)>, Interrupted> {
        if !self.pace.go_on() {
            return Err(Interrupted::Budget);
        }
        let mount = self.segments[segment as usize].mount_key();
        let mut files = Vec::new();
        for (number, other) in (0..).zip(self.segments) {
            let is_alike =
                std::ptr::eq(other.snapshot, revision.snapshot) && other.mount_key() == mount;
            if !is_alike {
                continue;
            }
            let live = other.loaded.live.of(revision.repository);
            let Some(live) = live.and_then(|all| all.get(revision.name)) else {
                continue;
            };
            let may = &complete(other.read_lists(self.query))?.may;
            let documents = other.view.documents_in(revision.repository);
            for document in documents.filter(|one| may.contains(*one) && live.contains(*one)) {
                let path = String::from_utf8_lossy(other.view.path(document));
                let is_lock = kind(&path).map(|kind| matches!(kind, Kind::Lock(_)));
                files.extend(is_lock.map(|is_lock| (is_lock, path.len(), number, document)));
            }
        }
        files.sort_unstable();
        Ok(files.into_iter().take(MAX_COVERING_FILES).map(|file| (file.2, file.3)).collect())
    }
}
