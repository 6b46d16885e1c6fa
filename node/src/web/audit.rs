//! The audit log.

use askama::Template;
use axum::response::Response;
use serde::Deserialize;

use super::frame::{Pages, page};
use super::visitor::Visitor;
use super::{links, text};
use crate::api::access::{AuditEntry, AuditList};
use crate::http::extract::Parameters;
use crate::http::problem::Problem;

#[derive(Debug, Default, Deserialize)]
pub struct AuditParameters {
    cursor: Option<u64>,
}

#[derive(Template)]
#[template(path = "audit.html")]
struct AuditPage {
    records: Vec<(AuditEntry, String)>,
    pages: Pages,
}

pub async fn list(
    visitor: Visitor,
    Parameters(wanted): Parameters<AuditParameters>,
) -> Result<Response, Problem> {
    let cursor = wanted.cursor.map(|cursor| cursor.to_string());
    let asked = links::page_of("/api/v1/audit", cursor.as_deref());
    let AuditList { records, next_cursor } = visitor.get(&asked).await?;
    let timed = |record: AuditEntry| {
        let at = text::time(&record.at);
        (record, at)
    };
    let pages = Pages::new("/audit", cursor.as_deref(), next_cursor.as_deref());
    let records = records.into_iter().map(timed).collect();
    page(&visitor.frame("Audit").at("/audit"), &AuditPage { records, pages })
}
