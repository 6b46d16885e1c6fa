//! Pages of the files and changes that are not in the index. An item beyond `limit` indicates that another page follows.

use aeterna_index::{OmitReason, OmittedChange};
use aeterna_node_api::repos::{NotIndexedFile, NotIndexedList};
use aeterna_node_api::{encode_cursor, text_of};
use aeterna_repo as repo;

pub(crate) fn files(mut files: Vec<repo::NotIndexed>, limit: usize) -> NotIndexedList {
    let more = files.len() > limit;
    files.truncate(limit);
    let next_cursor = if more { files.last().map(|last| encode_cursor(&last.path)) } else { None };
    NotIndexedList { files: files.into_iter().map(not_indexed_file).collect(), next_cursor }
}

pub(crate) fn changes(mut changes: Vec<OmittedChange>, limit: usize) -> NotIndexedList {
    let more = changes.len() > limit;
    changes.truncate(limit);
    let next_cursor =
        if more { changes.last().map(|last| encode_cursor(&last.position)) } else { None };
    let file = |OmittedChange { commit, path, reason, .. }| {
        let mut file = not_indexed_file(repo::NotIndexed { path, reason, revisions: vec![commit] });
        if reason == OmitReason::TooLarge {
            "the change exceeds a size limit of the history".clone_into(&mut file.message);
        }
        file
    };
    NotIndexedList { files: changes.into_iter().map(file).collect(), next_cursor }
}

pub(crate) fn excluded_files(
    mut files: Vec<repo::manager::ExcludedFile>,
    limit: usize,
) -> NotIndexedList {
    let more = files.len() > limit;
    files.truncate(limit);
    let next_cursor = if more { files.last().map(|last| encode_cursor(&last.path)) } else { None };
    let file = |file: repo::manager::ExcludedFile| {
        let (path, path_base64) = text_of(file.path);
        let reason = "excluded".to_owned();
        let message = "excluded by a pattern or by .sourcegraph/ignore".to_owned();
        NotIndexedFile { path, path_base64, reason, message, revisions: file.revisions }
    };
    NotIndexedList { files: files.into_iter().map(file).collect(), next_cursor }
}

fn not_indexed_file(file: repo::NotIndexed) -> NotIndexedFile {
    let (path, path_base64) = text_of(file.path);
    let reason = serde_json::to_value(file.reason)
        .ok()
        .and_then(|value| value.as_str().map(str::to_owned))
        .unwrap_or_default();
    NotIndexedFile {
        path,
        path_base64,
        reason,
        message: file.reason.explain().to_owned(),
        revisions: file.revisions,
    }
}
