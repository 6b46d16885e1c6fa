//! Chooses the one [version](crate::search::candidates::versions) of each file that a search verifies in full: its *leader*.
//!
//! The leader is the first version that matches, so it depends neither on windows nor on pages. Documents of the main
//! revision are verified first. Once one has matched, its other versions cost only a lookup of their path.

use std::collections::HashMap;

use xxhash_rust::xxh3::xxh3_128;

use super::read_ahead::{fetch_paths, is_mostly_cold, request_ahead};
use super::verifier::{Interrupted, Verified, Verifier, unless_stopped};
use crate::IndexError;
use crate::document::RepositoryId;
use crate::search::candidates::order::Candidate;
use crate::search::running::shared::Running;

/// A repository and the hash of a path.
type FileId = (RepositoryId, u128);

/// The leaders that a search knows. A file has `None` if no version matches, or if a limit was reached.
#[derive(Default)]
pub(super) struct Leaders(HashMap<FileId, Option<Candidate>>);

impl Leaders {
    /// Records matching documents of main revisions.
    pub(super) fn add(&mut self, running: Running, found: &[Verified]) {
        for candidate in found.iter().map(Verified::candidate) {
            // A submodule's repository may also be searched by itself.
            if running.segments[candidate.segment as usize].mount.is_none() {
                self.0.insert(file_id(running, candidate), Some(candidate));
            }
        }
    }

    /// Returns the leaders among candidates that their main revisions lack.
    pub(super) fn select(
        &mut self,
        running: Running,
        mut candidates: Vec<Candidate>,
    ) -> Result<Vec<Candidate>, IndexError> {
        fetch_paths(running.segments, candidates.iter().copied());
        let mut unknown: Vec<Candidate> = Vec::new();
        for candidate in &candidates {
            self.0.entry(file_id(running, *candidate)).or_insert_with(|| {
                unknown.push(*candidate);
                None
            });
        }
        if !unknown.is_empty() && is_mostly_cold(running.segments) {
            request_ahead(running, unknown.iter().copied())?;
        }
        let found: Vec<(Candidate, Result<Option<Candidate>, Interrupted>)> = running.workers.map(
            unknown,
            1,
            || running.verifier(0),
            |verifier, file: Candidate| (file, find_leader(running, verifier, file)),
        );
        for (file, leader) in found {
            self.0.insert(file_id(running, file), unless_stopped(leader)?.flatten());
        }
        candidates.retain(|one| self.0.get(&file_id(running, *one)) == Some(&Some(*one)));
        Ok(candidates)
    }
}

fn file_id(running: Running, Candidate { segment, document }: Candidate) -> FileId {
    let segment = &running.segments[segment as usize];
    (segment.repository_of(document), xxh3_128(segment.view.path(document)))
}

/// Returns the first version that matches. The last one is returned unread, since it will be verified anyway.
fn find_leader(
    running: Running,
    verifier: &mut Verifier,
    file: Candidate,
) -> Result<Option<Candidate>, Interrupted> {
    if !running.budget.go_on() {
        return Err(Interrupted::Budget);
    }
    let mut candidates: Vec<Candidate> = Vec::new();
    for version in running.versions_of(file) {
        if !candidates.contains(&version.candidate) && running.may_match(version.candidate)? {
            candidates.push(version.candidate);
        }
    }
    let last = candidates.pop();
    for candidate in candidates {
        if verifier.first_match(candidate.segment, candidate.document)?.is_some() {
            return Ok(Some(candidate));
        }
    }
    Ok(last)
}
