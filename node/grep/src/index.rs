//! Asks the local server which files may match or exist, so that the walk can skip the others.
//!
//! Every printed line is read from disk. Any doubt about the index or the watcher, such as a mount point of the caller or
//! the server, means that more files are read. Git's index never stands in for a file's content. Names of files come from
//! the server only for a watched folder with the caller's rules and mounts.

use std::fs::File;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aeterna_node_control::{
    ControlError, Directory, Home, Listed, MAX_REQUEST_BYTES, Select, Selected,
};
use ignore::gitignore::gitconfig_excludes_path;

use crate::comparison::Comparison;
use crate::options::{Decoding, Options, Output};
use crate::visits::Visits;
use crate::walk::{STANDARD_INPUT, Walk};

/// With more directories in the arguments than this, the server is not asked.
const MAX_DIRECTORIES: usize = 64;
/// The endings of the files that `--search-zip` passes to a program. The index knows nothing of that program's output.
const COMPRESSED: [&str; 12] =
    [".Z", ".br", ".bz2", ".gz", ".lz4", ".lzma", ".tbz2", ".tgz", ".txz", ".xz", ".zst", ".zstd"];

/// The outcome of asking the server.
#[derive(Default)]
pub(crate) struct Answer {
    /// `None` if the walk must visit all files.
    pub visits: Option<Arc<Visits>>,
    /// Files that the walk does not visit, but which are to be searched or printed.
    pub listed: Vec<Listed>,
    /// These directories were walked without an index, so a slow search may have them indexed afterwards. The paths
    /// are absolute, without symbolic links.
    pub unindexed: Vec<PathBuf>,
    pub has_server: bool,
    /// Present if the visits may lack files whose change the watcher has missed.
    pub comparison: Option<Comparison>,
}

impl Walk<'_> {
    /// Asks for the files that may match one of the alternatives. If that may be any file, the server's list of files
    /// still saves the walk.
    pub(crate) fn ask_for_matches(&self, alternatives: Option<Vec<String>>) -> Answer {
        if let Some(flag) = needs_all_files(self.options) {
            return self.unused(&format!("{flag} needs all files"));
        }
        // The walk skips the file that receives the output, but the list has it.
        let can_list = || self.threads() > 1 && !is_output_a_file() && self.can_list();
        let Some(alternatives) = alternatives else {
            let unused = self.unused("the PCRE2 pattern has no text that each match needs");
            return if can_list() { self.list("list of files") } else { unused };
        };
        let (typed, mut select) = match self.request() {
            Ok(request) => request,
            Err(reason) => return self.unused(reason),
        };
        select.alternatives = alternatives;
        if self.options.search_zip {
            select.suffixes = COMPRESSED.map(str::to_owned).into();
        }
        let answer = self.ask(&typed, select, "index");
        if answer.has_server && answer.visits.is_none() && can_list() {
            // The server still learns of a folder whose files it lists, but whose index it lacks.
            Answer { unindexed: answer.unindexed, ..self.list("list of files") }
        } else {
            answer
        }
    }

    /// Asks for the files that `--files` prints.
    pub(crate) fn ask_for_names(&self) -> Answer {
        if self.options.no_index {
            self.unused("--no-index turns it off")
        } else if self.can_list() {
            self.list("index")
        } else {
            self.unused("these flags or paths need a walk of all folders")
        }
    }

    /// Returns whether the walk would find all listed files but those that globs and types exclude, in any order.
    fn can_list(&self) -> bool {
        // Ignore files can match differently below a path with `..` or a link.
        let is_direct =
            |path: &Path| path.canonicalize().is_ok_and(|real| real == self.start.join(path));
        self.keeps_default_files()
            && !self.options.quiet
            && matches!(&self.paths[..], [only] if is_direct(only))
    }

    fn list(&self, source: &str) -> Answer {
        match self.request() {
            Ok((typed, mut select)) => {
                select.lists_files = true;
                self.ask(&typed, select, source)
            }
            Err(reason) => self.unused(reason),
        }
    }

    /// Returns the directories of the arguments as they were typed, and a request for them.
    fn request(&self) -> Result<(Vec<&PathBuf>, Select), &'static str> {
        let (typed, directories): (Vec<&PathBuf>, Vec<Directory>) =
            self.paths.iter().filter_map(|path| Some((path, directory(path)?))).unzip();
        // The walk must not skip a directory for one argument that it has to enter for another.
        let is_nested = |inner: &PathBuf| {
            self.paths.iter().filter(|outer| inner.starts_with(outer)).count() > 1
        };
        if !(1..=MAX_DIRECTORIES).contains(&directories.len())
            || typed.iter().any(|path| is_nested(path))
        {
            return Err("the arguments name no folder, too many, or one inside another");
        }
        let mounts = std::fs::read("/proc/self/mountinfo").ok();
        if mounts.as_ref().is_some_and(|table| table.len() as u64 > MAX_REQUEST_BYTES / 2) {
            return Err("there are too many mounts to compare them with the server's");
        }
        let select = Select {
            directories,
            start: self.start.clone(),
            global_rules: gitconfig_excludes_path(),
            wants_excluded: self.widens() || self.has_selection(),
            mounts: mounts.map(|table| String::from_utf8_lossy(&table).into_owned()),
            trusts_watcher: true,
            ..Select::default()
        };
        Ok((typed, select))
    }

    /// `source` names the server's knowledge in the messages of `--debug`.
    fn ask(&self, typed: &[&PathBuf], select: Select, source: &str) -> Answer {
        let paths = select.directories.iter().map(|directory| directory.path.clone());
        let Selected { places, listed, is_watched } = match Home::of_user().select(&select) {
            Ok(selected) if selected.places.len() == typed.len() => selected,
            Ok(_) => return self.unused("the server has answered for other folders"),
            Err(error) => {
                let unindexed = match error {
                    ControlError::NotRunning => paths.collect(),
                    _ => Vec::new(),
                };
                return Answer { unindexed, ..self.unused(&error.to_string()) };
            }
        };
        let mut visits = Visits::everything(self);
        let mut unindexed = Vec::new();
        for ((directory, path), places) in typed.iter().zip(paths).zip(places) {
            let shown = directory.display();
            let Some(places) = places else {
                self.messages.debug(format_args!("{source} not used for {shown}"));
                unindexed.push(path);
                continue;
            };
            let what = if select.lists_files { "entries to walk" } else { "candidates" };
            let count = places.candidates.len();
            self.messages.debug(format_args!("{source} used for {shown}: {count} {what}"));
            visits.narrow(self, directory, &places);
        }
        let visits = (unindexed.len() < typed.len()).then(|| Arc::new(visits));
        let mut comparison = None;
        if is_watched && !self.options.trusts_watcher {
            let directories = typed.iter().copied().cloned().collect();
            comparison = Some(Comparison::start(directories, select));
        }
        Answer { visits, listed, unindexed, has_server: true, comparison }
    }

    fn unused(&self, reason: &str) -> Answer {
        self.messages.debug(format_args!("index not used: {reason}"));
        Answer::default()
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
        (matches!(options.decoding, Decoding::As(_)), "--encoding"),
    ];
    flags.into_iter().find_map(|(is_set, flag)| is_set.then_some(flag))
}

fn directory(typed: &Path) -> Option<Directory> {
    let file = typed.metadata().ok().filter(|file| file.is_dir() && typed != STANDARD_INPUT)?;
    let path = typed.canonicalize().ok().filter(|path| path.to_str().is_some())?;
    Some(Directory { path, identity: (file.dev(), file.ino()) })
}

fn is_output_a_file() -> bool {
    let output = std::io::stdout().as_fd().try_clone_to_owned().map(File::from);
    output.and_then(|output| output.metadata()).map_or(true, |output| output.is_file())
}
