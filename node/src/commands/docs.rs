//! `aeterna docs`: prints the documentation that is compiled into the program.

use std::ffi::OsStr;
use std::io::{self, Write};

use aeterna_node_cli::terminal::print_table;
use aeterna_node_cli::{CommandError, Exit};
use aeterna_node_web::manual::{find, offers};
use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use clap::{Arg, Command};

use crate::manual::PAGES;

/// Accepts any name, and gives the names of the pages to a shell's completion.
#[derive(Clone)]
pub(super) struct PageName;

impl TypedValueParser for PageName {
    type Value = String;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        value: &OsStr,
    ) -> Result<String, clap::Error> {
        StringValueParser::new().parse_ref(command, argument, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(PAGES.iter().map(|page| PossibleValue::new(page.name))))
    }
}

pub(super) fn run(page: Option<&str>) -> Result<Exit, CommandError> {
    let Some(name) = page else {
        let listed = PAGES.iter().filter(|page| page.section.is_some());
        let rows = listed.map(|page| [page.name, page.title()].map(str::to_owned));
        print_table(["PAGE", "TITLE"], rows.collect())?;
        return Ok(Exit::Success);
    };
    let page = find(PAGES, name).ok_or_else(|| {
        let advice = match offers(PAGES, name).as_slice() {
            [] => String::new(),
            offers => format!("try `{}`; ", offers.join("`, `")),
        };
        CommandError::Other(format!("no page `{name}`; {advice}`aeterna docs` lists all pages"))
    })?;
    io::stdout().write_all(page.text.as_bytes())?;
    Ok(Exit::Success)
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::commands::args::Cli;

    fn check(command: &mut Command) {
        let help = command.render_long_help().to_string();
        assert!(!help.contains("docs/"), "an installed program has no docs/: {help}");
        for rest in help.split("`aeterna docs ").skip(1) {
            let name = rest.split('`').next().unwrap_or_default();
            assert!(find(PAGES, name).is_some(), "no page {name}: {help}");
        }
        command.get_subcommands_mut().for_each(check);
    }

    #[test]
    fn help_names_only_existing_pages() {
        check(&mut Cli::command());
    }
}
