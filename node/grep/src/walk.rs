//! Chooses the files to search.

use std::cmp::Reverse;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use ignore::overrides::{Override, OverrideBuilder};
use ignore::types::{Types, TypesBuilder};
use ignore::{DirEntry, Match, WalkBuilder};

use crate::messages::Messages;
use crate::options::{Options, Output, SortKey, WithoutRules};

pub(crate) const STANDARD_INPUT: &str = "-";
/// Maximum number of threads by default. More make the walk slower.
const MAX_THREADS: usize = 12;

pub(crate) struct Walk<'a> {
    pub options: &'a Options,
    pub messages: &'a Messages,
    pub paths: Vec<PathBuf>,
    /// Whether no path was given.
    pub is_implicit: bool,
    pub start: PathBuf,
    globs: Override,
    pub types: Types,
}

/// A file to search.
pub(crate) struct Target {
    path: PathBuf,
    /// Whether the `./` that the walk has added is left out.
    is_bare: bool,
    /// Whether the file was named in the arguments.
    pub is_named: bool,
    pub is_standard_input: bool,
}

impl Target {
    pub(crate) fn path(&self) -> &Path {
        if self.is_bare { without_dot(&self.path) } else { &self.path }
    }
}

impl<'a> Walk<'a> {
    /// `has_input` says whether standard input is searched if there are no paths.
    pub(crate) fn new(
        options: &'a Options,
        messages: &'a Messages,
        mut paths: Vec<PathBuf>,
        has_input: bool,
    ) -> Result<Self, String> {
        let is_implicit = paths.is_empty();
        if is_implicit {
            paths.push(if has_input { STANDARD_INPUT } else { "./" }.into());
        }
        let start = std::env::current_dir().or_else(|error| {
            let former = std::env::var_os("PWD").filter(|former| !former.is_empty());
            former
                .map(PathBuf::from)
                .ok_or_else(|| format!("cannot find the working directory: {error}"))
        })?;
        let globs = [(&options.globs, options.globs_ignore_case), (&options.caseless_globs, true)];
        let globs = glob_set(&start, &globs).map_err(|error| error.to_string())?;
        let types = types(options).map_err(|error| error.to_string())?;
        Ok(Self { options, messages, paths, is_implicit, start, globs, types })
    }

    pub(crate) fn is_one_file(&self) -> bool {
        matches!(&self.paths[..], [only] if only == STANDARD_INPUT || !only.is_dir())
    }

    pub(crate) fn has_only_directories(&self) -> bool {
        self.paths.iter().all(|path| path != STANDARD_INPUT && path.is_dir())
    }

    pub(crate) fn threads(&self) -> usize {
        match self.options.threads {
            _ if self.options.sort.is_some() || self.is_one_file() => 1,
            0 => std::thread::available_parallelism().map_or(1, usize::from).min(MAX_THREADS),
            threads => threads,
        }
    }

    /// Returns whether the flags may select any entry that is skipped by default.
    pub(crate) fn widens(&self) -> bool {
        let options = self.options;
        options.hidden
            || options.follow
            || options.without_rules != WithoutRules::default()
            || !options.rule_files.is_empty()
            || options.rules_ignore_case
            || options.no_require_git
    }

    /// Returns whether globs or types may select some hidden or ignored entries.
    pub(crate) fn has_selection(&self) -> bool {
        self.globs.num_whitelists() > 0 || !self.options.types.is_empty()
    }

    /// Returns whether a glob or a type selects an entry, whichever kind it has.
    pub(crate) fn selects(&self, path: &Path) -> bool {
        [false, true].into_iter().any(|is_dir| self.globs.matched(path, is_dir).is_whitelist())
            || self.types.matched(path, false).is_whitelist()
    }

    /// Returns whether only globs and types can exclude a file that is selected by default, and the order of the files
    /// does not depend on that in their directories.
    pub(crate) fn keeps_default_files(&self) -> bool {
        let options = self.options;
        let off = self.options.without_rules;
        // A rule may also select a file that is hidden, or that another rule ignores.
        let keeps_rules = off == WithoutRules::default() && !options.no_require_git;
        let has_no_rules = off.dot && off.vcs && options.hidden;
        let has_any_order = match options.sort {
            None => options.threads != 1,
            Some((key, _)) => key == SortKey::Path,
        };
        (keeps_rules && !options.rules_ignore_case || has_no_rules)
            && options.rule_files.is_empty()
            && options.max_depth.is_none()
            && options.max_filesize.is_none()
            && !options.one_file_system
            && has_any_order
    }

    pub(crate) fn has_filters(&self) -> bool {
        !self.globs.is_empty() || !self.options.types.is_empty()
    }

    /// Returns whether the globs let the walk enter a directory that it enters by default.
    pub(crate) fn enters(&self, directory: &Path) -> bool {
        !self.globs.matched(without_dot(directory), true).is_ignore()
    }

    /// Returns whether the globs and types keep a file that is selected by default.
    pub(crate) fn keeps(&self, file: &Path) -> bool {
        let file = without_dot(file);
        match self.globs.matched(file, false) {
            Match::None => {
                self.options.types.is_empty() || !self.types.matched(file, false).is_ignore()
            }
            glob => glob.is_whitelist(),
        }
    }

    /// Returns the walk, and an error for each invalid file of `--ignore-file`.
    pub(crate) fn builder(&self) -> (WalkBuilder, Vec<ignore::Error>) {
        self.builder_for(&self.paths)
    }

    /// Like [`Self::builder`], for some of the arguments.
    pub(crate) fn builder_for(&self, paths: &[PathBuf]) -> (WalkBuilder, Vec<ignore::Error>) {
        let options = self.options;
        let off = self.options.without_rules;
        let mut builder = WalkBuilder::from_iter(paths);
        builder
            .current_dir(&self.start)
            .threads(self.threads())
            .skip_stdout(options.searches())
            .overrides(self.globs.clone())
            .types(self.types.clone())
            .hidden(!options.hidden)
            .follow_links(options.follow)
            .max_depth(options.max_depth)
            .max_filesize(options.max_filesize)
            .same_file_system(options.one_file_system)
            .parents(!off.parent)
            .ignore(!off.dot)
            .git_ignore(!off.vcs)
            .git_global(!off.vcs && !off.global)
            .git_exclude(!off.vcs && !off.exclude)
            .require_git(!options.no_require_git)
            .ignore_case_insensitive(options.rules_ignore_case);
        if !off.dot {
            builder.add_custom_ignore_filename(".rgignore");
        }
        if options.sort == Some((SortKey::Path, false)) {
            builder.sort_by_file_name(Ord::cmp);
        }
        if options.no_rule_files {
            return (builder, Vec::new());
        }
        let errors =
            options.rule_files.iter().filter_map(|file| builder.add_ignore(file)).collect();
        (builder, errors)
    }

    /// Reports the errors of an entry, and returns it if it is to be searched.
    pub(crate) fn target(&self, entry: Result<DirEntry, ignore::Error>) -> Option<Target> {
        let entry = entry.map_err(|error| self.messages.error(error)).ok()?;
        entry.error().into_iter().for_each(|error| self.messages.invalid_rules(error));
        if !is_searched(&entry) {
            if let Some(kind) = entry.file_type().filter(|kind| !kind.is_dir() && entry.depth() > 0)
            {
                let what =
                    if kind.is_symlink() { "a link, which -L follows" } else { "no regular file" };
                self.messages
                    .debug(format_args!("ignoring {}: it is {what}", entry.path().display()));
            }
            return None;
        }
        let is_named = entry.depth() == 0;
        let is_standard_input = entry.is_stdin();
        Some(Target { is_named, is_standard_input, ..self.listed_target(entry.into_path()) })
    }

    /// Returns the target for a file below a directory of the arguments.
    pub(crate) fn listed_target(&self, path: PathBuf) -> Target {
        Target { path, is_bare: self.is_implicit, is_named: false, is_standard_input: false }
    }

    /// Returns the files of a walk on this thread, in the order of `--sort`.
    pub(crate) fn in_order(&self, builder: &WalkBuilder) -> Box<dyn Iterator<Item = Target> + '_> {
        let targets = builder.build().filter_map(|entry| self.target(entry));
        let (key, is_descending) = match self.options.sort {
            None | Some((SortKey::Path, false)) => return Box::new(targets),
            Some(order) => order,
        };
        let time = |target: &Target| {
            let file = target.path().metadata().ok()?;
            match key {
                SortKey::Modified => file.modified().ok(),
                SortKey::Accessed => file.accessed().ok(),
                SortKey::Created => file.created().ok(),
                SortKey::Path => None,
            }
        };
        // A file without a time counts as the newest.
        let age = |target: &Target| time(target).ok_or(());
        let mut all: Vec<Target> = targets.collect();
        match (key, is_descending) {
            (SortKey::Path, _) => all.sort_by(|a, b| b.path().cmp(a.path())),
            (_, false) => all.sort_by_cached_key(age),
            (_, true) => all.sort_by_cached_key(|target| Reverse(age(target))),
        }
        Box::new(all.into_iter())
    }
}

pub(crate) fn without_dot(path: &Path) -> &Path {
    let rest = path.as_os_str().as_bytes().strip_prefix(b"./");
    rest.map_or(path, |rest| Path::new(OsStr::from_bytes(rest)))
}

/// Of the entries that the walk finds, only regular files are searched. A named one may be a pipe or a device too.
pub(crate) fn is_searched(entry: &DirEntry) -> bool {
    entry.is_stdin()
        || entry.file_type().is_some_and(|kind| kind.is_file())
        || entry.depth() == 0 && !entry.path().is_dir()
}

/// Combines lists of globs, each with whether it ignores case.
pub(crate) fn glob_set(
    start: &Path,
    lists: &[(&Vec<String>, bool)],
) -> Result<Override, ignore::Error> {
    let mut builder = OverrideBuilder::new(start);
    for (globs, ignores_case) in lists {
        builder.case_insensitive(*ignores_case)?;
        globs.iter().try_for_each(|glob| builder.add(glob).map(drop))?;
    }
    builder.build()
}

fn types(options: &Options) -> Result<Types, ignore::Error> {
    let mut builder = TypesBuilder::new();
    if !options.types.is_empty() || options.output == Output::Types {
        builder.add_defaults();
    }
    options.types.iter().try_for_each(|(change, value)| change(&mut builder, value))?;
    builder.build()
}
