//! Repositories with their archives, events, requests, usage and SCIP indexes.

use aeterna_node_api::navigation::ScipUpload;
use aeterna_node_api::repos::{Archive, Event, Repository, Transition};
use aeterna_node_api::requests::RepositoryRequest;
use aeterna_node_api::time_of;
use aeterna_node_api::usage::{DayUsage, RepositoryUsage};
use aeterna_node_http::api_types::api_repository;
use aeterna_repo as repo;
use aeterna_repo::catalog::scip::Upload;
use aeterna_repo::catalog::{self, UsageCounts};
use time::OffsetDateTime;

pub(crate) fn with_archive_status(
    repository: repo::Repository,
    status: Option<&catalog::ArchiveStatus>,
) -> Repository {
    let stage = status.map(|status| status.stage(repository.state));
    let mut shown = api_repository(repository);
    let Some((status, stage)) = status.zip(stage) else { return shown };
    shown.state = stage.as_str().to_owned();
    shown.pinned = status.is_pinned;
    let archive = if stage == repo::Stage::Archived { status.archive.as_ref() } else { None };
    shown.archive = archive.map(api_archive);
    let history_archive = status.archive.as_ref().filter(|archive| archive.keeps_text());
    shown.history_archive = history_archive.map(api_archive);
    shown
}

fn api_archive(archive: &catalog::Archive) -> Archive {
    Archive {
        key: archive.bundle.clone(),
        size_bytes: archive.bytes,
        archived_at: time_of(archive.since),
    }
}

pub(crate) fn event(event: repo::Event) -> Event {
    Event { at: time_of(event.at), kind: event.kind.as_str().to_owned(), message: event.message }
}

pub(crate) fn transition(one: catalog::Transition) -> Transition {
    Transition {
        at: time_of(one.at),
        from: one.from.as_str().to_owned(),
        to: one.to.as_str().to_owned(),
        principal: one.principal,
        reason: one.reason,
    }
}

pub(crate) fn request(request: catalog::RepositoryRequest) -> RepositoryRequest {
    RepositoryRequest {
        id: request.id.to_string(),
        url: request.url,
        name: request.name,
        branches: request.branches,
        reason: request.reason,
        state: request.state.as_str().to_owned(),
        requested_at: time_of(request.requested_at),
        requested_by: request.requested_by,
        decided_at: request.decided_at.map(time_of),
        decided_by: request.decided_by,
        comment: request.comment.filter(|comment| !comment.is_empty()),
        added: request.repository.is_some(),
        error: request.failure,
        repository: None,
    }
}

pub(crate) fn day_usage(
    (at, UsageCounts { searches, reads }): (OffsetDateTime, UsageCounts),
) -> DayUsage {
    DayUsage { day: day(at), searches, reads }
}

pub(crate) fn repository_usage(one: catalog::RepositoryUsage) -> RepositoryUsage {
    let UsageCounts { searches, reads } = one.used;
    RepositoryUsage {
        id: one.id.to_string(),
        name: one.name,
        searches,
        reads,
        last_used: day(one.last),
    }
}

fn day(at: OffsetDateTime) -> String {
    time_of(at).chars().take("2026-12-21".len()).collect()
}

pub(crate) fn scip_upload(upload: Upload) -> ScipUpload {
    let Upload { id, commit, root, indexer, files, text_bytes, stored_bytes, .. } = upload;
    let id = id.to_string();
    let created_at = time_of(upload.created_at);
    ScipUpload { id, commit, root, indexer, files, text_bytes, stored_bytes, created_at }
}
