//! Searches one file.
#![allow(unsafe_code, reason = "mapped files")]

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::process::Command;

use grep_cli::{CommandReader, CommandReaderBuilder, DecompressionReaderBuilder};
use grep_matcher::{LineTerminator, Matcher};
use grep_printer::Stats;
use grep_searcher::{BinaryDetection, MmapChoice, Searcher, SearcherBuilder, Sink};
use ignore::overrides::Override;
use termcolor::WriteColor;

use crate::matcher::Compiled;
use crate::options::{Binary, Decoding, Options};
use crate::printer::Printer;
use crate::walk::{Target, Walk, glob_set};

/// Files are mapped into memory by default if the arguments name only files, and at most this many.
const MAX_MAPPED_FILES: usize = 10;

/// Each thread has a clone.
#[derive(Clone)]
pub(crate) struct Search<'a> {
    options: &'a Options,
    matcher: Compiled,
    searcher: Searcher,
    preprocessed: Override,
    decompression: Option<DecompressionReaderBuilder>,
}

pub(crate) struct Found {
    pub has_match: bool,
    pub stats: Option<Stats>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(
        walk: &Walk<'a>,
        matcher: Compiled,
        has_line_numbers: bool,
    ) -> Result<Self, String> {
        let options = walk.options;
        let decompression = options
            .search_zip
            .then(|| DecompressionReaderBuilder::new().async_stderr(true).clone());
        Ok(Self {
            options,
            matcher,
            searcher: searcher(options, walk).line_number(has_line_numbers).build(),
            preprocessed: glob_set(&walk.start, &[(&options.preprocessor_globs, false)])
                .map_err(|error| error.to_string())?,
            decompression,
        })
    }

    pub(crate) fn file<W: WriteColor>(
        &mut self,
        target: &Target,
        printer: &mut Printer<W>,
    ) -> io::Result<Found> {
        let path = target.path();
        self.searcher.set_binary_detection(match self.options.binary {
            _ if self.options.takes_nul() => BinaryDetection::none(),
            Binary::Skip if !target.is_named => BinaryDetection::quit(0),
            _ => BinaryDetection::convert(0),
        });
        if target.is_standard_input {
            return self.print(path, Some(&mut io::stdin().lock()), printer);
        }
        if let Some(program) = &self.options.preprocessor
            && !self.preprocessed.matched(path, false).is_ignore()
        {
            let failed = |error| io::Error::other(format!("{} failed: {error}", program.display()));
            let mut output = preprocessed(program, path).map_err(failed)?;
            let found = self.print(path, Some(&mut output), printer);
            return found.and_then(|found| output.close().map(|()| found)).map_err(failed);
        }
        if let Some(programs) =
            self.decompression.as_ref().filter(|all| all.get_matcher().has_command(path))
        {
            let mut output = programs.build(path)?;
            let found = self.print(path, Some(&mut output), printer)?;
            return output.close().map(|()| found);
        }
        self.print(path, None, printer)
    }

    /// Searches `text`, or else the file at `path`.
    fn print<W: WriteColor>(
        &mut self,
        path: &Path,
        text: Option<&mut dyn Read>,
        printer: &mut Printer<W>,
    ) -> io::Result<Found> {
        match &self.matcher {
            Compiled::Default(matcher) => print(&mut self.searcher, matcher, path, text, printer),
            Compiled::Pcre2(matcher) => print(&mut self.searcher, matcher, path, text, printer),
        }
    }
}

fn print<W: WriteColor>(
    searcher: &mut Searcher,
    matcher: &impl Matcher,
    path: &Path,
    text: Option<&mut dyn Read>,
    printer: &mut Printer<W>,
) -> io::Result<Found> {
    match printer {
        Printer::Lines(printer) => {
            let mut sink = printer.sink_with_path(matcher, path);
            feed(searcher, matcher, path, text, &mut sink)?;
            Ok(Found { has_match: sink.has_match(), stats: sink.stats().cloned() })
        }
        Printer::Summary(printer) => {
            let mut sink = printer.sink_with_path(matcher, path);
            feed(searcher, matcher, path, text, &mut sink)?;
            Ok(Found { has_match: sink.has_match(), stats: sink.stats().cloned() })
        }
        Printer::Json(printer) => {
            let mut sink = printer.sink_with_path(matcher, path);
            feed(searcher, matcher, path, text, &mut sink)?;
            Ok(Found { has_match: sink.has_match(), stats: Some(sink.stats().clone()) })
        }
    }
}

fn feed(
    searcher: &mut Searcher,
    matcher: &impl Matcher,
    path: &Path,
    text: Option<&mut dyn Read>,
    sink: impl Sink<Error = io::Error>,
) -> io::Result<()> {
    match text {
        Some(text) => searcher.search_reader(matcher, text, sink),
        None => searcher.search_path(matcher, path, sink),
    }
}

fn preprocessed(program: &Path, file: &Path) -> io::Result<CommandReader> {
    let mut command = Command::new(program);
    command.arg(file).stdin(File::open(file)?);
    Ok(CommandReaderBuilder::new().async_stderr(true).build(&mut command)?)
}

fn searcher(options: &Options, walk: &Walk<'_>) -> SearcherBuilder {
    let (before, after) = options.context.lines();
    let terminator = match (options.crlf, options.null_data) {
        (true, _) => LineTerminator::crlf(),
        (_, true) => LineTerminator::byte(0),
        _ => LineTerminator::byte(b'\n'),
    };
    let are_few_files =
        || walk.paths.len() <= MAX_MAPPED_FILES && walk.paths.iter().all(|path| path.is_file());
    let maps = if options.mmap.unwrap_or_else(are_few_files) {
        // SAFETY: a file that is truncated while it is mapped ends the command with a signal. ripgrep takes the same
        // risk, and its output for binary files depends on this choice.
        unsafe { MmapChoice::auto() }
    } else {
        MmapChoice::never()
    };
    let mut builder = SearcherBuilder::new();
    builder
        .line_terminator(terminator)
        .multi_line(options.multiline)
        .invert_match(options.invert)
        .max_matches(options.max_count)
        .stop_on_nonmatch(options.stop_on_nonmatch)
        .before_context(before)
        .after_context(after)
        .passthru(options.context.is_whole_file)
        .memory_map(maps)
        .bom_sniffing(!matches!(options.decoding, Decoding::Never));
    if let Decoding::As(encoding) = &options.decoding {
        builder.encoding(Some(encoding.clone()));
    }
    builder
}
