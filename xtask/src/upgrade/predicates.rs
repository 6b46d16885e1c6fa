//! Asks `repo:has…` through each node. The selected names take more than the 8 KiB that a query may have,
//! so nodes of both releases must agree on how they send long lists.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Result, bail};

use super::repositories::{Found, commit, eventually, make};
use crate::cluster::world::Part;
use crate::http::Client;

const SELECTED: usize = 20;
/// A printed list takes six bytes for each `é`, so a name takes over 500.
const LETTERS_IN_A_NAME: usize = 85;
const FILE: &str = "found.txt";

/// Repositories that all have the same word. All but the last also have the file `chosen`.
pub(super) struct Selection {
    pub(super) parts: Vec<Part>,
}

impl Selection {
    pub(super) fn new(folder: &Path) -> Result<Self> {
        let mut parts = Vec::new();
        for number in 0..=SELECTED {
            let git_dir = folder.join(format!("selection/{number}"));
            let text = format!("selectable {number}\n");
            let other = if number < SELECTED { "chosen" } else { "other" };
            make(&git_dir)?;
            commit(&git_dir, &[(FILE, &text), (other, "")])?;
            let name = format!("selection/{}{number}", "é".repeat(LETTERS_IN_A_NAME));
            parts.push(Part { name, git_dir, file: FILE.to_owned() });
        }
        Ok(Self { parts })
    }

    pub(super) fn read_through(&self, clients: &[Client]) -> Result<()> {
        let (selected, others) = self.parts.split_at(SELECTED);
        for client in clients {
            finds(client, "selectable repo:has.path(^chosen$) count:all", selected)?;
            finds(client, "selectable -repo:has.path(^chosen$) count:all", others)?;
        }
        Ok(())
    }
}

/// Waits for a complete answer, which must have exactly these repositories. A node refuses a predicate while it
/// cannot search every repository.
fn finds(client: &Client, query: &str, parts: &[Part]) -> Result<()> {
    let wanted: BTreeSet<String> =
        parts.iter().map(|part| format!("{} {FILE}", part.name)).collect();
    eventually(&format!("no complete answer for {query}"), || {
        let answer = client.get("/api/v1/search", &[("q", query), ("chunks", "false")])?;
        if answer.status == 503 {
            return Ok(false);
        }
        let found = Found::read(&answer.json()?)?;
        if found.is_complete && found.files != wanted {
            bail!("{query} finds {:?} and not {wanted:?}", found.files);
        }
        Ok(found.is_complete)
    })
}
