//! Decides what a pasted text leads to, and joins the lines of its messages with those of its frames.

use aeterna_node_api::copies::{CopiedFile, Copies};
use aeterna_node_api::frames::{FRAME_MOVED, FRAMES_LEFT_OUT};
use aeterna_node_api::pasted::{Author, Certainty, Outline, PastedKind};
use aeterna_node_api::scoring::is_comment;
use aeterna_node_api::search::{Count, Relation, SearchNotice, SearchResult};
use aeterna_query::Qualifier;

use super::candidates::Line;
use super::code::marked_line;
use super::evidence::{
    CLEAR, Context, LIKELY, WEAK, first_line, is_quoting, is_same_file, is_translation, stem,
};
use super::side::{Content, Side};
use super::{Found, code, lines, report};
use crate::copies::{Comparison, copied_file};
use crate::frames::source::Evidence;
use crate::frames::{self, Trace};
use crate::related::{MAX_RELATED, alert};

/// Alert code: copies of the related results are not among them.
const RELATED_COPIES: &str = "related-copies";
/// Lines that are at most this far apart count as one statement.
const STATEMENT_LINES: u32 = 2;
/// A message may be built this many lines away from the statement that raises it.
const RAISING_LINES: u32 = 10;
const MAX_SIMILAR: usize = 3;
/// Maximum number of messages whose lines are shown with the frames of a trace.
const MAX_WITH_FRAMES: usize = 3;

/// Returns the related results. If there are any, the last alert names their kind.
pub(super) fn find(side: &Side<'_>) -> Found {
    let outline = side.pasted.outline();
    let find_frames = || side.unless_failed(frames::find(side));
    let trace = if outline.has_trace { find_frames() } else { Trace::default() };
    let context = Context {
        text: side.pasted.without_colours().to_lowercase(),
        frames: trace.found.related.iter().collect(),
        has_trace: outline.has_trace,
    };
    let mut lines = lines::find(side, &context);
    let (kind, mut found) = if let Some(related) = code::places(side.pasted, &lines) {
        (PastedKind::Code, Found { related, alerts: Vec::new() }.folded(side, MAX_RELATED))
    } else if is_report(outline, &lines, &trace.found) {
        lines.retain(|line| is_related(&trace, line) || fits_frames(&trace, line, outline));
        let related = report::find(side, &context, &lines);
        let alerts = if trace.found.related.is_empty() { trace.found.alerts } else { Vec::new() };
        (PastedKind::Report, Found { related, alerts })
    } else if !trace.found.related.is_empty() {
        (PastedKind::Frames, with_messages(trace, lines, outline))
    } else if outline.has_trace {
        let (kind, mut found) = of_messages(side, lines);
        found.alerts.extend(trace.found.alerts);
        (kind, found)
    } else if lines.first().is_some_and(|best| best.is_clear() || best.is_named) {
        of_messages(side, lines)
    } else {
        // Only the logger's position is left, which nothing confirms.
        match find_frames() {
            places if places.found.related.is_empty() => of_messages(side, lines),
            places => (PastedKind::Similar, with_messages(places, lines, outline)),
        }
    };
    let page = side.page();
    if kind == PastedKind::Frames && found.related.len() > page {
        let message = format!("only the first {page} lines are shown");
        found.alerts.push(alert(FRAMES_LEFT_OUT, message));
    }
    found.related.truncate(page);
    found.alerts.extend((!found.related.is_empty()).then(|| kind.notice()));
    found
}

/// Prose of an unknown author is a report, unless it belongs to an error that was found, or code prints its first line
/// or half of its lines.
fn is_report(outline: &Outline, lines: &[Line], trace: &Found) -> bool {
    let is_printed = |index: &usize| {
        lines.iter().any(|line| line.message == *index && line.is_clear() && line.fit.share >= 0.5)
    };
    let count = outline.messages.len();
    let begins_with_error = outline.messages.first().is_some_and(|it| !it.header.is_empty());
    match outline.author {
        Author::Person => count == 0 || !(0..count).all(|index| is_printed(&index)),
        Author::Unknown if outline.has_trace && begins_with_error && count <= MAX_WITH_FRAMES => {
            false
        }
        Author::Unknown
            if !trace.related.is_empty() && (begins_with_error || count <= MAX_WITH_FRAMES) =>
        {
            false
        }
        Author::Unknown
            if begins_with_error && lines.first().is_some_and(|it| it.result.score >= LIKELY) =>
        {
            false
        }
        Author::Unknown => !is_printed(&0) && 2 * (0..count).filter(is_printed).count() < count,
        _ => false,
    }
}

fn of_messages(side: &Side<'_>, lines: Vec<Line>) -> (PastedKind, Found) {
    let Some(best) = lines.first().filter(|best| is_better_than_matches(side, best)) else {
        return (PastedKind::Message, Found::default());
    };
    let (kind, count) = if best.is_clear() && !is_quoting(&best.result) {
        (PastedKind::Message, MAX_RELATED)
    } else {
        (PastedKind::Similar, MAX_SIMILAR)
    };
    let alerts =
        if kind == PastedKind::Message { moved(side.pasted.outline(), best) } else { None };
    let related = lines.into_iter().map(|line| line.result).collect();
    (kind, Found { related, alerts: Vec::from_iter(alerts) }.folded(side, count))
}

impl Found {
    /// Keeps the first results. If the client wants that, other versions and copies take no places, and an alert names
    /// the copies.
    fn folded(mut self, side: &Side<'_>, count: usize) -> Self {
        let folds = side.folds();
        let comparison = Comparison::new(side.search);
        let mut copies = Vec::new();
        for mut result in std::mem::take(&mut self.related) {
            // The searches for different words may each have found another version.
            let is_version = |shown: &SearchResult| {
                is_same_file(shown, &result) && shown.object != result.object
            };
            if folds && self.related.iter().any(is_version) {
                continue;
            }
            let is_copy = |shown: &SearchResult| folds && comparison.are_copies(shown, &result);
            match self.related.iter().position(is_copy) {
                Some(at) => {
                    if comparison.is_original(&result, &self.related[at]) {
                        std::mem::swap(&mut self.related[at], &mut result);
                    }
                    copies.push(result);
                }
                None if self.related.len() < count => self.related.push(result),
                None => {}
            }
        }
        self.alerts.extend(of_copies(side, &copies));
        self
    }
}

/// Returns an alert that names copies, and offers the search for the first line of the first.
fn of_copies(side: &Side<'_>, copies: &[SearchResult]) -> Option<SearchNotice> {
    let line = marked_line(copies.first()?)?;
    let mut files = Vec::from_iter(copies.iter().map(copied_file));
    files.sort_by(|a, b| (&a.repository, &a.path).cmp(&(&b.repository, &b.path)));
    files.dedup_by(|a, b| a.repository_id == b.repository_id && a.path == b.path);
    let count = Count { value: files.len() as u64, relation: Relation::Eq };
    let name = |file: &CopiedFile| file.name().escape_debug().to_string();
    let message =
        format!("the lines are in these results {}", Copies { count, files }.described(&name));
    let all = side.pasted.narrowed(&Qualifier::Content.quoting(line));
    let rewrite = Some(all.with_option(Qualifier::Count, "all").to_string());
    Some(SearchNotice { rewrite, ..alert(RELATED_COPIES, message) })
}

/// The text may as well have been typed: as a question, or as a phrase whose matches are wanted.
fn is_better_than_matches(side: &Side<'_>, best: &Line) -> bool {
    let pasted = side.pasted;
    let has_header = !pasted.message().header.is_empty();
    let least = match pasted.certainty() {
        Certainty::Log => WEAK,
        Certainty::Marked if has_header => WEAK,
        Certainty::Marked if best.is_in_code => LIKELY,
        _ => CLEAR,
    };
    if best.result.score < least {
        return false;
    }
    let prints = best.is_clear() && best.is_in_code;
    if prints && pasted.certainty() != Certainty::Plain || pasted.text().contains('\n') {
        return true;
    }
    let content = Content::Lines { matches: 1, context: 0 };
    let phrase = side.find(&Qualifier::Content.quoting(pasted.text()), 1, content);
    side.unless_failed(phrase).first().is_none_or(|file| {
        let is_in_comment = file.chunks.iter().any(|chunk| is_comment(&chunk.content));
        best.is_in_code && (is_in_comment || is_quoting(file) || is_translation(file))
    })
}

/// Returns an alert if a logger has printed another position than that of the line.
fn moved(outline: &Outline, line: &Line) -> Option<SearchNotice> {
    let origin = outline.messages.get(line.message)?.origins.first()?;
    let name = &origin.stem;
    let printed = origin.line?;
    let is_confirmed =
        name == stem(&line.result) && printed.abs_diff(line.number) <= STATEMENT_LINES;
    let message = format!(
        "the message is not at line {printed} of `{name}`, which the log names; the log may be of another version"
    );
    (!is_confirmed).then(|| alert(FRAME_MOVED, message))
}

fn shares_repository(trace: &Trace, line: &Line) -> bool {
    trace.found.related.iter().any(|frame| frame.repository_id == line.result.repository_id)
}

fn is_related(trace: &Trace, line: &Line) -> bool {
    line.is_named || shares_repository(trace, line)
}

fn is_near(frame: &SearchResult, line: &Line, distance: u32) -> bool {
    is_same_file(frame, &line.result)
        && first_line(frame).is_some_and(|at| at.abs_diff(line.number) <= distance)
}

/// Returns whether the line of a message may come before the frames.
fn may_lead(trace: &Trace, line: &Line, outline: &Outline) -> bool {
    let message = outline.messages.get(line.message);
    !message.is_some_and(|it| outline.is_beside_trace(it)) && fits_frames(trace, line, outline)
}

/// Returns whether the frames allow that a line has raised their error.
///
/// An error is raised where its trace says. So the better the frames fit, the nearer to them the line must be. Other lines
/// only have the same words, as code does that imitates or parses the errors of its runtime.
fn fits_frames(trace: &Trace, line: &Line, outline: &Outline) -> bool {
    let mut frames = trace.found.related.iter();
    let file = &line.result;
    let is_related = is_related(trace, line);
    let evidence = if outline.has_trace { trace.evidence } else { None };
    let is_at_frame = match evidence {
        Some(Evidence::SameText) => frames.any(|frame| is_near(frame, line, RAISING_LINES)),
        Some(Evidence::InFunction | Evidence::Definition) => {
            frames.any(|frame| is_same_file(frame, file))
        }
        Some(Evidence::Unknown) => is_related || frames.any(|frame| stem(frame) == stem(file)),
        Some(Evidence::Unmentioned | Evidence::TooShort) | None => true,
    };
    // The file of the innermost frame may have been renamed within its folder or its project.
    let is_renamed = trace.lost.as_ref().is_some_and(|path| {
        let folder = file.path.rsplit('/').nth(1);
        let project = file.repository.rsplit('/').next();
        is_related && path.rsplit('/').nth(1) == folder
            || path.split('/').any(|part| Some(part) == project)
    });
    is_at_frame || is_renamed
}

/// Puts the line that failed before the frames. That is the line of the message if the frames allow it, since line numbers
/// change between versions more often than messages. Otherwise it is the innermost frame.
fn with_messages(trace: Trace, mut lines: Vec<Line>, outline: &Outline) -> Found {
    lines.sort_by_cached_key(|line| !may_lead(&trace, line, outline));
    let mut seen = Vec::new();
    lines.retain(|line| {
        // Many programs have a short text such as "connection refused".
        let words = line.fit.words + usize::from(shares_repository(&trace, line));
        let is_kept = !seen.contains(&line.message)
            && (line.is_named && line.result.score >= LIKELY
                || line.is_clear() && words > 3 && !is_quoting(&line.result));
        seen.extend(is_kept.then_some(line.message));
        is_kept
    });
    let has_lead = lines.first().is_some_and(|line| may_lead(&trace, line, outline));
    let mut found = trace.found;
    let frames = &mut found.related;
    for (index, line) in lines.into_iter().take(MAX_WITH_FRAMES).enumerate() {
        let same = frames.iter().position(|frame| is_near(frame, &line, STATEMENT_LINES));
        match (has_lead && index == 0, same) {
            (true, Some(at)) => {
                frames[at] = line.result;
                frames[..=at].rotate_right(1);
            }
            (true, None) => frames.insert(0, line.result),
            (false, Some(_)) => {}
            (false, None) => frames.push(line.result),
        }
    }
    found
}
