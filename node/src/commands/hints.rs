//! Improves the parser's errors for the commands and flags that people expect from other tools.

use std::ffi::OsString;

use aeterna_query::Qualifier;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, Error};

use super::args::{Cli, PREFIX};

/// Maximum number of commands that are suggested for one word.
const MAX_COMMANDS: usize = 3;

pub(super) fn improved(mut error: Error, arguments: &[OsString]) -> Error {
    if error.get(ContextKind::Usage).is_none() {
        return error;
    }
    let mut program = Cli::command();
    program.build();
    let words = arguments.iter().skip(1);
    let command =
        words.fold(&program, |command, word| command.find_subcommand(word).unwrap_or(command));
    // The parser's own usage shows a flag as required if a variable such as `AETERNA_SERVER` has set it.
    error.insert(ContextKind::Usage, ContextValue::StyledStr(command.clone().render_usage()));
    let tip = match (
        error.kind(),
        error.get(ContextKind::InvalidSubcommand),
        error.get(ContextKind::InvalidArg),
    ) {
        (ErrorKind::InvalidSubcommand, Some(ContextValue::String(word)), _) => {
            commands_named(command, word)
        }
        (ErrorKind::UnknownArgument, _, Some(ContextValue::String(word))) => {
            instead_of(command, word)
        }
        _ => None,
    };
    if let Some(tip) = tip {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

/// Names the groups that have a subcommand with this name, `repo` first.
fn commands_named(parent: &Command, word: &str) -> Option<String> {
    if word == "index" && parent.find_subcommand("repo").is_some() {
        return Some("did you mean `aeterna repo add`?".to_owned());
    }
    let groups = parent.get_subcommands().filter(|group| group.find_subcommand(word).is_some());
    let mut names = Vec::from_iter(
        groups.map(Command::get_name).filter(|name| ![PREFIX, "help"].contains(name)),
    );
    names.sort_by_key(|name| *name != "repo");
    let commands = names.iter().take(MAX_COMMANDS).map(|name| format!("`aeterna {name} {word}`"));
    (!names.is_empty()).then(|| format!("did you mean {}?", Vec::from_iter(commands).join(" or ")))
}

fn instead_of(command: &Command, word: &str) -> Option<String> {
    match (command.get_name(), word.strip_prefix("--")) {
        ("serve", _) if !word.starts_with('-') => {
            Some("to index a folder or a URL at the start, put `--index` before it".to_owned())
        }
        ("search" | "trend", Some(flag)) => {
            let qualifier = Qualifier::named(if flag == "repository" { "repo" } else { flag })?;
            Some(format!("filters are a part of the query: write `{}`", qualifier.with("VALUE")))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn errors_name_the_intended_command() {
        for (line, expected) in [
            ("add .", "did you mean `aeterna repo add`"),
            ("index .", "did you mean `aeterna repo add`"),
            ("status", "`aeterna repo status` or `aeterna cluster status`"),
            ("serach x", "'search'"),
            ("serve .", "put `--index` before it"),
            ("search --repo a x", "write `repo:VALUE`"),
            ("code-search search --lang=go x", "write `lang:VALUE`"),
            ("search --limt 3 x", "'--limit'"),
            ("repo add --server http://h", "Usage: aeterna repo add [OPTIONS] <URL>\n"),
        ] {
            let words =
                Vec::from_iter(["aeterna"].into_iter().chain(line.split(' ')).map(OsString::from));
            let error = improved(Cli::try_parse_from(&words).unwrap_err(), &words).to_string();
            assert!(error.contains(expected) && !error.contains("'node'"), "{line}: {error}");
        }
    }
}
