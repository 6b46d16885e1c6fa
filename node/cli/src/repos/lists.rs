//! Lists of repositories, and of their events, transitions and files that are not indexed.

use aeterna_node_api::repos::{
    EventList, HiddenRepositories, NotIndexedList, RepositoryList, TransitionList,
};

use super::format::table;
use super::{RepoCommands, print_answer};
use crate::output::note;
use crate::terminal::print_table;
use crate::{CommandError, Exit};

impl RepoCommands {
    pub(super) async fn list(
        &self,
        name: Option<&str>,
        state: Option<&str>,
    ) -> Result<Exit, CommandError> {
        let query = [("name", name), ("state", state)];
        let list = self
            .client
            .get_all(&["repos"], &query, |list: &mut RepositoryList| {
                (&mut list.repositories, &mut list.next_cursor)
            })
            .await?;
        if let Some(text) = &list.note {
            note(text);
        }
        print_answer(self.json, list, |list| table(&list.repositories))
    }

    pub(super) async fn list_hidden(&self) -> Result<Exit, CommandError> {
        let no_query: [(&str, &str); 0] = [];
        let list = self
            .client
            .get_all(&["hidden-repos"], &no_query, |list: &mut HiddenRepositories| {
                (&mut list.repositories, &mut list.next_cursor)
            })
            .await?;
        print_answer(self.json, list, |mut list| {
            list.repositories.sort_by(|one, other| one.name.cmp(&other.name));
            let rows = list.repositories.into_iter().map(|one| {
                let deletion = one.deletion();
                [one.name, one.id, one.hidden_at, deletion]
            });
            print_table(["NAME", "ID", "HIDDEN AT", "DELETED"], rows.collect())
        })
    }

    pub(super) async fn not_indexed(
        &self,
        repository: &str,
        history: bool,
    ) -> Result<Exit, CommandError> {
        let path = ["repos", repository, "not-indexed"];
        let query = [("history", history.then_some(true))];
        let list = self
            .client
            .get_all(&path, &query, |list: &mut NotIndexedList| {
                (&mut list.files, &mut list.next_cursor)
            })
            .await?;
        print_answer(self.json, list, |list| {
            let files = list.files.into_iter();
            if history {
                let rows =
                    files.map(|one| [one.revisions.concat(), one.path, one.reason, one.message]);
                return print_table(["COMMIT", "PATH", "REASON", "MESSAGE"], rows.collect());
            }
            let rows = files.map(|one| [one.path, one.reason, one.message]);
            print_table(["PATH", "REASON", "MESSAGE"], rows.collect())
        })
    }

    pub(super) async fn events(&self, repository: &str, limit: u32) -> Result<Exit, CommandError> {
        let path = ["repos", repository, "events"];
        let list: EventList = self.client.get(&path, &[("limit", &limit.to_string())]).await?;
        print_answer(self.json, list, |list| {
            let rows = list.events.into_iter().map(|event| [event.at, event.kind, event.message]);
            print_table(["TIME", "EVENT", "MESSAGE"], rows.collect())
        })
    }

    pub(super) async fn transitions(
        &self,
        repository: &str,
        limit: u32,
    ) -> Result<Exit, CommandError> {
        let path = ["repos", repository, "transitions"];
        let list: TransitionList = self.client.get(&path, &[("limit", &limit.to_string())]).await?;
        print_answer(self.json, list, |list| {
            let rows = list.transitions.into_iter().map(|one| {
                let by = one.principal.unwrap_or_else(|| "-".to_owned());
                [one.at, one.from, one.to, by, one.reason]
            });
            print_table(["TIME", "FROM", "TO", "BY", "REASON"], rows.collect())
        })
    }
}
