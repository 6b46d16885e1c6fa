//! Finds the lines that the frames of a stack trace name.
//!
//! 1. One search lists the files that have the frames' names.
//! 2. [`paths`] compares their paths with the printed ones. A repository in which other frames fit is preferred.
//! 3. The best few are read, and [`source`] looks whether the line belongs to the frame's function.
//!
//! Files are listed and read by ordinary searches ([`lookup`]), so permissions, filters and clusters work as for any
//! other search.

mod lookup;
mod paths;
mod source;

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use aeterna_node_api::frames::{FRAME_MOVED, FRAMES_LEFT_OUT, Frame, frames};
use aeterna_node_api::pasted::PastedText;
use aeterna_node_api::question::RELATED_INCOMPLETE;
use aeterna_node_api::search::{SearchNotice, SearchResult};

use self::lookup::Lookup;
use self::paths::{Fit, PrintedPath, Trust};
use self::source::Evidence;
use crate::entry::Search;
use crate::pasted::Found;

/// Maximum number of files that are read for one frame.
const MAX_CANDIDATES: usize = 4;
/// Maximum number of other frames that speak for a repository.
const MAX_VOTES: usize = 3;
/// Maximum number of moved frames that get an alert.
const MAX_MOVED: usize = 3;

/// A file that a frame may name.
struct Candidate<'a> {
    file: &'a SearchResult,
    fit: Fit,
    /// Number of other printed paths that fit a file of the same repository.
    votes: usize,
}

impl Candidate<'_> {
    fn score(&self) -> usize {
        2 * self.fit.shared + 3 * usize::from(self.fit.is_named) + 2 * self.votes.min(MAX_VOTES)
    }
}

/// A frame's line in one file.
struct Place {
    result: SearchResult,
    line: u32,
    score: usize,
}

/// Returns the frames' lines in the printed order; `None` if no frame is in the index. The error is the reason for a
/// failure.
pub(crate) fn find(search: &Search<'_>, pasted: &PastedText) -> Result<Option<Found>, String> {
    let mut frames = frames(pasted.text());
    let mut seen = HashSet::new();
    frames.retain(|it| seen.insert((it.path.clone(), it.line.ok_or_else(|| it.function.clone()))));
    let paths: Vec<PrintedPath> = frames.iter().map(PrintedPath::new).collect();
    let mut lookup = Lookup::new(search, pasted);
    let files = lookup.files(&frames, &paths)?;
    let (mut found, mut missing) = (Found::default(), 0);
    let mut failure = lookup.limit_reached.take();
    let page = search.request.with_query(pasted.with_filters("")).results_per_page();
    let page = page.unwrap_or(search.request.page_size);
    for (frame, candidates) in frames.iter().zip(candidates(&paths, &files)) {
        // One more shows that the page is too short.
        if found.related.len() > page {
            break;
        }
        let places = match places(&mut lookup, frame, &candidates, frames.len() == 1) {
            Ok(places) => places,
            Err(reason) => {
                failure = Some(reason);
                continue;
            }
        };
        missing += usize::from(places.is_empty());
        if found.alerts.len() < MAX_MOVED {
            found.alerts.extend(places.first().and_then(|place| moved(frame, place)));
        }
        found.related.extend(places.into_iter().map(|place| place.result));
    }
    if found.related.is_empty() {
        return failure.map_or(Ok(None), Err);
    }
    if missing > 0 {
        let message = format!("no file was found for {missing} of {} frames", frames.len());
        found.alerts.push(notice(FRAMES_LEFT_OUT, message));
    }
    let incomplete =
        |reason| notice(RELATED_INCOMPLETE, format!("frames may be missing: {reason}"));
    found.alerts.extend(failure.map(incomplete));
    found.gaps = lookup.gaps;
    Ok(Some(found))
}

/// Returns the best files for each path, best first.
fn candidates<'a>(paths: &[PrintedPath], files: &'a [SearchResult]) -> Vec<Vec<Candidate<'a>>> {
    // The frames of a library say nothing about the program that calls it.
    let mut voters: HashMap<(&str, bool), HashSet<&PrintedPath>> = HashMap::new();
    let mut all = Vec::new();
    for path in paths {
        let mut fitting = Vec::new();
        for file in files {
            let Some(fit) = path.fit(&file.repository, &file.path) else { continue };
            if fit.trust >= Trust::Likely {
                let key = (file.repository_id.as_str(), path.is_of_library());
                voters.entry(key).or_default().insert(path);
            }
            fitting.push(Candidate { file, fit, votes: 0 });
        }
        all.push(fitting);
    }
    for (path, fitting) in paths.iter().zip(&mut all) {
        for one in &mut *fitting {
            let voters = voters.get(&(one.file.repository_id.as_str(), path.is_of_library()));
            one.votes = voters.map_or(0, |all| all.len() - usize::from(all.contains(path)));
        }
        fitting.sort_by_key(|one| Reverse(one.score()));
        fitting.truncate(MAX_CANDIDATES);
    }
    all
}

/// Returns the best place of a frame. A frame that was pasted alone also gets those that are as good.
fn places(
    lookup: &mut Lookup<'_>,
    frame: &Frame,
    candidates: &[Candidate<'_>],
    is_alone: bool,
) -> Result<Vec<Place>, String> {
    let mut best: Vec<Place> = Vec::new();
    for candidate in candidates {
        let most = candidate.score() + Evidence::best_for(frame).score();
        if best.first().is_some_and(|best| best.score > most || best.score == most && !is_alone) {
            break;
        }
        let mut versions = Vec::new();
        for source in lookup.read(candidate.file)?.iter() {
            let (line, evidence) = source.locate(frame, || lookup.definitions(&source.file))?;
            let trust = match &frame.package {
                Some(package) if source.declares(package) => Trust::Sure,
                Some(_) if candidate.fit.trust < Trust::Sure => continue,
                _ => candidate.fit.trust,
            };
            let has_support = is_alone || candidate.votes > 0;
            if evidence >= needed(frame, Fit { trust, ..candidate.fit }, has_support)
                && (frame.line.is_some() || evidence == Evidence::Definition)
                && let Some(result) = source.result_at(line, lookup.request())
            {
                versions.push(Place { result, line, score: candidate.score() + evidence.score() });
            }
        }
        best.extend(versions.into_iter().min_by_key(|place| Reverse(place.score)));
        best.sort_by_key(|place| Reverse(place.score));
    }
    let top = best.first().map(|place| place.score);
    best.retain(|place| Some(place.score) == top);
    best.truncate(if is_alone { MAX_CANDIDATES } else { 1 });
    Ok(best)
}

/// The less of a path fits, the more the file's content must agree with the frame.
fn needed(frame: &Frame, fit: Fit, has_support: bool) -> Evidence {
    let is_coincidence = fit.is_common && frame.package.is_none() && !has_support;
    match fit.trust {
        Trust::Sure | Trust::Likely if is_coincidence => Evidence::Unknown,
        Trust::Sure => Evidence::TooShort,
        Trust::Likely => Evidence::Unmentioned,
        Trust::NameOnly if has_support => Evidence::Unknown,
        Trust::NameOnly => Evidence::InFunction,
        Trust::Doubtful => Evidence::best_for(frame).max(Evidence::InFunction),
    }
}

fn moved(frame: &Frame, place: &Place) -> Option<SearchNotice> {
    let printed = frame.line.filter(|line| *line != place.line)?;
    let (path, line) = (&place.result.path, place.line);
    let message = format!(
        "line {printed} of `{path}` does not fit its frame, as the trace is of another version; showing line {line}"
    );
    Some(notice(FRAME_MOVED, message))
}

fn notice(code: &str, message: String) -> SearchNotice {
    SearchNotice { code: code.to_owned(), message, rewrite: None, position: None }
}
