//! `/api/v1/audit`: lists and verifies the audit log.

use aeterna_access::audit::{AuditRecord, OUTCOME, action_names};
use aeterna_node_api::access::{AuditEntry, AuditList, AuditVerified};
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::Problem;
use aeterna_repo::catalog::AuditFilter;
use axum::Json;
use serde::Deserialize;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use utoipa::IntoParams;

use super::call::{Call, NoParameters};
use super::convert;
use super::repos::limit_of;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct AuditParameters {
    /// Only the records of this person or token owner.
    principal: Option<String>,
    /// Only the records of this action, such as `RemoveRepository` or `SignIn`.
    action: Option<String>,
    /// The first day (`2027-01-31`, in UTC) or the earliest time (RFC 3339).
    since: Option<String>,
    /// The last day or the latest time.
    until: Option<String>,
    /// Whether to list the records of the action `Outcome`; default true. Other records have their `outcome` either way.
    outcome_records: Option<bool>,
    /// Whether the newest records come first; default false.
    newest_first: Option<bool>,
    /// `nextCursor` of the previous page, or the number of the last known record.
    cursor: Option<u64>,
    /// Records per page, 1 to 1000; default 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<i64>,
}

impl AuditParameters {
    fn into_filter(self) -> Result<AuditFilter, Problem> {
        let names = action_names();
        if self.action.as_deref().is_some_and(|name| name != OUTCOME && !names.contains(&name)) {
            let detail = format!("unknown action; expected one of: {}", names.join(", "));
            return Err(Problem::parameter("action", detail));
        }
        Ok(AuditFilter {
            principal: self.principal,
            action: self.action,
            since: self.since.map(|text| parse_time("since", &text, "00:00:00")).transpose()?,
            until: self.until.map(|text| parse_time("until", &text, "23:59:59.999")).transpose()?,
            omits_outcome_records: self.outcome_records == Some(false),
            is_newest_first: self.newest_first == Some(true),
            cursor: self.cursor,
            limit: limit_of(self.limit)?,
        })
    }
}

/// Parses a time, or a day, which gets `time_of_day`.
fn parse_time(parameter: &str, text: &str, time_of_day: &str) -> Result<OffsetDateTime, Problem> {
    let as_day = OffsetDateTime::parse(&format!("{text}T{time_of_day}Z"), &Rfc3339);
    as_day.or_else(|_| OffsetDateTime::parse(text, &Rfc3339)).map_err(|_| {
        let detail = format!(
            "`{parameter}` must be a day such as 2027-01-31, or a time such as 2027-01-31T09:00:00Z"
        );
        Problem::parameter(parameter, detail)
    })
}

/// Lists the changes, refusals and sign-ins in the audit log of the caller's tenant, oldest first. An
/// unreadable record is listed with its number.
#[utoipa::path(get, path = "/api/v1/audit", tag = "access", operation_id = "list_audit", params(AuditParameters), responses(
    (status = 200, body = AuditList),
    (status = 400),
))]
pub(crate) async fn list(
    call: Call,
    Parameters(parameters): Parameters<AuditParameters>,
) -> Result<Json<AuditList>, Problem> {
    let mut filter = parameters.into_filter()?;
    let limit = filter.limit as usize;
    filter.limit += 1;
    let mut found = call.catalog().audit_records(&call.caller.tenant, &filter).await?;
    let more = found.len() > limit;
    found.truncate(limit);
    let readable: Vec<AuditRecord> = found.iter().flatten().cloned().collect();
    let mut outcomes = call.catalog().audit_outcomes(&call.caller.tenant, &readable).await?;
    let mut records = Vec::with_capacity(found.len());
    for one in found {
        records.push(match one {
            Ok(record) => {
                let later = outcomes.remove(&record.sequence);
                let completion = later.unwrap_or_else(|| record.own_completion());
                AuditEntry::new(record, completion)
            }
            Err(unreadable) => convert::access::unreadable_audit_entry(unreadable),
        });
    }
    let next_cursor =
        if more { records.last().map(|last| last.sequence.to_string()) } else { None };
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
