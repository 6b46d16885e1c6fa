//! Describes the command for help, man pages and completion. Parsing does not use clap, whose rules for repeated and
//! contradicting flags differ from ripgrep's.

use clap::{Arg, ArgAction, Command, ValueHint};

use crate::flags::{Action, FLAGS, Flag};

const AFTER: &str = "The flags, the output and the exit status are those of ripgrep 15, without PCRE2. The first search in a folder
reads every file, and starts a server that indexes the folder in the background: see `aeterna docs local`.

Examples:
  aeterna grep -n 'fn parse' src
  aeterna grep -il -t rust todo
  aeterna grep --json -U 'struct \\w+ \\{\\n'";

pub fn command() -> Command {
    let flags = FLAGS.into_iter().flat_map(|(heading, flags)| {
        flags
            .iter()
            .filter(|flag| !flag.help.is_empty())
            .map(move |flag| argument(flag).help_heading(heading))
    });
    Command::new("grep")
        .about("Search the files in a folder as ripgrep does, from an index")
        .disable_help_flag(true)
        .disable_version_flag(true)
        .arg(Arg::new("pattern").value_name("PATTERN").help("A regular expression, unless -e or -f is given"))
        .arg(
            Arg::new("paths")
                .value_name("PATH")
                .num_args(0..)
                .value_hint(ValueHint::AnyPath)
                .help("Files and folders to search. Default: standard input if it is a pipe or a file, else this folder"),
        )
        .args(flags)
        .after_help(AFTER)
}

fn argument(flag: &Flag) -> Arg {
    let names = || flag.names.split(' ');
    let long = names().find_map(|name| name.strip_prefix("--")).unwrap_or(flag.names);
    let short = names().find_map(|name| name.strip_prefix('-')?.parse::<char>().ok());
    let help = match names().find_map(|name| name.strip_prefix('!')) {
        Some(negation) => format!("{} [off: {negation}]", flag.help),
        None => flag.help.to_owned(),
    };
    let argument = Arg::new(long).long(long).short(short).help(help);
    match flag.action {
        Action::Switch(_) => argument.action(ArgAction::SetTrue),
        Action::Value(name, _) => argument.value_name(name).action(ArgAction::Append),
    }
}
