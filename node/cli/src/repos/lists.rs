//! Lists of repositories, and of their events, transitions and files that are not indexed.

use aeterna_node_api::repos::{
    EventList, NotIndexedFile, NotIndexedList, RepositoryReports, TransitionList,
};
use reqwest::Method;

use super::format::table;
use super::{RepoCommands, print_json};
use crate::terminal::{print_table, printable};
use crate::{CommandError, Exit};

/// Page size of list requests.
const PAGE: &str = "1000";

impl RepoCommands {
    pub(super) async fn list(
        &self,
        name: Option<&str>,
        state: Option<&str>,
    ) -> Result<Exit, CommandError> {
        let mut all = Vec::new();
        let mut cursor: Option<String> = None;
        let note = loop {
            let mut request = self.client.request(Method::GET, &["api", "v1", "repos"]);
            request = request.query(&[("limit", PAGE)]);
            for (key, value) in [("name", name), ("state", state), ("cursor", cursor.as_deref())] {
                if let Some(value) = value {
                    request = request.query(&[(key, value)]);
                }
            }
            let page: RepositoryReports = self.client.json(request).await?;
            all.extend(page.repositories);
            cursor = page.next_cursor;
            if cursor.is_none() {
                break page.note;
            }
        };
        if let Some(note) = &note {
            eprintln!("note: {}", printable(note.as_bytes()));
        }
        if self.json {
            print_json(&RepositoryReports { repositories: all, next_cursor: None, note })?;
        } else {
            table(&all)?;
        }
        Ok(Exit::Success)
    }

    pub(super) async fn not_indexed(
        &self,
        repository: &str,
        history: bool,
    ) -> Result<Exit, CommandError> {
        let mut cursor: Option<String> = None;
        let mut all = Vec::new();
        loop {
            let path = ["api", "v1", "repos", repository, "not-indexed"];
            let mut request = self.client.request(Method::GET, &path).query(&[("limit", PAGE)]);
            if let Some(cursor) = &cursor {
                request = request.query(&[("cursor", cursor)]);
            }
            if history {
                request = request.query(&[("history", true)]);
            }
            let mut page: NotIndexedList = self.client.json(request).await?;
            cursor = page.next_cursor.take();
            all.append(&mut page.files);
            if cursor.is_none() {
                break;
            }
        }
        if self.json {
            print_json(&NotIndexedList { files: all, next_cursor: None })?;
            return Ok(Exit::Success);
        }
        if history {
            let row = |file: NotIndexedFile| {
                let commit = printable(file.revisions.concat().as_bytes());
                [commit, printable(file.path.as_bytes()), file.reason, file.message]
            };
            let rows = all.into_iter().map(row).collect();
            print_table(["COMMIT", "PATH", "REASON", "MESSAGE"], rows)?;
            return Ok(Exit::Success);
        }
        let row =
            |file: NotIndexedFile| [printable(file.path.as_bytes()), file.reason, file.message];
        print_table(["PATH", "REASON", "MESSAGE"], all.into_iter().map(row).collect())?;
        Ok(Exit::Success)
    }

    pub(super) async fn events(&self, repository: &str, limit: u32) -> Result<Exit, CommandError> {
        let path = ["api", "v1", "repos", repository, "events"];
        let request = self.client.request(Method::GET, &path).query(&[("limit", limit)]);
        let list: EventList = self.client.json(request).await?;
        if self.json {
            print_json(&list)?;
            return Ok(Exit::Success);
        }
        let rows = list.events.into_iter().map(|event| {
            let message = printable(event.message.as_bytes());
            [event.at, event.kind, message]
        });
        print_table(["TIME", "EVENT", "MESSAGE"], rows.collect())?;
        Ok(Exit::Success)
    }

    pub(super) async fn transitions(
        &self,
        repository: &str,
        limit: u32,
    ) -> Result<Exit, CommandError> {
        let path = ["api", "v1", "repos", repository, "transitions"];
        let request = self.client.request(Method::GET, &path).query(&[("limit", limit)]);
        let list: TransitionList = self.client.json(request).await?;
        if self.json {
            print_json(&list)?;
            return Ok(Exit::Success);
        }
        let rows = list.transitions.into_iter().map(|one| {
            let by = one.principal.unwrap_or_else(|| "-".to_owned());
            let reason = printable(one.reason.as_bytes());
            [one.at, one.from, one.to, printable(by.as_bytes()), reason]
        });
        print_table(["TIME", "FROM", "TO", "BY", "REASON"], rows.collect())?;
        Ok(Exit::Success)
    }
}
