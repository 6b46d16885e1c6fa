//! `aeterna search --count-by` and `aeterna trend`.

use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::pin::pin;
use std::time::{Duration, Instant};

use aeterna_node_api::counts::{CountProgress, FIRST_CURSOR, Figure, Row, Trend, lowers_counts};
use aeterna_node_api::report::Completeness;
use aeterna_node_api::search::{SearchNotice, Skipped};
use aeterna_query::{About, Query};
use clap::Args;
use parking_lot::Mutex;
use reqwest::Method;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::client::{Client, ClientError};
use super::outcome::exit_status;
use super::output::{note, print_answer, print_json};
use super::query::{index_needs, typed_query};
use super::search::reading::counted;
use super::search::skipped_line;
use super::search_args::SearchArgs;
use super::server_args::ServerArgs;
use super::terminal::{columns, printable};
use super::{CommandError, Exit, local};

/// Number of values that a terminal shows without `--limit`, and that the server lists at most.
const SHOWN_VALUES: u64 = 50;
const MAX_VALUES: u64 = 100_000;
/// Characters of the longest bar.
const BAR_LENGTH: u64 = 30;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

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

pub(crate) async fn trend(args: &TrendArgs) -> Result<Exit, CommandError> {
    let typed = typed_query(args.query.as_str());
    let client = if args.local {
        let needs = index_needs(&typed);
        let session = local::session(Path::new("."), needs, local::Audience::Terminal).await?;
        Client::local(&session, Path::new("."), needs)?
    } else {
        Client::new(&args.server.server)?
    };
    let optional = [("since", &args.since), ("branch", &args.branch)];
    let optional = optional.into_iter().filter_map(|(name, value)| Some((name, value.as_deref()?)));
    let parameters = Vec::from_iter(optional.chain([("step", &*args.step)]));
    let query = counted(&client, &typed, args.json).await;
    let line = ProgressLine::default();
    let answer = line.show_during(add_up_parts(&client, query.text(), &parameters, &line)).await?;
    let rows = answer.rows();
    print_answer(args.json, &answer, |_| {
        print(Table::Dates, &rows, &answer.skipped, &answer.alerts)
    })?;
    Ok(exit(&rows, &answer.skipped))
}

/// The server's cursor advances through a finite list of repositories, so this ends.
async fn add_up_parts(
    client: &Client,
    query: &str,
    parameters: &[(&str, &str)],
    line: &ProgressLine,
) -> Result<Trend, CommandError> {
    let first = [parameters, &[("cursor", FIRST_CURSOR)]].concat();
    let mut trend: Trend = ask(client, &["search", "trend"], query, &first).await?;
    while let Some(cursor) = trend.next_cursor().map(str::to_owned) {
        if let Some(progress) = &trend.progress {
            line.set(format!("counted {} of {} repositories", progress.counted, progress.total));
        }
        let next = [parameters, &[("cursor", cursor.as_str())]].concat();
        trend.add(ask(client, &["search", "trend"], query, &next).await?);
    }
    Ok(trend)
}

/// The last line of a terminal while the server counts. The server stops when this process ends.
#[derive(Default)]
struct ProgressLine(Mutex<Option<String>>);

impl ProgressLine {
    fn set(&self, text: String) {
        *self.0.lock() = Some(text);
    }

    async fn show_during<T>(&self, work: impl Future<Output = T>) -> T {
        if !io::stderr().is_terminal() {
            return work.await;
        }
        let mut work = pin!(work);
        let started = Instant::now();
        let mut erase = "";
        loop {
            let ended = tokio::time::timeout(PROGRESS_INTERVAL, &mut work).await;
            eprint!("{erase}");
            if let Ok(result) = ended {
                return result;
            }
            let seconds = started.elapsed().as_secs();
            eprint!(
                "{} ({seconds} s; Ctrl-C stops)",
                self.0.lock().as_deref().unwrap_or("counting")
            );
            erase = "\r\x1b[K";
        }
    }
}

pub(crate) async fn by_value(
    client: &Client,
    args: &SearchArgs,
    query: &Query,
    by: &str,
) -> Result<Exit, CommandError> {
    let query = counted(client, query, args.json).await;
    let is_for_people = io::stdout().is_terminal() && !args.json;
    let limit = args.limit.unwrap_or(if is_for_people { SHOWN_VALUES } else { MAX_VALUES });
    let limit = limit.min(MAX_VALUES).to_string();
    let request = client.api(Method::GET, &["search", "counts"]);
    let request = request.query(&[("q", query.text()), ("by", by), ("limit", &limit)]);
    let line = ProgressLine::default();
    let report = |CountProgress { matches, verified, candidates, .. }| {
        line.set(if verified < candidates {
            format!("checked {verified} of at least {candidates} files")
        } else {
            format!("matches so far: {matches}")
        });
    };
    let answer = line.show_during(client.counts(request, &report)).await;
    let answer = answer.map_err(|error| with_query(error, query.text()))?;
    if args.require_complete && !answer.complete {
        let reasons = Vec::from_iter(answer.skipped.iter().map(skipped_line));
        return Err(CommandError::Other(reasons.join("; ")));
    }
    // Only a search refuses a name that no repository has, or repositories whose issues are not indexed.
    let needs_search = query.names_repositories() || matches!(query.about(), About::Tickets(_));
    if args.require_complete && answer.rows().is_empty() && needs_search {
        let strict = [("requireComplete", "true"), ("mode", "exact")];
        let _: IgnoredAny = ask(client, &["search"], query.text(), &strict).await?;
    }
    let rows = answer.rows();
    if args.json {
        print_json(&answer)?;
    } else {
        let table = if answer.of_commits { Table::Authors } else { Table::Values };
        print(table, &rows, &answer.skipped, &answer.alerts)?;
        if answer.other_values > 0 {
            eprintln!("{} more values; `--limit` lists more", answer.other_values);
        }
    }
    // As with lines, a pipe gets all values unless a limit was asked for.
    if answer.other_values > 0 && args.limit.is_none() && !is_for_people {
        return Ok(exit_status(true, Completeness::Truncated));
    }
    Ok(exit(&rows, &answer.skipped))
}

async fn ask<T: DeserializeOwned>(
    client: &Client,
    route: &[&str],
    query: &str,
    parameters: &[(&str, &str)],
) -> Result<T, CommandError> {
    let answer = client.get(route, &[&[("q", query)], parameters].concat()).await;
    answer.map_err(|error| with_query(error, query))
}

fn with_query(error: ClientError, query: &str) -> CommandError {
    match error {
        ClientError::Problem(problem) => CommandError::Search { problem, query: query.to_owned() },
        error => error.into(),
    }
}

fn exit(rows: &[Row], skipped: &[Skipped]) -> Exit {
    let is_found = rows.iter().any(|row| matches(row) > 0);
    let mut completeness = Completeness::of(skipped);
    // A number that is printed as `?` is no zero.
    if skipped.iter().any(lowers_counts) {
        completeness = completeness.max(Completeness::Uncertain);
    }
    exit_status(is_found, completeness)
}

fn matches(row: &Row) -> u64 {
    row.matches.number().unwrap_or(0)
}

#[derive(Clone, Copy)]
enum Table {
    Dates,
    Values,
    Authors,
}

/// Prints a table with bars on a terminal, and otherwise the count, a tab and the value.
fn print(
    table: Table,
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
        let rows = values.iter().map(row);
        let text = match table {
            Table::Dates => columns(["DATE", "MATCHES", "FILES", ""], rows.collect()),
            Table::Values => columns(["VALUE", "MATCHES", "FILES", ""], rows.collect()),
            Table::Authors => {
                let rows = rows.map(|[author, commits, _, bar]| [author, commits, bar]);
                columns(["AUTHOR", "COMMITS", ""], rows.collect())
            }
        };
        out.write_all(text.as_bytes())?;
    } else {
        // One repository that cannot be indexed must not change what every script reads, as it does not fail them.
        let is_failure = Completeness::of(skipped) == Completeness::Truncated;
        for one in values {
            let count = match one.matches {
                Figure::AtLeast(number) if !is_failure => Figure::Exact(number),
                count => count,
            };
            writeln!(out, "{count}\t{}", printable(one.value.as_bytes()))?;
        }
    }
    skipped.iter().for_each(|one| eprintln!("{}", skipped_line(one)));
    alerts.iter().filter(|one| !one.repeats(skipped)).for_each(|one| note(&one.message));
    Ok(())
}
