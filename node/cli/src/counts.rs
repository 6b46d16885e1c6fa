//! `aeterna search --count-by` and `aeterna trend`.

use std::io::{self, IsTerminal, Write};
use std::path::Path;

use aeterna_node_api::counts::{Counts, FIRST_CURSOR, Figure, Row, Trend};
use aeterna_node_api::report::Completeness;
use aeterna_node_api::search::{SearchNotice, Skipped};
use aeterna_query::Query;
use clap::Args;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::access::{get, print_json};
use super::client::{Client, ClientError};
use super::outcome::exit_status;
use super::query::{index_needs, typed_query};
use super::search::reading::counted;
use super::search::skipped_line;
use super::search_args::SearchArgs;
use super::server_args::ServerArgs;
use super::terminal::{aligned, printable};
use super::{CommandError, Exit, local};

/// Number of values that a terminal shows without `--limit`, and that the server lists at most.
const SHOWN_VALUES: u64 = 50;
const MAX_VALUES: u64 = 100_000;
/// Characters of the longest bar.
const BAR_LENGTH: u64 = 30;

#[derive(Debug, Args)]
#[command(
    after_help = "Exit status: 0 when something was found, 1 when nothing was, 2 on an error or if matches are missing.

Examples:
  aeterna trend 'in:code ioutil. lang:go' --since 2025-01
  aeterna trend --local 'patterntype:ast lang:rust $X.unwrap()' --step week"
)]
pub struct TrendArgs {
    /// The query, as one argument.
    #[arg(allow_hyphen_values = true)]
    query: String,
    /// The first year, month or day, such as 2025-01. Default: a year ago.
    #[arg(long, value_name = "DATE")]
    since: Option<String>,
    /// Count at the end of each week or month.
    #[arg(long, default_value = "month", value_parser = ["week", "month"])]
    step: String,
    /// Search the history of this branch. Default: each repository's default branch.
    #[arg(long, value_name = "NAME")]
    branch: Option<String>,
    /// Search the history of this folder's project, instead of asking --server.
    #[arg(long)]
    local: bool,
    /// Print the HTTP API's JSON response.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn trend(args: &TrendArgs) -> Result<Exit, CommandError> {
    let typed = typed_query(args.query.as_str());
    let client = match args.local {
        true => {
            let needs = index_needs(&typed);
            let session = local::session(Path::new("."), needs, (false, true)).await?;
            local::client(&session)?.reopening(Path::new("."), needs)
        }
        false => Client::new(&args.server.server)?,
    };
    let optional = [("since", &args.since), ("branch", &args.branch)];
    let optional = optional.into_iter().filter_map(|(name, value)| Some((name, value.as_deref()?)));
    let parameters = Vec::from_iter(optional.chain([("step", &*args.step)]));
    let query = counted(&client, &typed, args.json).await;
    let in_parts = add_up_parts(&client, query.text(), &parameters).await;
    show_progress("");
    let answer: Trend = match in_parts {
        // A server of an earlier release has no cursors.
        Err(CommandError::Search { problem, .. })
            if problem.parameter.as_deref() == Some("cursor") =>
        {
            ask(&client, &["search", "trend"], query.text(), &parameters).await?
        }
        answer => answer?,
    };
    let rows = answer.rows();
    match args.json {
        true => print_json(&answer)?,
        false => print("DATE", &rows, &answer.skipped, &answer.alerts)?,
    }
    Ok(exit(&rows, answer.complete, &answer.skipped))
}

/// The server's cursor advances through a finite list of repositories, so this ends.
async fn add_up_parts(
    client: &Client,
    query: &str,
    parameters: &[(&str, &str)],
) -> Result<Trend, CommandError> {
    let first = [parameters, &[("cursor", FIRST_CURSOR)]].concat();
    let mut trend: Trend = ask(client, &["search", "trend"], query, &first).await?;
    while let Some(cursor) = trend.next_cursor().map(str::to_owned) {
        if let Some(progress) = &trend.progress {
            show_progress(&format!(
                "counted {} of {} repositories",
                progress.counted, progress.total
            ));
        }
        let next = [parameters, &[("cursor", cursor.as_str())]].concat();
        trend.add(ask(client, &["search", "trend"], query, &next).await?);
    }
    Ok(trend)
}

/// Replaces the last line of a terminal.
fn show_progress(line: &str) {
    if io::stderr().is_terminal() {
        eprint!("\r\x1b[K{line}");
    }
}

pub async fn by_value(
    client: &Client,
    args: &SearchArgs,
    query: &Query,
    by: &str,
) -> Result<Exit, CommandError> {
    let query = counted(client, query, args.json).await;
    let is_for_people = io::stdout().is_terminal() && !args.json;
    let limit = args.limit.unwrap_or(if is_for_people { SHOWN_VALUES } else { MAX_VALUES });
    let limit = limit.min(MAX_VALUES).to_string();
    let answer: Counts =
        ask(client, &["search", "counts"], query.text(), &[("by", by), ("limit", &limit)]).await?;
    if args.require_complete && !answer.complete {
        let reasons = Vec::from_iter(answer.skipped.iter().map(skipped_line));
        return Err(CommandError::Other(reasons.join("; ")));
    }
    let is_stale = |alert: &&SearchNotice| alert.code == "stale";
    if let Some(stale) = answer.alerts.iter().find(is_stale).filter(|_| args.require_complete) {
        return Err(CommandError::Other(printable(stale.message.as_bytes())));
    }
    if args.require_complete && answer.rows().is_empty() && query.names_repositories() {
        // Only a search refuses a name that no repository has.
        let strict = [("requireComplete", "true"), ("mode", "exact")];
        let _: IgnoredAny = ask(client, &["search"], query.text(), &strict).await?;
    }
    let rows = answer.rows();
    if args.json {
        print_json(&answer)?;
    } else {
        print("VALUE", &rows, &answer.skipped, &answer.alerts)?;
        if answer.other_values > 0 {
            eprintln!("{} more values; `--limit` lists more", answer.other_values);
        }
    }
    // As with lines, a pipe gets all values unless a limit was asked for.
    if answer.other_values > 0 && args.limit.is_none() && !is_for_people {
        return Ok(exit_status(true, Completeness::Truncated));
    }
    Ok(exit(&rows, answer.complete, &answer.skipped))
}

async fn ask<T: DeserializeOwned>(
    client: &Client,
    route: &[&str],
    query: &str,
    parameters: &[(&str, &str)],
) -> Result<T, CommandError> {
    match get(client, route, &[&[("q", query)], parameters].concat()).await {
        Err(CommandError::Client(ClientError::Problem(problem))) => {
            Err(CommandError::Search { problem, query: query.to_owned() })
        }
        answer => answer,
    }
}

/// A count of zero is an error whatever the reason why the answer is incomplete.
fn exit(rows: &[Row], is_complete: bool, skipped: &[Skipped]) -> Exit {
    let is_found = rows.iter().any(|row| matches(row) > 0);
    let best = if is_complete { Completeness::Complete } else { Completeness::Uncertain };
    exit_status(is_found, Completeness::decode(is_complete, skipped).max(best))
}

fn matches(row: &Row) -> u64 {
    row.matches.number().unwrap_or(0)
}

/// Prints a table with bars on a terminal, and otherwise the count, a tab and the value.
fn print(
    heading: &str,
    values: &[Row],
    skipped: &[Skipped],
    alerts: &[SearchNotice],
) -> io::Result<()> {
    let mut out = io::stdout().lock();
    let most = values.iter().map(matches).max().unwrap_or(0).max(1);
    if out.is_terminal() && !values.is_empty() {
        let row = |one: &Row| {
            let bar = "█".repeat((matches(one) * BAR_LENGTH).div_ceil(most) as usize);
            let label = printable(one.label().as_bytes());
            [label, format!("{:>7}", one.matches), format!("{:>5}", one.files), bar]
        };
        let heading = [heading, "MATCHES", "FILES", ""].map(str::to_owned);
        let rows = Vec::from_iter([heading].into_iter().chain(values.iter().map(row)));
        out.write_all(aligned(&rows).as_bytes())?;
    } else {
        // One repository that cannot be indexed must not change what every script reads, as it does not fail them.
        let is_failure =
            Completeness::decode(skipped.is_empty(), skipped) == Completeness::Truncated;
        for one in values {
            let count = match one.matches {
                Figure::AtLeast(number) if !is_failure => Figure::Exact(number),
                count => count,
            };
            writeln!(out, "{count}\t{}", printable(one.value.as_bytes()))?;
        }
    }
    skipped.iter().for_each(|one| eprintln!("{}", skipped_line(one)));
    alerts.iter().for_each(|one| eprintln!("note: {}", printable(one.message.as_bytes())));
    Ok(())
}
