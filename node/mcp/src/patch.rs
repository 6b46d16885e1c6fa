//! Formats the changes of one file, as a unified diff.

use aeterna_node_api::commits::{ChangedFile, Hunk};

use super::answer::{Group, Row};
use super::rows::{one_line, short_line};

/// Maximum number of rows of one file among several, so that a generated file hides no others.
const MAX_ROWS: usize = 150;

pub(crate) fn path(file: &ChangedFile) -> &str {
    file.new.as_ref().or(file.old.as_ref()).map_or("", |entry| &entry.path)
}

/// Unless the file `is_alone` in the answer, a long patch is shortened, and that of a deleted file is left out.
pub(crate) fn group(file: &ChangedFile, is_alone: bool) -> Group<Vec<Row>> {
    let status = match (file.status.as_str(), &file.old) {
        ("modified", _) => None,
        ("renamed", Some(old)) => Some(format!("renamed from {}", old.path)),
        (other, _) => Some(other.to_owned()),
    };
    let omitted = file.omitted.as_deref().map(|reason| match reason {
        "tooLarge" => "too large to compare".to_owned(),
        other => other.to_owned(),
    });
    let mut title = path(file).to_owned();
    for remark in status.into_iter().chain(omitted) {
        title.push_str(&format!(" ({remark})"));
    }
    let mut rows: Vec<Row> = file.hunks.iter().flatten().flat_map(rows).collect();
    let kept = if file.new.is_some() { MAX_ROWS } else { 0 };
    if !is_alone && rows.len() > kept + 1 {
        let more = rows.len() - kept;
        rows.truncate(kept);
        rows.push(Row::plain(format!("({more} more lines: give this file as `path`)")));
    }
    Group { title: one_line(&title), rows }
}

fn rows(hunk: &Hunk) -> impl Iterator<Item = Row> {
    let head = format!("@@ -{} +{} @@ {}", hunk.old_start, hunk.new_start, hunk.heading);
    let lines = hunk.lines.iter().map(|line| short_line(line.trim_end_matches('\n')));
    std::iter::once(short_line(head.trim_end())).chain(lines).map(Row::plain)
}
