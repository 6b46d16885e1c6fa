//! Compares the values of `rev:` with the names of tags that are not indexed.
//!
//! A plain name selects the tag in every repository. A glob selects only indexed revisions, because it may match hundreds
//! of releases that would all have to be indexed first. The answer then names the repositories with further tags.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use aeterna_query::past::{is_past, may_be_tag};
use aeterna_query::{About, NameMatcher};

use super::past::{Lookup, lacks};
use super::selection::{Selected, selected};
use crate::search::compile::query::{Compiled, CompiledFilter};
use crate::search::gaps::gap::GapReason;
use crate::search::results::response::Visible;
use crate::shard::Snapshot;
use crate::shard::past::{RevisionSource, SourceError};

const NOT_COMPARED: &str = "the time ran out before the glob in `rev:` was compared with the tags of \
    these repositories; select fewer repositories, or raise `timeout:`";

/// A glob in `rev:`, and its text.
type Pattern<'q> = (&'q NameMatcher, &'q str);

pub(super) fn is_pattern(name: &str) -> bool {
    name.contains(['*', '?', '{'])
}

/// Returns the globs that may match tags that are not indexed.
pub(super) fn patterns(query: &Compiled) -> Vec<Pattern<'_>> {
    if query.about != About::Code {
        return Vec::new();
    }
    let all = query.filters.iter().filter_map(|filter| match filter {
        CompiledFilter::Revision(matcher, text) => Some((matcher, text.as_str())),
        _ => None,
    });
    all.filter(|(_, text)| is_pattern(text) && may_be_tag(text)).collect()
}

impl Lookup<'_> {
    /// Removes the repositories whose tags show that they have none of the names. Most names are those of branches, and
    /// this costs much less than opening a repository. It uses at most half of the remaining time.
    pub(super) fn retain_possible(&self, all: &mut Vec<Selected<'_>>, names: &BTreeSet<&str>) {
        let Some(source) = self.past.source.get() else { return };
        if names.iter().any(|name| is_past(name)) {
            return;
        }
        let until = Instant::now() + self.allowance.time_left() / 2;
        all.retain(|one| {
            if self.allowance.is_late() || Instant::now() >= until {
                return true;
            }
            let Some(tags) = source.tags_at_hand(one.state.info.id, &one.indexed_commits()) else {
                return true;
            };
            names.iter().any(|name| {
                let tag = name.strip_prefix("tags/").unwrap_or(name);
                lacks(one, name) && tags.iter().any(|known| known == tag)
            })
        });
    }

    /// Adds a gap for each repository in which a glob matches a tag that is not indexed, or may do so.
    pub(super) fn report_unindexed_tags(
        &mut self,
        visible: &Visible,
        snapshots: &[Arc<Snapshot>],
        patterns: &[Pattern<'_>],
    ) {
        let past = self.past;
        let Some(source) = past.source.get() else { return };
        if patterns.is_empty() || !source.is_enabled() {
            return;
        }
        for one in selected(self.query, visible, snapshots, |one| !one.state.revisions.is_empty()) {
            let repository = &one.state.info;
            if self.allowance.is_late() {
                self.gaps.add_repository(GapReason::ShardTimeout, NOT_COMPARED, &repository.name);
                continue;
            }
            let tags = match unindexed_tags(&**source, &one) {
                Ok(tags) => tags,
                Err(error) => {
                    self.gaps.refuse(self.query, repository, self.allowance.refusal_for(error));
                    continue;
                }
            };
            for (matcher, text) in patterns {
                if tags.iter().any(|tag| matcher.is_match(tag)) {
                    let message = format!(
                        "`{text}` matches tags that are not indexed in these repositories, and a glob \
                         selects only indexed ones; name each tag, as in `rev:v1:v2`, or index them"
                    );
                    let reason = GapReason::RepositoryNotIndexed;
                    self.gaps.add_repository(reason, &message, &repository.name);
                }
            }
        }
    }
}

fn unindexed_tags(source: &dyn RevisionSource, one: &Selected) -> Result<Vec<String>, SourceError> {
    let indexed = one.indexed_commits();
    let mut tags = match source.tags_at_hand(one.state.info.id, &indexed) {
        Some(tags) => tags,
        None => source.open(&one.state.info, indexed.clone())?.tags()?,
    };
    tags.retain(|tag| !indexed.contains_key(tag));
    Ok(tags)
}
