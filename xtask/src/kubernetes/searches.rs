//! Searches through the service while pods are replaced.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use anyhow::{Context, Result, anyhow, bail};
use serde_json::Value;

use super::release::{Release, eventually};
use super::repositories::{Repositories, WORD};
use crate::children;

const CLIENTS: usize = 3;
/// The reason that an answer gives when it comes from a copy that may be out of date.
const STALE: &str = "indexStale";
/// Minimum number of searches, even if `work` finishes sooner.
const SEARCHES: usize = 30;

/// Sends searches while `work` runs. Fails if a search fails or misses a repository, or if answers do not become
/// complete afterwards.
pub(super) fn while_searching(release: &Release, work: impl FnOnce() -> Result<()>) -> Result<()> {
    let is_over = AtomicBool::new(false);
    let (searches, stale) = (AtomicUsize::new(0), AtomicUsize::new(0));
    std::thread::scope(|scope| {
        let search = || {
            while !is_over.load(Ordering::SeqCst) || searches.load(Ordering::SeqCst) < SEARCHES {
                if !search(release)? {
                    stale.fetch_add(1, Ordering::SeqCst);
                }
                searches.fetch_add(1, Ordering::SeqCst);
            }
            Ok(())
        };
        let clients: Vec<_> = (0..CLIENTS).map(|_| scope.spawn(search)).collect();
        let worked = work();
        is_over.store(true, Ordering::SeqCst);
        let searched = clients.into_iter().try_for_each(|client| {
            client.join().map_err(|_| anyhow!("a searching client panicked"))?
        });
        searched.and(worked)
    })?;
    let (searches, stale) = (searches.into_inner(), stale.into_inner());
    println!("{searches} searches, none of which failed; {stale} said that a copy may be old");
    eventually(|| search_completely(release))
}

/// Waits until [`SEARCHES`] searches in a row are complete, which shows that no proxy still routes to a lost pod.
pub(super) fn wait_for_proxies(release: &Release) -> Result<()> {
    eventually(|| (0..SEARCHES).try_for_each(|_| search_completely(release)))
}

/// Searches once, and fails unless the answer is complete and has all repositories.
pub(super) fn search_completely(release: &Release) -> Result<()> {
    if !search(release)? {
        bail!("a search still says that a copy may be old");
    }
    Ok(())
}

/// Searches once, and fails unless the answer has all repositories. Returns false if the answer reports a possibly
/// outdated copy.
fn search(release: &Release) -> Result<bool> {
    let query = format!("{WORD} count:all");
    // The command also fails if nothing is found, and then prints the reason.
    let output = children::any_output(&mut release.client(&["search", "--json", &query]))?;
    let Ok(answer) = serde_json::from_slice::<Value>(&output.stdout) else {
        bail!("a search fails: {}", String::from_utf8_lossy(&output.stderr));
    };
    let results = answer["results"].as_array().context("an answer without `results`")?;
    let found: BTreeSet<&str> =
        results.iter().filter_map(|result| result["repository"].as_str()).collect();
    let is_complete = answer["complete"] == true;
    let skipped = answer["skipped"].as_array().context("an answer without `skipped`")?;
    let is_stale = !skipped.is_empty() && skipped.iter().all(|one| one["reason"] == STALE);
    let has_all = Repositories::names().all(|name| found.contains(name.as_str()));
    if !has_all || !(is_complete || is_stale) {
        bail!("a search finds {found:?}; complete: {is_complete}, left out: {skipped:?}");
    }
    Ok(is_complete)
}
