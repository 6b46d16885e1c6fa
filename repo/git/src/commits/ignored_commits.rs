//! The commits in `.git-blame-ignore-revs`, and the lines that the lines of such a commit came from.

use std::cell::OnceCell;
use std::cmp::Reverse;
use std::collections::HashSet;

use gix::diff::blob::Hunk;
use gix::hash::ObjectId;

use crate::GitError;
use crate::trees::renames::common;
use crate::trees::tree::Trees;

const PATH: &str = ".git-blame-ignore-revs";
const MAX_BYTES: u64 = 1 << 20;
/// Distance from a line's proportional place in its hunk within which it is looked for, as in git.
const MAX_DISTANCE: u32 = 10;
/// Number of pairs of bytes that a line outside of the hunk must share, as in git.
const MIN_MOVED_PAIRS: usize = 10;

/// Returns the commits that the file lists in any of these commits. Lines that are no full commit id are skipped.
pub fn ignored_commits(
    trees: &mut Trees<'_, '_>,
    commits: &[ObjectId],
) -> Result<HashSet<ObjectId>, GitError> {
    let mut ignored = HashSet::new();
    for commit in commits {
        let Some((_, text)) = trees.file(commit, PATH, MAX_BYTES)? else { continue };
        let text = aeterna_files::text::decode_leniently(text).unwrap_or_default();
        let ids = text.lines().filter_map(|line| line.split('#').next());
        ignored.extend(ids.filter_map(|id| ObjectId::from_hex(id.trim().as_bytes()).ok()));
    }
    Ok(ignored)
}

type Pair = [u8; 2];

/// The lines of a text, for comparisons of their similarity.
pub(crate) struct Lines<'t>(Vec<(&'t [u8], OnceCell<Vec<Pair>>)>);

impl<'t> Lines<'t> {
    pub(crate) fn new(text: &'t [u8]) -> Self {
        Self(
            text.split_inclusive(|byte| *byte == b'\n')
                .map(|line| (line, OnceCell::new()))
                .collect(),
        )
    }

    /// Returns the sorted pairs of adjacent bytes, ignoring case and the amount of white space.
    fn pairs(&self, line: u32) -> &[Pair] {
        let Some((line, pairs)) = self.0.get(line as usize) else { return &[] };
        pairs.get_or_init(|| {
            let fold =
                |byte: &u8| if byte.is_ascii_whitespace() { 0 } else { byte.to_ascii_lowercase() };
            let bytes: Vec<u8> = [0].iter().chain(*line).chain(&[0]).map(fold).collect();
            let pairs = bytes.windows(2).map(|pair| [pair[0], pair[1]]);
            let mut pairs: Vec<Pair> = pairs.filter(|pair| *pair != [0, 0]).collect();
            pairs.sort_unstable();
            pairs
        })
    }

    /// Returns the line of `before` that a changed line resembles most: in its hunk, or else anywhere.
    pub(crate) fn source_of(&self, line: u32, hunk: &Hunk, before: &Lines<'_>) -> Option<u32> {
        let (old, new) = (&hunk.before, &hunk.after);
        let offset =
            (u64::from(line - new.start) * 2 + 1) * old.len() as u64 / (new.len() as u64 * 2);
        let place = old.start + offset as u32;
        let best = |candidates: std::ops::Range<u32>, least: usize| {
            let scored =
                candidates.map(|one| (common(self.pairs(line), before.pairs(one), |_| 1), one));
            let scored = scored.filter(|(score, _)| *score >= least);
            scored
                .max_by_key(|(score, one)| (*score, Reverse(one.abs_diff(place))))
                .map(|(_, one)| one)
        };
        let near = old.start.max(place.saturating_sub(MAX_DISTANCE))
            ..old.end.min(place + MAX_DISTANCE + 1);
        best(near, 1).or_else(|| best(0..before.0.len() as u32, MIN_MOVED_PAIRS))
    }
}
