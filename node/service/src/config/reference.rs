//! `aeterna config reference`: the page `docs/configuration.md`.

use std::fmt::Write;

use super::settings::{Config, KEYS, Key};

const INTRODUCTION: &str = "\
# Configuration

<!-- Written by `aeterna config reference`; do not edit. -->

A setting is taken from the first of these places that has it:

1. a flag: `--listen`, `--data`, `--log-format`, or `--set KEY=VALUE` for any setting
2. its environment variable
3. the configuration file: `--config FILE`, `AETERNA_CONFIG`, or `~/.config/aeterna/aeterna.toml`
4. its default

`aeterna config show` prints the effective value of every setting and where it comes from, as a valid configuration file.
An unknown key or an invalid value is an error; an unknown `AETERNA_…` variable is a warning.
Files that people write, such as this one, policies, lists and secrets, may be in UTF-8 or UTF-16, with any line end.

```toml
data = \"/var/lib/aeterna\"

[search]
page_size = 100
```
";

/// Each heading, with the TOML tables whose settings are listed below it.
const SECTIONS: &[(&str, &[&str])] = &[
    ("Node", &[""]),
    ("Search", &["search"]),
    ("Indexing", &["indexing", "history"]),
    ("Git", &["git"]),
    ("HTTP", &["http", "operations"]),
    ("Access", &["access", "openid"]),
    ("Forges", &["forges"]),
    ("Alerts", &["alerts", "smtp"]),
    ("Git credentials", &["credentials", "vault"]),
    ("Logs and traces", &["log", "traces"]),
    ("Cluster", &["cluster", "rebalance"]),
    ("Cold storage", &["cold_storage", "archive"]),
    ("Local server", &["local"]),
];

/// Settings whose default depends on the user or on other settings. Their descriptions state the default.
const DERIVED: &[&str] =
    &["data", "base_path", "database_url", "cold_storage.path", "archive.idle_days"];

pub fn reference() -> String {
    let defaults = Config::default();
    let mut page = INTRODUCTION.to_owned();
    for (heading, tables) in SECTIONS {
        page.push_str("\n## ");
        page.push_str(heading);
        page.push_str("\n\n| key | environment variable | default | range | description |\n|---|---|---|---|---|\n");
        for key in KEYS.iter().filter(|key| tables.contains(&table(key))) {
            let description = key.doc.split_whitespace().collect::<Vec<_>>().join(" ");
            let default = (key.show)(&defaults);
            let default = match default.is_empty() || DERIVED.contains(&key.name) {
                true => String::new(),
                false => format!("`{default}`"),
            };
            let range = key.bounds.map(|(low, high)| format!("{low}–{high}")).unwrap_or_default();
            let (name, variable) = (key.name, key.env);
            // Writing to a String cannot fail.
            let _ =
                writeln!(page, "| `{name}` | `{variable}` | {default} | {range} | {description} |");
        }
    }
    page
}

/// Returns the TOML table of a setting; empty for a top-level one.
fn table(key: &Key) -> &'static str {
    match key.name {
        "connections" => "forges",
        name => name.split_once('.').map_or("", |(table, _)| table),
    }
}
