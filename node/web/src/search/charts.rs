//! The pages that chart the matches of a query by value and over time, and their CSV files.

use std::pin::Pin;
use std::time::Duration;

use aeterna_index::search::{self, new_query};
use aeterna_node_api::counts::{
    CountProgress, CountReader, FIRST_CURSOR, Figure, PREFER_PROGRESS, Row, Trend, default_since,
};
use aeterna_node_api::problem::Refusal;
use aeterna_node_api::query::Counting as Counted;
use aeterna_node_api::search::{SearchNotice, Skipped};
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::Problem;
use aeterna_node_web_render::csv::Csv;
use aeterna_query::{HistoryKind, Query};
use askama::Template;
use axum::http::{Method, StatusCode};
use axum::response::Response;
use futures_util::{StreamExt, stream};
use serde::Deserialize;
use time::OffsetDateTime;
use tokio::sync::watch;
use tokio::time::timeout;

use super::export::download;
use super::searches::finds_one_repository;
use crate::frame::{Frame, Later, render_late, streamed};
use crate::visitor::Visitor;
use crate::{filters, links, text};

const SHOWN_VALUES: usize = 100;
const EXPORTED_VALUES: usize = 100_000;
/// The value of `by` for the trend.
const TIME: &str = "time";
const ATTRIBUTES: [(&str, &str); 4] =
    [("repo", "Repository"), ("folder", "Folder"), ("lang", "Language"), ("owner", "Owner")];
const OF_DEPENDENCIES: [(&str, &str); 2] = [("version", "Version"), ("package", "Package")];
const OF_COMMITS: [(&str, &str); 2] = [("author", "Author"), ("repo", "Repository")];
const OF_CHANGED_FILES: [(&str, &str); 2] = [("folder", "Folder"), ("lang", "Language")];
/// Number of groups or variables that get a tab.
const MAX_CAPTURES: usize = 6;
/// Maximum number of requests for one trend, each of about two seconds.
const MAX_TREND_REQUESTS: usize = 3_000;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of intervals on an axis.
const MAX_INTERVALS: u64 = 5;
/// Maximum number of dates below a trend.
const MAX_DATES: usize = 7;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ChartParameters {
    q: String,
    by: String,
    since: String,
    step: String,
    branch: String,
    stopped: bool,
}

impl ChartParameters {
    fn is_trend(&self) -> bool {
        self.by == TIME
    }

    /// Returns a link with the query, `by`, and the options of a trend.
    fn link(&self, path: &str, by: &str) -> String {
        let Self { q, since, step, branch, .. } = self;
        let mut link = format!("{path}?q={}", links::value(q));
        for (name, value) in [("by", by), ("since", since), ("step", step), ("branch", branch)] {
            if !value.trim().is_empty() {
                link += &format!("&{name}={}", links::value(value.trim()));
            }
        }
        link
    }

    async fn count(
        self,
        visitor: Visitor,
        limit: usize,
        progress: watch::Sender<Progress>,
    ) -> Result<Table, Problem> {
        if self.is_trend() {
            self.trend(&visitor, &progress).await
        } else {
            self.by_value(&visitor, limit, &progress).await
        }
    }

    async fn by_value(
        &self,
        visitor: &Visitor,
        limit: usize,
        progress: &watch::Sender<Progress>,
    ) -> Result<Table, Problem> {
        let q = links::value(&self.q);
        let by = links::value(&self.by);
        let target = format!("/api/v1/search/counts?q={q}&by={by}&limit={limit}");
        let api = visitor.api.clone().preferring(PREFER_PROGRESS);
        let mut body = api.open(Method::GET, &target, None).await?.into_data_stream();
        let mut reader = CountReader::default();
        while let Some(Ok(part)) = body.next().await {
            if let Some(now) = reader.read(&part) {
                progress.send_replace(Progress::of_count(now));
            }
        }
        let counts = reader.finish().ok_or_else(Problem::internal)?;
        let counts = counts.map_err(|body| Refusal { body, retry_after_seconds: None })?;
        Ok(Table {
            rows: counts.rows(),
            other_values: counts.other_values,
            sum: Some(counts.sum()),
            of_commits: counts.of_commits,
            skipped: counts.skipped,
            alerts: counts.alerts,
            failure: None,
        })
    }

    async fn trend(
        &self,
        visitor: &Visitor,
        progress: &watch::Sender<Progress>,
    ) -> Result<Table, Problem> {
        let target = self.link("/api/v1/search/trend", "");
        let mut failure = None;
        let mut trend: Trend = visitor.get(&links::page_of(&target, Some(FIRST_CURSOR))).await?;
        for _ in 1..MAX_TREND_REQUESTS {
            let (Some(cursor), Some(now), None) = (trend.next_cursor(), &trend.progress, &failure)
            else {
                break;
            };
            progress.send_replace(Progress::of_trend(now.counted, now.total));
            let next = links::page_of(&target, Some(cursor));
            failure = visitor.get(&next).await.map(|part| trend.add(part)).err();
        }
        let rows = trend.rows();
        Ok(Table {
            rows,
            skipped: trend.skipped,
            alerts: trend.alerts,
            failure,
            ..Table::default()
        })
    }
}

#[derive(Template)]
#[template(path = "progress.html")]
struct Progress {
    label: String,
    /// The work that is done, and all work.
    share: Option<(u64, u64)>,
}

impl Progress {
    fn channel() -> (watch::Sender<Self>, watch::Receiver<Self>) {
        watch::channel(Self { label: "Counting…".to_owned(), share: None })
    }

    fn of_trend(done: u64, total: u64) -> Self {
        let label =
            format!("Counted {} of {} repositories", text::number(done), text::number(total));
        Self { label, share: Some((done, total)) }
    }

    fn of_count(count: CountProgress) -> Self {
        let [matches, verified, candidates] =
            [count.matches, count.verified, count.candidates].map(text::number);
        let label = if count.verified < count.candidates {
            format!("Checked {verified} of at least {candidates} files")
        } else {
            format!("Matches so far: {matches}")
        };
        Self { label, share: None }
    }
}

/// The start of the element with the lines of progress.
#[derive(Template)]
#[template(path = "counting.html")]
struct Counting {
    link: String,
}

#[derive(Default)]
struct Table {
    rows: Vec<Row>,
    other_values: u64,
    /// `None` for a trend.
    sum: Option<Figure>,
    /// Whether the rows count the commits of authors instead of matches.
    of_commits: bool,
    skipped: Vec<Skipped>,
    alerts: Vec<SearchNotice>,
    /// The error after which a trend lacks its remaining repositories.
    failure: Option<Problem>,
}

struct Bar {
    label: String,
    link: Option<String>,
    matches: String,
    files: String,
    /// `exact`, `partial` or `uncounted`.
    class: &'static str,
    /// Length in percent of the axis. A bar that was not counted is a pale band of the full length.
    percent: f64,
    /// The date below the bar of a trend, if it has a tick.
    tick: Option<String>,
}

#[derive(Default, Template)]
#[template(path = "charts.html")]
struct ChartPage {
    given: ChartParameters,
    /// The link and the name of each way to count, and whether it is the current one.
    tabs: Vec<(String, String, bool)>,
    table: Table,
    bars: Vec<Bar>,
    /// The labels of the axis of matches, evenly spaced from 0.
    ticks: Vec<String>,
    /// Whether everything was counted, and nothing matches.
    is_zero: bool,
    error: Option<String>,
    export: String,
}

impl ChartPage {
    fn filled(self, table: Table) -> Self {
        let rows = &table.rows;
        let ticks = axis(rows.iter().filter_map(|row| row.matches.number()).max().unwrap_or(0));
        let end = ticks.last().map_or(1.0, |last| *last as f64);
        let is_weekly = self.given.step == "week";
        // Ticks then fall on the same months in every year.
        let is_regular = |every: &usize| {
            is_weekly || 12_usize.is_multiple_of(*every) || every.is_multiple_of(12)
        };
        let every = (rows.len().div_ceil(MAX_DATES).max(1)..).find(is_regular).unwrap_or(1);
        let bar = |(at, row): (usize, &Row)| Bar {
            label: row.label().to_owned(),
            link: row.query.as_deref().map(links::search),
            matches: figure(row.matches),
            files: figure(row.files),
            class: match row.matches.number() {
                None => "uncounted",
                Some(_) if row.matches.is_exact() => "exact",
                Some(_) => "partial",
            },
            percent: row
                .matches
                .number()
                .map_or(100.0, |count| (1000.0 * count as f64 / end).ceil() / 10.0),
            tick: (rows.len() - 1 - at).is_multiple_of(every).then(|| {
                let date = match row.value.rsplit_once('-') {
                    Some((month, _)) if !is_weekly => month,
                    _ => &*row.value,
                };
                text::date(date)
            }),
        };
        let mut figures = rows.iter().map(|row| row.matches).chain(table.sum);
        Self {
            bars: rows.iter().enumerate().map(bar).collect(),
            ticks: ticks.into_iter().map(text::number).collect(),
            is_zero: figures.all(|figure| figure == Figure::Exact(0)),
            error: table.failure.as_ref().map(|problem| problem.detail().to_owned()),
            table,
            ..self
        }
    }

    fn failed(self, problem: &Problem) -> Self {
        Self { error: Some(problem.detail().to_owned()), ..self }
    }

    fn own_link(&self) -> String {
        self.given.link("/counts", &self.given.by)
    }

    fn since_placeholder() -> String {
        default_since(OffsetDateTime::now_utc().date()).to_string()
    }

    fn has(&self, class: &str) -> bool {
        self.bars.iter().any(|bar| bar.class == class)
    }

    fn sum(&self) -> Option<String> {
        self.table.sum.map(|sum| match sum.number() {
            Some(_) => format!("{} in all", figure(sum)),
            None => "Not counted".to_owned(),
        })
    }
}

fn figure(figure: Figure) -> String {
    match figure.number() {
        Some(number) if figure.is_exact() => text::number(number),
        Some(number) => format!("{}+", text::number(number)),
        None => "?".to_owned(),
    }
}

/// Returns round numbers from 0 to at least `most`.
fn axis(most: u64) -> Vec<u64> {
    let most = most.max(1);
    let mut steps = (0..=u64::MAX.ilog10())
        .flat_map(|power| [1, 2, 5].map(|digit| 10_u64.pow(power).saturating_mul(digit)));
    let step = steps.find(|step| most.div_ceil(*step) <= MAX_INTERVALS).unwrap_or(most);
    (0..=most.div_ceil(step)).map(|at| at.saturating_mul(step)).collect()
}

/// Returns the groups or variables of a query, each as `by` takes it and with its name.
fn captures(query: &Query) -> Vec<(String, String)> {
    let names = search::captures(query).into_iter().take(MAX_CAPTURES);
    let named = |by: String| {
        if by.starts_with('$') { (by.clone(), by) } else { (by.clone(), format!("Group {by}")) }
    };
    names.map(named).collect()
}

/// Returns the values of `by` that get a tab, each with its name. The first is the default.
fn ways_to_count(query: &Query) -> Vec<(String, String)> {
    let owned = |(by, name): (&str, &str)| (by.to_owned(), name.to_owned());
    if query.history_kind().is_some() && !query.searches_pull_requests() {
        let mut ways = Vec::from(OF_COMMITS.map(owned));
        if query.history_kind() == Some(HistoryKind::Diff) {
            ways.extend(OF_CHANGED_FILES.map(owned));
        }
        return ways;
    }
    let mut ways = captures(query);
    if query.searches_dependencies() {
        ways = OF_DEPENDENCIES.map(owned).into();
    }
    ways.extend(ATTRIBUTES.map(owned));
    if !query.searches_pull_requests() && query.submodules() != Some(true) {
        ways.push((TIME.to_owned(), "Over time".to_owned()));
    }
    ways
}

pub(crate) async fn page(
    visitor: Visitor,
    Parameters(mut given): Parameters<ChartParameters>,
) -> Result<Response, Problem> {
    let query = new_query(given.q.as_str());
    let mut ways = ways_to_count(&query);
    if Counted::for_query(&query) == Counted::Documents && finds_one_repository(&visitor) {
        ways.retain(|(by, _)| by != "repo");
    }
    if given.by.is_empty() {
        given.by.clone_from(&ways[0].0);
    }
    let export = given.link("/counts.csv", &given.by);
    let tab = |(by, name): (String, String)| {
        let link = format!("/counts?q={}&by={}", links::value(&given.q), links::value(&by));
        (link, name, by == given.by)
    };
    let frame =
        Frame { query: given.q.clone(), ..visitor.frame(&format!("Counts of {}", given.q)) };
    let tabs = ways.into_iter().map(tab).collect();
    let chart = ChartPage { given, tabs, export, ..ChartPage::default() };
    if chart.given.stopped {
        return frame.send(&chart);
    }
    let (sender, progress) = Progress::channel();
    let mut counting: PendingTable =
        Box::pin(chart.given.clone().count(visitor, SHOWN_VALUES, sender));
    match timeout(PROGRESS_INTERVAL, &mut counting).await {
        Ok(Ok(table)) => frame.send(&chart.filled(table)),
        Ok(Err(problem)) if problem.status() == StatusCode::BAD_REQUEST => {
            frame.with_status(problem.status()).send(&chart.failed(&problem))
        }
        Ok(Err(problem)) => Err(problem),
        Err(_) => with_progress(&frame, chart, counting, progress),
    }
}

type PendingTable = Pin<Box<dyn Future<Output = Result<Table, Problem>> + Send>>;

/// Sends lines of progress, and then the chart. The style sheet shows only the last of these. Leaving the page drops
/// the response, and with it the count.
fn with_progress(
    frame: &Frame,
    chart: ChartPage,
    counting: PendingTable,
    progress: watch::Receiver<Progress>,
) -> Result<Response, Problem> {
    let first =
        [render_late(&Counting { link: chart.own_link() }), render_late(&*progress.borrow())];
    let rest = stream::unfold(Some((chart, counting, progress)), |state| async move {
        let (chart, mut counting, progress) = state?;
        let chart = match timeout(PROGRESS_INTERVAL, &mut counting).await {
            Ok(Ok(table)) => chart.filled(table),
            Ok(Err(problem)) => chart.failed(&problem),
            Err(_) => {
                let line = render_late(&*progress.borrow());
                return Some((line, Some((chart, counting, progress))));
            }
        };
        Some((format!("</div>{}", render_late(&chart)), None))
    });
    streamed(frame, &Later, stream::iter(first).chain(rest))
}

pub(crate) async fn csv(
    visitor: Visitor,
    Parameters(given): Parameters<ChartParameters>,
) -> Result<Response, Problem> {
    let table = given.clone().count(visitor, EXPORTED_VALUES, Progress::channel().0).await?;
    if let Some(problem) = table.failure {
        return Err(problem);
    }
    let mut csv = if table.of_commits {
        Csv::new(&["author", "commits"])
    } else {
        Csv::new(&[if given.is_trend() { "date" } else { "value" }, "matches", "files"])
    };
    let cell = |figure: Figure| figure.number().map(|_| figure.to_string()).unwrap_or_default();
    for row in &table.rows {
        if table.of_commits {
            csv.row(&[&row.value, &cell(row.matches)]);
        } else {
            csv.row(&[&row.value, &cell(row.matches), &cell(row.files)]);
        }
    }
    let mut reasons = Vec::from_iter(table.skipped.iter().map(Skipped::sentence));
    if table.other_values > 0 {
        reasons.push(format!("{} less frequent values are left out", table.other_values));
    }
    Ok(download("counts", csv.finish(&reasons)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_axis_has_round_ticks() {
        assert_eq!(axis(0), [0, 1]);
        assert_eq!(axis(3), [0, 1, 2, 3]);
        assert_eq!(axis(7), [0, 2, 4, 6, 8]);
        assert_eq!(axis(1_234), [0, 500, 1_000, 1_500]);
        assert_eq!(axis(u64::MAX).last(), Some(&u64::MAX));
    }
}
