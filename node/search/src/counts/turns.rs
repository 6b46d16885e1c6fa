//! Counts the earlier days of a trend, some repositories at a time.
//!
//! A turn is an ordinary search of its repositories at many days. It verifies
//! each version of a file once, and lists the days that have it. A search that lacks something is split, until only the
//! days that really cannot be counted are left.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::{Duration, Instant};

use aeterna_index::search::{Gap, GapCause, GapReason, GapSubject, new_query};
use aeterna_node_api::counts::add_skipped;
use aeterna_node_api::search::{FacetValue, LISTED_ITEMS, SearchNotice, SearchResult, Skipped};
use aeterna_node_http::problem::Problem;
use aeterna_query::tree::{Filter, Node};
use aeterna_query::{Qualifier, Query, RepositoryNames, all_of, any_of, simplify};

use super::SEVERAL_BRANCHES;
use super::tally::{Counter, Sum, add_gaps, matches_of, notice, one_value};

/// Each search walks the history from its tip, so few searches of many days are fastest.
const MANY_DAYS: usize = 96;
/// For a long query, and for a single repository, which then gets at least its newest days in time.
const FEW_DAYS: usize = 32;
/// Maximum number of commits in one search. Nodes of 0.6.0 refuse more.
const MAX_COMMITS: usize = 3_200;
/// Repositories of the first turn.
const FIRST_TURN: usize = 16;
const MAX_TURN: usize = 100;
/// A turn that takes less time is followed by a larger one.
const QUICK_TURN: Duration = Duration::from_secs(1);
/// Time after which a request with a cursor starts no further turn.
const PART_TIME: Duration = Duration::from_secs(2);
/// Each part lists the repositories again, and counts for at least this many times as long.
const PART_PER_LISTING: u32 = 4;
/// Room in a query for terms besides the names and the days.
const OTHER_TERMS_BYTES: usize = 64;
/// Alert code: some selected repositories lack the branch of a trend.
const BRANCH_MISSING: &str = "branch-missing";
/// Number of repositories that this alert names.
const NAMED_REPOSITORIES: usize = 3;

pub(super) fn lowers_counts(gap: &Gap) -> bool {
    gap.reason.broad() != GapReason::FileNotIndexed || gap.reason == GapReason::ManifestUnread
}

/// Where the next turn starts.
pub(super) struct Position {
    /// Number of repositories that the turn takes.
    pub(super) size: usize,
    /// The last repository that was counted.
    pub(super) after: String,
}

impl Default for Position {
    fn default() -> Self {
        Self { size: FIRST_TURN, after: String::new() }
    }
}

/// The sums of some repositories.
pub(super) struct Past {
    /// The sum of each day, and whether it is exact.
    pub(super) days: Vec<(Sum, bool)>,
    pub(super) skipped: Vec<Skipped>,
    is_late: bool,
}

impl Past {
    fn new(days: usize, is_exact: bool) -> Self {
        Self { days: vec![(Sum::default(), is_exact); days], skipped: Vec::new(), is_late: false }
    }

    fn add(&mut self, other: Self) {
        for (day, (sum, is_exact)) in other.days.into_iter().enumerate() {
            self.add_to_day(day, sum, is_exact);
        }
        other.skipped.into_iter().for_each(|one| add_skipped(&mut self.skipped, one));
    }

    fn add_to_day(&mut self, day: usize, more: Sum, is_more_exact: bool) {
        if let Some((sum, is_exact)) = self.days.get_mut(day) {
            (sum.matches, sum.files) = (sum.matches + more.matches, sum.files + more.files);
            *is_exact &= is_more_exact;
        }
    }
}

/// The repositories that a search has listed.
struct Listed {
    /// In lower case, as `repo:` ignores case, and sorted.
    names: Vec<String>,
    has_several_branches: bool,
    gaps: Vec<Gap>,
}

impl Listed {
    fn read(counter: &Counter<'_>, query: Query) -> Result<Self, Problem> {
        let mut names = BTreeSet::new();
        let mut has_several_branches = false;
        let tally = counter.count_resolved(query, &mut |result: SearchResult| {
            if let [_, others @ ..] = result.branches.as_slice() {
                // A search of working folders covers only one of them.
                has_several_branches = has_several_branches
                    || !others.is_empty() && !counter.is_of_working_folders(&result);
                names.insert(result.repository.to_ascii_lowercase());
            }
            Some(Vec::new())
        })?;
        let gaps = tally.gaps.into_iter().filter(lowers_counts).collect();
        Ok(Self { names: Vec::from_iter(names), has_several_branches, gaps })
    }
}

pub(super) struct Turns<'a> {
    counter: &'a Counter<'a>,
    query: Query,
    /// The value of `rev:` for each day.
    revisions: &'a [String],
    listed: Listed,
    /// The search for all selected repositories, if only those with their default branch in the index are listed.
    wider: Option<Query>,
    part_time: Duration,
    /// Whether results list the days that have them. If not, each day takes a search of its own.
    lists_days: bool,
}

impl<'a> Turns<'a> {
    /// Lists the repositories that may have matches.
    pub(super) fn new(
        counter: &'a Counter<'a>,
        revisions: &'a [String],
        has_branch: bool,
    ) -> Result<Self, Problem> {
        let started = Instant::now();
        let query = counter.resolved()?;
        let all = repositories_of(&query.tree()?.root);
        let (listing, wider) = if has_branch {
            (all, None)
        } else {
            (all.restricted_to(&Qualifier::Revision.with("HEAD")), Some(all))
        };
        let listed = Listed::read(counter, listing)?;
        let part_time = PART_TIME.max(started.elapsed() * PART_PER_LISTING);
        let lists_days = counter.kind_without_values().is_none();
        Ok(Self { counter, query, revisions, listed, wider, part_time, lists_days })
    }

    pub(super) fn repositories(&self) -> usize {
        self.listed.names.len()
    }

    /// Says so if a search without `rev:` covers more branches than the trend.
    pub(super) fn note_on_branches(&self) -> Option<SearchNotice> {
        let message = "the trend follows the default branch; a search or count without `rev:HEAD` covers all indexed branches";
        (self.wider.is_some() && self.listed.has_several_branches)
            .then(|| notice(SEVERAL_BRANCHES, message.to_owned()))
    }

    /// Names the selected repositories that lack the trend's branch. If all do, the search has a gap instead.
    pub(super) fn note_on_missing_branch(
        &self,
        branch: &str,
    ) -> Result<Option<SearchNotice>, Problem> {
        let all = repositories_of(&self.query.tree()?.root);
        let query = all.restricted_to(&Qualifier::Revision.unquoted(branch));
        let with_branch = Listed::read(self.counter, query)?;
        // With a further gap, a repository that is not listed may have the branch.
        let is_shared = |gap: &Gap| self.listed.gaps.iter().any(|known| known.is_like(gap));
        if with_branch.names.is_empty() || !with_branch.gaps.iter().all(is_shared) {
            return Ok(None);
        }
        let mut others = self.listed.names.clone();
        others.retain(|name| with_branch.names.binary_search(name).is_err());
        if others.is_empty() {
            return Ok(None);
        }
        let unnamed = others.len().saturating_sub(NAMED_REPOSITORIES);
        others.truncate(NAMED_REPOSITORIES);
        let rest = if unnamed > 0 { format!(" and {unnamed} more") } else { String::new() };
        let message = format!(
            "the trend leaves out repositories without the branch `{branch}`: {}{rest}; \
             `HEAD` follows the default branch of each",
            others.join(", ")
        );
        Ok(Some(notice(BRANCH_MISSING, message)))
    }

    /// Returns the gap for the selected repositories whose default branch is not indexed, if there are any.
    pub(super) fn left_out(&self) -> Result<Vec<Gap>, Problem> {
        // An incomplete listing lacks other repositories too, and its own gaps say so.
        if !self.listed.gaps.is_empty() {
            return Ok(Vec::new());
        }
        let Some(wider) = self.wider.clone() else { return Ok(Vec::new()) };
        let Listed { names, mut gaps, .. } = Listed::read(self.counter, wider)?;
        let others =
            names.into_iter().filter(|name| self.listed.names.binary_search(name).is_err());
        let message = "the default branch of these repositories is not indexed; name a branch, or exclude them";
        let gap = Gap::new(GapReason::RevisionNotIndexed, message)
            .with_subjects(others.map(GapSubject::repository));
        gaps.extend(Some(gap).filter(|gap| !gap.items.is_empty()));
        Ok(gaps)
    }

    /// Counts from a position until the time is up. Returns the sums, the number of repositories up to the end, and the
    /// next position if some are left. Each call advances, or makes the next turn smaller.
    pub(super) fn count(
        &self,
        from: Position,
        is_brief: bool,
    ) -> Result<(Past, usize, Option<Position>), Problem> {
        let names = &self.listed.names;
        let days = self.revisions.len();
        let mut past = Past::new(days, self.listed.gaps.is_empty());
        add_gaps(&mut past.skipped, self.listed.gaps.iter().cloned());
        let first = names.partition_point(|name| *name <= from.after);
        let mut done = first;
        let mut size = from.size.clamp(1, MAX_TURN);
        // If not even the listing ends in time, no further request would get anywhere.
        if self.counter.is_late() && !self.listed.gaps.is_empty() {
            return Ok((past, done, None));
        }
        let started = Instant::now();
        while done < names.len() {
            if done > first && is_brief && started.elapsed() >= self.part_time {
                break;
            }
            let turn = self.fitting(&names[done..], size);
            let begun = Instant::now();
            let counted = self.turn(turn)?;
            if counted.is_late && (done > first || turn.len() > 1) {
                // What the turn has indexed is cached for the next one.
                size = turn.len().div_ceil(4);
                break;
            }
            past.add(counted);
            done += turn.len();
            if begun.elapsed() < QUICK_TURN {
                size = (size * 2).min(MAX_TURN);
            } else if begun.elapsed() > self.part_time {
                size = turn.len().div_ceil(2);
            }
        }
        let after = names[..done].last().cloned().unwrap_or(from.after);
        Ok((past, done, (done < names.len()).then_some(Position { size, after })))
    }

    fn days_per_search(&self, repositories: usize) -> usize {
        let text = self.query.text();
        let limits = self.query.parse_options();
        let many = self.revisions.len().min(MANY_DAYS);
        let has_room = text.len() + self.terms(&[], 0..many).len() <= limits.max_length / 2
            && text.split_whitespace().count() + many <= limits.max_terms / 2;
        if !self.lists_days {
            1
        } else if has_room && repositories > 1 {
            many.max(1)
        } else {
            FEW_DAYS
        }
    }

    /// Returns at least one name, and no more than a node of an earlier release takes in a query.
    fn fitting<'n>(&self, names: &'n [String], mut size: usize) -> &'n [String] {
        let step = self.days_per_search(size);
        let days = self.terms(&[], 0..self.revisions.len().min(step));
        let used = self.query.text().len() + days.len() + OTHER_TERMS_BYTES;
        let room = self.query.parse_options().max_length.saturating_sub(used);
        size = size.min(names.len()).min(MAX_COMMITS / step);
        while size > 1 && filter_of(&names[..size]).len() > room {
            size = size * 3 / 4;
        }
        &names[..size]
    }

    fn turn(&self, names: &[String]) -> Result<Past, Problem> {
        let mut past = Past::new(self.revisions.len(), true);
        let step = self.days_per_search(names.len());
        // The newest first, so that the oldest are missing if the time runs out.
        for end in (1..=self.revisions.len()).rev().step_by(step) {
            self.search(names, end.saturating_sub(step)..end, &mut past)?;
        }
        Ok(past)
    }

    fn terms(&self, names: &[String], days: Range<usize>) -> String {
        let days = any_of(self.revisions[days].iter().map(|one| Qualifier::Revision.unquoted(one)));
        let selection = self.lists_days.then(|| Qualifier::listing_values("rev"));
        all_of(selection.into_iter().chain([filter_of(names), days]))
    }

    fn search(&self, names: &[String], days: Range<usize>, past: &mut Past) -> Result<(), Problem> {
        let query = self.query.restricted_to(&self.terms(names, days.clone()));
        let mut tally = self.counter.count_resolved(query, &mut |result: SearchResult| {
            if !self.lists_days {
                return one_value(&self.revisions[days.start], &result);
            }
            // The matches of one manifest differ between days if its lock file does.
            if self.query.searches_dependencies() {
                return result.values;
            }
            let count = matches_of(&result);
            Some(result.values?.into_iter().map(|one| FacetValue { count, ..one }).collect())
        })?;
        // Before its first commit, a repository has no matches.
        tally.gaps.retain(|gap| gap.reason != GapReason::NoCommitThatOld);
        let is_exact = !tally.gaps.iter().any(lowers_counts);
        let is_late = tally.gaps.iter().any(|gap| gap.reason == GapReason::ShardTimeout)
            || !is_exact && self.counter.is_late();
        if tally.gaps.iter().any(|gap| gap.cause == Some(GapCause::HistoryArchived)) {
            self.counter.restore_histories(names);
        }
        if !is_late && let Some(parts) = split(names, days.clone(), &tally.gaps) {
            return parts.into_iter().try_for_each(|(names, days)| self.search(&names, days, past));
        }
        for day in days {
            let sum = tally.sums.get(&self.revisions[day]).copied().unwrap_or_default();
            past.add_to_day(day, sum, is_exact);
        }
        past.is_late |= is_late;
        add_gaps(&mut past.skipped, tally.gaps);
        Ok(())
    }
}

fn filter_of(names: &[String]) -> String {
    RepositoryNames::from_iter(names.iter().cloned()).filter()
}

type Search = (Vec<String>, Range<usize>);

/// Returns two searches that together may lack less, if a limit was reached or a repository could not be read.
fn split(names: &[String], days: Range<usize>, gaps: &[Gap]) -> Option<[Search; 2]> {
    let is_too_large = gaps.iter().any(|gap| gap.reason == GapReason::MatchLimit);
    let unread = gaps.iter().filter(|gap| {
        gap.reason == GapReason::ShardUnavailable && gap.cause != Some(GapCause::HistoryArchived)
    });
    let unread = BTreeSet::from_iter(unread.flat_map(Gap::names).map(str::to_ascii_lowercase));
    let (some, others): (Vec<String>, Vec<String>) = if is_too_large {
        let (some, others) = names.split_at(names.len() / 2);
        (some.to_vec(), others.to_vec())
    } else if unread.is_empty() {
        return None;
    } else {
        // A full list may lack names.
        names
            .iter()
            .cloned()
            .partition(|name| unread.len() >= LISTED_ITEMS || unread.contains(name))
    };
    if !some.is_empty() && !others.is_empty() {
        return Some([(some, days.clone()), (others, days)]);
    }
    let middle = days.start + days.len() / 2;
    (days.len() > 1)
        .then(|| [(names.to_vec(), middle..days.end), (names.to_vec(), days.start..middle)])
}

/// Returns the search for the repositories in which a query may match on some day.
fn repositories_of(root: &Node) -> Query {
    let all = new_query(Qualifier::Type.with("repo"));
    let narrowed = || {
        let mut tree = all.tree().ok()?.clone();
        tree.root = Some(simplify(without_files(root, true))).filter(|root| *root != Node::All)?;
        Some(new_query(tree.print()?)).filter(|query| query.tree().is_ok())
    };
    narrowed().unwrap_or(all)
}

/// Replaces each condition on files by the value that lets most repositories pass.
fn without_files(node: &Node, is_positive: bool) -> Node {
    let all = |nodes: &[Node]| -> Vec<Node> {
        nodes.iter().map(|node| without_files(node, is_positive)).collect()
    };
    match node {
        Node::And(nodes) => Node::And(all(nodes)),
        Node::Or(nodes) => Node::Or(all(nodes)),
        Node::Not(node) => Node::Not(Box::new(without_files(node, !is_positive))),
        Node::All
        | Node::Nothing
        | Node::Filter(
            Filter::Repository(_)
            | Filter::Repositories(_)
            | Filter::Organisation(_)
            | Filter::Archived(_)
            | Filter::Fork(_)
            | Filter::Visibility(_)
            | Filter::License(_)
            | Filter::Topic(_),
        ) => node.clone(),
        Node::Pattern(_) | Node::Filter(_) if is_positive => Node::All,
        Node::Pattern(_) | Node::Filter(_) => Node::Nothing,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_conditions_on_repositories_narrow_the_listing() {
        for (query, expected) in [
            ("needle lang:go -path:test", "type:repo"),
            ("needle org:a -repo:a/old", "type:repo org:a -repo:a/old"),
            ("(repo:a/b x) OR (org:c y)", "type:repo (repo:a/b OR org:c)"),
            ("(repo:a/b x) OR y", "type:repo"),
            ("x -(repo:a/b path:test)", "type:repo"),
            ("x repo:has.path(go.mod) org:a", "type:repo org:a"),
        ] {
            let printed = |query: Query| query.tree().unwrap().print();
            let listing = repositories_of(&new_query(query).tree().unwrap().root);
            assert_eq!(printed(listing), printed(new_query(expected)), "{query}");
        }
    }

    #[test]
    fn a_search_is_split_by_repositories_and_then_by_days() {
        let parts = |names: &str, days, gap: Gap| {
            let names = Vec::from_iter(names.chars().map(String::from));
            let shown = |(names, days): Search| format!("{} {days:?}", names.concat());
            split(&names, days, &[gap]).map(|parts| parts.map(shown).join(", "))
        };
        let large = || Gap::new(GapReason::MatchLimit, "");
        let unread = || Gap::new(GapReason::ShardUnavailable, "");
        assert_eq!(parts("abc", 0..4, large()).unwrap(), "a 0..4, bc 0..4");
        assert_eq!(parts("a", 0..4, large()).unwrap(), "a 2..4, a 0..2");
        assert_eq!(parts("abc", 0..4, unread().with_names(["B"])).unwrap(), "b 0..4, ac 0..4");
        assert_eq!(parts("b", 1..4, unread().with_names(["B"])).unwrap(), "b 2..4, b 1..2");
        assert_eq!(parts("b", 1..2, unread().with_names(["B"])), None);
        assert_eq!(parts("abc", 0..4, unread().with_shards([1])), None);
    }
}
