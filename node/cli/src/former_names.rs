//! `aeterna policy former-names` and `aeterna policy release`.

use aeterna_node_api::former_names::{FormerNameList, FormerNames, ReleaseRequest};
use reqwest::Method;

use super::client::Client;
use super::output::{print_answer, print_line};
use super::terminal::print_table;
use super::{CommandError, Exit};

pub(crate) async fn list(client: &Client, json: bool) -> Result<Exit, CommandError> {
    let no_filter: [(&str, &str); 0] = [];
    let list = client
        .get_all(&["policies", "former-names"], &no_filter, |list: &mut FormerNameList| {
            (&mut list.repositories, &mut list.next_cursor)
        })
        .await?;
    print_answer(json, list, |list| {
        let rows =
            list.repositories.into_iter().map(|one| [one.repository, one.former_names.join(", ")]);
        print_table(["REPOSITORY", "FORMER NAMES"], rows.collect())
    })
}

pub(crate) async fn release(
    client: &Client,
    request: &ReleaseRequest,
    json: bool,
) -> Result<Exit, CommandError> {
    let path = ["policies", "former-names", "release"];
    let released: FormerNames = client.submit(Method::POST, &path, request).await?;
    let FormerNames { repository, former_names } = &released;
    let line = if former_names.is_empty() {
        format!("{repository} has no former names")
    } else {
        format!("released the former names of {repository}: {}", former_names.join(", "))
    };
    print_answer(json, &released, |_| print_line(&line))
}
