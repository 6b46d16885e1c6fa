//! Counts matches at the end of each week or month.
//!
//! One search covers many dates. It verifies each version of a file once, and lists the dates that have it.

use aeterna_index::search::GapReason;
use aeterna_node_api::counts::{CountedValue, TrendAnswer, TrendParameters, TrendStep};
use aeterna_node_request::problem::Problem;
use time::{Date, Duration, Month, OffsetDateTime};

use super::tally::{Tally, refused, selected_values};

/// Ten years of weeks.
const MAX_POINTS: usize = 530;
/// A search holds the lists of files of all its dates in memory.
const DATES_PER_SEARCH: usize = 32;

pub(super) fn count(
    mut tally: Tally<'_>,
    parameters: &TrendParameters,
) -> Result<TrendAnswer, Problem> {
    let parsed = tally.request.query();
    if parsed.history_kind().is_some() || parsed.about().branch().is_some() {
        return Err(refused("a trend counts matches in code; leave out `type:`"));
    }
    if parsed.tree().is_ok_and(|tree| tree.root.any_filter(&|filter| filter.revision().is_some())) {
        return Err(refused(
            "a trend chooses its own revisions; name a branch apart from the query",
        ));
    }
    let branch = parameters.branch.as_deref().filter(|name| !name.is_empty());
    if branch.is_some_and(|name| {
        name.contains(|c: char| c.is_whitespace() || "\"\\(),:*?[{".contains(c))
    }) {
        return Err(Problem::parameter("branch", "`branch` must be the name of one branch"));
    }
    let today = OffsetDateTime::now_utc().date();
    let since = match parameters.since.as_deref().filter(|text| !text.is_empty()) {
        Some(text) => first_day(text).filter(|day| *day <= today).ok_or_else(|| {
            let detail =
                format!("`since` must be a past year, month or day, such as 2025-01, not `{text}`");
            Problem::parameter("since", detail)
        })?,
        None => today - Duration::days(365),
    };
    let days = Vec::from_iter(
        ends(since, parameters.step.unwrap_or_default())
            .take_while(|day| *day < today)
            .take(MAX_POINTS),
    );
    if days.len() == MAX_POINTS {
        let detail =
            format!("a trend has at most {MAX_POINTS} points; start later, or count by month");
        return Err(Problem::parameter("since", detail));
    }
    let at = |day: Date| match branch {
        Some(branch) => (day, format!("at.time({day},{branch})")),
        None => (day, format!("at.time({day})")),
    };
    let now = (today, branch.unwrap_or("HEAD").to_owned());
    let points = Vec::from_iter(days.into_iter().map(at).chain([now]));
    // The newest first, so that the oldest are missing if the time runs out.
    for some in points.rchunks(DATES_PER_SEARCH) {
        let terms = Vec::from_iter(some.iter().map(|(_, revision)| format!("rev:{revision}")));
        tally.add(&format!("select:value.rev ({})", terms.join(" OR ")), selected_values)?;
    }
    // Before its first commit, a repository has no matches.
    tally.skipped.retain(|skipped| skipped.gap_reason() != Some(GapReason::NoCommitThatOld));
    let point = |(day, revision): (Date, String)| {
        let sum = tally.sums.get(&revision).copied().unwrap_or_default();
        let query = Some(tally.text_with(&format!("rev:{revision}")));
        CountedValue { value: day.to_string(), count: sum.matches, files: sum.files, query }
    };
    let points = points.into_iter().map(point).collect();
    let Tally { skipped, alerts, .. } = tally;
    Ok(TrendAnswer { points, complete: skipped.is_empty(), skipped, alerts })
}

/// Reads `2025`, `2025-01` or `2025-01-31`.
fn first_day(text: &str) -> Option<Date> {
    let mut parts = text.splitn(3, '-');
    let year = parts.next()?.parse().ok().filter(|year| *year >= 1970)?;
    let mut next = || parts.next().map_or(Some(1), |part| part.parse::<u8>().ok());
    Date::from_calendar_date(year, Month::try_from(next()?).ok()?, next()?).ok()
}

/// Lists the last day of each month, or each Sunday, from `since` on.
fn ends(since: Date, step: TrendStep) -> impl Iterator<Item = Date> {
    let end = move |day: Date| match step {
        TrendStep::Month => day.replace_day(day.month().length(day.year())).ok(),
        TrendStep::Week => {
            day.checked_add(Duration::days(6 - i64::from(day.weekday().number_days_from_monday())))
        }
    };
    std::iter::successors(end(since), move |day| end(day.next_day()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_end_with_their_last_day() {
        let days = |since: &str, step| {
            Vec::from_iter(ends(first_day(since).unwrap(), step).take(3).map(|day| day.to_string()))
        };
        assert_eq!(days("2024", TrendStep::Month), ["2024-01-31", "2024-02-29", "2024-03-31"]);
        assert_eq!(days("2024-12-29", TrendStep::Week), ["2024-12-29", "2025-01-05", "2025-01-12"]);
        for wrong in ["", "25", "2025-13", "2025-02-30", "2025-01-01-01", "last year"] {
            assert_eq!(first_day(wrong), None, "{wrong}");
        }
    }
}
