//! The commands, flags, values and variables that `--help` shows.

use super::Names;
use crate::harness::{aeterna, run};

/// Descriptions are indented further than this.
const MAX_FLAG_INDENT: usize = 6;

pub(super) fn names() -> Names {
    let mut names = Names::new();
    let mut commands = vec!["aeterna".to_owned()];
    while let Some(command) = commands.pop() {
        let words: Vec<&str> = command.split(' ').skip(1).collect();
        let help = run(aeterna(&words).arg("--help"));
        assert_eq!(help.code, 0, "{help:?}");
        commands.extend(subcommands(&help.stdout).iter().map(|name| format!("{command} {name}")));
        names.extend(options(&help.stdout).iter().map(|name| format!("{command} {name}")));
        names.insert(command);
    }
    names
}

fn subcommands(help: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for row in rows(help, "Commands:").chain(rows(help, "Main commands:")) {
        names.extend(row.split_whitespace().next());
    }
    for row in rows(help, "More commands") {
        let (_group, list) = row.trim().rsplit_once("  ").unwrap();
        names.extend(list.split(", "));
    }
    names.retain(|name| *name != "help");
    names
}

/// Returns the first line of each row in the section whose title begins with `title`.
fn rows<'a>(help: &'a str, title: &str) -> impl Iterator<Item = &'a str> {
    let section = help.lines().skip_while(move |line| !line.starts_with(title)).skip(1);
    section.take_while(|line| !line.is_empty()).filter(|line| indent(line) == 2)
}

/// Returns each flag, alone and with each of its values, variables and aliases.
fn options(help: &str) -> Names {
    let mut names = Names::new();
    for entry in entries(help) {
        let words = entry.split_whitespace().take_while(|word| word.starts_with('-'));
        let flags: Vec<&str> =
            words.filter_map(|word| word.split([',', '[', '=']).next()).collect();
        let first_word = entry.split_whitespace().next().unwrap();
        let subject = flags.last().copied().unwrap_or(first_word);
        names.extend(details(&entry).iter().map(|detail| format!("{subject} {detail}")));
        names.extend(flags.into_iter().map(str::to_owned));
    }
    names
}

/// Returns the text of each command, flag and argument.
fn entries(help: &str) -> Vec<String> {
    let mut entries: Vec<String> = Vec::new();
    for line in help.lines() {
        let is_outer = (1..=MAX_FLAG_INDENT).contains(&indent(line));
        if is_outer {
            entries.push(line.to_owned());
        } else if indent(line) > MAX_FLAG_INDENT
            && let Some(entry) = entries.last_mut()
        {
            entry.push('\n');
            entry.push_str(line.trim_start());
        }
    }
    entries
}

fn details(entry: &str) -> Vec<String> {
    let mut details = Vec::new();
    let flowing = entry.replace('\n', " ");
    for opening in ["[possible values: ", "[env: ", "[alias: ", "[aliases: ", "[off: "] {
        if let Some((_, rest)) = flowing.split_once(opening) {
            let list = rest.split([']', '=']).next().unwrap();
            details.extend(list.split(", ").map(str::to_owned));
        }
    }
    for row in entry.lines().skip_while(|line| *line != "Possible values:") {
        if let Some(value) = row.strip_prefix("- ") {
            details.push(value.split(':').next().unwrap().to_owned());
        }
    }
    details
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}
