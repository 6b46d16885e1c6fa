//! `aeterna usage`: prints how often repositories were searched and read.

use aeterna_node_api::usage::{DayUsage, RepositoryUsage, Usage};
use reqwest::Method;

use super::client::Client;
use super::output::print_answer;
use super::terminal::print_table;
use super::usage_args::{UsageArgs, UsageBy};
use super::{CommandError, Exit};

pub(crate) async fn run(args: &UsageArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    let query = (("days", args.days), ("repository", &args.repository));
    let usage: Usage = client.json(client.api(Method::GET, &["usage"]).query(&query)).await?;
    let usual = if args.repository.is_some() { UsageBy::Day } else { UsageBy::Repository };
    print_answer(args.json, usage, |usage| match args.by.unwrap_or(usual) {
        UsageBy::Repository => {
            let row = |RepositoryUsage { id, name, searches, reads, last_used }| {
                let name = name.unwrap_or_else(|| format!("{id} (removed)"));
                [name, searches.to_string(), reads.to_string(), last_used]
            };
            let rows = usage.repositories.into_iter().map(row).collect();
            print_table(["REPOSITORY", "SEARCHES", "READS", "LAST USED"], rows)
        }
        UsageBy::Day => {
            let row =
                |DayUsage { day, searches, reads }| [day, searches.to_string(), reads.to_string()];
            print_table(["DAY", "SEARCHES", "READS"], usage.days.into_iter().map(row).collect())
        }
    })
}
