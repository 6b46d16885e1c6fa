//! Finds the lines that print the messages of a pasted text.
//!
//! The candidates come from ordinary searches for runs of their words, so any node answers them, under the caller's
//! permissions. Long runs are rare and cheap. Shorter ones are searched only while much of a message is unexplained.
//! All messages share these searches, but each is scored alone.

use std::collections::HashSet;

use aeterna_node_api::pasted::{Author, Certainty, Outline, Severity};
use aeterna_node_api::search::SearchResult;
use aeterna_query::regex::escaped;
use aeterna_query::{Qualifier, all_of, any_of};

use super::candidates::{Line, Sought, ranked, read};
use super::evidence::{Context, LIKELY, stem};
use super::message::{Message, Run};
use super::side::{Content, Side};

/// Maximum numbers of messages that are looked for, and of those that get the costly searches for short runs.
pub(super) const MAX_MESSAGES: usize = 12;
const MAX_THOROUGH: usize = 2;
/// Maximum numbers of runs in one search, and for one message in it.
const MAX_RUNS: usize = 48;
const MAX_RUNS_OF_MESSAGE: usize = 16;
/// A second search leaves out the runs whose files have filled the page of the first.
const SEARCHES_PER_LENGTH: usize = 2;
/// Numbers of files of a search for runs of at least three words, and for shorter ones.
const FILES: usize = 200;
const FILES_FOR_SHORT_RUNS: usize = 40;
/// Limits of one search: matches in each file, and lines of context, in which a string may continue.
const MATCHES: usize = 24;
const CONTEXT_LINES: usize = 3;
/// Limits of the search in the files that loggers name.
const NAMED_FILES: usize = 8;
const MATCHES_IN_NAMED: usize = 200;
/// No further search runs if the unexplained words weigh less than this share of the best fit.
const WORTH_SEARCHING: f32 = 0.6;
/// Priorities of messages, which order their lines. They are on the scale of the [evidence](super::evidence).
const ERROR: f32 = 1.2;
const WARNING: f32 = 0.8;
const CAUSE: f32 = -0.6;
const LATER_LINE: f32 = -0.01;

/// Returns the lines, best first. If a search fails, `side` keeps the reason, and these are the lines found before it.
pub(super) fn find(side: &Side<'_>, context: &Context<'_>) -> Vec<Line> {
    let pasted = side.pasted;
    let has_number = pasted.text().contains(|c: char| c.is_ascii_digit());
    let shortest = match pasted.certainty() {
        _ if pasted.outline().author == Author::Person => 5,
        Certainty::Plain if has_number => 2,
        Certainty::Plain => 3,
        _ => 1,
    };
    let mut finder =
        Finder { side, context, sought: sought(pasted.outline()), asked: HashSet::new() };
    side.unless_failed(finder.search(shortest));
    ranked(finder.sought)
}

/// Returns the messages, errors first.
fn sought(outline: &Outline) -> Vec<Sought<'_>> {
    let mut all = Vec::new();
    for (index, log) in outline.messages.iter().enumerate() {
        let severity = match log.severity {
            Severity::Error => ERROR,
            Severity::Warning => WARNING,
            _ => 0.0,
        };
        let priority = severity + LATER_LINE * index as f32;
        all.push((priority, index, log, log.text.as_str()));
        all.extend(log.cause.lines().next().map(|cause| (priority + CAUSE, index, log, cause)));
    }
    all.sort_by(|a, b| b.0.total_cmp(&a.0));
    let all = all.into_iter().map(|(priority, index, log, text)| Sought {
        message: Message::new(log, text),
        index,
        priority,
        lines: Vec::new(),
    });
    let has_text = |one: &Sought<'_>| one.message.tokens.iter().any(|token| token.expected > 0.0);
    all.filter(has_text).take(MAX_MESSAGES).collect()
}

struct Finder<'a> {
    side: &'a Side<'a>,
    context: &'a Context<'a>,
    sought: Vec<Sought<'a>>,
    asked: HashSet<String>,
}

impl Finder<'_> {
    fn search(&mut self, shortest: usize) -> Result<(), String> {
        for length in [5, 3].into_iter().filter(|length| *length >= shortest) {
            self.search_runs(length, MAX_MESSAGES, FILES)?;
        }
        self.search_named_files()?;
        for length in [2, 1].into_iter().filter(|length| *length >= shortest) {
            self.search_runs(length, MAX_THOROUGH, FILES_FOR_SHORT_RUNS)?;
        }
        Ok(())
    }

    fn search_runs(&mut self, length: usize, messages: usize, page: usize) -> Result<(), String> {
        let open = || self.sought.iter().take(messages).filter(|one| is_open(one, length));
        let most = (MAX_RUNS / open().count().max(1)).min(MAX_RUNS_OF_MESSAGE);
        let mut runs: Vec<Run> = open().flat_map(|one| one.message.runs(length, most)).collect();
        runs.retain(|run| self.asked.insert(run.term.clone()));
        for _ in 0..SEARCHES_PER_LENGTH {
            if runs.is_empty() {
                break;
            }
            let files = self.files(&any_of(runs.iter().map(|run| &run.term)), page, MATCHES)?;
            runs = crowded_out(runs, &files, page);
            self.read(files, length);
        }
        Ok(())
    }

    /// In the file that its logger or its innermost frame names, a message is found even by one common word.
    fn search_named_files(&mut self) -> Result<(), String> {
        let innermost = self.context.frames.first().copied().map(stem);
        let condition = |one: &Sought<'_>| {
            let is_settled = one.best().is_some_and(|best| best.is_named || best.fit.words > 3);
            let logger = one.message.log.origins.first().map(|origin| origin.stem.as_str());
            let name = match logger {
                Some(logger) => logger,
                None if one.message.log.severity == Severity::Error => innermost?,
                None => return None,
            };
            let words = one.message.rarest_words();
            let path = Qualifier::Path.matching(&format!(r"(^|/){}\.\w+$", escaped(name)));
            let terms = any_of(words.iter().map(|word| Qualifier::Content.quoting(word)));
            (!is_settled && !words.is_empty()).then(|| any_of([all_of([path, terms])]))
        };
        let conditions: Vec<String> = self.sought.iter().filter_map(condition).collect();
        if !conditions.is_empty() {
            let files = self.files(&any_of(conditions), NAMED_FILES, MATCHES_IN_NAMED)?;
            self.read(files, 1);
        }
        Ok(())
    }

    fn files(&self, query: &str, page: usize, matches: usize) -> Result<Vec<SearchResult>, String> {
        let context = self.side.search.request.context_lines.max(CONTEXT_LINES);
        self.side.find(query, page, Content::Lines { matches, context })
    }

    /// Scores the files of a search, and marks the words of whole literals as explained. A literal that is shorter than the
    /// runs explains nothing, as better rivals may not be found yet.
    fn read(&mut self, files: Vec<SearchResult>, length: usize) {
        for file in files {
            read(self.side, self.context, file, &mut self.sought);
        }
        for Sought { message, lines, .. } in &mut self.sought {
            let least = length.min(message.word_count());
            for line in lines.iter().filter(|line| line.is_clear() && line.is_in_code) {
                if line.fit.is_whole && line.fit.words >= least {
                    message.explain(line.fit.covered());
                }
            }
        }
    }
}

/// Returns whether a search for runs of this length may find a better line.
fn is_open(sought: &Sought<'_>, length: usize) -> bool {
    match sought.best().filter(|best| best.is_in_code) {
        Some(best)
            if length <= 2 && best.fit.is_leading && best.fit.is_whole && best.fit.words > 3 =>
        {
            false
        }
        Some(best) => {
            length > 1 && sought.message.unexplained_weight() >= WORTH_SEARCHING * best.fit.score
        }
        None => length > 1 || sought.lines.iter().all(|line| line.result.score < LIKELY),
    }
}

/// Returns the rare runs, if common ones such as "not found" have filled the page.
fn crowded_out(runs: Vec<Run>, files: &[SearchResult], page: usize) -> Vec<Run> {
    if files.len() < page {
        return Vec::new();
    }
    let text_of = |file: &SearchResult| -> String {
        file.chunks.iter().map(|chunk| chunk.content.to_ascii_lowercase()).collect()
    };
    let texts: Vec<String> = files.iter().map(text_of).collect();
    let (common, rare): (Vec<Run>, Vec<Run>) = runs
        .into_iter()
        .partition(|run| texts.iter().filter(|text| text.contains(&run.text)).count() >= page / 4);
    if common.is_empty() { Vec::new() } else { rare }
}
