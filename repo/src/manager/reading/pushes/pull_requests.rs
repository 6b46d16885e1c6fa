//! Erases the matches that a pull request no longer has.
//!
//! A companion's mirror has no history, so it cannot tell a forced push from an ordinary one. A match therefore stays as
//! long as the pull request changes its file, and the file has its line.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aeterna_index::encoding::decode;
use gix::hash::ObjectId;
use uuid::Uuid;

use super::MAX_FILE_BYTES;
use crate::catalog::alerts::{AlertEvent, AlertMatch};
use crate::catalog::pushes::NO_COMMIT;
use crate::git::{DeclaredEncodings, GitError, Trees, node, pull_request_of};
use crate::manager::model::types::revisions_of;
use crate::manager::state::inner::Inner;
use crate::repository::Repository;
use crate::{ManagerError, blocking};

/// Checks the `unchecked` events, and those whose pull requests have left the `checked` tips.
pub(super) async fn erase_gone(
    inner: &Arc<Inner>,
    repository: &Repository,
    unchecked: &[AlertEvent],
    checked: &BTreeSet<String>,
) -> Result<(), ManagerError> {
    let id = repository.id;
    let indexed = revisions_of(&repository.revisions);
    let catalog = inner.ownership.catalog_of(id)?;
    // A restored mirror may be behind the forge, so only the last fetch shows what is gone.
    let Some(fetched) = catalog.fetched_revisions(id).await? else { return Ok(()) };
    let mut events = unchecked.to_vec();
    let mut after = Uuid::nil();
    loop {
        let mut changed = Vec::new();
        let mut open = BTreeMap::<ObjectId, Vec<AlertEvent>>::new();
        for mut event in events {
            let branch = event.content.revision.as_deref().unwrap_or_default();
            match (fetched.get(branch).map(String::as_str), indexed.get(branch)) {
                (Some(_), _) if event.content.matches.is_empty() => {}
                (state @ None, _) | (state @ Some(NO_COMMIT), None) => {
                    event.content.matches.clear();
                    changed.push((event, state.is_none()));
                }
                (Some(latest), Some(tip)) if latest == tip.as_str() => {
                    if let Ok(commit) = tip.parse::<ObjectId>()
                        && (after.is_nil() || !checked.contains(tip))
                    {
                        open.entry(commit).or_default().push(event);
                    }
                }
                (Some(_), _) => {}
            }
        }
        if !open.is_empty() {
            let inner = Arc::clone(inner);
            let repository = repository.clone();
            let read = move || without_gone_lines(&inner, &repository, open);
            let shortened = blocking::run("matches of pull requests", read).await?;
            changed.extend(shortened.into_iter().map(|event| (event, false)));
        }
        catalog.replace_alert_events(&changed).await?;
        events = catalog.events_of_open_pull_requests(id, after).await?;
        let Some(last) = events.last() else { return Ok(()) };
        after = last.id;
    }
}

/// Takes events by the current tips of their pull requests, and returns those that have lost matches. Blocks.
fn without_gone_lines(
    inner: &Inner,
    repository: &Repository,
    events: BTreeMap<ObjectId, Vec<AlertEvent>>,
) -> Result<Vec<AlertEvent>, ManagerError> {
    let tips = Vec::from_iter(events.keys().copied());
    let (_, objects) = inner.open_mirror(repository.id, &repository.name, &tips)?;
    let mut reader = objects.reader();
    let stop = || inner.stopping();
    let mut trees = Trees::new(&mut reader, usize::MAX, &stop);
    let mut changed = Vec::new();
    for (tip, events) in events {
        let head = pull_request_of(&mut trees, tip)?.map(|one| one.head);
        let base = first_parent(&mut trees, tip)?;
        // The parent of the base has the attributes of the base branch.
        let root = first_parent(&mut trees, base.unwrap_or(tip))?;
        let mut encodings = DeclaredEncodings::new(trees.tree_of(&root.unwrap_or(tip))?);
        for mut event in events.into_iter().filter(|event| event.content.commit != head) {
            let before = event.content.matches.len();
            for one in std::mem::take(&mut event.content.matches) {
                if has_match(&mut trees, &mut encodings, Some(tip), &one)?
                    || has_match(&mut trees, &mut encodings, base, &one)?
                {
                    event.content.matches.push(one);
                }
            }
            if event.content.matches.len() < before {
                changed.push(event);
            }
        }
    }
    Ok(changed)
}

fn first_parent(trees: &mut Trees<'_, '_>, commit: ObjectId) -> Result<Option<ObjectId>, GitError> {
    Ok(node(trees, commit)?.and_then(|one| one.parents.first().copied()))
}

fn has_match(
    trees: &mut Trees<'_, '_>,
    encodings: &mut DeclaredEncodings,
    commit: Option<ObjectId>,
    one: &AlertMatch,
) -> Result<bool, GitError> {
    let Some(commit) = commit else { return Ok(false) };
    // An event has only a part of a long line.
    let line = one.text.trim_matches('…');
    let Some((_, bytes)) = trees.file(&commit, &one.path, MAX_FILE_BYTES)? else {
        return Ok(false);
    };
    let bytes = bytes.to_vec();
    let declared = encodings.lookup(trees, one.path.as_bytes(), &bytes)?;
    Ok(decode(&bytes, declared).into_string().is_some_and(|text| text.contains(line)))
}
