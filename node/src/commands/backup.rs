//! `aeterna backup status`: reports whether the last backups and the last restore drill are recent.

use std::io::{self, Write};
use std::time::{Duration, SystemTime};

use aeterna_node_api::time_of;
use aeterna_node_cli::terminal::print_headed_table;
use aeterna_node_cli::{CommandError, Exit};
use aeterna_repo::cold_storage::LastBackups;
use serde_json::json;
use time::OffsetDateTime;

use super::cluster_args::BackupStatusArgs;
use super::storage;

/// Maximum age of a daily backup, with a margin for one that starts late or takes long.
const MAX_BACKUP_AGE: Duration = Duration::from_secs(36 * 3600);
/// Maximum age of a weekly restore drill.
const MAX_DRILL_AGE: Duration = Duration::from_secs(8 * 24 * 3600);
/// Name of the drill's row in the table of backups.
const DRILL: &str = "drill";

pub(super) async fn run(args: &BackupStatusArgs) -> Result<Exit, CommandError> {
    let cold = storage::open(&args.config)?;
    let backups = cold.last_backups().await.map_err(CommandError::other)?;
    let now = SystemTime::now();
    if args.json {
        let entry =
            |kind: &str, at: Option<SystemTime>| json!({"kind": kind, "at": at.map(format_time)});
        let made = backups.backups.iter().map(|one| entry(one.kind, one.at));
        let list: Vec<_> = made.chain(backups.drill.map(|at| entry(DRILL, Some(at)))).collect();
        writeln!(io::stdout(), "{}", json!({ "backups": list }))?;
    } else {
        let at = |at: Option<SystemTime>| at.map_or("never".to_owned(), format_time);
        let made = backups.backups.iter().map(|one| [one.kind.to_owned(), at(one.at)]);
        let drill = backups.drill.map(|drill| [DRILL.to_owned(), format_time(drill)]);
        print_headed_table(["KIND", "LAST BACKUP"], made.chain(drill).collect())?;
    }
    Ok(if are_recent(&backups, now) { Exit::Success } else { Exit::Nothing })
}

fn format_time(at: SystemTime) -> String {
    time_of(OffsetDateTime::from(at))
}

/// Returns whether all backups and the last restore drill are recent. A missing drill counts as recent.
fn are_recent(LastBackups { backups, drill }: &LastBackups, now: SystemTime) -> bool {
    // A time in the future counts as recent, to allow for clock skew.
    let is_recent = |at: SystemTime, old| now.duration_since(at).unwrap_or_default() < old;
    backups.iter().all(|one| one.at.is_some_and(|at| is_recent(at, MAX_BACKUP_AGE)))
        && drill.is_none_or(|at| is_recent(at, MAX_DRILL_AGE))
}

#[cfg(test)]
mod tests {
    use aeterna_repo::cold_storage::LastBackup;

    use super::*;

    #[test]
    fn backups_of_the_last_day_and_drills_of_the_last_week_are_recent() {
        let now = SystemTime::now();
        let ago = |hours: u64| now.checked_sub(Duration::from_secs(hours * 3600));
        let are = |bucket, database, drill| {
            let backups = [("bucket", bucket), ("database", database)];
            let backups = backups.map(|(kind, at)| LastBackup { kind, at });
            are_recent(&LastBackups { backups, drill }, now)
        };
        assert!(are(ago(30), ago(0), None));
        assert!(!are(ago(30), ago(40), None));
        assert!(!are(None, ago(30), None));
        assert!(are(now.checked_add(MAX_BACKUP_AGE), ago(0), ago(7 * 24)));
        assert!(!are(ago(0), ago(0), ago(9 * 24)));
    }
}
