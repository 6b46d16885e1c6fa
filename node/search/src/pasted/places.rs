//! Decides what a pasted text leads to, and joins the lines of its messages with those of its frames.

use aeterna_node_api::frames::{FRAME_MOVED, FRAMES_LEFT_OUT};
use aeterna_node_api::pasted::{Author, Certainty, Outline, PastedKind};
use aeterna_node_api::search::{SearchNotice, SearchResult};
use aeterna_query::Qualifier;

use super::candidates::Line;
use super::evidence::{
    Context, WEIGHTS, first_line, is_comment, is_quoting, is_same_file, is_translation, stem,
};
use super::side::{Content, Side};
use super::{Found, lines, report};
use crate::frames;
use crate::related::{MAX_RELATED, alert};

/// Lines that are at most this far apart count as one statement.
const STATEMENT_LINES: u32 = 2;
const MAX_SIMILAR: usize = 3;
/// Maximum number of messages whose lines are shown with the frames of a trace.
const MAX_WITH_FRAMES: usize = 3;

/// Returns the related results. If there are any, the last alert names their kind.
pub(super) fn find(side: &Side<'_>) -> Found {
    let outline = side.pasted.outline();
    let find_frames = || side.unless_failed(frames::find(side));
    let trace = if outline.has_trace { find_frames() } else { Found::default() };
    let mut context = Context {
        text: side.pasted.without_colours().to_lowercase(),
        frames: trace.related.iter().collect(),
        has_trace: outline.has_trace,
    };
    if outline.ends_with_failure {
        context.frames.reverse();
    }
    let lines = lines::find(side, &context);
    let (kind, mut found) = if is_report(outline, &lines, &trace) {
        let related = report::find(side, &context, &lines);
        (PastedKind::Report, Found { related, alerts: Vec::new() })
    } else if !trace.related.is_empty() {
        (PastedKind::Frames, with_messages(trace, lines, outline))
    } else if outline.has_trace
        || lines.first().is_some_and(|best| best.is_clear() || best.is_named)
    {
        of_messages(side, lines)
    } else {
        // Only the logger's position is left, which nothing confirms.
        match find_frames() {
            places if places.related.is_empty() => of_messages(side, lines),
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
        Author::Unknown
            if !trace.related.is_empty() && (begins_with_error || count <= MAX_WITH_FRAMES) =>
        {
            false
        }
        Author::Unknown
            if begins_with_error
                && lines.first().is_some_and(|it| it.result.score >= WEIGHTS.likely) =>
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
    let (kind, count) = match best.is_clear() && !is_quoting(&best.result) {
        true => (PastedKind::Message, MAX_RELATED),
        false => (PastedKind::Similar, MAX_SIMILAR),
    };
    let alerts = moved(side.pasted.outline(), best).filter(|_| kind == PastedKind::Message);
    let related = lines.into_iter().take(count).map(|line| line.result).collect();
    (kind, Found { related, alerts: Vec::from_iter(alerts) })
}

/// The text may as well have been typed: as a question, or as a phrase whose matches are wanted.
fn is_better_than_matches(side: &Side<'_>, best: &Line) -> bool {
    let pasted = side.pasted;
    let has_header = !pasted.message().header.is_empty();
    let least = match pasted.certainty() {
        Certainty::Log => WEIGHTS.weak,
        Certainty::Marked if has_header => WEIGHTS.weak,
        Certainty::Marked if best.is_in_code => WEIGHTS.likely,
        _ => WEIGHTS.clear,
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
    let (name, printed) = (&origin.stem, origin.line?);
    let is_confirmed =
        name == stem(&line.result) && printed.abs_diff(line.number) <= STATEMENT_LINES;
    let message = format!(
        "the message is not at line {printed} of `{name}`, which the log names; the log may be of another version"
    );
    (!is_confirmed).then(|| alert(FRAME_MOVED, message))
}

/// Puts the line that failed before the frames. That is the line of the message, since line numbers change between versions
/// more often than messages. Without one, it is the innermost frame.
fn with_messages(mut trace: Found, mut lines: Vec<Line>, outline: &Outline) -> Found {
    let frames = &mut trace.related;
    let mut seen = Vec::new();
    lines.retain(|line| {
        let is_near = frames.iter().any(|one| one.repository_id == line.result.repository_id);
        // Many programs have a short text such as "connection refused".
        let is_telling = line.fit.words + usize::from(is_near) > 3 && !is_quoting(&line.result);
        let is_kept = !seen.contains(&line.message)
            && (line.is_named && line.result.score >= WEIGHTS.likely
                || line.is_clear() && is_telling);
        seen.extend(is_kept.then_some(line.message));
        is_kept
    });
    if lines.is_empty() && outline.ends_with_failure && !frames.is_empty() {
        frames.rotate_right(1);
    }
    for (index, line) in lines.into_iter().take(MAX_WITH_FRAMES).enumerate() {
        let is_same = |frame: &SearchResult| {
            let is_near = |at: u32| at.abs_diff(line.number) <= STATEMENT_LINES;
            is_same_file(frame, &line.result) && first_line(frame).is_some_and(is_near)
        };
        match (index, frames.iter().position(is_same)) {
            (0, Some(at)) => {
                frames[at] = line.result;
                frames[..=at].rotate_right(1);
            }
            (0, None) => frames.insert(0, line.result),
            (_, Some(_)) => {}
            (_, None) => frames.push(line.result),
        }
    }
    trace
}
