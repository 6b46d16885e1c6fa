//! Cuts a file into the passages of questions, counts a report's terms in them, and chooses the lines to show.

use std::ops::Range;

use aeterna_index::search::whole_passages;
use aeterna_node_api::scoring::{Bm25, Counts, comments};
use aeterna_node_api::search::{SearchResult, Symbol};
use aeterna_query::SymbolKind;

use super::terms::{Occurrence, Terms};
use crate::frames::source::Source;

/// Comments count little: the documentation of a setter has more of a report's words than the code with the bug.
pub(super) const BM25: Bm25 = Bm25 { saturation: 1.8, length: 0.4, comment: 0.25 };
const SHOWN_LINES: usize = 9;
/// Number of lines that are shown before the best one.
const LEADING_LINES: usize = 2;
/// Only the weightiest terms are marked, as a long report has most words of a function.
const MARKED_TERMS: usize = 5;

/// A definition with the comment before it, or the start of a file.
pub(super) struct Passage<'a> {
    source: &'a Source,
    /// Indexes in the source.
    lines: Range<usize>,
    /// Whether each of the lines is a comment.
    comments: Vec<bool>,
    /// With the index of its line.
    definition: Option<(usize, &'a Symbol)>,
    pub is_function: bool,
    /// Whether it follows the start of a module of tests, as in Rust.
    pub is_test: bool,
    pub counts: Counts,
}

/// Returns nothing for a file without definitions.
pub(super) fn cut<'a>(
    source: &'a Source,
    symbols: &'a [Symbol],
    terms: &mut Terms,
) -> Vec<Passage<'a>> {
    let mut text = String::new();
    let mut starts = Vec::new();
    let comments = comments((0..source.line_count()).map(|index| source.text(index)));
    for (index, is_comment) in comments.iter().enumerate() {
        starts.push(text.len());
        // Passages know a comment by the start of each line.
        text.extend([if *is_comment { "#" } else { "" }, source.text(index).trim_end(), "\n"]);
    }
    let placed = symbols.iter().filter_map(|symbol| {
        let kind = SymbolKind::ALL.iter().find(|kind| kind.as_str() == symbol.kind)?;
        Some((source.index_of(symbol.range.start.line)?, *kind, symbol))
    });
    let mut placed: Vec<(usize, SymbolKind, &Symbol)> = placed.collect();
    if placed.is_empty() {
        return Vec::new();
    }
    placed.sort_by_key(|(line, ..)| *line);
    let names: Vec<_> = placed.iter().map(|(line, kind, _)| (starts[*line], *kind)).collect();
    let mut passages = Vec::new();
    let mut is_test = false;
    for bytes in whole_passages(text.as_bytes(), &names) {
        let [first, end] = [bytes.start, bytes.end].map(|at| starts.partition_point(|it| *it < at));
        let [from, to] = [first, end].map(|at| placed.partition_point(|(line, ..)| *line < at));
        let own = || placed[from..to].iter();
        let function = own().rfind(|(_, kind, _)| kind.is_callable() || *kind == SymbolKind::Macro);
        let definition = function.or_else(|| own().find(|(_, kind, _)| kind.is_type()));
        is_test |= own().any(|(line, ..)| source.text(*line).starts_with("mod tests {"));
        let mut passage = Passage {
            source,
            lines: first..end,
            comments: comments[first..end].to_vec(),
            definition: definition.map(|(line, _, symbol)| (*line, *symbol)),
            is_function: function.is_some(),
            is_test,
            counts: Counts::default(),
        };
        passage.count(terms);
        passages.push(passage);
    }
    passages
}

impl Passage<'_> {
    fn count(&mut self, terms: &mut Terms) {
        let mut find = |text: &str| Vec::from_iter(terms.find(text).iter().map(|one| one.term));
        for (index, is_comment) in self.lines.clone().zip(self.comments.iter().copied()) {
            let line = self.source.text(index).trim();
            self.counts.add_line(&BM25, line, is_comment, &find(line));
        }
        if let Some((_, symbol)) = self.definition {
            self.counts.add_name(&find(&symbol.name));
        }
    }

    pub(super) fn has_line(&self, number: u32) -> bool {
        self.source.index_of(number).is_some_and(|index| self.lines.contains(&index))
    }

    pub(super) fn texts(&self) -> impl Iterator<Item = &str> {
        self.lines.clone().map(|index| self.source.text(index).trim())
    }

    /// Returns the line of the definition, and the lines around `cited` or else around those with the weightiest terms.
    pub(super) fn shown(
        &self,
        terms: &mut Terms,
        weights: &[f32],
        cited: Option<u32>,
    ) -> Option<SearchResult> {
        let source = self.source;
        let mut marked = self.counts.terms();
        marked.sort_by(|a, b| weights[*b].total_cmp(&weights[*a]));
        marked.truncate(MARKED_TERMS);
        let mut find = |index: usize| -> Vec<Occurrence> {
            let all = terms.find(source.text(index)).into_iter();
            all.filter(|one| marked.contains(&one.term)).collect()
        };
        let cited = cited.and_then(|number| source.index_of(number));
        let head = self.definition.map_or(self.lines.start, |(line, _)| line);
        let worths = (head..self.lines.end).map(|index| {
            let found = find(index);
            let present = marked.iter().filter(|term| found.iter().any(|one| one.term == **term));
            let weight = BM25.line_weight(self.comments[index - self.lines.start]);
            (index, weight * present.map(|term| weights[*term]).sum::<f32>())
        });
        let best = cited.or(worths.min_by(|a, b| b.1.total_cmp(&a.1)).map(|(index, _)| index))?;
        let is_near = best + LEADING_LINES < head + SHOWN_LINES;
        let start = if is_near { head.min(best) } else { best - LEADING_LINES };
        let last = (start..self.lines.end.min(start + SHOWN_LINES))
            .rfind(|index| !source.text(*index).trim().is_empty())?;
        let is_head_apart = self.definition.is_some() && head < start;
        let apart = is_head_apart.then_some(head..head + 1);
        let mut chunks = Vec::new();
        for lines in apart.into_iter().chain(source.unbroken(start..last + 1)) {
            let mut ranges = Vec::new();
            let mut symbols = Vec::new();
            for index in lines.clone() {
                match self.definition {
                    Some((_, symbol)) if index == head && source.is_whole(index) => {
                        ranges.push(symbol.range);
                        symbols.push(symbol.clone());
                    }
                    _ if cited == Some(index) => ranges.push(source.range_of(index)),
                    _ => ranges.extend(
                        find(index).into_iter().map(|one| source.range_in(index, one.bytes)),
                    ),
                }
            }
            ranges.dedup();
            if !ranges.is_empty() {
                chunks.extend(source.chunk(lines, ranges, symbols));
            }
        }
        (!chunks.is_empty()).then(|| source.result(chunks))
    }
}
