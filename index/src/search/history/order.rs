//! Lists the candidates of all segments from the newest to the oldest, only as far as needed.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::search::candidates::order::Candidate;
use crate::search::candidates::segment::SegmentCandidates;
use crate::sort::SharedSort;

/// Minimum number of candidates that are listed at a time.
const STEP: usize = 256;
/// With fewer than one candidate per `SPARSE` commits, sorting the candidates is faster than visiting all commits.
const SPARSE: usize = 8;

#[derive(Default)]
pub(crate) struct NewestFirst {
    /// The candidates so far, in the order of results.
    pub(crate) listed: Vec<Candidate>,
    /// For each segment with few candidates, the indexes of their commits, newest first.
    sparse: Vec<Option<Vec<u32>>>,
    /// The next commit of each segment: its time, the segment, and its place in the segment's order.
    next: BinaryHeap<(u32, u32, usize)>,
}

impl NewestFirst {
    /// The lists of all segments must have been read.
    pub(crate) fn new(segments: &[SegmentCandidates]) -> Self {
        let sparse = |segment: &SegmentCandidates| {
            let Some(read) = segment.read() else { return Some(Vec::new()) };
            let commits = segment.view.commits();
            (read.may.count() as usize * SPARSE < commits.rows.len()).then(|| {
                let mut rows: Vec<u32> =
                    read.may.iter().map(|one| commits.row_of(one) as u32).collect();
                rows.dedup();
                rows.sort_by_key(|row| Reverse(commits.rows[*row as usize].seconds));
                rows
            })
        };
        let mut order = Self { sparse: segments.iter().map(sparse).collect(), ..Self::default() };
        (0..segments.len() as u32).for_each(|segment| order.queue(segments, segment, 0));
        order
    }

    fn rows<'a>(&'a self, segments: &'a [SegmentCandidates], segment: u32) -> &'a [u32] {
        let all = &segments[segment as usize].view.commits().newest_first;
        self.sparse[segment as usize].as_ref().unwrap_or(all)
    }

    /// Queues the segment's next commit with candidates, starting at index `from`.
    fn queue(&mut self, segments: &[SegmentCandidates], segment: u32, from: usize) {
        let candidates = &segments[segment as usize];
        let Some(read) = candidates.read() else { return };
        let commits = &candidates.view.commits().rows;
        let rows = self.rows(segments, segment).iter().enumerate().skip(from);
        let next = rows
            .map(|(place, row)| (place, &commits[*row as usize]))
            .find(|(_, commit)| read.may.any_in(commit.documents.start, commit.documents.end));
        self.next.extend(next.map(|(place, commit)| (commit.seconds, segment, place)));
    }

    /// Lists further candidates. Commits with the same timestamp are always listed together. Returns whether any
    /// candidates were left.
    pub(crate) fn list_more(&mut self, segments: &[SegmentCandidates]) -> bool {
        let mut found = Vec::new();
        let mut last = None;
        while let Some(&(seconds, segment, place)) = self.next.peek()
            && (found.len() < STEP.max(self.listed.len()) || last == Some(seconds))
        {
            self.next.pop();
            last = Some(seconds);
            let candidates = &segments[segment as usize];
            let row = self.rows(segments, segment)[place];
            let commit = &candidates.view.commits().rows[row as usize];
            let (documents, depth) = (commit.documents.clone(), commit.depth(&candidates.view));
            let repository = candidates.view.documents.get(documents.start).repository;
            let id = candidates.loaded.segment.meta.repositories[repository as usize];
            let name = candidates.snapshot.infos.get(&id).map(|info| &info.name);
            let is_candidate =
                |one: &u32| candidates.read().is_some_and(|read| read.may.contains(*one));
            found.extend(documents.filter(is_candidate).map(|document| {
                let key =
                    (Reverse(seconds), name, id, Reverse(depth), candidates.view.path(document));
                (key, Candidate { segment, document })
            }));
            self.queue(segments, segment, place + 1);
        }
        found.order_by_key(|(key, _)| *key);
        self.listed.extend(found.iter().map(|(_, candidate)| *candidate));
        !found.is_empty()
    }
}
