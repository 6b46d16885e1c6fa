//! Ties the black-box table of searches and states to the program's types. No `match` has a wildcard, so a new type of
//! search or a new state does not compile until it has its place in the table.

#[path = "../../../tests/it/ledger/rows.rs"]
mod rows;

use aeterna_index::search::new_query;
use aeterna_query::tree::ResultType;
use aeterna_query::{About, HistoryKind, Query, TicketKind};
use aeterna_repo::State;

use self::rows::{Condition, Search};

/// Accounts belong to no repository.
fn row_of(query: &Query) -> Option<Search> {
    Some(match (query.about(), query.history_kind()) {
        (About::Tickets(TicketKind::User | TicketKind::Organisation), _) => return None,
        (About::Tickets(TicketKind::Issue), _) => Search::Issue,
        (About::Tickets(TicketKind::PullRequest), _) => Search::Pr,
        (About::Tickets(TicketKind::WikiPage), _) => Search::Wiki,
        (About::Any, _) => Search::Any,
        (About::Code, Some(HistoryKind::Commit)) => Search::Commit,
        (About::Code, Some(HistoryKind::Diff)) => Search::Diff,
        (About::Code, None) => match query.options().unwrap().result_type {
            ResultType::File if query.text().contains("type:dependency") => Search::Dependency,
            ResultType::File => Search::File,
            ResultType::Path => Search::Path,
            ResultType::Repository => Search::Repo,
            ResultType::Symbol => Search::Symbol,
        },
    })
}

/// No query selects a repository that is not approved.
fn column_of(state: State) -> Option<Condition> {
    match state {
        State::Requested | State::Pending | State::Rejected => None,
        State::Approved | State::Cloning | State::Indexing => Some(Condition::Queued),
        State::Ready => Some(Condition::Ready),
        State::Error => Some(Condition::Failed),
        State::Archived => Some(Condition::Archived),
    }
}

#[test]
fn every_value_of_type_has_a_row_of_its_own() {
    let refusal = new_query("type:unknown needle").tree().unwrap_err().to_string();
    let values = Vec::from_iter(refusal.split('`').skip(3).step_by(2));
    assert!(values.contains(&"dependency"), "{refusal}");
    for value in values {
        let named = Search::ALL.iter().find(|row| format!("{row:?}").eq_ignore_ascii_case(value));
        assert_eq!(row_of(&new_query(format!("type:{value} needle"))), named.copied(), "{value}");
    }
    assert!(State::ALL.into_iter().filter_map(column_of).all(|one| Condition::ALL.contains(&one)));
}
