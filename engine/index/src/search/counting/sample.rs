//! Draws a sample of the matching documents, from which their numbers are estimated.
//!
//! Each document has a random *priority*, which is a hash of its repository's name, its path and its content. Candidates
//! are verified by ascending priority until the sample has no room for the next match. That match's priority is the
//! *limit*: the share of all priorities below it is the share of the matches that the sample has. This is bottom-k
//! sampling, so the sample follows from the matches alone, and not from false candidates, segments or batches.
//!
//! Each language has a small sample of its own, and so has each repository if there are few. Rare ones would otherwise be
//! missing. A document is kept if any of these *groups* keeps it, and counts by their highest limit.

use std::collections::HashMap;

use aeterna_query::HistoryKind;
use aeterna_query::tree::Matcher;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{CountMethod, Depth, SMALL_BYTES, Verify, searched_bytes};
use crate::IndexError;
use crate::search::candidates::order::Candidate;
use crate::search::compile::query::Atom;
use crate::search::running::shared::Running;
use crate::search::verify::verifier::Verified;
use crate::segment::block::UNIT_BYTES;

/// Room of the sample, in bytes. It holds 512 large documents or 2,048 small ones, so the usual error of the total is at
/// most 4.5 %.
const ROOM: u64 = 8 << 20;
/// Bounds of the room that one document takes. A first match is usually found in one unit.
const MIN_COST: u64 = 4 << 10;
const MAX_COST: u64 = 16 << 10;
/// Room that a candidate takes in an exact count of commits. Many messages share a unit, which an exact count reads once,
/// and a sample once for each batch.
const MESSAGE_COST: u64 = 256;
/// Lower bound of the room of a search that shares its query with others, or that cannot limit its work otherwise.
const MIN_ROOM: u64 = ROOM / 4;
/// Number of documents for which every sample has room.
pub(crate) const FEW_DOCUMENTS: usize = (MIN_ROOM / MAX_COST) as usize;
/// Room of each language and repository.
const GROUP_ROOM: u64 = 8 * MAX_COST;
/// Repositories have samples of their own if the filters leave at most this many.
const MAX_REPOSITORIES: usize = 32;
/// An unrestricted estimate ends its sample of all documents after it has read this many bytes, if it has
/// [`MIN_DOCUMENTS`]. It then reads up to half as much again for the groups that have at most [`RARE_MATCHES`].
const MAX_READ_BYTES: u64 = 10 << 20;
const MIN_DOCUMENTS: usize = 50;
const RARE_MATCHES: usize = 3;
/// Number of candidates that are verified first, and bounds of each later batch.
const FIRST_BATCH: usize = 128;
const MIN_BATCH: usize = 64;
const MAX_GROWTH: usize = 4;
/// Size of the batches for rare groups. They are small, because each group soon has enough matches.
const RARE_BATCH: usize = 32;
/// Upper bound of [`versions_per_file`], which is too high if most files are missing from their main revisions.
const MAX_VERSIONS_PER_FILE: usize = 16;

/// All priorities are below this number, which is the limit of a group that still has room.
const OPEN: u64 = 1 << 48;
/// Index of the group of all documents.
const ALL: usize = 0;
/// Index of a group that keeps nothing.
const NO_GROUP: u32 = 1;

pub(super) struct Sample {
    pub(super) found: Vec<Verified>,
    /// The number of documents that each of `found` stands for.
    pub(super) weights: Vec<u64>,
    /// Whether other documents may match too.
    pub(super) is_partial: bool,
}

#[derive(Clone, Copy)]
struct Entry {
    priority: u64,
    candidate: Candidate,
    /// Indexes of the groups of its language and its repository.
    groups: [u32; 2],
}

struct Group {
    room: u64,
    limit: u64,
    /// Number of its matches so far, and the most that it keeps.
    matches: usize,
    max_matches: usize,
}

impl Group {
    fn new(room: u64, limit: u64) -> Self {
        Self { room, limit, matches: 0, max_matches: usize::MAX }
    }
}

struct Groups(Vec<Group>);

impl Groups {
    fn new(room: u64) -> Self {
        Self(vec![Group::new(room, OPEN), Group::new(0, 0)])
    }

    fn add_group(&mut self) -> u32 {
        self.0.push(Group::new(GROUP_ROOM, OPEN));
        self.0.len() as u32 - 1
    }

    fn limit(&self, entry: &Entry) -> u64 {
        let [language, repository] = entry.groups.map(|group| self.0[group as usize].limit);
        self.0[ALL].limit.max(language).max(repository)
    }

    fn keeps(&self, entry: &Entry) -> bool {
        entry.priority < self.limit(entry)
    }

    /// Matches must be added by ascending priority.
    fn add_match(&mut self, entry: &Entry, cost: u64) {
        for group in [ALL, entry.groups[0] as usize, entry.groups[1] as usize] {
            let group = &mut self.0[group];
            group.matches += 1;
            match group.room.checked_sub(cost) {
                Some(room) if group.matches <= group.max_matches => group.room = room,
                _ => group.limit = group.limit.min(entry.priority),
            }
        }
    }

    /// Ends each group before a priority, or as soon after it as the group exceeds [`RARE_MATCHES`].
    fn close_common(&mut self, priority: u64) {
        for group in &mut self.0 {
            group.max_matches = RARE_MATCHES;
            if group.matches > RARE_MATCHES {
                group.limit = group.limit.min(priority);
            }
        }
    }

    /// Ends all groups before a priority.
    fn close(&mut self, priority: u64) {
        self.0.iter_mut().for_each(|group| group.limit = group.limit.min(priority));
    }

    /// Returns the weights of kept entries. Each rounding error is carried over to the next weight, so that sums of weights
    /// have no bias.
    fn weights<'e>(&self, kept: impl Iterator<Item = &'e Entry>) -> Vec<u64> {
        let mut error = 0.0;
        let weight = |entry: &Entry| {
            let exact = OPEN as f64 / self.limit(entry) as f64 + error;
            let whole = exact.round().max(1.0);
            error = exact - whole;
            whole as u64
        };
        kept.map(weight).collect()
    }
}

/// Returns whether an exact count takes less work than a sample whose documents are read again for their matches. This
/// depends on false candidates, so it must not decide a restricted estimate.
pub(super) fn is_needless(running: Running, candidates: &[Candidate]) -> bool {
    let query = running.query;
    let reads_further = |atom: &Atom| atom.is_narrowed() || atom.plan.crosses_lines;
    let versions = versions_per_file(running, candidates);
    let cost = match query.history {
        None => MIN_COST,
        Some(HistoryKind::Commit) => MESSAGE_COST,
        Some(HistoryKind::Diff) => return false,
    };
    !query.atoms.iter().any(reads_further)
        && candidates.len() as u64 / versions * cost <= room(running, CountMethod::Estimate)
        && searched_units(running) / versions * UNIT_BYTES as u64 <= SMALL_BYTES
}

/// Returns the number of units that an exact count reads, or more if several atoms share units.
fn searched_units(running: Running) -> u64 {
    let Running { query, segments, .. } = running;
    let units = |atom| segments.iter().map(move |segment| u64::from(segment.unit_count(atom)));
    (0..query.atoms.len()).flat_map(units).sum()
}

/// Returns whether a random choice of this many candidates reads most units of the search. Each further batch would read
/// the same units again, as many messages share one.
fn reads_most_units(running: Running, candidates: u64) -> bool {
    running.query.history == Some(HistoryKind::Commit)
        && (1..=candidates).contains(&searched_units(running))
}

/// Estimates how many candidates there are for each that is read. It is 1 unless versions are folded.
fn versions_per_file(running: Running, candidates: &[Candidate]) -> u64 {
    if !running.has_versions() {
        return 1;
    }
    let on_main = candidates.iter().filter(|candidate| !running.is_off_main(**candidate)).count();
    (candidates.len() / on_main.max(1)).clamp(1, MAX_VERSIONS_PER_FILE) as u64
}

/// Returns `None` if matches are so rare that an exact count takes less work. That never decides a restricted estimate.
pub(super) fn draw(
    running: Running,
    method: CountMethod,
    candidates: &[Candidate],
    verify: &mut Verify<'_>,
) -> Result<Option<Sample>, IndexError> {
    let room = room(running, method);
    if candidates.len() as u64 * MAX_COST <= room {
        let found = verify(candidates, Depth::FirstMatch)?;
        return Ok(Some(Sample { weights: vec![1; found.len()], found, is_partial: false }));
    }
    let mut groups = Groups::new(room);
    let mut rest = entries(running, candidates, &mut groups)?;
    let max_read = match method {
        CountMethod::Estimate => MAX_READ_BYTES / (ROOM / room),
        _ => u64::MAX,
    };
    let mut matches = Vec::new();
    let mut size = FIRST_BATCH;
    while !rest.is_empty() && running.budget.go_on() {
        let batch = take_lowest(&mut rest, size);
        let found_before = matches.len();
        let read_before = running.budget.bytes();
        let mut spent = 0;
        for (entry, verified) in matching(&batch, verify)? {
            let cost = cost_of(running, &entry);
            groups.add_match(&entry, cost);
            spent += cost;
            matches.push((entry, verified));
        }
        if groups.0[ALL].limit < OPEN {
            rest.retain(|entry| groups.keeps(entry));
        }
        let read = running.budget.bytes();
        if read >= max_read && matches.len() >= MIN_DOCUMENTS {
            let until = read.saturating_add(max_read / 2);
            matches.extend(draw_rare(running, rest, &mut groups, until, verify)?);
            break;
        }
        // The next batch is expected to be like this one.
        let scaled = |wanted: u64, got: u64| wanted.saturating_mul(size as u64) / got.max(1);
        let filling = scaled(groups.0[ALL].room + GROUP_ROOM, spent);
        let affordable = scaled(max_read.saturating_sub(read), read - read_before);
        let lacking = MIN_DOCUMENTS.saturating_sub(matches.len());
        let needed = scaled(lacking as u64, (matches.len() - found_before) as u64);
        let left = rest.len() as u64;
        if method == CountMethod::Estimate && reads_most_units(running, needed.min(left)) {
            return Ok(None);
        }
        let next = filling.min(affordable.max(needed));
        let most = if reads_most_units(running, next.min(left)) {
            usize::MAX
        } else {
            size.saturating_mul(MAX_GROWTH)
        };
        size = usize::try_from(next).unwrap_or(usize::MAX).clamp(MIN_BATCH, most);
    }
    matches.retain(|(entry, _)| groups.keeps(entry));
    Ok(Some(Sample {
        weights: groups.weights(matches.iter().map(|(entry, _)| entry)),
        found: matches.into_iter().map(|(_, verified)| verified).collect(),
        is_partial: groups.0[ALL].limit < OPEN,
    }))
}

/// Continues only the samples of rare groups, until the search has read `max_read` bytes. Returns their matches.
fn draw_rare(
    running: Running,
    mut rest: Vec<Entry>,
    groups: &mut Groups,
    max_read: u64,
    verify: &mut Verify<'_>,
) -> Result<Vec<(Entry, Verified)>, IndexError> {
    groups.close_common(lowest_priority(&rest));
    let mut matches = Vec::new();
    loop {
        rest.retain(|entry| groups.keeps(entry));
        if rest.is_empty() || running.budget.bytes() >= max_read || !running.budget.go_on() {
            groups.close(lowest_priority(&rest));
            return Ok(matches);
        }
        for (entry, verified) in matching(&take_lowest(&mut rest, RARE_BATCH), verify)? {
            groups.add_match(&entry, cost_of(running, &entry));
            matches.push((entry, verified));
        }
    }
}

fn lowest_priority(entries: &[Entry]) -> u64 {
    entries.iter().map(|entry| entry.priority).min().unwrap_or(OPEN)
}

fn cost_of(running: Running, entry: &Entry) -> u64 {
    searched_bytes(running, entry.candidate).clamp(MIN_COST, MAX_COST)
}

fn room(running: Running, method: CountMethod) -> u64 {
    // Such patterns can have many false candidates for each match.
    let is_imprecise = |atom: &Atom| {
        atom.in_content && (atom.is_narrowed() || matches!(atom.pattern.matcher, Matcher::Regex(_)))
    };
    if method == CountMethod::RestrictedEstimate && running.query.atoms.iter().any(is_imprecise) {
        MIN_ROOM
    } else {
        (ROOM / u64::from(running.request.share.max(1))).max(MIN_ROOM)
    }
}

/// Removes the `count` entries with the lowest priorities, and returns them in ascending order.
fn take_lowest(rest: &mut Vec<Entry>, count: usize) -> Vec<Entry> {
    let others = rest.len().saturating_sub(count);
    if others > 0 {
        rest.select_nth_unstable_by(others, |a, b| b.priority.cmp(&a.priority));
    }
    let mut lowest = rest.split_off(others);
    lowest.sort_unstable_by_key(|entry| entry.priority);
    lowest
}

/// Returns the entries that match, in their order.
fn matching(
    batch: &[Entry],
    verify: &mut Verify<'_>,
) -> Result<Vec<(Entry, Verified)>, IndexError> {
    let candidates: Vec<Candidate> = batch.iter().map(|entry| entry.candidate).collect();
    let found = verify(&candidates, Depth::FirstMatch)?.into_iter();
    let mut found: HashMap<_, _> = found.map(|one| ((one.segment, one.document), one)).collect();
    let matched = batch.iter().filter_map(|entry| {
        Some((*entry, found.remove(&(entry.candidate.segment, entry.candidate.document))?))
    });
    Ok(matched.collect())
}

/// Gives the candidates their priorities, and creates their groups.
fn entries(
    running: Running,
    candidates: &[Candidate],
    groups: &mut Groups,
) -> Result<Vec<Entry>, IndexError> {
    let of_repositories = repository_groups(running, groups);
    let mut of_languages: HashMap<&str, u32> = HashMap::new();
    let mut entries = Vec::with_capacity(candidates.len());
    for same_segment in candidates.chunk_by(|a, b| a.segment == b.segment) {
        if !running.pace().go_on() {
            break;
        }
        let found = &running.segments[same_segment[0].segment as usize];
        let segment = &found.loaded.segment;
        let keys = found.view.document_hashes(same_segment.iter().map(|one| one.document))?;
        let languages = segment.languages.iter().map(|language| match language {
            Some(one) => *of_languages.entry(one.name()).or_insert_with(|| groups.add_group()),
            None => NO_GROUP,
        });
        let languages: Vec<u32> = languages.collect();
        // The documents of a repository are adjacent.
        let mut place = None;
        let mut seed = 0;
        let mut repository = NO_GROUP;
        for (candidate, key) in same_segment.iter().zip(keys) {
            let document = found.view.documents.get(candidate.document);
            if place.replace(document.repository) != Some(document.repository) {
                let name = running.name(segment.meta.repositories[document.repository as usize]);
                seed = xxh3_64(name.as_bytes());
                repository = of_repositories.get(name).copied().unwrap_or(NO_GROUP);
            }
            let language = languages.get(usize::from(document.language)).copied();
            entries.push(Entry {
                priority: xxh3_64_with_seed(&key.to_le_bytes(), seed) % OPEN,
                candidate: *candidate,
                groups: [language.unwrap_or(NO_GROUP), repository],
            });
        }
    }
    Ok(entries)
}

/// Creates a group for each visible repository that the filters leave, unless there are too many.
fn repository_groups<'a>(running: Running<'a>, groups: &mut Groups) -> HashMap<&'a str, u32> {
    // Without filters, the search may have ruled out segments by their text, on which no estimate may depend.
    if running.query.filters.is_empty() {
        let all = running.snapshots.iter().flat_map(|one| one.infos.keys());
        let visible = all.filter(|id| running.request.visible.contains(id));
        return groups_by_name(visible.map(|id| running.name(*id)), groups);
    }
    let left = running.segments.iter().flat_map(|segment| {
        segment.loaded.segment.meta.repositories.iter().filter(|id| {
            let documents = segment.view.documents_in(**id);
            segment.left.any_in(documents.start, documents.end)
        })
    });
    groups_by_name(left.map(|id| running.name(*id)), groups)
}

fn groups_by_name<'a>(
    names: impl Iterator<Item = &'a str>,
    groups: &mut Groups,
) -> HashMap<&'a str, u32> {
    let mut by_name = HashMap::new();
    for name in names {
        by_name.entry(name).or_insert_with(|| groups.add_group());
        if by_name.len() > MAX_REPOSITORIES {
            return HashMap::new();
        }
    }
    by_name
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the estimated sizes of groups with these numbers of matches. If the sample `is_cut`, only rare groups
    /// continue after the first batch.
    fn estimated(sizes: &[u32], seed: u64, is_cut: bool) -> Vec<u64> {
        let mut groups = Groups::new(ROOM);
        let mut entries = Vec::new();
        for (segment, size) in (0..).zip(sizes) {
            let own = [groups.add_group(), NO_GROUP];
            entries.extend((0..*size).map(|document: u32| {
                let key = [segment, document].map(u32::to_le_bytes);
                let priority = xxh3_64_with_seed(key.as_flattened(), seed) % OPEN;
                Entry { priority, candidate: Candidate { segment, document }, groups: own }
            }));
        }
        let mut kept = Vec::new();
        while !entries.is_empty() {
            let batch = take_lowest(&mut entries, 300);
            batch.iter().for_each(|entry| groups.add_match(entry, MAX_COST));
            kept.extend(batch);
            if is_cut && kept.len() == 300 {
                groups.close_common(lowest_priority(&entries));
            }
            entries.retain(|entry| groups.keeps(entry));
        }
        kept.retain(|entry| groups.keeps(entry));
        assert!(kept.len() <= 512 + 8 * sizes.len());
        let mut sums = vec![0; sizes.len()];
        for (entry, weight) in kept.iter().zip(groups.weights(kept.iter())) {
            sums[entry.candidate.segment as usize] += weight;
        }
        sums
    }

    #[test]
    fn estimates_have_no_bias_and_small_groups_are_exact() {
        assert_eq!(estimated(&[500, 12], 0, false), [500, 12]);
        let sizes = [4_000, 1_000, 100, 3];
        let mut sums = [0; 4];
        for seed in 0..50 {
            let estimates = estimated(&sizes, seed, false);
            assert!(estimates[0].abs_diff(4_000) < 1_000 && estimates[2] > 0, "{estimates:?}");
            assert_eq!(estimates[3], 3);
            sums.iter_mut().zip(estimates).for_each(|(sum, estimate)| *sum += estimate);
        }
        for (sum, (size, error)) in sums.into_iter().zip([(4_000, 140), (1_000, 70), (100, 25)]) {
            assert!((sum / 50).abs_diff(size) < error, "{sums:?}");
        }
    }

    #[test]
    fn a_sample_that_is_cut_has_every_rare_group() {
        let mut sum = 0;
        for seed in 0..100 {
            let estimates = estimated(&[5_000, 30, 3, 1], seed, true);
            assert!(estimates[1] > 0 && estimates[2..] == [3, 1], "{estimates:?}");
            sum += estimates[1];
        }
        assert!((sum / 100).abs_diff(30) < 9, "{sum}");
    }
}
