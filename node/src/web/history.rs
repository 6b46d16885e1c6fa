//! The history of a file: a list of commits, and the last change of each line.

use askama::Template;
use axum::response::Response;

use super::code::{escape, plain};
use super::files::Breadcrumbs;
use super::frame::{Html, Pages, page};
use super::visitor::Visitor;
use super::{filters, links, text};
use crate::api::history::{Commit, FileBlame, FileHistory};
use crate::api::repos::Repository;
use crate::http::problem::Problem;

/// Maximum number of characters of an author's name in the blame column.
const AUTHOR_LENGTH: usize = 18;

struct Row {
    id: String,
    short: String,
    at: String,
    author: String,
    summary: String,
}

impl From<Commit> for Row {
    fn from(commit: Commit) -> Self {
        Self {
            short: text::commit(&commit.id).to_owned(),
            at: text::time(&commit.committed_at),
            author: name_of(&commit.author).to_owned(),
            id: commit.id,
            summary: commit.summary,
        }
    }
}

#[derive(Template)]
#[template(path = "history.html")]
struct HistoryPage {
    place: Breadcrumbs,
    /// Link to the file's page.
    file: String,
    commits: Vec<Row>,
    is_cut_off: bool,
    pages: Pages,
}

pub async fn history(
    visitor: &Visitor,
    name: &str,
    path: &[u8],
    revision: &str,
    cursor: Option<&str>,
) -> Result<Response, Problem> {
    let asked = links::api(name, &format!("/history{}", links::api_path(path, revision)));
    let asked = links::page_of(&asked, cursor);
    let about = links::api(name, "");
    let answers = tokio::try_join!(visitor.get(&about), visitor.get(&asked));
    let (repository, found): (Repository, FileHistory) = answers?;
    let place = Breadcrumbs::new(&repository, "history", path, revision);
    let list = links::path("history", name, path, revision);
    let shown = HistoryPage {
        file: links::path("file", name, path, revision),
        commits: found.commits.into_iter().map(Row::from).collect(),
        is_cut_off: found.cut_off,
        pages: Pages::new(&list, cursor, found.next_cursor.as_deref()),
        place,
    };
    page(&shown.place.frame(visitor), &shown)
}

/// Returns the blame column: the author and date of each line whose commit differs from that of the
/// previous line.
pub async fn origins(
    visitor: &Visitor,
    name: &str,
    path: &[u8],
    revision: &str,
) -> Result<Vec<Html>, Problem> {
    let asked = links::api(name, &format!("/blame{}", links::api_path(path, revision)));
    let FileBlame { lines, commits } = visitor.get(&asked).await?;
    let mut origins = Vec::new();
    for part in lines {
        let commit = part.commit.and_then(|id| commits.iter().find(|commit| commit.id == id));
        origins.push(commit.map_or_else(|| Html("?".to_owned()), origin));
        origins.resize(part.last as usize, Html::default());
    }
    Ok(origins)
}

fn origin(commit: &Commit) -> Html {
    let author = name_of(&commit.author);
    let mut short: String = author.chars().take(AUTHOR_LENGTH).collect();
    if short.len() < author.len() {
        short.push('…');
    }
    let mut html = Html("<span title=\"".to_owned());
    escape(&plain(&format!("{} {}", text::commit(&commit.id), commit.summary)), &mut html);
    html.0.push_str("\">");
    escape(&format!("{} {short}", commit.committed_at.get(..10).unwrap_or_default()), &mut html);
    html.0.push_str("</span>");
    html
}

fn name_of(author: &str) -> &str {
    match author.split_once(" <") {
        Some((name, _)) if !name.is_empty() => name,
        _ => author,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_commits_say_stays_text() {
        let commit = Commit {
            id: "0123456789abcdef".to_owned(),
            author: "<b> of the house of names <a@b>".to_owned(),
            committed_at: "2026-12-01T10:00:00.000Z".to_owned(),
            summary: "\"quoted\" & <i>".to_owned(),
        };
        let expected = "<span title=\"0123456789 &quot;quoted&quot; &amp; &lt;i&gt;\">\
             2026-12-01 &lt;b&gt; of the house o…</span>";
        assert_eq!(origin(&commit).0, expected);
    }
}
