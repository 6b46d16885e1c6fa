//! Finds the lines that print a message.
//!
//! The candidates come from ordinary searches for runs of its words, so any node answers them, under the caller's
//! permissions. Long runs are rare and cheap. Shorter ones are searched only while much of the message is unexplained.

use std::collections::HashSet;
use std::ops::Range;

use aeterna_index::languages::{is_documentation, is_example, is_test, is_vendored};
use aeterna_node_api::pasted::{Certainty, PastedText};
use aeterna_node_api::search::{self as api, Chunk, Position, SearchResult};
use aeterna_query::any_of;

use super::Found;
use super::fit::{Fit, fit};
use super::message::{Message, Run};
use super::template::{Template, is_word, lines, templates};
use crate::entry::Search;

/// Numbers of words in the runs of each search.
const RUN_LENGTHS: [usize; 4] = [5, 3, 2, 1];
/// A second search leaves out the runs whose files have filled the page of the first.
const SEARCHES_PER_LENGTH: usize = 2;
/// Limits of one search: files, matches in each, and lines of context, in which a string may continue.
const FILES: usize = 20;
const MATCHES: usize = 24;
const CONTEXT_LINES: usize = 3;
/// No further search runs if the unexplained words weigh less than this share of the best score.
const WORTH_SEARCHING: f32 = 0.6;
/// A line is left out if it scores less than this share of one for the same words, or of the best line.
const BESIDE_RIVAL: f32 = 0.75;
const BESIDE_BEST: f32 = 0.3;
/// Factors for a score. Tests and manuals quote messages together with their values.
const OUTSIDE_STRINGS: f32 = 0.6;
const QUOTING_FILE: f32 = 0.3;
const FOREIGN_FILE: f32 = 0.85;
const MINIFIED_LINE: f32 = 0.6;
/// Gains that decide between equal texts: the message names the file, or the line has a word of its header.
const NAMED_FILE: f32 = 1.0;
const SAME_LEVEL: f32 = 0.5;
const LEVEL_LETTERS: usize = 4;

struct Candidate {
    result: SearchResult,
    line: u32,
    fit: Fit,
}

impl Candidate {
    fn is_at(&self, other: &Self) -> bool {
        let (one, two) = (&self.result, &other.result);
        self.line == other.line && one.path == two.path && one.repository_id == two.repository_id
    }

    fn shares_words(&self, other: &Self, message: &Message<'_>) -> bool {
        let shared = self.fit.covered().filter(|one| other.fit.covered().any(|two| *one == two));
        message.text_weight(shared) > 0.0
    }
}

/// Returns the lines, best first, or none. The error is the reason for a failure.
pub(super) fn find(search: &Search<'_>, pasted: &PastedText) -> Result<Found, String> {
    let mut finder = Finder {
        message: Message::new(pasted.message()),
        certainty: pasted.certainty(),
        context_lines: search.request.context_lines,
        candidates: Vec::new(),
    };
    let has_number = pasted.text().contains(|c: char| c.is_ascii_digit());
    let shortest = match pasted.certainty() {
        Certainty::Plain if has_number => 2,
        Certainty::Plain => 3,
        _ => 1,
    };
    let (mut found, mut asked) = (Found::default(), HashSet::new());
    for length in RUN_LENGTHS.into_iter().filter(|length| *length >= shortest) {
        let mut runs = finder.message.runs(length);
        runs.retain(|run| asked.insert(run.term.clone()));
        for _ in 0..SEARCHES_PER_LENGTH {
            if runs.is_empty() || !finder.is_worth_searching(length) {
                break;
            }
            let query = pasted.narrowed(&any_of(runs.iter().map(|run| &run.term)));
            let mut request = search.side_request(query, FILES)?;
            request.chunks = true;
            request.context_lines = request.context_lines.max(CONTEXT_LINES);
            request.limits.ranges_per_document = MATCHES;
            let (files, gaps) = search.side_search(&request)?;
            found.gaps.extend(gaps);
            runs = crowded_out(runs, &files);
            files.into_iter().for_each(|file| finder.read(file));
            finder.explain(length);
        }
    }
    found.related = finder.best();
    if !search.request.chunks {
        found.related.iter_mut().for_each(|result| result.chunks.clear());
    }
    Ok(found)
}

/// Returns the rare runs, if common ones such as "not found" have filled the page.
fn crowded_out(runs: Vec<Run>, files: &[SearchResult]) -> Vec<Run> {
    if files.len() < FILES {
        return Vec::new();
    }
    let text_of = |file: &SearchResult| -> String {
        file.chunks.iter().map(|chunk| chunk.content.to_ascii_lowercase()).collect()
    };
    let texts: Vec<String> = files.iter().map(text_of).collect();
    let (common, rare): (Vec<Run>, Vec<Run>) = runs
        .into_iter()
        .partition(|run| texts.iter().filter(|text| text.contains(&run.text)).count() >= FILES / 4);
    if common.is_empty() { Vec::new() } else { rare }
}

struct Finder<'m> {
    message: Message<'m>,
    certainty: Certainty,
    context_lines: usize,
    candidates: Vec<Candidate>,
}

impl Finder<'_> {
    fn is_worth_searching(&self, length: usize) -> bool {
        let best = self.candidates.iter().map(|one| one.result.score).reduce(f32::max);
        best.is_none_or(|best| {
            length > 1 && self.message.unexplained_weight() >= WORTH_SEARCHING * best
        })
    }

    /// Marks the words of whole literals. A literal shorter than the runs may have better rivals that are not found yet.
    fn explain(&mut self, length: usize) {
        let least = length.min(self.message.word_count());
        for Candidate { result, fit, .. } in &self.candidates {
            if fit.is_whole && fit.words >= least && !is_quoting(&result.path) {
                self.message.explain(fit.covered());
            }
        }
    }

    fn read(&mut self, mut file: SearchResult) {
        for chunk in std::mem::take(&mut file.chunks) {
            let (code, places) = (chunk.content.as_str(), lines(&chunk.content));
            let line_of = |range: &api::Range| range.start.line.saturating_sub(chunk.start.line);
            let mut hit: Vec<usize> =
                chunk.ranges.iter().map(|one| line_of(one) as usize).collect();
            hit.dedup();
            let mut all = templates(code);
            all.retain(|template| template.tokens.iter().any(|token| hit.contains(&token.line)));
            let as_text =
                |line: &usize| Some(Template::of_line(code, *line, places.get(*line)?.clone()));
            all.extend(hit.iter().filter_map(as_text));
            for template in &all {
                let fit = fit(&self.message, template);
                if let Some(fit) = fit.filter(|fit| self.is_convincing(fit, template, &file.path)) {
                    let candidate = self.candidate(&file, &chunk, &places, template, fit);
                    self.add(candidate);
                }
            }
        }
    }

    fn is_convincing(&self, fit: &Fit, template: &Template<'_>, path: &str) -> bool {
        let covered = self.message.text_weight(fit.covered());
        let share = covered / self.message.text_weight(0..self.message.tokens.len()).max(1.0);
        let is_all = share > 0.99;
        // An import has the qualified name of an exception, but prints nothing.
        let first = template.tokens.first().map_or("", |token| token.text);
        if !template.is_string && matches!(first, "import" | "use" | "using" | "package") {
            return false;
        }
        // The words are scattered, or the template has many others.
        if fit.score < 0.4 * covered {
            return false;
        }
        if self.certainty == Certainty::Plain {
            let is_most = is_all || fit.words >= 3 && share >= 0.5;
            let is_literal = fit.is_whole && fit.is_tight && is_most;
            return (is_literal || fit.words >= 7) && !is_quoting(path);
        }
        let is_literal = fit.is_whole && (fit.words >= 3 || share >= 0.4);
        let is_part = fit.words >= 6
            || fit.words >= 4 && share >= 0.5
            || fit.words >= 3 && is_all && template.is_string;
        is_literal || is_part
    }

    fn candidate(
        &self,
        file: &SearchResult,
        chunk: &Chunk,
        places: &[Range<usize>],
        template: &Template<'_>,
        fit: Fit,
    ) -> Candidate {
        let marks = marks(template, &fit);
        let [first, last] =
            [marks.first(), marks.last()].map(|mark| mark.map_or(0, |(line, _)| *line));
        let code = places.get(first).map_or("", |place| &chunk.content[place.clone()]);
        let factor = if template.is_string { 1.0 } else { OUTSIDE_STRINGS };
        let factor = if chunk.cut { factor * MINIFIED_LINE } else { factor };
        let score = fit.score * factor * prior(&file.path) + self.gains(&file.path, code);
        let shown = first.saturating_sub(self.context_lines)
            ..last.saturating_add(self.context_lines).saturating_add(1);
        let result = SearchResult {
            chunks: vec![excerpt(chunk, places, shown, &marks)],
            match_count: 1,
            ranges_cut: false,
            score,
            ..file.clone()
        };
        Candidate { result, line: chunk.start.line.saturating_add(first as u32), fit }
    }

    fn gains(&self, path: &str, code: &str) -> f32 {
        let name = path.rsplit('/').next().and_then(|name| name.split('.').next());
        let is_named = self.message.tokens.iter().any(|token| Some(token.text) == name);
        let code = code.to_ascii_lowercase();
        let header = self.message.tokens[..self.message.header].iter();
        let has_level = header
            .filter_map(|token| token.text.get(..LEVEL_LETTERS).filter(|start| is_word(start)))
            .any(|start| code.contains(&start.to_ascii_lowercase()));
        f32::from(is_named) * NAMED_FILE + f32::from(has_level) * SAME_LEVEL
    }

    fn add(&mut self, candidate: Candidate) {
        match self.candidates.iter_mut().find(|known| known.is_at(&candidate)) {
            Some(known) if known.result.score < candidate.result.score => *known = candidate,
            Some(_) => {}
            None => self.candidates.push(candidate),
        }
    }

    /// Returns the best lines for each part of the message. Ties are ordered by place, and so alike on every node.
    fn best(self) -> Vec<SearchResult> {
        let Self { message, mut candidates, .. } = self;
        candidates.sort_by(|a, b| {
            let [one, two] = [a, b].map(|it| (&it.result.repository, &it.result.path, it.line));
            b.result.score.total_cmp(&a.result.score).then(one.cmp(&two))
        });
        let mut kept: Vec<Candidate> = Vec::new();
        for candidate in candidates {
            let is_beaten = kept.iter().any(|better| {
                let is_rival = better.shares_words(&candidate, &message);
                let share = if is_rival { BESIDE_RIVAL } else { BESIDE_BEST };
                candidate.result.score < share * better.result.score
            });
            if !is_beaten && kept.len() < FILES {
                kept.push(candidate);
            }
        }
        kept.into_iter().map(|candidate| candidate.result).collect()
    }
}

fn is_quoting(path: &str) -> bool {
    let is_prose = [".md", ".rst", ".adoc"].iter().any(|extension| path.ends_with(extension));
    is_prose || is_test(path.as_bytes()) || is_documentation(path.as_bytes())
}

fn prior(path: &str) -> f32 {
    match is_quoting(path) {
        true => QUOTING_FILE,
        false if is_vendored(path.as_bytes()) || is_example(path.as_bytes()) => FOREIGN_FILE,
        false => 1.0,
    }
}

/// Returns the line and the bytes of each stretch of covered text.
fn marks(template: &Template<'_>, fit: &Fit) -> Vec<(usize, Range<usize>)> {
    let tokens = &template.tokens;
    let stretches = fit.pairs.chunk_by(|one, next| {
        let (before, after) = (&tokens[one.template], &tokens[next.template]);
        next.template == one.template + 1
            && before.holes == after.holes
            && before.line == after.line
    });
    let with_words =
        stretches.filter(|pairs| pairs.iter().any(|pair| is_word(tokens[pair.template].text)));
    with_words
        .filter_map(|pairs| {
            let (first, last) = (&tokens[pairs.first()?.template], &tokens[pairs.last()?.template]);
            Some((first.line, first.start..last.start + last.text.len()))
        })
        .collect()
}

/// Cuts some lines out of a chunk, and marks the covered text in them.
fn excerpt(
    chunk: &Chunk,
    places: &[Range<usize>],
    shown: Range<usize>,
    marks: &[(usize, Range<usize>)],
) -> Chunk {
    let number = |line: usize| chunk.start.line.saturating_add(line as u32);
    // Offsets in decoded text are not those of the file.
    if chunk.content_base64.is_some() || chunk.encoding.is_some() {
        let mut whole = chunk.clone();
        whole
            .ranges
            .retain(|range| marks.iter().any(|(line, _)| number(*line) == range.start.line));
        return whole;
    }
    let start_of = |line: usize| places.get(line).map_or(chunk.content.len(), |place| place.start);
    let position = |line: usize, at: usize| {
        let first_column = if line == 0 { chunk.start.column } else { 1 };
        let column = first_column + chunk.content[start_of(line)..at].chars().count() as u32;
        Position { offset: chunk.start.offset + at as u64, line: number(line), column }
    };
    let range = |(line, bytes): &(usize, Range<usize>)| api::Range {
        start: position(*line, bytes.start),
        end: position(*line, bytes.end),
    };
    Chunk {
        content: chunk.content[start_of(shown.start)..start_of(shown.end)].to_owned(),
        content_base64: None,
        encoding: None,
        start: position(shown.start, start_of(shown.start)),
        ranges: marks.iter().map(range).collect(),
        symbols: Vec::new(),
        cut: chunk.cut,
    }
}
