//! Tells an agent which commit deleted or moved a path.

use aeterna_node_api::change_lines::short_commit;
use aeterna_node_api::removal::RemovalAnswer;

use super::api::{Api, Call, HistoryCall, Location, ask};
use super::rows::{one_line, short_line};

/// Returns a clause for the error about a missing path; `None` if no removal is known.
pub(crate) async fn removal(api: &impl Api, missing: &Location) -> Option<String> {
    let call = HistoryCall::new(&missing.repository, "removal", missing.revision.as_deref());
    let call = Call::History(call.with("path", Some(&missing.path)));
    let found = ask::<RemovalAnswer>(api, call).await.ok()?.removal?;
    let action = match &found.moved_to {
        Some(path) => format!("moved it to {}", one_line(path)),
        None => "deleted it".to_owned(),
    };
    Some(format!(
        "commit {} ({}) {action}; revision {} has the last version",
        short_commit(&found.commit.id),
        short_line(&found.commit.summary),
        short_commit(&found.parent),
    ))
}
