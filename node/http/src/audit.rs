//! `/api/v1/audit`: lists and verifies the audit log.

use aeterna_node_api::access::{AuditEntry, AuditList, AuditVerified};
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::Problem;
use axum::Json;
use serde::Deserialize;
use utoipa::IntoParams;

use super::call::{Call, NoParameters};
use super::repos::limit_of;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct AuditParameters {
    /// `nextCursor` of the previous page, or the number of the last known record.
    cursor: Option<u64>,
    /// Records per page, 1 to 1000; default 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<i64>,
}

/// Lists the changes and refusals in the audit log of the caller's tenant, oldest first. An
/// unreadable record is listed with its number.
#[utoipa::path(get, path = "/api/v1/audit", tag = "access", operation_id = "list_audit", params(AuditParameters), responses(
    (status = 200, body = AuditList),
    (status = 400),
))]
pub(crate) async fn list(
    call: Call,
    Parameters(parameters): Parameters<AuditParameters>,
) -> Result<Json<AuditList>, Problem> {
    let limit = limit_of(parameters.limit)?;
    let after = parameters.cursor.unwrap_or(0);
    let found = call.catalog().audit_page(&call.caller.tenant, after, limit + 1).await?;
    let more = found.len() > limit as usize;
    let entry = |one| match one {
        Ok(record) => AuditEntry::from(record),
        Err(unreadable) => AuditEntry::from(unreadable),
    };
    let records: Vec<_> = found.into_iter().take(limit as usize).map(entry).collect();
    let next_cursor = records.last().filter(|_| more).map(|last| last.sequence.to_string());
    Ok(Json(AuditList { records, next_cursor }))
}

/// Verifies that no record of the log was changed or removed.
#[utoipa::path(get, path = "/api/v1/audit/verify", tag = "access", operation_id = "verify_audit", responses(
    (status = 200, body = AuditVerified),
    (status = 500, description = "The log is not intact: `brokenAudit` has the first inconsistent record"),
))]
pub(crate) async fn verify(call: Call, _: NoParameters) -> Result<Json<AuditVerified>, Problem> {
    let checked = call.catalog().check_audit(&call.caller.tenant).await;
    let chain = checked?.map_err(|broken| {
        tracing::error!(tenant = broken.tenant, record = broken.reason.sequence(), "{broken}");
        Problem::broken_audit(&broken)
    })?;
    Ok(Json(AuditVerified {
        first: chain.start.sequence + 1,
        last: chain.end.sequence,
        hash: chain.end.hash.to_string(),
    }))
}
