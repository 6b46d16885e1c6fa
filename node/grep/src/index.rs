//! Asks the local server which files may match, so that the walk can skip the others.

use std::collections::HashMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use aeterna_node_control::{ControlError, Directory, Home, Lookup, Places, Reply, Request};
use ignore::gitignore::gitconfig_excludes_path;

use crate::messages::Messages;
use crate::options::{Case, Decoding, Options, Output};
use crate::walk::{STANDARD_INPUT, Walk};

/// Time after which the files are searched without the server's answer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// With more directories in the arguments than this, the server is not asked.
const MAX_DIRECTORIES: usize = 64;

/// The entries that the walk visits, by their paths as it forms them. The value says whether everything below an entry
/// is visited too.
pub struct Visits(HashMap<PathBuf, bool>);

impl Visits {
    pub fn includes(&self, path: &Path) -> bool {
        self.0.contains_key(path)
            || path.ancestors().skip(1).any(|above| self.0.get(above) == Some(&true))
    }

    fn add(&mut self, directory: &Path, entry: PathBuf) {
        for above in entry.ancestors().take_while(|above| *above != directory).skip(1) {
            if self.0.contains_key(above) {
                break;
            }
            self.0.insert(above.to_owned(), false);
        }
        self.0.insert(entry, true);
    }
}

/// The outcome of asking the server.
#[derive(Default)]
pub struct Answer {
    /// `None` if all files must be searched.
    pub visits: Option<Visits>,
    /// The directories to index if no server runs.
    unindexed: Vec<PathBuf>,
}

impl Answer {
    /// Starts a server if none was running. Call this after the search, which indexing would slow down.
    pub fn start_server(&self, messages: &Messages) {
        if !self.unindexed.is_empty()
            && let Err(error) = Home::of_user().start_server(&self.unindexed)
        {
            messages.debug(error);
        }
    }
}

pub fn ask(
    (options, messages): (&Options, &Messages),
    walk: &Walk<'_>,
    patterns: &[String],
) -> Answer {
    if let Some(flag) = needs_all_files(options) {
        messages.debug(format_args!("index not used: {flag} needs all files"));
        return Answer::default();
    }
    let (typed, directories): (Vec<&PathBuf>, Vec<Directory>) =
        walk.paths.iter().filter_map(|path| Some((path, directory(path)?))).unzip();
    // The walk must not skip a directory for one argument that it has to enter for another.
    let is_nested =
        |inner: &PathBuf| walk.paths.iter().filter(|outer| inner.starts_with(outer)).count() > 1;
    if !(1..=MAX_DIRECTORIES).contains(&directories.len())
        || typed.iter().any(|path| is_nested(path))
    {
        messages
            .debug("index not used: the arguments name no folder, too many, or one inside another");
        return Answer::default();
    }
    let paths = directories.iter().map(|directory| directory.path.clone()).collect();
    let lookup = Lookup {
        directories,
        alternatives: alternatives(options, patterns),
        start: walk.start.clone(),
        global_rules: gitconfig_excludes_path(),
        wants_excluded: walk.widens() || walk.has_selection(),
    };
    match Home::of_user().ask(&Request::Lookup(lookup), TIMEOUT, |_| {}) {
        Ok(Reply::Places(places)) if places.len() == typed.len() => Answer {
            visits: visits(messages, walk, typed.into_iter().zip(places)),
            unindexed: Vec::new(),
        },
        Ok(_) => Answer::default(),
        Err(error) => {
            messages.debug(format_args!("index not used: {error}"));
            let is_absent = matches!(error, ControlError::NotRunning);
            Answer { visits: None, unindexed: if is_absent { paths } else { Vec::new() } }
        }
    }
}

/// Returns a flag with which files without a match in their bytes matter.
fn needs_all_files(options: &Options) -> Option<&'static str> {
    let flags = [
        (options.no_index, "--no-index"),
        (options.invert, "--invert-match"),
        (options.output == Output::FilesWithoutMatch, "--files-without-match"),
        (options.include_zero, "--include-zero"),
        (options.context.is_whole_file, "--passthru"),
        (options.stats, "--stats"),
        (options.preprocessor.is_some(), "--pre"),
        (options.search_zip, "--search-zip"),
        (matches!(options.decoding, Decoding::As(_)), "--encoding"),
    ];
    flags.into_iter().find_map(|(is_set, flag)| is_set.then_some(flag))
}

fn directory(typed: &Path) -> Option<Directory> {
    let file = typed.metadata().ok().filter(|file| file.is_dir() && typed != STANDARD_INPUT)?;
    let path = typed.canonicalize().ok().filter(|path| path.to_str().is_some())?;
    Some(Directory { path, identity: (file.dev(), file.ino()) })
}

/// Returns regular expressions that together cover every match of the patterns.
fn alternatives(options: &Options, patterns: &[String]) -> Vec<String> {
    let group = |pattern: &String| match options.fixed_strings {
        true => format!("(?:{})", regex_syntax::escape(pattern)),
        false => format!("(?:{pattern})"),
    };
    let any = patterns.iter().map(group).collect::<Vec<_>>().join("|");
    let cases: &[&str] = match options.case {
        Case::Sensitive => &[""],
        Case::Insensitive => &["i"],
        Case::Smart => &["", "i"],
    };
    // With `s`, a dot matches any character, which covers all other flags.
    let unicode = if options.no_unicode { "-u" } else { "" };
    cases.iter().map(|case| format!("(?s{case}{unicode}){any}")).collect()
}

fn visits<'a>(
    messages: &Messages,
    walk: &Walk<'_>,
    answers: impl Iterator<Item = (&'a PathBuf, Option<Places>)>,
) -> Option<Visits> {
    let mut visits = Visits(walk.paths.iter().map(|path| (path.clone(), true)).collect());
    let mut is_useful = false;
    for (directory, places) in answers {
        let Some(Places { candidates, excluded }) = places else {
            messages.debug(format_args!("index not used for {}", directory.display()));
            continue;
        };
        messages.debug(format_args!(
            "index used for {}: {} candidates",
            directory.display(),
            candidates.len()
        ));
        is_useful = true;
        visits.0.insert(directory.clone(), false);
        let excluded = excluded.iter().map(|path| directory.join(path));
        let selected = excluded.filter(|path| walk.widens() || walk.selects(path));
        for entry in candidates.iter().map(|path| directory.join(path)).chain(selected) {
            visits.add(directory, entry);
        }
    }
    is_useful.then_some(visits)
}
