//! `aeterna definitions`, `references` and `implementations`.

use std::io::{self, Write};

use reqwest::Method;

use super::client::Client;
use super::navigation_args::PositionArgs;
use super::repos::print_json;
use super::search::skipped_line;
use super::terminal::printable;
use super::{CommandError, Exit};
use crate::api::navigation::{Lookup, Navigation, Place, PositionParameters};

pub async fn run(lookup: Lookup, args: &PositionArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    let position =
        PositionParameters { rev: args.rev.clone(), files: args.files, ..args.position.clone() };
    let request = client.request(Method::GET, &["api", "v1", lookup.as_str()]).query(&position);
    let answer: Navigation = client.json(request).await?;
    if args.json {
        print_json(&answer)?;
        return Ok(Exit::found(!answer.results.is_empty()));
    }
    let mut out = io::stdout().lock();
    for Place { repository, path, line, column, confidence, text, .. } in &answer.results {
        let (group, text) = (confidence.label(), text.trim());
        let row = format!("{repository}:{path}:{line}:{column}: {group}: {text}");
        writeln!(out, "{}", printable(row.as_bytes()))?;
    }
    if answer.name.is_none() {
        eprintln!("no name at this position");
    }
    for skipped in &answer.skipped {
        eprintln!("{}", skipped_line(skipped));
    }
    Ok(Exit::found(!answer.results.is_empty()))
}
