//! Chooses the code that answers a question.
//!
//! The server ranks files, and its passage of a file is often a comment or a setting, which have most of the question's
//! words. An agent needs the code that acts, so `rank` compares the definitions of the best files.

mod rank;

use std::collections::{BTreeSet, VecDeque};

use aeterna_node_api::search::SearchResult;
use aeterna_query::Query;
use tokio::task::spawn_blocking;

use self::rank::{Candidate, File, rank};
use super::answer::{Answer, Row};
use super::api::{Api, Failure};
use super::brevity::is_primary;
use super::definitions::Printer;
use super::source::Sources;

/// Number of files whose definitions are compared.
const FILES: usize = 3;
/// Maximum number of files that are printed or named.
const SHOWN_FILES: usize = 3;
/// Maximum number of definitions that are printed or named.
const DEFINITIONS: usize = 4;
/// A further file or definition needs this share of the best score to be named.
const WORTH_NAMING: f32 = 0.5;
/// The same for a test or document below other code.
const WORTH_NAMING_SECONDARY: f32 = 0.9;
/// A further definition of several lines needs this share to be printed, and must be in the file of the best.
const WORTH_PRINTING: f32 = 0.7;
/// Maximum size of the printed code. A longer function is cut to [`EXCERPT_BYTES`] around its best line.
const CODE_BYTES: usize = 1_100;
const EXCERPT_BYTES: usize = 700;
/// A file with a longer line keeps its passage, in which the server cuts such lines.
const LONG_LINE: usize = 2_000;

/// Moves the files with the best definitions to the front, returns their rows, and removes files that fit much worse.
/// Changes nothing if the best file has no fitting definition.
pub(crate) async fn choose(
    api: &impl Api,
    query: &Query,
    results: &mut VecDeque<SearchResult>,
    is_whole: bool,
    answer: &mut Answer,
) -> Result<Vec<Vec<Row>>, Failure> {
    let Some(first) = results.front() else { return Ok(Vec::new()) };
    let best = first.score;
    let wants_primary = is_primary(&first.path);
    let is_secondary = |result: &SearchResult| wants_primary && !is_primary(&result.path);
    let fits = |result: &SearchResult| {
        let share = if is_secondary(result) { WORTH_NAMING_SECONDARY } else { WORTH_NAMING };
        result.score >= share * best
    };
    let mut sources = Sources::default();
    let mut read = Vec::new();
    for (position, result) in results.iter().enumerate().take(FILES) {
        if fits(result)
            && !is_secondary(result)
            && !result.path.ends_with(".ipynb")
            && let Some(source) = sources.read(api, result, answer).await
            && source.text.lines().all(|line| line.len() <= LONG_LINE)
        {
            read.push((position, result.clone(), source));
        }
    }
    let words = query.plain_words().join(" ");
    let chosen = spawn_blocking(move || {
        let terms = rank::terms(&words);
        let files = read.iter().map(|one| File::new(one.0, &one.1, &one.2, &terms));
        let files = Vec::from_iter(files);
        let ranked = rank(&files, &terms);
        if ranked.iter().any(|one| one.file.position == 0) {
            print(&ranked, is_whole)
        } else {
            Vec::new()
        }
    });
    let chosen = chosen.await.map_err(|error| Failure(format!("the ranking failed: {error}")))?;
    let (positions, rows): (Vec<usize>, Vec<Vec<Row>>) = chosen.into_iter().unzip();
    if !rows.is_empty() {
        let is_named = |at: &usize| !positions.contains(at) && fits(&results[*at]);
        let order = positions.iter().copied().chain((0..results.len()).filter(is_named));
        *results = order.take(SHOWN_FILES).map(|at| results[at].clone()).collect();
    }
    Ok(rows)
}

/// Returns the position and the rows of each file that has one of the best definitions.
fn print(ranked: &[Candidate<'_>], is_whole: bool) -> Vec<(usize, Vec<Row>)> {
    let best = ranked.first().map_or(0.0, |one| one.score);
    let good = ranked.iter().take(DEFINITIONS).filter(|one| one.score >= WORTH_NAMING * best);
    let mut files: Vec<(&File<'_>, Printer<'_>, Vec<String>)> = Vec::new();
    let mut spent = 0;
    let mut functions = 0;
    for one in good {
        let file = one.file;
        let definition = one.definition;
        let known = files.iter().position(|other| other.0.position == file.position);
        let index = known.unwrap_or_else(|| {
            files.push((file, Printer::new(file.source), Vec::new()));
            files.len() - 1
        });
        let (_, printer, named) = &mut files[index];
        let (numbers, note) = printer.body(&file.result.path, definition);
        let bytes: usize = numbers.iter().map(|line| one.bytes(*line)).sum();
        let is_close = one.score >= WORTH_PRINTING * best;
        let is_main = spent == 0 || is_close && one.is_function && functions == 0;
        let has_room = index == 0 && functions < 2 && spent + bytes <= CODE_BYTES;
        if is_main && bytes > CODE_BYTES && !is_whole {
            let heading = format!("in {} (excerpt)", file.source.place(definition));
            printer.add(best_part(one, &numbers), None, Some(heading));
        } else if is_main || numbers.len() == 1 || is_close && has_room {
            printer.add(numbers, note, printer.heading(&file.result.path, definition));
        } else {
            let first = definition.extent.start();
            let last = definition.extent.end();
            named.push(format!("{} {first}-{last}", definition.name));
            continue;
        }
        spent += bytes;
        functions += usize::from(one.is_function);
    }
    let mut chosen = Vec::new();
    for (file, printer, mut named) in files {
        if file.position == 0 {
            named.extend(file.passage_outside_functions());
        }
        let mut rows = printer.rows;
        rows.extend((!named.is_empty()).then(|| Row::plain(format!("see {}", named.join(", ")))));
        chosen.push((file.position, rows));
    }
    chosen
}

/// Returns the lines around the best line of a long definition. Most follow it, as a block follows its condition.
fn best_part(candidate: &Candidate<'_>, numbers: &BTreeSet<u32>) -> BTreeSet<u32> {
    let mut spent = 0;
    let mut fits = |line: u32, most: usize| {
        let before = spent;
        spent += candidate.bytes(line);
        before < most
    };
    let above = numbers.range(..=candidate.best_line).rev().copied();
    let mut part = BTreeSet::from_iter(above.take_while(|line| fits(*line, EXCERPT_BYTES / 4)));
    let below = numbers.range(candidate.best_line + 1..).copied();
    part.extend(below.take_while(|line| fits(*line, EXCERPT_BYTES)));
    // A last comment is about code that is not shown.
    while part
        .last()
        .is_some_and(|last| *last > candidate.best_line && candidate.file.is_comment(*last))
    {
        part.pop_last();
    }
    part
}
