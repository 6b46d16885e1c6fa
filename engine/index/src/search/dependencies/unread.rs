//! Names the files that may have a package, but whose version of it could not be read.

use std::collections::BTreeSet;

use super::Manifests;
use crate::bits::Bits;
use crate::document::OmitReason;
use crate::rounds::complete;
use crate::search::candidates::finder::Finder;
use crate::search::compile::query::Atom;
use crate::search::gaps::cause::GapCause;
use crate::search::gaps::gap::Gap;
use crate::search::gaps::item::GapSubject;
use crate::search::running::shared::Running;

/// Further files of one segment are not counted.
const MAX_COUNTED: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct UnreadFile {
    document: u32,
    remark: String,
    line: Option<u32>,
}

impl Manifests {
    pub(super) fn add_unread(&mut self, document: u32, remark: String) {
        self.insert_unread(UnreadFile { document, remark, line: None });
    }

    pub(super) fn add_mention(&mut self, document: u32, line: u32, text: &str) {
        let remark = format!("line {line}: `{text}`");
        self.insert_unread(UnreadFile { document, remark, line: Some(line) });
    }

    fn insert_unread(&mut self, file: UnreadFile) {
        self.unread.insert(file);
        if self.unread.len() > MAX_COUNTED {
            self.unread.pop_last();
        }
    }

    /// Adds files whose text the index lacks. The target of a link is searched under its own path.
    pub(crate) fn add_omitted(&mut self, finder: &Finder, reason: OmitReason, documents: &Bits) {
        if matches!(reason, OmitReason::Symlink | OmitReason::Submodule) {
            return;
        }
        let documents = complete(finder.manifests_among(documents));
        let may_have_package = |document: &u32| {
            let path = String::from_utf8_lossy(finder.view.path(*document));
            let mut packages = finder.query.atoms.iter().filter_map(Atom::package);
            packages.any(|package| package.question.may_be_in(&path))
        };
        for document in documents.iter().filter(may_have_package).take(MAX_COUNTED) {
            self.add_unread(document, reason.explain().to_owned());
        }
    }

    pub(crate) fn has_unread(&self) -> bool {
        !self.unread.is_empty()
    }
}

pub(crate) fn reason(running: Running) -> Option<Gap> {
    let mut gap = GapCause::ManifestsUnreadable.gap();
    let mut names = BTreeSet::new();
    for segment in running.segments {
        let unread = segment.manifests.lock().unread.clone();
        gap.may_have_more |= unread.len() >= MAX_COUNTED;
        for UnreadFile { document, remark, line } in unread {
            let repository = running.name(segment.repository_of(document));
            let path = String::from_utf8_lossy(segment.view.path(document));
            let file = GapSubject::file(repository, path);
            names.insert(GapSubject { line, remark: Some(remark), ..file });
        }
    }
    (!names.is_empty()).then(|| gap.with_subjects(names))
}
