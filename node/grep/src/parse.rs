//! Reads the options from the arguments and from ripgrep's configuration file.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use lexopt::Arg;

use crate::flags::{Action, FLAGS, Flag, UNSUPPORTED};
use crate::options::{Options, Output};

const CONFIG_VARIABLE: &str = "RIPGREP_CONFIG_PATH";
/// Minimum similarity, from 0 to 1, of a suggested flag.
const MIN_SIMILARITY: f64 = 0.85;

pub fn options(arguments: Vec<OsString>) -> Result<Options, String> {
    let mut options = parse(arguments.iter().cloned())?;
    let reads_config = !(options.no_config || options.help || options.version);
    if let Some(file) =
        std::env::var_os(CONFIG_VARIABLE).filter(|file| reads_config && !file.is_empty())
    {
        match std::fs::read(&file) {
            Ok(text) => options = parse(configured(&text).chain(arguments))?,
            Err(_) if options.no_messages => {}
            Err(error) => {
                eprintln!(
                    "aeterna: cannot read {}, which {CONFIG_VARIABLE} names: {error}",
                    Path::new(&file).display()
                );
            }
        }
    }
    if options.unrestricted > 3 {
        return Err("-u can be given at most three times".to_owned());
    }
    options.output = match options.output {
        Output::CountMatches if options.invert => Output::Count,
        Output::Count if options.only_matching => Output::CountMatches,
        other => other,
    };
    Ok(options)
}

/// Each line is an argument, unless it is empty or a comment.
fn configured(text: &[u8]) -> impl Iterator<Item = OsString> {
    let lines = text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    lines
        .filter(|line| !matches!(line, [] | [b'#', ..]))
        .map(|line| OsStr::from_bytes(line).to_owned())
}

fn parse(arguments: impl Iterator<Item = OsString>) -> Result<Options, String> {
    let (mut options, mut parser) = (Options::default(), lexopt::Parser::from_args(arguments));
    while let Some(argument) = parser.next().map_err(|error| error.to_string())? {
        let name = match argument {
            Arg::Short(letter) => format!("-{letter}"),
            Arg::Long(name) => format!("--{name}"),
            Arg::Value(value) => {
                options.positional.push(value);
                continue;
            }
        };
        let (flag, _, is_on) =
            names().find(|(_, known, _)| *known == name).ok_or_else(|| refusal(&name))?;
        match flag.action {
            Action::Switch(set) => set(&mut options, is_on),
            Action::Value(_, set) => {
                let value = parser.value().map_err(|_| format!("{name} needs a value"))?;
                let shown = value.to_string_lossy().into_owned();
                set(&mut options, value)
                    .map_err(|reason| format!("bad value {shown:?} for {name}: {reason}"))?;
            }
        }
    }
    Ok(options)
}

/// Returns each name with its flag, and whether it turns the flag on.
fn names() -> impl Iterator<Item = (&'static Flag, &'static str, bool)> {
    let flags = FLAGS.into_iter().flat_map(|(_, flags)| flags);
    flags.flat_map(|flag| {
        flag.names
            .split(' ')
            .map(move |name| (flag, name.trim_start_matches('!'), !name.starts_with('!')))
    })
}

fn refusal(name: &str) -> String {
    if let Some((_, reason)) =
        UNSUPPORTED.iter().find(|(names, _)| names.split(' ').any(|one| one == name))
    {
        return format!("{name} is not supported: {reason}");
    }
    let similar = names().map(|(_, known, _)| (strsim::jaro(known, name), known));
    match similar.max_by(|a, b| a.0.total_cmp(&b.0)) {
        Some((similarity, known)) if similarity >= MIN_SIMILARITY => {
            format!("unknown flag {name}; did you mean {known}?")
        }
        _ => format!(
            "unknown flag {name}; to search for text that starts with a dash, put -e before it"
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn each_name_belongs_to_one_flag() {
        let mut seen = HashSet::new();
        names().for_each(|(_, name, _)| assert!(seen.insert(name), "{name}"));
        crate::command().debug_assert();
    }
}
