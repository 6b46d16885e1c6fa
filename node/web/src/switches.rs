//! Links above the results that toggle common qualifiers in the query.

use aeterna_index::query::About;
use aeterna_index::search::{Intent, about, intent};
use aeterna_node_api::query::{Narrowed, without};

use super::changes::in_history;
use super::links;

pub struct Switch {
    pub name: &'static str,
    pub link: String,
    pub is_on: bool,
}

pub fn switches(query: &str) -> Vec<Switch> {
    if about(query) != About::Code || intent(query) == Intent::Question {
        return Vec::new();
    }
    let (narrowed, lower) = (Narrowed::new(query), query.to_ascii_lowercase());
    let all = [
        ("Match case", "case:yes", narrowed.with("case:yes")),
        // The text is not quoted, because quoted text would not be read as a regular expression.
        ("Regex", "patterntype:regexp", format!("{} patterntype:regexp", query.trim())),
        ("No tests", "-path:test", narrowed.with("-path:test")),
    ];
    let switch = |(name, setting, with): (&'static str, &str, String)| {
        let off = without(query, setting);
        let has_other_value = ["case:", "patterntype:"]
            .iter()
            .any(|qualifier| setting.starts_with(qualifier) && lower.contains(qualifier));
        let is_on = off.is_some();
        let link = links::search(&off.unwrap_or(with));
        (is_on || !has_other_value).then_some(Switch { name, link, is_on })
    };
    let history = match without(query, "type:diff") {
        Some(code) => Some((code, true)),
        None => in_history(query).map(|history| (history, false)),
    };
    let history = history.map(|(other, is_on)| Switch {
        name: "History",
        link: links::search(&other),
        is_on,
    });
    all.into_iter().filter_map(switch).chain(history).collect()
}
