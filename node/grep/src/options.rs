//! The values of the flags. Where flags contradict each other, the last one wins.

use std::ffi::OsString;
use std::path::PathBuf;

use clap_complete::Shell;
use grep_printer::{HyperlinkFormat, UserColorSpec};
use grep_searcher::Encoding;
use ignore::types::TypesBuilder;
use termcolor::ColorChoice;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Output {
    #[default]
    Lines,
    Json,
    Count,
    CountMatches,
    FilesWithMatches,
    FilesWithoutMatch,
    /// The files that would be searched.
    Files,
    Types,
    Generated(Generated),
}

/// A file that describes the command `rg`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Generated {
    ManPage,
    Completion(Shell),
}

/// Information that is printed in place of any other output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum About {
    Help,
    ShortVersion,
    Version,
    Pcre2Version,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Engine {
    #[default]
    Default,
    Pcre2,
    /// PCRE2 gets the patterns that the default engine refuses.
    Auto,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Case {
    #[default]
    Sensitive,
    Insensitive,
    Smart,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Boundary {
    #[default]
    None,
    Word,
    Line,
}

/// The treatment of a NUL byte in a file that was found by the walk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Binary {
    #[default]
    Skip,
    /// Report that the file matches, without its lines.
    Report,
    Text,
}

#[derive(Clone, Debug, Default)]
pub(crate) enum Decoding {
    #[default]
    ByMark,
    Never,
    As(Encoding),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SortKey {
    Path,
    Modified,
    Accessed,
    Created,
}

#[derive(Clone, Debug)]
pub(crate) enum PatternSource {
    Text(String),
    File(PathBuf),
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Context {
    pub before: Option<usize>,
    pub after: Option<usize>,
    /// The default of both.
    pub around: usize,
    pub is_whole_file: bool,
}

impl Context {
    pub(crate) fn lines(self) -> (usize, usize) {
        (self.before.unwrap_or(self.around), self.after.unwrap_or(self.around))
    }
}

/// The sources of rules that are turned off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct WithoutRules {
    pub dot: bool,
    pub exclude: bool,
    pub global: bool,
    pub parent: bool,
    pub vcs: bool,
}

pub(crate) type TypeChange = fn(&mut TypesBuilder, &str) -> Result<(), ignore::Error>;

#[derive(Debug, Default)]
pub(crate) struct Options {
    pub positional: Vec<OsString>,
    pub patterns: Vec<PatternSource>,
    pub output: Output,
    pub about: Option<About>,
    /// The most detailed messages to print.
    pub log_level: Option<log::Level>,
    pub no_config: bool,
    pub no_index: bool,
    pub trusts_watcher: bool,
    pub no_messages: bool,
    pub no_ignore_messages: bool,

    pub engine: Engine,
    pub case: Case,
    pub boundary: Boundary,
    pub fixed_strings: bool,
    pub invert: bool,
    pub multiline: bool,
    pub dotall: bool,
    pub crlf: bool,
    pub null_data: bool,
    pub no_unicode: bool,
    pub regex_size_limit: Option<usize>,
    pub dfa_size_limit: Option<usize>,
    pub max_count: Option<u64>,
    pub stop_on_nonmatch: bool,
    pub binary: Binary,
    pub decoding: Decoding,
    pub mmap: Option<bool>,
    pub threads: usize,
    pub preprocessor: Option<PathBuf>,
    pub preprocessor_globs: Vec<String>,
    pub search_zip: bool,

    pub globs: Vec<String>,
    pub caseless_globs: Vec<String>,
    pub globs_ignore_case: bool,
    pub types: Vec<(TypeChange, String)>,
    pub hidden: bool,
    pub follow: bool,
    pub max_depth: Option<usize>,
    pub max_filesize: Option<u64>,
    pub one_file_system: bool,
    pub without_rules: WithoutRules,
    pub rule_files: Vec<PathBuf>,
    pub no_rule_files: bool,
    pub rules_ignore_case: bool,
    pub no_require_git: bool,
    /// Number of `-u` flags.
    pub unrestricted: u8,
    /// The key, and whether the order is descending.
    pub sort: Option<(SortKey, bool)>,

    pub context: Context,
    pub byte_offset: bool,
    pub column: Option<bool>,
    pub heading: Option<bool>,
    pub line_number: Option<bool>,
    pub with_filename: Option<bool>,
    pub line_buffered: Option<bool>,
    /// `None` uses colours on a terminal.
    pub color: Option<ColorChoice>,
    pub colors: Vec<UserColorSpec>,
    pub hyperlinks: HyperlinkFormat,
    pub hostname_program: Option<PathBuf>,
    /// `Some(None)` turns the separator off.
    pub context_separator: Option<Option<Vec<u8>>>,
    pub context_field_separator: Option<Vec<u8>>,
    pub match_field_separator: Option<Vec<u8>>,
    pub path_separator: Option<u8>,
    pub max_columns: u64,
    pub max_columns_preview: bool,
    pub include_zero: bool,
    pub null: bool,
    pub only_matching: bool,
    pub quiet: bool,
    pub replacement: Option<String>,
    pub stats: bool,
    pub trim: bool,
    pub vimgrep: bool,
}

impl Options {
    pub(crate) fn searches(&self) -> bool {
        !matches!(self.output, Output::Files | Output::Types | Output::Generated(_))
    }

    /// Returns whether a NUL byte is text.
    pub(crate) fn takes_nul(&self) -> bool {
        self.binary == Binary::Text || self.null_data
    }

    pub(crate) fn has_stats(&self) -> bool {
        self.searches() && (self.stats || self.output == Output::Json)
    }

    /// Returns the context for a flag that limits it, which cancels `--passthru`.
    pub(crate) fn limited_context(&mut self) -> &mut Context {
        self.context.is_whole_file = false;
        &mut self.context
    }

    pub(crate) fn set_no_ignore(&mut self, on: bool) {
        self.without_rules = WithoutRules { dot: on, exclude: on, global: on, parent: on, vcs: on };
    }

    pub(crate) fn unrestrict(&mut self) {
        self.unrestricted = self.unrestricted.saturating_add(1);
        match self.unrestricted {
            1 => self.set_no_ignore(true),
            2 => self.hidden = true,
            _ => self.binary = Binary::Report,
        }
    }

    pub(crate) fn set_json(&mut self, on: bool) {
        if on || self.output == Output::Json {
            self.output = if on { Output::Json } else { Output::Lines };
        }
    }
}
