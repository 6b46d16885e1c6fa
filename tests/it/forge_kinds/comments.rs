//! Comments that are edited or deleted without a webhook, and without a change of their issue.

use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use super::scripted::{Answer, Scripted};
use crate::credentials::PLAIN;
use crate::forges::{Forge, soon, succeeded};
use crate::harness::{Server, ServerOptions};

const WRITTEN: &str = "2026-01-02T03:04:05Z";
const EDITED: &str = "2099-01-01T00:00:00Z";
/// The text of an entry that is counted for its pull request, but is in no list of comments.
const REVIEW: &str = "review";
const ISSUE: u64 = 1;
const PULL: u64 = 2;

/// The number of an issue or pull request, the text of its only comment, and the time of that comment's last change.
type Comment = (u64, &'static str, &'static str);

/// A repository with an issue and a pull request. Its answers have the fields of Gitea, GitHub and GitLab.
struct Discussed {
    _git: Forge,
    api: Scripted,
    server: Server,
    comments: Arc<Mutex<Vec<Comment>>>,
}

fn ticket(number: u64, comments: &[Comment]) -> Value {
    let count = comments.iter().filter(|comment| comment.0 == number).count();
    json!({
        "number": number, "iid": number, "title": "A panic", "state": "open", "created_at": WRITTEN, "updated_at": WRITTEN,
        "comments": count, "user_notes_count": count, "pull_request": (number == PULL).then(|| json!({})),
    })
}

fn listed(comments: &[Comment], keep: impl Fn(&Comment) -> bool) -> Value {
    let entry = |(number, body, changed): &Comment| {
        let link = if *number == PULL { "pull_request_url" } else { "issue_url" };
        json!({link: format!("https://git.example/{number}"), "body": body, "created_at": WRITTEN, "updated_at": changed})
    };
    comments.iter().filter(|comment| comment.1 != REVIEW && keep(comment)).map(entry).collect()
}

/// Answers a request for a path below the repository.
fn discussion(path: &[&str], query: &str, is_gitlab: bool, comments: &[Comment]) -> Option<Value> {
    let wants_changes = query.contains("since=") || query.contains("updated_after=");
    Some(match path {
        ["issues" | "merge_requests"] if wants_changes => json!([]),
        ["issues"] if is_gitlab => json!([ticket(ISSUE, comments)]),
        ["issues"] => json!([ticket(PULL, comments), ticket(ISSUE, comments)]),
        ["merge_requests"] => json!([ticket(PULL, comments)]),
        ["issues", "comments"] => listed(comments, |one| !wants_changes || one.2 == EDITED),
        ["issues" | "merge_requests", number] => ticket(number.parse().ok()?, comments),
        [_, number, "comments" | "notes"] => listed(comments, |one| number.parse() == Ok(one.0)),
        _ => return None,
    })
}

impl Discussed {
    fn start(kind: &'static str, poll_seconds: u32) -> Self {
        let git = Forge::start();
        let mut app = git.repository(1, "acme/app");
        app["path_with_namespace"] = app["full_name"].clone();
        app["http_url_to_repo"] = app["clone_url"].clone();
        app["pushed_at"] = json!(WRITTEN);
        app["merge_requests_access_level"] = json!("enabled");
        let comments = vec![(ISSUE, "hunter2", WRITTEN), (PULL, "swordfish", WRITTEN)];
        let comments = Arc::new(Mutex::new(comments));
        let shared = Arc::clone(&comments);
        let api = Scripted::start(move |asked, _| {
            let path: Vec<&str> = asked.path.split('/').skip(3).collect();
            let found = match &path[..] {
                _ if asked.query.split('&').any(|pair| pair == "page=2") => Some(json!([])),
                ["users", "acme"] => {
                    Some(json!({"id": 7, "login": "acme", "type": "Organization"}))
                }
                ["orgs", "acme", "repos"]
                | ["groups", "acme", "projects"]
                | ["repos", "search"] => Some(json!([app])),
                ["repositories" | "projects", "1"] => Some(app.clone()),
                ["repos", "acme", "app", rest @ ..] | ["projects", "1", rest @ ..] => {
                    discussion(rest, &asked.query, kind == "gitlab", &shared.lock().unwrap())
                }
                _ => None,
            };
            found.map_or(Answer::Status(404), Answer::Json)
        });
        let polls = format!("indexing.sync_interval_seconds={poll_seconds}");
        let server = Server::start_with(&ServerOptions::set(&[PLAIN, &polls]));
        git.add_credential(&server, "");
        succeeded(&server.cli(&[
            "connect",
            &api.url("acme"),
            "--kind",
            kind,
            "--issues",
            "--wait",
        ]));
        let discussed = Self { _git: git, api, server, comments };
        discussed.shows(&["hunter2", "swordfish"]);
        discussed
    }

    fn has(&self, comments: &[Comment]) {
        *self.comments.lock().unwrap() = comments.to_vec();
    }

    /// Waits until exactly these of the comments' words are found.
    #[track_caller]
    fn shows(&self, words: &[&str]) {
        let is_found = |word: &&str| {
            let queries = ["issue", "pr"].map(|kind| format!("type:{kind} {word}"));
            queries.iter().any(|query| !self.server.paths(query).is_empty())
        };
        soon(&format!("only {words:?} are found"), || {
            ["hunter2", "swordfish", "redacted"]
                .into_iter()
                .filter(is_found)
                .eq(words.iter().copied())
        });
    }
}

#[test]
fn polls_find_edited_and_deleted_comments() {
    for kind in ["gitea", "github"] {
        let forge = Discussed::start(kind, 1);
        forge.has(&[(ISSUE, "hunter2", WRITTEN), (PULL, "redacted", EDITED)]);
        forge.shows(&["hunter2", "redacted"]);
        forge.has(&[(PULL, "redacted", EDITED)]);
        forge.shows(&["redacted"]);
        // Further polls read no comments of an issue.
        let read = forge.api.count("/2/comments");
        let polls = forge.api.count("/issues/comments");
        soon("there are more polls", || forge.api.count("/issues/comments") > polls + 4);
        assert_eq!(forge.api.count("/2/comments"), read, "{kind}");
    }
}

#[test]
fn polls_find_a_deleted_comment_that_gitea_replaces_by_a_review_in_its_count() {
    let forge = Discussed::start("gitea", 1);
    forge.has(&[(ISSUE, "hunter2", WRITTEN), (PULL, REVIEW, WRITTEN)]);
    forge.shows(&["hunter2"]);
}

#[test]
fn polls_find_deleted_comments_on_gitlab() {
    let forge = Discussed::start("gitlab", 1);
    forge.has(&[(ISSUE, "hunter2", WRITTEN)]);
    forge.shows(&["hunter2"]);
    forge.has(&[]);
    forge.shows(&[]);
}

#[test]
fn a_sync_reads_comments_again_although_no_list_shows_their_edits() {
    let forge = Discussed::start("gitlab", 0);
    forge.has(&[(ISSUE, "hunter2", WRITTEN), (PULL, "redacted", WRITTEN)]);
    succeeded(&forge.server.cli(&["repo", "sync", "acme/app"]));
    forge.shows(&["hunter2", "redacted"]);
    forge.has(&[(ISSUE, "redacted", WRITTEN), (PULL, "redacted", WRITTEN)]);
    succeeded(&forge.server.cli(&["connect", "sync", &forge.api.url("acme")]));
    forge.shows(&["redacted"]);
}
