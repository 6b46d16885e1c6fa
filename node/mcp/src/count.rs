//! The tool `count`.

use aeterna_node_api::counts::{CountAnswer, TrendAnswer};

use super::answer::{Answer, Group, Row};
use super::api::{Api, Call, Failure, ask};
use super::gaps::describe;
use super::tools::Arguments;

pub async fn count(
    api: &impl Api,
    arguments: &Arguments,
    mut answer: Answer,
) -> Result<String, Failure> {
    let text = |name| arguments.text(name).unwrap_or_default().to_owned();
    let (query, by, since) = (text("query"), text("by"), text("since"));
    let (title, values, others, skipped) = if matches!(&*by, "week" | "month") {
        let call = Call::Counts("trend", query, vec![("step", by), ("since", since)]);
        let TrendAnswer { mut points, skipped, .. } = ask(api, call).await?;
        points.reverse();
        ("matches on each date".to_owned(), points, 0, skipped)
    } else if since.is_empty() {
        let CountAnswer { values, other_values, total, skipped, .. } =
            ask(api, Call::Counts("counts", query, vec![("by", by)])).await?;
        (format!("{total} matches"), values, other_values, skipped)
    } else {
        return Err(Failure("`since` needs `by` week or month".to_owned()));
    };
    skipped.iter().for_each(|one| answer.gap(describe(one)));
    let rows = values.iter().map(|one| Row::plain(format!("{} {}", one.count, one.label())));
    let shown = answer.add(Group { title, rows }, 0).unwrap_or(values.len());
    let more = others + (values.len() - shown) as u64;
    if more > 0 {
        answer.note(format!("{more} more rows are not shown"));
    }
    Ok(answer.whole())
}
