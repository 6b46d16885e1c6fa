//! The audit log page, which lists the newest records first.

use aeterna_access::audit::{Chain, Detail};
use aeterna_node_api::access::{AuditEntry, AuditList};
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::Problem;
use askama::Template;
use axum::response::Response;
use serde::Deserialize;
use uuid::Uuid;

use crate::visitor::Visitor;
use crate::{filters, text};

const PAGE_SIZE: u64 = 100;

#[derive(Debug, Default, Deserialize)]
pub(crate) struct AuditParameters {
    /// Sequence number of the last record before this page.
    cursor: Option<u64>,
}

struct Row {
    record: AuditEntry,
    /// The requested operation, such as `Archive repository`.
    change: String,
    /// The record's resource, with short ids.
    object: String,
    url: Option<String>,
}

impl From<AuditEntry> for Row {
    fn from(record: AuditEntry) -> Self {
        let detail = serde_json::from_str::<Detail>(&record.detail).ok();
        let (operation, url) =
            detail.map(|detail| (detail.operation, detail.url)).unwrap_or_default();
        let mut change = change(&record.action, operation.as_deref().unwrap_or_default());
        let tried = record.resource.strip_prefix("dry run of ");
        if tried.is_some() {
            change = format!("Dry run: {}", change.to_lowercase());
        }
        let object = with_short_ids(tried.unwrap_or(&record.resource));
        let url = url.filter(|url| *url != record.resource);
        Self { change, object, url, record }
    }
}

/// Keeps the last group of digits of each UUID. The first ones are a time, which several ids share.
fn with_short_ids(text: &str) -> String {
    let words = text.split(|c: char| !c.is_alphanumeric() && c != '-');
    let ids = words.filter(|word| Uuid::try_parse(word).is_ok());
    let ids = ids.filter_map(|id| Some((id, id.rsplit_once('-')?.1)));
    ids.fold(text.to_owned(), |text, (id, end)| text.replace(id, &format!("…{end}")))
}

/// Describes an operation. A noun is added only for repositories and requests, because the names of other objects
/// include their kind, as in `credential for example.com`.
fn change(action: &str, operation: &str) -> String {
    let (verb, noun) = match (action, operation) {
        (_, "") => return action.to_owned(),
        ("RequestRepository", "add") => ("request", " repository"),
        ("RequestRepository", "cancel") => ("withdraw", " request for"),
        ("ApproveRepository" | "RejectRepository" | "ViewRequest", _) => {
            (operation, " request for")
        }
        ("ManageOwnTokens" | "ManageTokens", "add") => ("create", ""),
        ("ManageOwnTokens" | "ManageTokens", "remove") => ("revoke", ""),
        _ if action.ends_with("Repository") => (operation, " repository"),
        _ => (operation, ""),
    };
    let mut letters = verb.chars();
    let first = letters.next().unwrap_or_default().to_ascii_uppercase();
    format!("{first}{}{noun}", letters.as_str())
}

#[derive(Template)]
#[template(path = "audit.html")]
struct AuditPage {
    rows: Vec<Row>,
    newer: Option<String>,
    older: Option<u64>,
}

pub(crate) async fn list(
    visitor: Visitor,
    Parameters(wanted): Parameters<AuditParameters>,
) -> Result<Response, Problem> {
    // The API lists records oldest first, so the cursor of the newest page is computed from the end of the log. The API
    // call below checks the permission.
    let chain = visitor.state.manager.catalog().audit_chain(&visitor.caller.tenant).await;
    let chain = chain.unwrap_or_else(|error| {
        tracing::warn!(%error, "the audit page begins with the oldest records");
        Chain::EMPTY
    });
    let after = wanted.cursor.unwrap_or(chain.end.sequence.saturating_sub(PAGE_SIZE));
    let asked = format!("/api/v1/audit?cursor={after}&limit={PAGE_SIZE}");
    let AuditList { records, next_cursor } = visitor.get(&asked).await?;
    let older = (after > chain.start.sequence).then(|| after.saturating_sub(PAGE_SIZE));
    let rows = records.into_iter().rev().map(Row::from).collect();
    visitor.frame("Audit").at("/audit").send(&AuditPage { rows, newer: next_cursor, older })
}
