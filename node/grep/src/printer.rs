//! Configures ripgrep's printers. Their defaults depend on the terminal and on the paths.

use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use grep_cli::{CommandReader, StandardStream};
use grep_printer::{
    ColorSpecs, HyperlinkConfig, HyperlinkEnvironment, JSON, JSONBuilder, PathPrinter,
    PathPrinterBuilder, Standard, StandardBuilder, Stats, Summary, SummaryBuilder, SummaryKind,
};
use serde_json::json;
use termcolor::{ColorChoice, WriteColor};

use crate::options::{Options, Output};
use crate::output::SharedOutput;
use crate::walk::{STANDARD_INPUT, Walk};

pub(crate) enum Printer<W> {
    Lines(Standard<W>),
    Summary(Summary<W>),
    Json(JSON<W>),
}

impl<W: WriteColor> Printer<W> {
    pub(crate) fn out(&mut self) -> &mut W {
        match self {
            Self::Lines(printer) => printer.get_mut(),
            Self::Summary(printer) => printer.get_mut(),
            Self::Json(printer) => printer.get_mut(),
        }
    }
}

pub(crate) struct Format<'a> {
    options: &'a Options,
    is_terminal: bool,
    has_paths: bool,
    /// Whether the matches of a file may wait for those of the next ones.
    collects: bool,
    pub has_line_numbers: bool,
    colors: ColorSpecs,
    hyperlinks: HyperlinkConfig,
}

impl<'a> Format<'a> {
    pub(crate) fn new(walk: &Walk<'a>) -> Self {
        let options = walk.options;
        let is_terminal = io::stdout().is_terminal();
        let is_for_people =
            is_terminal && !matches!(&walk.paths[..], [only] if only == STANDARD_INPUT);
        let by_default = match options.output {
            _ if options.quiet => false,
            Output::Lines => is_for_people || options.vimgrep || options.column == Some(true),
            other => other == Output::Json,
        };
        let mut colors = grep_printer::default_color_specs();
        colors.extend(options.colors.iter().cloned());
        let mut environment = HyperlinkEnvironment::new();
        let host = options.hostname_program.as_deref().and_then(printed_hostname);
        environment.host(host.or_else(|| grep_cli::hostname().ok()?.into_string().ok()));
        environment
            .wsl_prefix(std::env::var("WSL_DISTRO_NAME").ok().map(|name| format!("wsl$/{name}")));
        Self {
            options,
            is_terminal,
            has_paths: options.with_filename.unwrap_or(options.vimgrep || !walk.is_one_file()),
            // Any other argument may be a pipe, whose search does not end.
            collects: !options.line_buffered.unwrap_or(is_terminal) && walk.has_only_directories(),
            has_line_numbers: options.line_number.unwrap_or(by_default),
            colors: ColorSpecs::new(&colors),
            hyperlinks: HyperlinkConfig::new(environment, options.hyperlinks.clone()),
        }
    }

    fn color(&self) -> ColorChoice {
        self.options.color.unwrap_or(if self.is_terminal {
            ColorChoice::Auto
        } else {
            ColorChoice::Never
        })
    }

    fn has_headings(&self) -> bool {
        !self.options.vimgrep && self.options.heading.unwrap_or(self.is_terminal)
    }

    fn context_separator(&self) -> Option<Vec<u8>> {
        self.options.context_separator.clone().unwrap_or_else(|| Some(b"--".to_vec()))
    }

    /// Returns the line between the matches of two files.
    fn file_separator(&self) -> Option<Vec<u8>> {
        match self.options.output {
            Output::Lines if self.has_headings() => Some(Vec::new()),
            Output::Lines if self.options.context.lines() != (0, 0) => self.context_separator(),
            _ => None,
        }
    }

    pub(crate) fn stream(&self) -> StandardStream {
        if self.options.line_buffered.unwrap_or(self.is_terminal) {
            grep_cli::stdout_buffered_line(self.color())
        } else {
            grep_cli::stdout_buffered_block(self.color())
        }
    }

    pub(crate) fn shared_output(&self) -> SharedOutput {
        SharedOutput::new(self.color(), self.file_separator(), self.collects)
    }

    /// `is_alone` says whether the printer writes the matches of all files.
    pub(crate) fn printer<W: WriteColor>(&self, out: W, is_alone: bool) -> Printer<W> {
        let options = self.options;
        let replacement = options.replacement.clone().map(String::into_bytes);
        let kind = match (options.output, options.quiet) {
            (Output::FilesWithoutMatch, true) => SummaryKind::QuietWithoutMatch,
            (_, true) => SummaryKind::QuietWithMatch,
            (Output::FilesWithMatches, _) => SummaryKind::PathWithMatch,
            (Output::FilesWithoutMatch, _) => SummaryKind::PathWithoutMatch,
            (Output::Count, _) => SummaryKind::Count,
            (Output::CountMatches, _) => SummaryKind::CountMatches,
            (Output::Json, _) => {
                return Printer::Json(JSONBuilder::new().replacement(replacement).build(out));
            }
            _ => {
                let separator = if is_alone { self.file_separator() } else { None };
                let mut lines = self.lines();
                lines.replacement(replacement).separator_search(separator);
                return Printer::Lines(lines.build(out));
            }
        };
        let mut summary = SummaryBuilder::new();
        summary
            .kind(kind)
            .exclude_zero(!options.include_zero)
            .stats(options.has_stats())
            .path(self.has_paths)
            .path_terminator(options.null.then_some(0))
            .separator_path(options.path_separator)
            .color_specs(self.colors.clone())
            .hyperlink(self.hyperlinks.clone());
        Printer::Summary(summary.build(out))
    }

    fn lines(&self) -> StandardBuilder {
        let options = self.options;
        let mut builder = StandardBuilder::new();
        builder
            .stats(options.has_stats())
            .path(self.has_paths)
            .heading(self.has_headings())
            .path_terminator(options.null.then_some(0))
            .separator_path(options.path_separator)
            .color_specs(self.colors.clone())
            .hyperlink(self.hyperlinks.clone())
            .column(options.column.unwrap_or(options.vimgrep))
            .byte_offset(options.byte_offset)
            .only_matching(options.only_matching)
            .per_match(options.vimgrep)
            .per_match_one_line(true)
            .trim_ascii(options.trim)
            .max_columns(Some(options.max_columns).filter(|bytes| *bytes > 0))
            .max_columns_preview(options.max_columns_preview)
            .separator_context(self.context_separator())
            .separator_field_match(
                options.match_field_separator.clone().unwrap_or_else(|| b":".to_vec()),
            )
            .separator_field_context(
                options.context_field_separator.clone().unwrap_or_else(|| b"-".to_vec()),
            );
        builder
    }

    pub(crate) fn path_printer<W: WriteColor>(&self, out: W) -> PathPrinter<W> {
        PathPrinterBuilder::new()
            .terminator(if self.options.null { 0 } else { b'\n' })
            .separator(self.options.path_separator)
            .color_specs(self.colors.clone())
            .hyperlink(self.hyperlinks.clone())
            .build(out)
    }

    pub(crate) fn stats(
        &self,
        stats: &Stats,
        elapsed: Duration,
        out: &mut dyn Write,
    ) -> io::Result<()> {
        let seconds = elapsed.as_secs_f64();
        if self.options.output == Output::Json {
            let total = json!({"secs": elapsed.as_secs(), "nanos": elapsed.subsec_nanos(), "human": format!("{seconds:.6}s")});
            let mut summary =
                json!({"type": "summary", "data": {"stats": stats, "elapsed_total": total}});
            summary.sort_all_objects();
            return writeln!(out, "{summary}");
        }
        writeln!(out)?;
        for (count, what) in [
            (stats.matches(), "matches"),
            (stats.matched_lines(), "matched lines"),
            (stats.searches_with_match(), "files contained matches"),
            (stats.searches(), "files searched"),
            (stats.bytes_printed(), "bytes printed"),
            (stats.bytes_searched(), "bytes searched"),
        ] {
            writeln!(out, "{count} {what}")?;
        }
        writeln!(
            out,
            "{:.6} seconds spent searching\n{seconds:.6} seconds total",
            stats.elapsed().as_secs_f64()
        )
    }
}

/// As in ripgrep, the system's host name is used if the program fails.
fn printed_hostname(program: &Path) -> Option<String> {
    let output = CommandReader::new(Command::new(program).stdin(Stdio::null())).ok()?;
    let name = io::read_to_string(output).ok()?;
    Some(name.trim().to_owned()).filter(|name| !name.is_empty())
}
