//! Turns the gaps and alerts of an answer into the sentences that pages, commands and agents' tools print.
//!
//! The messages of gaps cannot change, because earlier releases recognise and merge gaps by them. So the wording for
//! people is here. A note names only what its answer names.

use std::collections::BTreeMap;
use std::fmt;

use aeterna_index::OmitReason;
use aeterna_index::search::{Gap, GapCause, GapItem, GapReason, OmittedKind, PIN_NOT_FETCHED};
use aeterna_query::AlertCode;

use crate::gap_texts::{rest_of, shard_of};
use crate::indexing::grouped;
use crate::search::{Relation, SearchNotice, Skipped};

/// Number of notes above the results.
pub const ABOVE_RESULTS: usize = 2;
/// Code of the alert that sums up the changes that a search of the history has omitted.
pub const CHANGES_OMITTED: &str = "changes-omitted";
/// Code of the alert that names the line which defines a command-line flag.
pub const FLAG_DEFINITION: &str = "flag-definition";
/// Precedes `repository:path:line` in the message of that alert.
pub const FLAG_DEFINED_IN: &str = " may be defined without its dashes in ";
/// Number of files that a note names.
const NAMED_FILES: usize = 2;

/// Something that a note names, and that has a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    Repository(String),
    /// The list of a repository's files that are not indexed.
    Unindexed(String),
    File {
        repository: String,
        path: String,
        line: Option<u32>,
    },
    Commit {
        repository: String,
        id: String,
    },
}

/// A part of a sentence. Only text without a subject has markup, which is code in backquotes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Phrase {
    pub text: String,
    pub subject: Option<Subject>,
}

impl Phrase {
    fn plain(text: impl Into<String>) -> Self {
        Self { text: text.into(), subject: None }
    }

    fn naming(text: &str, subject: Subject) -> Self {
        Self { text: text.replace(char::is_control, "\u{fffd}"), subject: Some(subject) }
    }
}

/// One sentence about an answer. Like any message, it starts in lower case and has no full stop.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Note {
    pub phrases: Vec<Phrase>,
    /// The code of the alert, or the reason of the gap.
    pub code: String,
    /// Whether the note says why the answer is incomplete.
    pub is_gap: bool,
    pub cause: Option<GapCause>,
    /// A query to offer instead.
    pub rewrite: Option<String>,
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.phrases.iter().try_for_each(|phrase| f.write_str(&phrase.text))
    }
}

impl Note {
    /// Returns the notes of an answer, gaps first. Each names at most `most` repositories.
    pub fn all(alerts: &[SearchNotice], gaps: &[Skipped], most: usize) -> Vec<Self> {
        let (changes, others): (Vec<_>, Vec<_>) = gaps.iter().partition(|gap| is_of_changes(gap));
        let mut notes = Vec::from_iter(others.into_iter().map(|gap| Self::of_gap(gap, most)));
        let is_summary = |one: &SearchNotice| !changes.is_empty() && one.code == CHANGES_OMITTED;
        if let Some(first) = changes.first() {
            let summary = alerts.iter().find(|one| is_summary(one));
            let rewrite = summary.and_then(|one| one.rewrite.clone());
            notes.push(Self { rewrite, ..Self::for_gap(first, of_changes(&changes)) });
        }
        notes.extend(alerts.iter().filter(|one| !is_summary(one)).map(Self::of_alert));
        notes
    }

    /// Moves the first alert behind the first gap, so that the notes above the results have both kinds.
    pub fn put_first(notes: &mut [Self]) {
        if let Some(alert @ 1..) = notes.iter().position(|note| !note.is_gap) {
            notes[1..=alert].rotate_right(1);
        }
    }

    pub fn of_alert(alert: &SearchNotice) -> Self {
        let phrases = with_flag_line(alert).unwrap_or_else(|| vec![Phrase::plain(&alert.message)]);
        let rewrite = alert.rewrite.clone().filter(|rewrite| !only_quotes(alert, rewrite));
        Self { phrases, code: alert.code.clone(), rewrite, ..Self::default() }
    }

    pub fn of_gap(gap: &Skipped, most: usize) -> Self {
        let phrases = match is_of_changes(gap) {
            true => of_changes(&[gap]),
            false => of_counted_files(gap).unwrap_or_else(|| of_listed(gap, most)),
        };
        Self::for_gap(gap, phrases)
    }

    fn for_gap(gap: &Skipped, phrases: Vec<Phrase>) -> Self {
        Self { phrases, code: gap.reason.clone(), is_gap: true, cause: gap.cause(), rewrite: None }
    }
}

/// Returns whether a rewrite only adds quotes to a term that was searched as text anyway.
fn only_quotes(alert: &SearchNotice, rewrite: &str) -> bool {
    if alert.code == AlertCode::LiteralQuery.as_str() {
        return rewrite.starts_with('"') && rewrite.ends_with('"');
    }
    // The message begins with the word, and the rewrite may also serve other alerts.
    let word = alert.message.split('`').nth(1);
    alert.code == AlertCode::LooksLikeQualifier.as_str()
        && word.is_some_and(|word| rewrite.contains(&format!("\"{word}")))
}

fn with_flag_line(alert: &SearchNotice) -> Option<Vec<Phrase>> {
    let parts = alert.message.split_once(FLAG_DEFINED_IN);
    let (flag, rest) = parts.filter(|_| alert.code == FLAG_DEFINITION)?;
    let (place, text) = rest.split_once(": `")?;
    let (file, line) = place.rsplit_once(':')?;
    let (repository, path) = file.split_once(':')?;
    let (repository, path, line) = (repository.to_owned(), path.to_owned(), line.parse().ok());
    Some(vec![
        Phrase::plain(format!("{flag}{FLAG_DEFINED_IN}")),
        Phrase::naming(place, Subject::File { repository, path, line }),
        Phrase::plain(format!(": `{text}")),
    ])
}

/// The things that a sentence is about.
#[derive(Default)]
struct List {
    /// Each name, and the remark in brackets that may follow it.
    named: Vec<(Phrase, String)>,
    /// Number of all, named or not.
    total: u64,
    may_have_more: bool,
    /// The noun for those that are not named, in the singular; may be empty.
    noun: &'static str,
}

impl List {
    /// `subject` finds the page for a name.
    fn of(gap: &Skipped, most: usize, subject: impl Fn(&str) -> Option<Subject>) -> Self {
        let mut list = Self::default();
        let of_shards = gap.repositories.as_ref().filter(|_| gap.cause().is_none());
        for item in of_shards.map_or(&gap.items, |repositories| &repositories.names) {
            if let Some((more, is_bound)) = rest_of(item) {
                (list.total, list.may_have_more) = (list.total.saturating_add(more), is_bound);
                continue;
            }
            if shard_of(item).is_some() {
                continue;
            }
            list.total = list.total.saturating_add(1);
            let has_remarks =
                gap.cause().is_some() || gap.gap_reason() == Some(GapReason::ManifestUnread);
            let end = item.find(" (").filter(|_| has_remarks).unwrap_or(item.len());
            let (name, remark) = item.split_at(end);
            let mut subject = subject(name);
            if let Some(Subject::File { line, .. }) = &mut subject {
                *line = remark
                    .strip_prefix(" (line ")
                    .and_then(|rest| rest.split(':').next()?.parse().ok());
            }
            let name = subject.map_or_else(|| Phrase::plain(name), |one| Phrase::naming(name, one));
            list.named.push((name, remark.to_owned()));
        }
        if let Some(all) = &gap.repositories {
            (list.total, list.may_have_more) =
                (all.count.value, all.count.relation == Relation::Gte);
        }
        list.named.truncate(most);
        list
    }

    fn is_one(&self) -> bool {
        self.total == 1 && !self.may_have_more
    }

    fn rest(&self) -> Option<String> {
        let more = self.total.saturating_sub(self.named.len() as u64);
        if more == 0 {
            return self.may_have_more.then(|| "perhaps more".to_owned());
        }
        let mut words = String::from(if self.may_have_more { "at least " } else { "" });
        words.push_str(&grouped(more));
        words.push_str(if self.named.is_empty() { "" } else { " more" });
        if !self.noun.is_empty() {
            words.extend([" ", self.noun, if more == 1 { "" } else { "s" }]);
        }
        Some(words)
    }

    fn phrases(&self) -> Vec<Phrase> {
        let rest = self.rest().map(|words| (Phrase::plain(words), String::new()));
        let all = Vec::from_iter(self.named.iter().cloned().chain(rest));
        let (mut phrases, count) = (Vec::new(), all.len());
        for (place, (name, remark)) in all.into_iter().enumerate() {
            if place > 0 {
                phrases.push(Phrase::plain(if place + 1 == count { " and " } else { ", " }));
            }
            phrases.push(name);
            phrases.extend((!remark.is_empty()).then(|| Phrase::plain(remark)));
        }
        phrases
    }

    /// Fills a template: `{}` is the list, `{one|several}` a choice of words, and `{name}` a command's argument, which is
    /// the repository of a list of one.
    fn sentence(&self, template: &str) -> Vec<Phrase> {
        let (mut phrases, mut text, mut rest) = (Vec::new(), String::new(), template);
        while let Some((before, field)) = rest.split_once('{')
            && let Some((field, after)) = field.split_once('}')
        {
            text.push_str(before);
            match (field.split_once('|'), self.named.first()) {
                (Some((one, several)), _) => {
                    text.push_str(if self.is_one() { one } else { several });
                }
                (None, _) if field.is_empty() => {
                    phrases.push(Phrase::plain(std::mem::take(&mut text)));
                    phrases.extend(self.phrases());
                }
                (None, Some((name, _))) if self.is_one() => {
                    text.push(' ');
                    text.extend(name.text.split(':').next());
                }
                (None, _) => {}
            }
            rest = after;
        }
        text.push_str(rest);
        phrases.push(Phrase::plain(text));
        phrases.retain(|phrase| !phrase.text.is_empty());
        phrases
    }
}

fn repository(name: &str) -> Option<Subject> {
    // A pull request is `repository#number`.
    Some(Subject::Repository(name.split('#').next()?.to_owned()))
}

fn file(name: &str) -> Option<Subject> {
    let (repository, path) = name.split_once(':')?;
    Some(Subject::File { repository: repository.to_owned(), path: path.to_owned(), line: None })
}

fn unindexed(name: &str) -> Option<Subject> {
    Some(Subject::Unindexed(name.split_once(':')?.0.to_owned()))
}

fn change(name: &str) -> Option<Subject> {
    let (origin, _) = name.split_once(':')?;
    let Some((name, id)) = origin.rsplit_once('@') else { return repository(origin) };
    Some(Subject::Commit { repository: name.to_owned(), id: id.to_owned() })
}

fn is_of_changes(gap: &Skipped) -> bool {
    let gaps = [Gap::new(GapReason::FileNotIndexed, &gap.message)];
    let kinds = [OmittedKind::Other, OmittedKind::Vendored, OmittedKind::Generated];
    kinds.into_iter().any(|kind| kind.gap_in(&gaps).is_some())
}

/// Joins the gaps of all kinds of changes.
fn of_changes(gaps: &[&Skipped]) -> Vec<Phrase> {
    let mut all = List { noun: "change", ..List::default() };
    for list in gaps.iter().map(|gap| List::of(gap, 1, change)) {
        all.named.extend(list.named);
        all.total = all.total.saturating_add(list.total);
        all.may_have_more |= list.may_have_more;
    }
    all.named.truncate(1);
    all.sentence("{} {is|are} not searched, because {it is|they are} too large or unreadable")
}

/// Returns `None` unless the gap counts files by their causes.
fn of_counted_files(gap: &Skipped) -> Option<Vec<Phrase>> {
    let Gap { reason, items, .. } = gap.decode()?;
    let (mut counts, mut names, mut is_unparsed) = (BTreeMap::new(), Vec::new(), false);
    for item in items {
        is_unparsed |= matches!(item, GapItem::Unparsed { .. });
        match item {
            GapItem::Files { count, cause } | GapItem::Unparsed { count, cause } => {
                // The searches of one lookup count the same files.
                let known: &mut u64 = counts.entry(cause).or_default();
                *known = count.max(*known);
            }
            other => names.push(other.to_string()),
        }
    }
    if counts.is_empty() {
        return None;
    }
    let is_of_definitions = [OmitReason::NoDefinitions, OmitReason::SomeDefinitions]
        .iter()
        .any(|one| counts.contains_key(one.explain()));
    let template = match reason {
        _ if is_unparsed => "{} could not be parsed, because {it is|they are} ",
        GapReason::LastChangeUnknown => "the last change of {} is unknown, because it is ",
        _ if is_of_definitions => "definitions in {} are missing, because {it is|they are} ",
        _ => "{} {is|are} not searched, because {it is|they are} ",
    };
    let has_page = is_unparsed || reason == GapReason::LastChangeUnknown;
    let named = Skipped { items: names, ..gap.clone() };
    let mut list = List::of(&named, NAMED_FILES, if has_page { file } else { unindexed });
    let counted = counts.values().fold(0, |sum: u64, count| sum.saturating_add(*count));
    (list.total, list.noun) = (counted.max(list.total), "file");
    let mut phrases = list.sentence(template);
    let causes = Vec::from_iter(counts.keys().map(|cause| in_short(cause)));
    phrases.push(Phrase::plain(causes.join(" or ")));
    if list.named.is_empty() && !has_page {
        phrases.extend(list.sentence("; `repo not-indexed` lists {it|them}"));
    }
    Some(phrases)
}

/// Returns the words for a cause that follow `it is` or `they are`.
fn in_short(cause: &str) -> &str {
    match OmitReason::ALL.into_iter().find(|reason| reason.explain() == cause) {
        Some(OmitReason::Binary | OmitReason::BinarySource) => "binary",
        Some(OmitReason::TooLarge) => "too large",
        Some(OmitReason::Submodule) => "in another repository",
        Some(OmitReason::LfsPointer) => "in Git LFS",
        Some(OmitReason::Missing) => "missing on the server",
        Some(OmitReason::Corrupt) => "unreadable",
        Some(OmitReason::NoDefinitions) => "too large or too complex",
        Some(OmitReason::SomeDefinitions) => "over the limit on definitions",
        _ => cause,
    }
}

/// Describes a gap that lists names. One without a template has its message, followed by the names.
fn of_listed(gap: &Skipped, most: usize) -> Vec<Phrase> {
    let message = gap.message.as_str();
    let is_manifest = gap.gap_reason() == Some(GapReason::ManifestUnread);
    let is_unread = message.starts_with("symbols of some files are still being read");
    let list = match gap.cause() {
        // A repository whose name was lost is listed by its id.
        Some(GapCause::Damaged) => List::of(gap, most, |_| None),
        _ if is_manifest || message.contains("these submodules") => List::of(gap, most, file),
        None if !is_unread && gap.repositories.is_none() => List::of(gap, most, |_| None),
        _ => List::of(gap, most, repository),
    };
    if list.named.is_empty() {
        return vec![Phrase::plain(message)];
    }
    let template = match gap.cause() {
        Some(cause) => template_for(cause),
        None if is_manifest => Some(
            "{} may have the package in a version that could not be read; check {it|them}, then exclude {it|them} with `-path:`",
        ),
        None if is_unread => Some(
            "the definitions of {} are still being read; `aeterna repo status` shows the progress",
        ),
        None if message == PIN_NOT_FETCHED => Some(
            "the pinned {commit|commits} of {} {is|are} not on this server: only a commit that a branch or tag contains \
             is fetched by `aeterna repo add --submodules{name}`",
        ),
        None if message.starts_with("no repository that you may search has the URL") => Some(
            "no repository that you may search has the URL of the {submodule|submodules} {}; \
             `aeterna repo add --submodules{name}` {adds it|with the parent's name adds them}",
        ),
        None => None,
    };
    let Some(template) = template else {
        let is_of_shards = gap.repositories.is_some() && gap.cause().is_none();
        let joint = if is_of_shards { "; repositories: " } else { ": " };
        return [vec![Phrase::plain(format!("{message}{joint}"))], list.phrases()].concat();
    };
    list.sentence(template)
}

fn template_for(cause: GapCause) -> Option<&'static str> {
    Some(match cause {
        GapCause::Waiting => {
            "{} {is|are} not indexed yet; `aeterna repo status` shows the progress"
        }
        GapCause::Failed => "{} could not be indexed; `aeterna repo show{name}` says why",
        GapCause::Archived => {
            "{} {is|are} archived; restore {it|them} with `aeterna repo restore{name}`, or exclude {it|them} with `-repo:`"
        }
        GapCause::Stale => {
            "{} may be out of date, as {its|their} updates fail; `aeterna repo show{name}` says why"
        }
        GapCause::Damaged => "a part of the index was damaged, and {} {is|are} being indexed again",
        GapCause::UnevenParts => {
            "{} {is|are} indexed in parts, of which some are missing or of another commit"
        }
        GapCause::LastChangesUnread => {
            "the last changes of the files in {} are still being read; `aeterna repo status` shows the progress"
        }
        GapCause::OwnersUnknown => {
            "the owners of some files in {} are not known: `CODEOWNERS` is too large, or the repository is indexed in parts"
        }
        GapCause::WithoutIssues => {
            "the issues and wikis of {} are not indexed, or you may not read them"
        }
        GapCause::PullRequestsWaiting => "the pull requests of {} are not indexed yet",
        GapCause::PullRequestsFailed => {
            "the pull requests of {} could not be indexed; `aeterna repo show{name}` says why"
        }
        GapCause::PullRequestLeftOut => "the latest files of {} are not indexed",
        GapCause::TooManyPullRequests => {
            "{} {has|have} too many open pull requests to index all of them"
        }
        GapCause::PullRequestsWithheld => {
            "the forge does not list the pull requests of {}, or shows them only to members"
        }
        GapCause::PullRequestsOutdated => {
            "the last update of the pull requests of {} failed; the server's log has the cause"
        }
        GapCause::PullRequestPending => "{} {is|are} still being indexed",
        GapCause::PullRequestsUnread => "the pull requests of {} are still being read",
        GapCause::WithoutPullRequests => {
            "the pull requests of {} are not indexed, or you may not read them"
        }
        GapCause::HistoryUnread => {
            "the history of {} is still being read; `aeterna repo status` shows the progress"
        }
        GapCause::HistoryLimited => {
            "{} {has|have} more commits than are indexed (`history.max_commits`); add `after:`"
        }
        GapCause::HistoryShallow => "the server lacks older commits of {}, as in a shallow clone",
        GapCause::HistoryOutdated => {
            "the history of {} is being read again, as this version also indexes the changes of merges and lock files"
        }
        GapCause::HistoryArchived => {
            "the history of {} is archived for lack of use; a search with `repo:` starts its restore"
        }
        GapCause::AccessUnconfirmed => return None,
    })
}

#[cfg(test)]
mod tests;
