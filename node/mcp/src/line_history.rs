//! The tool `blame` with `"commits": "all"`, which lists every commit that changed some lines.

use aeterna_node_api::history::{Commit, FileHistory, LineSpan};

use super::answer::{Answer, Group, Row};
use super::api::{Api, Call, Failure, HistoryCall, Location, ask};
use super::commit::summary;
use super::files::{Excerpt, write_group};
use super::origins::refuse_pull_request;
use super::rows::one_line;

const COMMITS_AT_ONCE: usize = 200;
/// Each request may take a few seconds.
const MAX_REQUESTS: usize = 3;

pub(crate) async fn line_history(
    api: &impl Api,
    location: Location,
    lines: Option<&str>,
    mut answer: Answer,
) -> Result<String, Failure> {
    refuse_pull_request(location.revision.as_deref())?;
    let excerpt = Excerpt::read(api, location.clone(), lines).await?;
    let Location { repository, path, .. } = &location;
    let call = HistoryCall::new(repository, "history", Some(&excerpt.file.commit))
        .within(path)
        .with("lines", Some(format!("{}-{}", excerpt.range.start(), excerpt.range.end())))
        .with("limit", Some(COMMITS_AT_ONCE));
    let mut rows: Vec<Row> = Vec::new();
    let mut cursor: Option<String> = None;
    for _ in 0..MAX_REQUESTS {
        let asked = call.clone().with("cursor", cursor);
        let page: FileHistory = ask(api, Call::History(asked)).await?;
        rows.extend(page.commits.iter().map(|commit| row(commit, path)));
        if page.cut_off {
            answer.gap("the server lacks older commits, or cannot compare them".to_owned());
        }
        cursor = page.next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    if cursor.is_some() {
        let advice = "give the last one as `revision`, with its lines";
        answer.gap(format!("older commits were not read: {advice}"));
    }
    let version = excerpt.version.with(&["commits", &excerpt.file.commit]);
    let group = Group { title: excerpt.title, rows: rows.into_iter() };
    write_group(answer, group, version, |count| format!("{count} commits so far"))
}

/// Describes a commit and the position of the lines in it, with the file's path if that was not `path`.
fn row(commit: &Commit, path: &str) -> Row {
    let mut text = summary(commit);
    if let Some(file) = &commit.file
        && let Some(LineSpan { first, last }) = file.lines
    {
        let former = if file.path == path { String::new() } else { format!(" of {}", file.path) };
        text.push_str(&format!(" (lines {first}-{last}{former})"));
    }
    Row::plain(one_line(&text))
}
