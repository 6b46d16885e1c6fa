//! Finds the files that a bug report is about, and has their [`functions`] ranked.
//!
//! Each kind of evidence is a ranking of files, and a file's score is the sum of its votes. So sample code that happens to
//! fit a line adds a file, but hides none.

use aeterna_node_api::search::SearchResult;
use aeterna_query::regex::escaped;
use aeterna_query::{Qualifier, all_of, any_of};

use super::candidates::Line;
use super::evidence::{Context, is_same_file, of_file};
use super::functions;
use super::keywords::Keywords;
use super::side::{Content, Side};
use crate::related::MAX_RELATED;

/// The votes for the first file of each ranking.
const KEYWORDS: f32 = 1.0;
const TITLE: f32 = 0.7;
const MESSAGE: f32 = 0.9;
const FRAME: f32 = 0.9;
const NAME: f32 = 0.8;
const PATH: f32 = 0.8;
/// Factor for the files of a repository that the report names.
const NAMED_REPOSITORY: f32 = 2.0;
/// An answer to a question that scores this much less than the best gets `1 / e` of its vote.
const SPREAD: f32 = 7.0;
/// The title is asked only in the repository that has this share of the votes.
const MAJORITY: f32 = 0.5;
/// Number of files in each ranking.
const FILES: usize = 20;
const MATCHES_OF_NAME: usize = 3;

pub(super) fn find(side: &Side<'_>, context: &Context<'_>, lines: &[Line]) -> Vec<SearchResult> {
    let keywords = Keywords::of(side.pasted.without_colours());
    let mut votes = Votes { side, context, files: Vec::new() };
    let printing = lines.iter().filter(|line| line.is_clear() && line.fit.words > 2);
    let printing = printing.filter(|it| it.is_in_code).map(|line| &line.result);
    votes.add_in_order(printing.clone(), MESSAGE);
    votes.add_in_order(context.frames.iter().copied(), FRAME);
    votes.add_answers(&keywords.words, None, KEYWORDS);
    for name in &keywords.names {
        let term = all_of([Qualifier::Case.with("yes"), Qualifier::Content.quoting(name)]);
        votes.add_matches(&any_of([term]), NAME);
    }
    for path in &keywords.paths {
        votes.add_matches(&Qualifier::Path.matching(&format!("(^|/){}$", escaped(path))), PATH);
    }
    // A title rarely tells the repository, and its words are rarer in others.
    let repository = votes.majority();
    votes.add_answers(&keywords.title, repository.as_deref(), TITLE);
    votes.files.sort_by(|a, b| b.score.total_cmp(&a.score));
    votes.files.truncate(MAX_RELATED);
    let cited: Vec<&SearchResult> = context.frames.iter().copied().chain(printing).collect();
    functions::rank(side, &keywords, &votes.files, &cited)
}

struct Votes<'a> {
    side: &'a Side<'a>,
    context: &'a Context<'a>,
    /// Each file has the lines of its first vote.
    files: Vec<SearchResult>,
}

impl Votes<'_> {
    fn add(&mut self, file: SearchResult, vote: f32) {
        let factor = if self.context.names_repository(&file) { NAMED_REPOSITORY } else { 1.0 };
        let score = vote * factor * of_file(&file).exp();
        match self.files.iter_mut().find(|known| is_same_file(known, &file)) {
            Some(known) => known.score += score,
            None => self.files.push(SearchResult { score, ..file }),
        }
    }

    fn add_in_order<'f>(&mut self, places: impl Iterator<Item = &'f SearchResult>, vote: f32) {
        let mut seen: Vec<&SearchResult> = Vec::new();
        for place in places {
            if !seen.iter().any(|known| is_same_file(known, place)) {
                seen.push(place);
                self.add(place.clone(), vote / seen.len() as f32);
            }
        }
    }

    /// The fewer files match, the more each gets.
    fn add_matches(&mut self, query: &str, vote: f32) {
        let context = self.side.search.request.context_lines;
        let found =
            self.side.find(query, FILES, Content::Lines { matches: MATCHES_OF_NAME, context });
        let files = self.side.unless_failed(found);
        let count = files.len();
        for (index, file) in files.into_iter().enumerate() {
            self.add(file, vote / (((index + 1) * count) as f32).sqrt());
        }
    }

    fn add_answers(&mut self, words: &[&str], repository: Option<&str>, vote: f32) {
        let name = repository.and_then(|name| name.rsplit('/').next()).unwrap_or_default();
        let words = all_of(words.iter().filter(|word| !word.eq_ignore_ascii_case(name)));
        if words.is_empty() {
            return;
        }
        let filter = repository.map(|name| Qualifier::Repository.with(name)).unwrap_or_default();
        let files = self.side.unless_failed(self.side.ask(&all_of([words, filter]), FILES));
        let best = files.first().map_or(0.0, |file| file.score);
        for file in files {
            let share = ((file.score - best) / SPREAD).exp();
            self.add(file, vote * share);
        }
    }

    fn majority(&self) -> Option<String> {
        let best = self.files.iter().max_by(|a, b| a.score.total_cmp(&b.score))?;
        let own = self.files.iter().filter(|file| file.repository_id == best.repository_id);
        let own: f32 = own.map(|file| file.score).sum();
        let all: f32 = self.files.iter().map(|file| file.score).sum();
        (own >= MAJORITY * all).then(|| best.repository.clone())
    }
}
