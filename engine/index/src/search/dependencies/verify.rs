//! Finds the entries of a candidate.

use std::collections::BTreeMap;
use std::sync::Arc;

use aeterna_dependencies::{Entry, Kind, Version, kind};

use super::Found;
use crate::search::verify::scan::Scan;
use crate::search::verify::verifier::{AtomMatches, Interrupted, Verifier};

/// Number of files of one segment whose matches are kept for their results, and of the matches in such a file.
const MAX_KEPT_FILES: usize = 1_024;
const MAX_KEPT_ENTRIES: usize = 256;

/// The matches of a file in the order of their positions, each once.
#[derive(Default)]
struct Distinct(BTreeMap<(usize, String, Version), Found>);

impl Distinct {
    fn add<'n>(&mut self, entry: Entry, revisions: impl Iterator<Item = &'n str>) {
        let key = (entry.range.start, entry.package.clone(), entry.version.clone());
        let found = self.0.entry(key).or_insert(Found { entry, revisions: Vec::new() });
        found.revisions.extend(revisions.map(str::to_owned));
    }
}

impl Verifier<'_> {
    /// Returns the places of the entries that match the package of an atom.
    pub(crate) fn package_matches(
        &mut self,
        number: usize,
        segment: u32,
        document: u32,
    ) -> Result<AtomMatches, Interrupted> {
        let (all, mut matches) = (self.entries(number, segment, document)?, AtomMatches::default());
        if all.is_empty() {
            return Ok(matches);
        }
        let view = &self.segments[segment as usize].view;
        self.load_whole(segment, view.documents.get(document).blob)?;
        let ranges = all.iter().map(|found| (found.entry.range.start, found.entry.range.end));
        let mut ranges = Vec::from_iter(ranges);
        ranges.dedup_by(|next, before| next.0 < before.1);
        let scan = Scan { atom: &self.query.atoms[number], number, offset: 0, line: 0, last: true };
        scan.record(&self.whole, ranges, &mut matches, usize::MAX, &self.pace)?;
        Ok(matches)
    }

    /// Returns the entries that the result for a document shows.
    pub(super) fn shown_entries(
        &mut self,
        segment: u32,
        document: u32,
    ) -> Result<Vec<Found>, Interrupted> {
        let mut all = Distinct::default();
        for (number, _) in self.query.atoms.iter().enumerate().filter(|(_, atom)| atom.positive) {
            for found in self.entries(number, segment, document)?.iter() {
                all.add(found.entry.clone(), found.revisions.iter().map(String::as_str));
            }
        }
        Ok(all.0.into_values().collect())
    }

    /// Returns the numbers of the pull requests in which a document has matching entries.
    pub(crate) fn pull_requests_with_entries(
        &mut self,
        segment: u32,
        document: u32,
    ) -> Result<Vec<u64>, Interrupted> {
        let all = self.shown_entries(segment, document)?;
        let mut revisions = self.segments[segment as usize].revisions_with(self.query, document);
        revisions.retain(|revision| all.iter().any(|found| found.is_in(revision.name)));
        Ok(revisions.iter().filter_map(|one| Some(one.pull_request()?.number)).collect())
    }

    fn entries(
        &mut self,
        number: usize,
        segment: u32,
        document: u32,
    ) -> Result<Arc<[Found]>, Interrupted> {
        let manifests = &self.segments[segment as usize].manifests;
        if let Some(known) = manifests.lock().found.get(&(document, number)) {
            return Ok(Arc::clone(known));
        }
        let all = Arc::from_iter(self.read_entries(number, segment, document)?.0.into_values());
        let kept = &mut manifests.lock().found;
        if (1..=MAX_KEPT_ENTRIES).contains(&all.len()) && kept.len() < MAX_KEPT_FILES {
            kept.insert((document, number), Arc::clone(&all));
        }
        Ok(all)
    }

    fn read_entries(
        &mut self,
        number: usize,
        segment: u32,
        document: u32,
    ) -> Result<Distinct, Interrupted> {
        let (query, candidates) = (self.query, &self.segments[segment as usize]);
        let (view, mut all) = (&candidates.view, Distinct::default());
        let Some(package) = query.atoms[number].package() else { return Ok(all) };
        let path = String::from_utf8_lossy(view.path(document));
        let Some(kind) = kind(&path) else { return Ok(all) };
        let blob = view.documents.get(document).blob;
        // This reads only the units that may have the name.
        if self.content(number, segment, blob)?.count == 0 {
            return Ok(all);
        }
        self.load_whole(segment, blob)?;
        let revisions = candidates.revisions_with(query, document);
        // Only the versions of a manifest depend on other files.
        let at_once = if matches!(kind, Kind::Manifest(_)) { 1 } else { usize::MAX };
        for alike in revisions.chunks(at_once) {
            if !self.pace.go_on() {
                return Err(Interrupted::Budget);
            }
            match self.readers.find(&package.question, alike[0], &path, &self.whole, &self.pace)? {
                Ok(entries) => {
                    for entry in entries.into_iter().filter(|entry| package.accepts(entry)) {
                        all.add(entry, alike.iter().map(|revision| revision.name));
                    }
                }
                Err(why) => candidates.manifests.lock().add_unread(document, why.to_string()),
            }
        }
        Ok(all)
    }
}
