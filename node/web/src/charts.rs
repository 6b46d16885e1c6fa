//! The pages that chart the matches of a query by value and over time, and their CSV files.

use aeterna_index::search::{self, new_query};
use aeterna_node_api::counts::{CountAnswer, CountedValue, TrendAnswer};
use aeterna_node_api::search::{SearchNotice, Skipped};
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::Problem;
use askama::Template;
use axum::http::{StatusCode, Uri};
use axum::response::Response;
use serde::Deserialize;

use super::frame::{Frame, page_with_status};
use super::visitor::Visitor;
use super::{export, filters, links, text};

const SHOWN_VALUES: usize = 100;
const EXPORTED_VALUES: usize = 100_000;
/// The value of `by` for the trend.
const TIME: &str = "time";
const ATTRIBUTES: [(&str, &str); 4] =
    [("repo", "Repository"), ("folder", "Folder"), ("lang", "Language"), ("owner", "Owner")];
/// Number of groups or variables that get a tab.
const MAX_CAPTURES: usize = 6;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ChartParameters {
    q: String,
    by: String,
    since: String,
    step: String,
    branch: String,
}

#[derive(Default)]
struct Counts {
    values: Vec<CountedValue>,
    other_values: u64,
    total: u64,
    skipped: Vec<Skipped>,
    alerts: Vec<SearchNotice>,
}

impl ChartParameters {
    fn is_trend(&self) -> bool {
        self.by == TIME
    }

    async fn counts(&self, visitor: &Visitor, limit: usize) -> Result<Counts, Problem> {
        let Self { q, by, since, step, branch } = self;
        if !self.is_trend() {
            let (q, by) = (links::value(q), links::value(by));
            let target = format!("/api/v1/search/counts?q={q}&by={by}&limit={limit}");
            let CountAnswer { values, other_values, total, skipped, alerts, .. } =
                visitor.get(&target).await?;
            return Ok(Counts { values, other_values, total, skipped, alerts });
        }
        let mut target = format!("/api/v1/search/trend?q={}", links::value(q));
        for (name, value) in [("since", since), ("step", step), ("branch", branch)] {
            if !value.trim().is_empty() {
                target += &format!("&{name}={}", links::value(value.trim()));
            }
        }
        let TrendAnswer { points, skipped, alerts, .. } = visitor.get(&target).await?;
        Ok(Counts { values: points, skipped, alerts, ..Counts::default() })
    }
}

struct Bar {
    value: CountedValue,
    label: String,
    link: Option<String>,
    /// Length in percent of the longest bar.
    percent: f64,
}

#[derive(Template)]
#[template(path = "charts.html")]
struct ChartPage {
    given: ChartParameters,
    /// The link and the name of each way to count, and whether it is the current one.
    tabs: Vec<(String, String, bool)>,
    counts: Counts,
    bars: Vec<Bar>,
    most: u64,
    error: Option<String>,
    export: String,
}

/// Returns the groups or variables of a query, each as `by` takes it and with its name.
fn captures(query: &str) -> Vec<(String, String)> {
    let names = search::captures(&new_query(query)).into_iter().take(MAX_CAPTURES);
    let named = |by: String| match by.starts_with('$') {
        true => (by.clone(), by),
        false => (by.clone(), format!("Group {by}")),
    };
    names.map(named).collect()
}

pub async fn page(
    visitor: Visitor,
    uri: Uri,
    Parameters(mut given): Parameters<ChartParameters>,
) -> Result<Response, Problem> {
    let attributes = ATTRIBUTES.map(|(by, name)| (by.to_owned(), name.to_owned()));
    let mut ways = captures(&given.q);
    ways.extend(attributes.into_iter().chain([(TIME.to_owned(), "Over time".to_owned())]));
    let mut export = format!("/counts.csv?{}", uri.query().unwrap_or_default());
    if given.by.is_empty() {
        given.by.clone_from(&ways[0].0);
        export = format!("/counts.csv?q={}&by={}", links::value(&given.q), links::value(&given.by));
    }
    let tab = |(by, name): (String, String)| {
        let link = format!("/counts?q={}&by={}", links::value(&given.q), links::value(&by));
        (link, name, by == given.by)
    };
    let tabs = ways.into_iter().map(tab).collect();
    let (mut counts, error) = match given.counts(&visitor, SHOWN_VALUES).await {
        Ok(counts) => (counts, None),
        Err(problem) if problem.status() == StatusCode::BAD_REQUEST => {
            (Counts::default(), Some(problem.detail().to_owned()))
        }
        Err(problem) => return Err(problem),
    };
    let most = counts.values.iter().map(|one| one.count).max().unwrap_or(0);
    let bar = |value: CountedValue| Bar {
        label: value.label().to_owned(),
        link: value.query.as_deref().map(links::search),
        percent: (1000.0 * value.count as f64 / most.max(1) as f64).ceil() / 10.0,
        value,
    };
    let bars = std::mem::take(&mut counts.values).into_iter().map(bar).collect();
    let frame =
        Frame { query: given.q.clone(), ..visitor.frame(&format!("Counts of {}", given.q)) };
    let status = if error.is_some() { StatusCode::BAD_REQUEST } else { StatusCode::OK };
    page_with_status(status, &frame, &ChartPage { given, tabs, counts, bars, most, error, export })
}

pub async fn csv(
    visitor: Visitor,
    Parameters(given): Parameters<ChartParameters>,
) -> Result<Response, Problem> {
    let Counts { values, skipped, .. } = given.counts(&visitor, EXPORTED_VALUES).await?;
    let mut table = String::from(export::BYTE_ORDER_MARK);
    export::write_row(
        &[if given.is_trend() { "date" } else { "value" }, "matches", "files"],
        &mut table,
    );
    for CountedValue { value, count, files, .. } in values {
        export::write_row(&[&value, &count.to_string(), &files.to_string()], &mut table);
    }
    if !skipped.is_empty() {
        let reasons = Vec::from_iter(skipped.iter().map(Skipped::sentence)).join(". ");
        export::write_row(&[&format!("Not complete: {reasons}"), "", ""], &mut table);
    }
    Ok(export::download("counts", table, skipped.is_empty()))
}
