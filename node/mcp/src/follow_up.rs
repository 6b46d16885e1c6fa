//! The argument `then: "references"`, which adds uses to the answer of another tool.

use std::collections::HashSet;

use super::api::{Api, Failure};
use super::definitions::NameLookup;
use super::listing::{Listing, View, write};
use super::references::find;

/// Maximum number of definitions whose uses are added to one answer.
const MAX_NAMES: usize = 5;

/// Adds the uses of the definitions that enclose a search's matches.
pub(crate) async fn with_owners_uses(
    api: &impl Api,
    mut listing: Listing,
    filter: &str,
) -> Result<String, Failure> {
    let mut names = std::mem::take(&mut listing.owners);
    let mut seen = HashSet::new();
    names.retain(|name| seen.insert(name.clone()));
    if names.is_empty() && listing.answer.size() > 0 {
        listing.answer.note("no uses: no match is within a definition".to_owned());
    }
    with_uses(api, listing, names, Some(filter)).await
}

/// Adds the uses of names while they fit. A note lists the names whose uses are missing.
pub(crate) async fn with_uses(
    api: &impl Api,
    listing: Listing,
    names: Vec<String>,
    filter: Option<&str>,
) -> Result<String, Failure> {
    let Listing { mut answer, query, rest, owners } = listing;
    let mut done = 0;
    for name in names.iter().take(if rest.is_some() { 0 } else { MAX_NAMES }) {
        let heading =
            if names.len() == 1 { "Uses:".to_owned() } else { format!("Uses of {name}:") };
        if !answer.heading(heading) {
            break;
        }
        let before = answer.size();
        let lookup = NameLookup { name, filter, context: 0 };
        let (results, uses) = find(api, lookup, &mut answer).await?;
        let view = View::Uses { uses, is_appended: true };
        let added = write(api, results, &view, answer).await?;
        answer = added.answer;
        if added.rest.is_some() {
            break;
        }
        if answer.size() == before {
            answer.heading("none".to_owned());
        }
        done += 1;
    }
    if done < names.len() {
        answer.gap(format!("call `references` for the uses of {}", names[done..].join(", ")));
    }
    Ok(Listing { answer, query, rest, owners }.text())
}
