//! The tool `commit`, which prints a commit or compares two revisions.

use std::collections::BTreeMap;

use aeterna_node_api::change_lines::{name_of, short_commit};
use aeterna_node_api::commits::{ChangedFile, CommitDetails, CommitList, Diff};
use aeterna_node_api::history::Commit;

use super::answer::{Answer, Group, Row};
use super::api::{Api, Call, Failure, HistoryCall, Location, ask};
use super::cursor::{Cursor, Digest, outdated};
use super::patch;
use super::rows::{one_line, short_line};
use super::tools::Arguments;

/// Maximum number of changed files that are listed, and how many are requested at once.
const MAX_FILES: usize = 20_000;
const NAMES_AT_ONCE: usize = 1_000;
/// Number of files whose lines are requested at once.
const PATCHES_AT_ONCE: usize = 20;
/// With more files than this, their names come before the lines, so that the agent can choose one.
const FEW_FILES: usize = 8;
const MAX_NAMED: usize = 60;
/// A comparison lists one commit for this many tokens of the answer, which takes about a fifth of it.
const TOKENS_PER_COMMIT: u64 = 150;
/// A local server has the working tree as `HEAD`, but counts steps from the last commit, as git does.
const LAST_COMMIT: &str = "HEAD~0";

/// Returns the base and the revision. The argument `revision` may name both, as in `v1..v2`.
pub(crate) fn revisions(arguments: &Arguments) -> (Option<&str>, Option<&str>) {
    let (base, revision) = match (arguments.text("base"), arguments.text("revision")) {
        (None, Some(text)) => match text.split_once("...").or_else(|| text.split_once("..")) {
            Some((base, revision)) => (Some(base), Some(revision)),
            None => (None, Some(text)),
        },
        (None, None) => (None, Some(LAST_COMMIT)),
        both => both,
    };
    (base.map(as_in_git), revision.map(as_in_git))
}

fn as_in_git(revision: &str) -> &str {
    match revision.trim() {
        "HEAD" | "" => LAST_COMMIT,
        other => other,
    }
}

/// Returns `ID DAY AUTHOR: SUBJECT`.
pub(crate) fn summary(commit: &Commit) -> String {
    let id = short_commit(&commit.id);
    let author = name_of(&commit.author);
    short_line(&format!("{id} {} {author}: {}", day(&commit.committed_at), commit.summary))
}

fn day(time: &str) -> &str {
    time.split('T').next().unwrap_or_default()
}

/// The two commits whose files are compared.
struct Sides<'a> {
    repository: &'a str,
    commit: String,
    /// `None` stands for the first parent.
    base: Option<String>,
}

impl Sides<'_> {
    async fn diff(
        &self,
        api: &impl Api,
        path: &str,
        detail: &str,
        offset: usize,
        limit: usize,
    ) -> Result<Diff, Failure> {
        let call = HistoryCall::new(self.repository, "diff", Some(&self.commit))
            .with("base", self.base.as_deref())
            .within(path)
            .with("detail", Some(detail))
            .with("offset", Some(offset))
            .with("limit", Some(limit));
        ask(api, Call::History(call)).await
    }
}

pub(crate) async fn commit(
    api: &impl Api,
    Location { repository, path, .. }: Location,
    arguments: &Arguments,
    mut answer: Answer,
) -> Result<String, Failure> {
    let (sides, head) = match revisions(arguments) {
        (None, revision) => of_commit(api, &repository, revision).await?,
        (Some(base), revision) => {
            let commits = arguments.tokens() / TOKENS_PER_COMMIT;
            of_comparison(api, &repository, base, revision, &path, commits).await?
        }
    };
    let base = sides.base.as_deref().unwrap_or_default();
    let from = answer.start(Digest::default().with(&[&repository, &sides.commit, base, &path]))?;
    let digest = from.digest;
    let files = changed_files(api, &sides, &path, &mut answer).await?;
    // A cursor counts the parts of the answer: the head, the names of the files, and then each file.
    let skipped = |part: usize| if part == from.results { from.rows } else { 0 };
    let cut = |answer: Answer, done: usize, part: usize, rows: usize| {
        let shown = format!("{done} of {} files so far; `path` selects one", files.len());
        answer.cut(&shown, Cursor { results: part, rows, digest, ..Cursor::default() })
    };
    let opening = [Some(head), names(&files)];
    let first_file = opening.len();
    for (part, group) in opening.into_iter().enumerate().skip(from.results) {
        if let Some(rows) = group.and_then(|group| answer.add(group, skipped(part))) {
            return Ok(cut(answer, 0, part, rows));
        }
    }
    let mut first = 0;
    let mut fetched = Vec::new();
    for done in from.results.saturating_sub(first_file)..files.len() {
        if done >= first + fetched.len() {
            first = done;
            fetched = sides.diff(api, &path, "hunks", done, PATCHES_AT_ONCE).await?.files;
        }
        let file = fetched.get(done - first).ok_or_else(outdated)?;
        let part = first_file + done;
        if let Some(rows) = answer.add(patch::group(file, files.len() == 1), skipped(part)) {
            return Ok(cut(answer, done, part, rows));
        }
    }
    Ok(answer.whole())
}

async fn of_commit<'a>(
    api: &impl Api,
    repository: &'a str,
    revision: Option<&str>,
) -> Result<(Sides<'a>, Group<Vec<Row>>), Failure> {
    let found: CommitDetails =
        ask(api, Call::History(HistoryCall::new(repository, "commit", revision))).await?;
    let id = short_commit(&found.id);
    let author = name_of(&found.author);
    let mut title = format!("{repository} commit {id} {} {author}", day(&found.committed_at));
    if found.parents.len() > 1 {
        let parents = Vec::from_iter(found.parents.iter().map(|parent| short_commit(parent)));
        title.push_str(&format!(" (merges {}; compared with the first)", parents.join(", ")));
    }
    // The releases come last, so that a cursor into the message stays valid when they change.
    let mut rows = Vec::from_iter(message(&found.message));
    rows.extend(super::releases::rows(api, repository, &found.id).await);
    let head = Group { title: one_line(&title), rows };
    Ok((Sides { repository, commit: found.id, base: None }, head))
}

/// Returns the lines of a commit's message that are not blank.
pub(crate) fn message(text: &str) -> impl Iterator<Item = Row> {
    text.lines().filter(|line| !line.trim().is_empty()).map(short_line).map(Row::plain)
}

/// Compares a revision with a base, or with their common ancestor if each has commits that the other lacks.
async fn of_comparison<'a>(
    api: &impl Api,
    repository: &'a str,
    base: &str,
    revision: Option<&str>,
    path: &str,
    listed: u64,
) -> Result<(Sides<'a>, Group<Vec<Row>>), Failure> {
    let call = HistoryCall::new(repository, "commits", revision)
        .with("base", Some(base))
        .within(path)
        .with("limit", Some(listed.max(1)));
    let list: CommitList = ask(api, Call::History(call)).await?;
    let Some(apart) = list.divergence else {
        return Err(Failure("the server cannot compare revisions; upgrade it".to_owned()));
    };
    let old = short_commit(&apart.base);
    let new = short_commit(&list.commit);
    let count = if list.cut_off { format!("{}+", apart.ahead) } else { apart.ahead.to_string() };
    let mut title = format!("{repository} {old}..{new}: {count} commits");
    if !path.is_empty() {
        title.push_str(&format!(" in {}", one_line(path)));
    }
    if apart.behind > 0 {
        title.push_str(&format!(", and {} only in the base", apart.behind));
    }
    let ancestor = apart.merge_base.filter(|id| *id != apart.base && *id != list.commit);
    if let Some(ancestor) = &ancestor {
        title.push_str(&format!("; changes since {}, which both have", short_commit(ancestor)));
    }
    let mut rows = Vec::from_iter(list.commits.iter().map(summary).map(Row::plain));
    if let older @ 1.. = apart.ahead.saturating_sub(rows.len()) {
        rows.push(Row::plain(format!("+{older} older commits: raise `tokens` for more")));
    }
    let sides = Sides { repository, commit: list.commit, base: ancestor.or(Some(apart.base)) };
    Ok((sides, Group { title, rows }))
}

/// Returns the changed files at or below a path.
async fn changed_files(
    api: &impl Api,
    sides: &Sides<'_>,
    path: &str,
    answer: &mut Answer,
) -> Result<Vec<ChangedFile>, Failure> {
    let mut files = Vec::new();
    let mut offset = 0;
    loop {
        let page = sides.diff(api, path, "names", offset, NAMES_AT_ONCE).await?;
        if page.files_cut {
            answer.gap("some changed files are not listed".to_owned());
        }
        if page.renames_cut {
            answer.note("renamed files may be shown as deleted and added".to_owned());
        }
        files.extend(page.files);
        match page.next_offset.filter(|next| *next > offset) {
            Some(next) if next < MAX_FILES => offset = next,
            Some(next) => {
                answer.gap(format!("only {next} of {} changed files were read", page.file_count));
                break;
            }
            None => break,
        }
    }
    if files.is_empty() {
        let place = if path.is_empty() { String::new() } else { format!(" in {path}") };
        answer.note(format!("no file has changed{place}"));
    }
    Ok(files)
}

fn names(files: &[ChangedFile]) -> Option<Group<Vec<Row>>> {
    if files.len() <= FEW_FILES {
        return None;
    }
    let all = Vec::from_iter(files.iter().map(patch::path));
    Some(Group { title: format!("{} files:", all.len()), rows: by_folder(&all) })
}

/// Returns a row with the files of each folder. Of many files, returns their numbers in folders as deep as fit.
fn by_folder(paths: &[&str]) -> Vec<Row> {
    let folder = |path: &str, depth: usize| {
        path.match_indices('/').take(depth).last().map_or(0, |(at, _)| at + 1)
    };
    let grouped = |depth: usize| {
        let mut all = BTreeMap::<&str, Vec<&str>>::new();
        for path in paths {
            let (start, rest) = path.split_at(folder(path, depth));
            all.entry(start).or_default().push(rest);
        }
        all
    };
    let row = |text: String| Row::plain(short_line(&text));
    if paths.len() <= MAX_NAMED {
        let named = grouped(usize::MAX).into_iter().map(|(start, names)| {
            let gap = if !start.is_empty() && names.len() > 1 { " " } else { "" };
            row(format!("{start}{gap}{}", names.join(", ")))
        });
        return named.collect();
    }
    let deepest = paths.iter().map(|path| path.matches('/').count()).max().unwrap_or(0);
    let depth = (1..=deepest).take_while(|depth| grouped(*depth).len() <= MAX_NAMED).last();
    let counted = grouped(depth.unwrap_or(1)).into_iter().map(|(start, names)| {
        row(format!("{} in {}", names.len(), if start.is_empty() { "./" } else { start }))
    });
    counted.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_files_are_counted_by_folder() {
        let rows =
            |paths: &[&str]| Vec::from_iter(by_folder(paths).into_iter().map(|row| row.text));
        assert_eq!(
            rows(&["a", "b", "c/d", "e/f/g", "e/f/h", "z"]),
            ["a, b, z", "c/d", "e/f/ g, h"]
        );
        let many = Vec::from_iter((0..70).map(|at| format!("src/{}/{at}/a.rs", at / 40)));
        let mut many = Vec::from_iter(many.iter().map(String::as_str));
        many.push("top");
        assert_eq!(rows(&many), ["1 in ./", "40 in src/0/", "30 in src/1/"]);
    }
}
