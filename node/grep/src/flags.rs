//! The flags, defined once for parsing, help and completion.

use std::ffi::OsString;
use std::fmt::Display;
use std::str::FromStr;

use bstr::ByteVec;
use clap_complete::Shell;
use grep_searcher::Encoding;
use termcolor::ColorChoice;

use crate::options::{
    About, Binary, Boundary, Case, Context, Decoding, Engine, Generated, Options, Output,
    PatternSource, SortKey, TypeChange,
};

type Parsed<T = ()> = Result<T, String>;

pub(crate) enum Action {
    /// The argument is `false` for the flag's negation.
    Switch(fn(&mut Options, bool)),
    /// The name of the value in the help, and its parser.
    Value(&'static str, fn(&mut Options, OsString) -> Parsed),
}

pub(crate) struct Flag {
    /// The names as they are typed, separated by spaces. Negations start with `!`.
    pub names: &'static str,
    /// Empty for a flag that the help leaves out.
    pub help: &'static str,
    pub action: Action,
}

const fn switch(names: &'static str, help: &'static str, set: fn(&mut Options, bool)) -> Flag {
    Flag { names, help, action: Action::Switch(set) }
}

const fn value(
    names: &'static str,
    value: &'static str,
    help: &'static str,
    set: fn(&mut Options, OsString) -> Parsed,
) -> Flag {
    Flag { names, help, action: Action::Value(value, set) }
}

/// The flags that ripgrep does not have.
pub(crate) const OWN_FLAGS: [&str; 4] =
    ["--no-index", "--index", "--trust-watcher", "--no-trust-watcher"];

/// The flags by heading.
pub(crate) const FLAGS: [(&str, &[Flag]); 5] = [
    ("Matching", MATCHING),
    ("Reading", READING),
    ("Choosing files", FILES),
    ("Output", OUTPUT),
    ("Other", OTHER),
];

#[rustfmt::skip]
const MATCHING: &[Flag] = &[
    value("-e --regexp", "PATTERN", "Search for this pattern; repeatable",
        |o, v| text(v).map(|v| o.patterns.push(PatternSource::Text(v)))),
    value("-f --file", "FILE", "Search for the patterns in this file, one a line; - is standard input",
        |o, v| { o.patterns.push(PatternSource::File(v.into())); Ok(()) }),
    switch("-F --fixed-strings !--no-fixed-strings", "Take patterns as plain text", |o, on| o.fixed_strings = on),
    switch("-i --ignore-case", "Ignore case", |o, _| o.case = Case::Insensitive),
    switch("-S --smart-case", "Ignore case unless a pattern has an upper-case letter", |o, _| o.case = Case::Smart),
    switch("-s --case-sensitive", "Match case, which is the default", |o, _| o.case = Case::Sensitive),
    switch("-w --word-regexp", "Match only whole words", |o, _| o.boundary = Boundary::Word),
    switch("-x --line-regexp", "Match only whole lines", |o, _| o.boundary = Boundary::Line),
    switch("-v --invert-match !--no-invert-match", "Select the lines that do not match", |o, on| o.invert = on),
    switch("-U --multiline !--no-multiline", "Let matches span lines",
        |o, on| { o.multiline = on; o.stop_on_nonmatch &= !on }),
    switch("--multiline-dotall !--no-multiline-dotall", "With -U, let . match a line feed", |o, on| o.dotall = on),
    switch("--crlf !--no-crlf", "Take CR LF as a line ending", |o, on| { o.crlf = on; o.null_data &= !on }),
    switch("--null-data", "Take NUL as the line ending", |o, _| (o.null_data, o.crlf) = (true, false)),
    switch("--no-unicode --no-pcre2-unicode !--unicode !--pcre2-unicode", "Match bytes instead of characters",
        |o, on| o.no_unicode = on),
    value("-m --max-count", "LINES", "Stop a file after this many matching lines",
        |o, v| parsed(v).map(|v| o.max_count = Some(v))),
    switch("--stop-on-nonmatch", "Stop a file at the first line without a match after one with a match",
        |o, _| (o.stop_on_nonmatch, o.multiline) = (true, false)),
    value("--regex-size-limit", "SIZE", "Limit on the compiled pattern, such as 200M",
        |o, v| size(v).map(|v| o.regex_size_limit = Some(v))),
    value("--dfa-size-limit", "SIZE", "Limit on the pattern's cache", |o, v| size(v).map(|v| o.dfa_size_limit = Some(v))),
    switch("-P --pcre2 !--no-pcre2", "Use PCRE2, which has look-around and backreferences",
        |o, on| o.engine = if on { Engine::Pcre2 } else { Engine::Default }),
    value("--engine", "ENGINE", "default, pcre2, or auto for PCRE2 only where a pattern needs it", |o, v| {
        choice(v, &[("default", Engine::Default), ("pcre2", Engine::Pcre2), ("auto", Engine::Auto)]).map(|v| o.engine = v)
    }),
    switch("--auto-hybrid-regex !--no-auto-hybrid-regex", "",
        |o, on| o.engine = if on { Engine::Auto } else { Engine::Default }),
];

#[rustfmt::skip]
const READING: &[Flag] = &[
    switch("-a --text !--no-text", "Search binary files as text",
        |o, on| o.binary = if on { Binary::Text } else { Binary::Skip }),
    switch("--binary !--no-binary", "Report binary files that match",
        |o, on| o.binary = if on { Binary::Report } else { Binary::Skip }),
    value("-E --encoding", "LABEL", "Decode files from this encoding; auto goes by byte order marks, none by nothing",
        |o, v| decoding(v).map(|v| o.decoding = v)),
    switch("--no-encoding", "", |o, _| o.decoding = Decoding::ByMark),
    switch("-z --search-zip !--no-search-zip", "Search compressed files, with the system's programs",
        |o, on| { o.search_zip = on; o.preprocessor.take_if(|_| on); }),
    value("--pre", "PROGRAM", "Search what this program prints for each file", |o, v| {
        o.preprocessor = (!v.is_empty()).then(|| v.into());
        o.search_zip &= o.preprocessor.is_none();
        Ok(())
    }),
    switch("--no-pre", "", |o, _| o.preprocessor = None),
    value("--pre-glob", "GLOB", "Use --pre only for these files", |o, v| text(v).map(|v| o.preprocessor_globs.push(v))),
    switch("--mmap !--no-mmap", "Map files into memory", |o, on| o.mmap = Some(on)),
    value("-j --threads", "THREADS", "Number of threads; 0 chooses it", |o, v| parsed(v).map(|v| o.threads = v)),
];

#[rustfmt::skip]
const FILES: &[Flag] = &[
    value("-g --glob", "GLOB", "Search only these files, or with ! all others; repeatable",
        |o, v| text(v).map(|v| o.globs.push(v))),
    value("--iglob", "GLOB", "Like --glob, ignoring case", |o, v| text(v).map(|v| o.caseless_globs.push(v))),
    switch("--glob-case-insensitive !--no-glob-case-insensitive", "Ignore case in all globs",
        |o, on| o.globs_ignore_case = on),
    value("-t --type", "TYPE", "Search only files of this type",
        |o, v| change_types(o, v, |types, name| { types.select(name); Ok(()) })),
    value("-T --type-not", "TYPE", "Skip files of this type",
        |o, v| change_types(o, v, |types, name| { types.negate(name); Ok(()) })),
    value("--type-add", "TYPE:GLOB", "Add a glob to a type", |o, v| change_types(o, v, |types, new| types.add_def(new))),
    value("--type-clear", "TYPE", "Remove the globs of a type",
        |o, v| change_types(o, v, |types, name| { types.clear(name); Ok(()) })),
    switch("-. --hidden !--no-hidden", "Search hidden files and folders", |o, on| o.hidden = on),
    switch("-L --follow !--no-follow", "Follow symbolic links", |o, on| o.follow = on),
    switch("-u --unrestricted", "Once: --no-ignore; twice: also --hidden; three times: also --binary", |o, _| o.unrestrict()),
    switch("--no-ignore !--ignore", "Read no ignore files but those of --ignore-file", |o, on| o.set_no_ignore(on)),
    switch("--no-ignore-dot !--ignore-dot", "Do not read .ignore and .rgignore", |o, on| o.without_rules.dot = on),
    switch("--no-ignore-vcs !--ignore-vcs", "Do not read git's ignore files", |o, on| o.without_rules.vcs = on),
    switch("--no-ignore-exclude !--ignore-exclude", "Do not read .git/info/exclude", |o, on| o.without_rules.exclude = on),
    switch("--no-ignore-global !--ignore-global", "Do not read git's core.excludesFile", |o, on| o.without_rules.global = on),
    switch("--no-ignore-parent !--ignore-parent", "Do not read ignore files above the searched folders",
        |o, on| o.without_rules.parent = on),
    switch("--no-require-git !--require-git", "Read git's ignore files outside of repositories too",
        |o, on| o.no_require_git = on),
    value("--ignore-file", "FILE", "Read this ignore file too", |o, v| { o.rule_files.push(v.into()); Ok(()) }),
    switch("--no-ignore-files !--ignore-files", "Do not read the files of --ignore-file", |o, on| o.no_rule_files = on),
    switch("--ignore-file-case-insensitive !--no-ignore-file-case-insensitive", "Ignore case in ignore files",
        |o, on| o.rules_ignore_case = on),
    value("-d --max-depth --maxdepth", "LEVELS", "Descend at most this many levels",
        |o, v| parsed(v).map(|v| o.max_depth = Some(v))),
    value("--max-filesize", "SIZE", "Skip larger files", |o, v| size(v).map(|v| o.max_filesize = Some(v as u64))),
    switch("--one-file-system !--no-one-file-system", "Do not enter other file systems", |o, on| o.one_file_system = on),
];

#[rustfmt::skip]
const OUTPUT: &[Flag] = &[
    switch("-l --files-with-matches", "Print the paths of matching files", |o, _| o.output = Output::FilesWithMatches),
    switch("--files-without-match", "Print the paths of the other files", |o, _| o.output = Output::FilesWithoutMatch),
    switch("-c --count", "Print the number of matching lines in each file", |o, _| o.output = Output::Count),
    switch("--count-matches", "Print the number of matches in each file", |o, _| o.output = Output::CountMatches),
    switch("--include-zero !--no-include-zero", "Print counts of 0 too", |o, on| o.include_zero = on),
    switch("--json !--no-json", "Print ripgrep's JSON lines", |o, on| o.set_json(on)),
    switch("--vimgrep", "Print FILE:LINE:COLUMN:TEXT for each match", |o, _| o.vimgrep = true),
    switch("--files", "Print the files that would be searched", |o, _| o.output = Output::Files),
    switch("--type-list", "Print the types and their globs", |o, _| o.output = Output::Types),
    switch("-q --quiet", "Print nothing, and stop at the first match", |o, _| o.quiet = true),
    switch("-o --only-matching", "Print only the matched text", |o, _| o.only_matching = true),
    value("-r --replace", "TEXT", "Print this in place of each match; $1 is the first group",
        |o, v| text(v).map(|v| o.replacement = Some(v))),
    value("-C --context", "LINES", "Lines around each match", |o, v| parsed(v).map(|v| o.limited_context().around = v)),
    value("-B --before-context", "LINES", "Lines before each match",
        |o, v| parsed(v).map(|v| o.limited_context().before = Some(v))),
    value("-A --after-context", "LINES", "Lines after each match",
        |o, v| parsed(v).map(|v| o.limited_context().after = Some(v))),
    switch("--passthru --passthrough", "Print all lines",
        |o, _| o.context = Context { is_whole_file: true, ..Context::default() }),
    switch("-n --line-number", "Print line numbers, as on a terminal", |o, _| o.line_number = Some(true)),
    switch("-N --no-line-number", "Print no line numbers", |o, _| o.line_number = Some(false)),
    switch("--column !--no-column", "Print the column of the first match", |o, on| o.column = Some(on)),
    switch("-b --byte-offset !--no-byte-offset", "Print the offset of each line", |o, on| o.byte_offset = on),
    switch("-H --with-filename", "Print paths, also for one file", |o, _| o.with_filename = Some(true)),
    switch("-I --no-filename", "Print no paths", |o, _| o.with_filename = Some(false)),
    switch("--heading !--no-heading", "Print each path once, as on a terminal", |o, on| o.heading = Some(on)),
    switch("-p --pretty", "Print as on a terminal",
        |o, _| (o.color, o.heading, o.line_number) = (Some(ColorChoice::Always), Some(true), Some(true))),
    switch("-0 --null", "End each path with NUL", |o, _| o.null = true),
    value("--sort", "KEY", "Sort files by path, modified, accessed or created; or none", |o, v| sort(o, v, false)),
    value("--sortr", "KEY", "Like --sort, descending", |o, v| sort(o, v, true)),
    switch("--sort-files !--no-sort-files", "", |o, on| o.sort = on.then_some((SortKey::Path, false))),
    value("-M --max-columns", "BYTES", "Leave out longer lines", |o, v| parsed(v).map(|v| o.max_columns = v)),
    switch("--max-columns-preview !--no-max-columns-preview", "Print the start of such lines",
        |o, on| o.max_columns_preview = on),
    switch("--trim !--no-trim", "Remove white space at the start of lines", |o, on| o.trim = on),
    value("--color", "WHEN", "Use colours: auto, always, ansi or never", |o, v| {
        use ColorChoice::{Always, AlwaysAnsi, Never};
        let choices = [("auto", None), ("always", Some(Always)), ("ansi", Some(AlwaysAnsi)), ("never", Some(Never))];
        choice(v, &choices).map(|v| o.color = v)
    }),
    value("--colors", "SPEC", "Change a colour, as in match:fg:blue", |o, v| parsed(v).map(|v| o.colors.push(v))),
    value("--hyperlink-format", "FORMAT", "Make paths links, as in vscode or file://{path}",
        |o, v| parsed(v).map(|v| o.hyperlinks = v)),
    value("--hostname-bin", "PROGRAM", "Take the host name for links from this program",
        |o, v| { o.hostname_program = (!v.is_empty()).then(|| v.into()); Ok(()) }),
    value("--context-separator", "TEXT", "Line between groups of lines",
        |o, v| unescaped(v).map(|v| o.context_separator = Some(Some(v)))),
    switch("--no-context-separator", "Print no such line", |o, _| o.context_separator = Some(None)),
    value("--field-match-separator", "TEXT", "Text between the fields of a matching line",
        |o, v| unescaped(v).map(|v| o.match_field_separator = Some(v))),
    value("--field-context-separator", "TEXT", "Text between the fields of other lines",
        |o, v| unescaped(v).map(|v| o.context_field_separator = Some(v))),
    value("--path-separator", "BYTE", "Byte between the names in a path", |o, v| match unescaped(v)?[..] {
        [_, _, ..] => Err("expected one byte".to_owned()),
        ref byte => { o.path_separator = byte.first().copied(); Ok(()) }
    }),
    switch("--line-buffered !--no-line-buffered", "Write each line at once", |o, on| o.line_buffered = on.then_some(true)),
    switch("--block-buffered !--no-block-buffered", "Write in blocks", |o, on| o.line_buffered = on.then_some(false)),
    switch("--stats !--no-stats", "Print statistics; reads every file", |o, on| o.stats = on),
];

#[rustfmt::skip]
const OTHER: &[Flag] = &[
    switch("--no-index !--index", "Read every file, and start no server", |o, on| o.no_index = on),
    switch("--trust-watcher !--no-trust-watcher", "End sooner, but miss writes through a memory map or a new hard link",
        |o, on| o.trusts_watcher = on),
    switch("--debug", "Say why files are skipped, and how the index was used", |o, _| o.log_level = Some(log::Level::Debug)),
    switch("--trace", "Like --debug, with details of each search", |o, _| o.log_level = Some(log::Level::Trace)),
    switch("--no-config", "Do not read flags from the file in RIPGREP_CONFIG_PATH", |o, _| o.no_config = true),
    switch("--no-messages !--messages", "Do not report files that cannot be read", |o, on| o.no_messages = on),
    switch("--no-ignore-messages !--ignore-messages", "Do not report invalid ignore files", |o, on| o.no_ignore_messages = on),
    value("--generate", "KIND", "Print a file for the name rg: man, or complete-bash, -zsh, -fish or -powershell",
        |o, v| generated(v).map(|v| o.output = Output::Generated(v))),
    switch("-h --help", "Print help", |o, _| o.about = Some(About::Help)),
    switch("-V", "", |o, _| o.about = Some(About::ShortVersion)),
    switch("--version", "Print version; -V prints only its first line", |o, _| o.about = Some(About::Version)),
    switch("--pcre2-version", "Print the version of PCRE2", |o, _| o.about = Some(About::Pcre2Version)),
];

pub(crate) fn text(value: OsString) -> Parsed<String> {
    value
        .into_string()
        .map_err(|_| r"it is not UTF-8; in a pattern, write other bytes as (?-u:\xFF)".to_owned())
}

fn parsed<T: FromStr<Err: Display>>(value: OsString) -> Parsed<T> {
    text(value)?.parse().map_err(|error: T::Err| error.to_string())
}

fn size(value: OsString) -> Parsed<usize> {
    let bytes =
        grep_cli::parse_human_readable_size(&text(value)?).map_err(|error| error.to_string())?;
    usize::try_from(bytes).map_err(|error| error.to_string())
}

fn unescaped(value: OsString) -> Parsed<Vec<u8>> {
    text(value).map(Vec::unescape_bytes)
}

fn choice<T: Copy>(value: OsString, choices: &[(&str, T)]) -> Parsed<T> {
    let names = || Vec::from_iter(choices.iter().map(|(name, _)| *name)).join(", ");
    let chosen = choices.iter().find(|(name, _)| value == *name);
    chosen.map(|(_, chosen)| *chosen).ok_or_else(|| format!("expected one of {}", names()))
}

fn sort(options: &mut Options, value: OsString, is_descending: bool) -> Parsed {
    let keys = [
        ("none", None),
        ("path", Some(SortKey::Path)),
        ("modified", Some(SortKey::Modified)),
        ("accessed", Some(SortKey::Accessed)),
        ("created", Some(SortKey::Created)),
    ];
    choice(value, &keys).map(|key| options.sort = key.map(|key| (key, is_descending)))
}

fn generated(value: OsString) -> Parsed<Generated> {
    let kinds = [
        ("man", Generated::ManPage),
        ("complete-bash", Generated::Completion(Shell::Bash)),
        ("complete-zsh", Generated::Completion(Shell::Zsh)),
        ("complete-fish", Generated::Completion(Shell::Fish)),
        ("complete-powershell", Generated::Completion(Shell::PowerShell)),
    ];
    choice(value, &kinds)
}

fn decoding(value: OsString) -> Parsed<Decoding> {
    match text(value)?.as_str() {
        "auto" => Ok(Decoding::ByMark),
        "none" => Ok(Decoding::Never),
        label => Encoding::new(label).map(Decoding::As).map_err(|error| error.to_string()),
    }
}

fn change_types(options: &mut Options, value: OsString, change: TypeChange) -> Parsed {
    text(value).map(|value| options.types.push((change, value)))
}
