//! `aeterna docs`: prints the documentation that is compiled into the program.

use std::io::{self, Write};

use aeterna_node_cli::terminal::print_table;
use aeterna_node_cli::{CommandError, Exit};
use aeterna_node_web::manual::{find, former_names};
use clap::builder::{PossibleValue, PossibleValuesParser};

use crate::manual::PAGES;

/// Accepts the name of each page. Former names work too, but are not offered.
pub(super) fn page_names() -> PossibleValuesParser {
    let current = PAGES.iter().map(|page| PossibleValue::new(page.name));
    let former = former_names().map(|name| PossibleValue::new(name).hide(true));
    PossibleValuesParser::new(current.chain(former))
}

pub fn run(page: Option<&str>) -> Result<Exit, CommandError> {
    let Some(name) = page else {
        let listed = PAGES.iter().filter(|page| page.section.is_some());
        let rows = listed.map(|page| [page.name, page.title()].map(str::to_owned));
        print_table(["PAGE", "TITLE"], rows.collect())?;
        return Ok(Exit::Success);
    };
    let page = find(PAGES, name).ok_or_else(|| {
        CommandError::Other(format!("no page `{name}`; `aeterna docs` lists all pages"))
    })?;
    io::stdout().write_all(page.text.as_bytes())?;
    Ok(Exit::Success)
}

#[cfg(test)]
mod tests {
    use clap::{Command, CommandFactory};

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
