//! Builds the results of `type:diff` and `type:commit`.

use serde::{Deserialize, Serialize};

use crate::commit::{FileStatus, People, Run, commit_subject, file_path};
use crate::search::results::finding::Finding;
use crate::search::running::shared::Running;
use crate::search::verify::verifier::{Hit, Interrupted, Verified, Verifier};

/// Hunks of up to this many lines are returned whole.
const SHORT_HUNK: usize = 12;
/// Number of lines that are returned for a change without matching lines.
const FIRST_LINES: usize = 12;
/// Bytes of a commit message that a result has.
const MESSAGE_BYTES: u32 = 16 << 10;

/// The commit details and changed lines that belong to a [`Finding`] of `type:diff` or `type:commit`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundChange {
    /// Name and address, such as `Ada Lovelace <ada@example.org>`.
    pub author: String,
    /// Author time, in seconds since 1970.
    pub authored: i64,
    /// Name and address, in the same form as `author`.
    pub committer: String,
    /// Committer time, in seconds since 1970.
    pub committed: i64,
    /// The first paragraph of the message, as one line.
    pub subject: String,
    /// The first 16 KiB of the message, if it has more than the subject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Kind of change; `None` if the result is a commit.
    pub status: Option<FileStatus>,
    /// The former path of a renamed file.
    pub old_path: Option<String>,
    /// The hunks with matches, or the first ones if there are no matches.
    pub hunks: Vec<FoundHunk>,
}

/// Adjacent changed lines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundHunk {
    /// All removed lines, counted from 0 in the parent.
    pub old: std::ops::Range<u32>,
    /// All added lines, counted from 0 in the commit.
    pub new: std::ops::Range<u32>,
    /// All lines of a short hunk, or else the matching lines with their context.
    pub lines: Vec<FoundLine>,
}

/// A line that a commit added or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundLine {
    /// `true` for an added line, `false` for a removed one.
    pub is_added: bool,
    /// Line number from 1: in the commit for an added line, and in the parent for a removed one.
    pub line: u32,
    /// The line without its line feed.
    pub text: String,
    /// Matched bytes of `text`.
    pub ranges: Vec<(usize, usize)>,
    /// Whether a long line was cut around its first match.
    pub is_cut: bool,
}

impl Running<'_> {
    /// Adds the commit and the changed lines to a result, and replaces its stored path by the file's path.
    pub(crate) fn describe_change(
        &self,
        verifier: &mut Verifier,
        verified: &Verified,
        result: &mut Finding,
    ) -> Result<(), Interrupted> {
        let segment = &self.segments[verified.segment as usize];
        let commit = segment.commit_of(verified.document)?;
        let view = &segment.view;
        let first = commit.documents.start;
        let message = segment.blob_of(first);
        let start =
            verifier.text(verified.segment, &message, 0..MESSAGE_BYTES.min(message.length))?;
        let start = String::from_utf8_lossy(&start);
        let id = self.repository_of(verified);
        let mailmaps = segment.snapshot.mailmaps()?;
        let person =
            |number: u32| mailmaps.apply(id, &view.commits().people[number as usize]).into_owned();
        let mut change = FoundChange {
            author: person(commit.author),
            authored: People::of_path(view.path(first)).map_or(0, |people| people.authored),
            committer: person(commit.committer),
            committed: i64::from(commit.seconds),
            subject: commit_subject(&start),
            ..FoundChange::default()
        };
        change.message =
            Some(start.trim_end()).filter(|all| *all != change.subject).map(str::to_owned);
        if verified.document != first {
            self.describe_lines(verifier, verified, &mut change)?;
            result.ranges_cut =
                self.request.chunks && (verified.hits.len() as u64) < verified.count;
        }
        // Only indexed revisions are listed, not the commits that the query names.
        let revisions = segment.loaded.live.of(id).into_iter().flatten();
        let past = revisions
            .filter(|(name, live)| segment.snapshot.is_past(id, name) && live.contains(first));
        result.branches.drain(..past.count().min(result.branches.len()));
        result.commit = commit.id(view)?.to_string();
        result.path = file_path(&result.path).unwrap_or_default().to_vec();
        (result.content, result.score) = (None, commit.seconds as f32);
        result.change = Some(Box::new(change));
        Ok(())
    }

    fn describe_lines(
        &self,
        verifier: &mut Verifier,
        verified: &Verified,
        change: &mut FoundChange,
    ) -> Result<(), Interrupted> {
        let segment = &self.segments[verified.segment as usize];
        let document = segment.view.documents.get(verified.document);
        let status = FileStatus::from_u8(document.attributes);
        change.status = Some(status);
        let is_wanted = self.request.chunks || status == FileStatus::Renamed;
        if !is_wanted || segment.blob_of(verified.document).omitted != 0 {
            return Ok(());
        }
        verifier.load_whole(verified.segment, document.blob)?;
        let diff = segment.diff_in(&verifier.whole)?;
        let old_path = Some(diff.old_path).filter(|path| !path.is_empty());
        change.old_path = old_path.map(|path| String::from_utf8_lossy(path).into_owned());
        if !self.request.chunks {
            return Ok(());
        }
        let mut room = if verified.hits.is_empty() { FIRST_LINES } else { 0 };
        for runs in &diff.hunks {
            let hits = within(&verified.hits, runs[0].bytes.start, runs[1].bytes.end);
            if room == 0 && hits.is_empty() {
                continue;
            }
            let lines = self.lines_to_show(&verifier.whole, runs, hits, room);
            room = room.saturating_sub(lines.len());
            let old = runs[0].lines.clone();
            let new = runs[1].lines.clone();
            change.hunks.push(FoundHunk { old, new, lines });
        }
        Ok(())
    }

    /// Returns the lines of a hunk that have matches, those around them, and the `first` ones.
    fn lines_to_show(
        &self,
        text: &[u8],
        runs: &[Run; 2],
        hits: &[Hit],
        first: usize,
    ) -> Vec<FoundLine> {
        let mut lines = Vec::new();
        for (run, is_added) in runs.iter().zip([false, true]) {
            let mut start = run.bytes.start;
            let texts = text[run.bytes.clone()].split_inclusive(|byte| *byte == b'\n');
            for (bytes, number) in texts.zip(run.lines.clone()) {
                let hits = within(hits, start, start + bytes.len());
                lines.push((is_added, number + 1, start, bytes, hits));
                start += bytes.len();
            }
        }
        let is_short = lines.len() <= SHORT_HUNK && !hits.is_empty();
        let context = self.request.context_lines;
        let is_shown = |at: &usize| {
            let near = lines.iter().skip(at.saturating_sub(context));
            let mut near = near.take(context.min(*at).saturating_add(context).saturating_add(1));
            is_short || *at < first || near.any(|(.., hits)| !hits.is_empty())
        };
        let shown = (0..lines.len()).filter(is_shown).map(|at| {
            let (is_added, line, start, bytes, hits) = lines[at];
            let bytes = bytes.strip_suffix(b"\n").unwrap_or(bytes);
            let (text, ranges, is_cut) =
                excerpt(bytes, start, hits, self.request.limits.line_bytes);
            FoundLine { is_added, line, text, ranges, is_cut }
        });
        shown.collect()
    }
}

/// Returns the matches that begin in these bytes or reach into them.
fn within(hits: &[Hit], start: usize, end: usize) -> &[Hit] {
    let first =
        hits.partition_point(|hit| (hit.start as usize) < start && hit.end as usize <= start);
    let rest = &hits[first..];
    &rest[..rest.partition_point(|hit| (hit.start as usize) < end)]
}

/// Returns at most `most` bytes of a line that starts at `offset`, the matches in them, and whether the line was cut.
fn excerpt(
    line: &[u8],
    offset: usize,
    hits: &[Hit],
    most: usize,
) -> (String, Vec<(usize, usize)>, bool) {
    let line = String::from_utf8_lossy(line);
    let place = |at: u32| (at as usize).saturating_sub(offset);
    let start = match hits.first() {
        Some(hit) if line.len() > most => {
            line.floor_char_boundary(place(hit.start).saturating_sub(most / 4))
        }
        _ => 0,
    };
    let end = line.floor_char_boundary(start.saturating_add(most));
    let inside = |at: u32| line.floor_char_boundary(place(at)).clamp(start, end) - start;
    let shown = hits.iter().filter(|hit| place(hit.start) < end || end == line.len());
    let ranges = shown.map(|hit| (inside(hit.start), inside(hit.end))).collect();
    (line[start..end].to_owned(), ranges, end - start < line.len())
}
