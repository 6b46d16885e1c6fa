//! Runs the command, on one thread or several.

use std::ffi::OsString;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use grep_printer::Stats;
use ignore::{WalkBuilder, WalkState};
use parking_lot::Mutex;

use crate::flags::text;
use crate::messages::Messages;
use crate::options::{Options, Output, PatternSource};
use crate::printer::Format;
use crate::search::{Found, Search};
use crate::walk::{STANDARD_INPUT, Target, Walk, is_searched};
use crate::{help, index, parse};

enum Failure {
    Usage(String),
    Output(io::Error),
}

impl From<String> for Failure {
    fn from(reason: String) -> Self {
        Self::Usage(reason)
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Output(error)
    }
}

/// Runs `aeterna grep` with the arguments after its name. Returns 0 if something was found, 1 if nothing was, and 2
/// after an error.
pub fn run(arguments: Vec<OsString>) -> u8 {
    match parse::options(arguments).map_err(Failure::Usage).and_then(with_options) {
        Ok(status) => return status,
        Err(Failure::Output(error)) if error.kind() == io::ErrorKind::BrokenPipe => return 0,
        Err(Failure::Output(error)) => eprintln!("aeterna: cannot write the output: {error}"),
        Err(Failure::Usage(reason)) => eprintln!("aeterna: {reason}"),
    }
    2
}

fn with_options(mut options: Options) -> Result<u8, Failure> {
    if options.help {
        help::command().bin_name("aeterna grep").print_help()?;
        return Ok(0);
    }
    if options.version {
        println!(
            "ripgrep 15.2.0 (as `aeterna grep` {})\n\nPCRE2 is not available.",
            env!("CARGO_PKG_VERSION")
        );
        return Ok(0);
    }
    let (patterns, has_read_input) = patterns(&mut options)?;
    let paths: Vec<PathBuf> = options.positional.drain(..).map(PathBuf::from).collect();
    if has_read_input && paths.iter().any(|path| path == STANDARD_INPUT) {
        return Err("standard input cannot be both the patterns and the text to search"
            .to_owned()
            .into());
    }
    let has_input = options.searches() && !has_read_input && grep_cli::is_readable_stdin();
    let (options, messages) = (&options, &Messages::new(&options));
    let walk = &Walk::new((options, messages), paths, has_input)?;
    let run = Run {
        options,
        messages,
        walk,
        format: Format::new(options, walk),
        outcome: Outcome::default(),
    };
    match options.output {
        Output::Types => run.list_types()?,
        Output::Files => run.list_files()?,
        _ if patterns.is_empty() && !options.invert || options.max_count == Some(0) => {}
        _ => run.search(&patterns)?,
    }
    Ok(match (run.outcome.has_match.into_inner(), messages.has_error()) {
        (true, has_error) if options.quiet || !has_error => 0,
        (_, true) => 2,
        (_, false) => 1,
    })
}

/// Returns the patterns, and whether some came from standard input.
fn patterns(options: &mut Options) -> Result<(Vec<String>, bool), String> {
    if !options.searches() {
        return Ok((Vec::new(), false));
    }
    if options.patterns.is_empty() {
        if options.positional.is_empty() {
            return Err(
                "give a pattern, as in `aeterna grep 'fn main'`; --help lists the flags".to_owned()
            );
        }
        let pattern = text(options.positional.remove(0))
            .map_err(|reason| format!("bad pattern: {reason}"))?;
        return Ok((vec![pattern], false));
    }
    let (mut all, mut has_read_input) = (Vec::new(), false);
    for source in &options.patterns {
        let read = match source {
            PatternSource::Text(pattern) => Ok(vec![pattern.clone()]),
            PatternSource::File(path) if path != STANDARD_INPUT => {
                grep_cli::patterns_from_path(path)
            }
            PatternSource::File(_) if std::mem::replace(&mut has_read_input, true) => {
                Err(io::Error::other("standard input can be read only once"))
            }
            PatternSource::File(_) => grep_cli::patterns_from_stdin(),
        };
        all.extend(read.map_err(|error| format!("cannot read the patterns: {error}"))?);
    }
    // Repeated patterns would make the automaton larger, and shift the numbers of later groups.
    let mut seen = std::collections::HashSet::new();
    all.retain(|pattern| seen.insert(pattern.clone()));
    Ok((all, has_read_input))
}

#[derive(Default)]
struct Outcome {
    has_match: AtomicBool,
    has_searched: AtomicBool,
    stats: Mutex<Stats>,
}

struct Run<'a> {
    options: &'a Options,
    messages: &'a Messages,
    walk: &'a Walk<'a>,
    format: Format<'a>,
    outcome: Outcome,
}

impl Run<'_> {
    fn builder(&self) -> WalkBuilder {
        let (builder, errors) = self.walk.builder();
        errors.iter().for_each(|error| self.messages.invalid_rules(error));
        builder
    }

    fn list_types(&self) -> io::Result<()> {
        let mut out = self.format.stream();
        for definition in self.walk.types().definitions() {
            self.outcome.has_match.store(true, Ordering::Relaxed);
            writeln!(out, "{}: {}", definition.name(), definition.globs().join(", "))?;
        }
        out.flush()
    }

    fn list_files(&self) -> io::Result<()> {
        let (printer, failure) = (Mutex::new(self.format.path_printer()), Mutex::new(Ok(())));
        let print = |target: Target| {
            self.outcome.has_match.store(true, Ordering::Relaxed);
            !self.options.quiet
                && printer
                    .lock()
                    .write(target.path())
                    .map_err(|error| *failure.lock() = Err(error))
                    .is_ok()
        };
        match self.walk.threads() {
            1 => _ = self.walk.in_order(&self.builder()).all(print),
            _ => self.in_parallel(&self.builder(), || print),
        }
        failure.into_inner()
    }

    fn search(&self, patterns: &[String]) -> Result<(), Failure> {
        let Self { options, messages, walk, format, outcome } = self;
        let started = Instant::now();
        let mut search = Search::new(options, walk, patterns, format.has_line_numbers)?;
        let (mut builder, mut answer) =
            (self.builder(), index::ask((options, messages), walk, patterns));
        let skips_files = answer.visits.is_some();
        if let Some(visits) = answer.visits.take() {
            builder.filter_entry(move |entry| visits.includes(entry.path()));
        }
        let print_stats = |out: &mut dyn Write| match options.has_stats() {
            true => format.stats(&outcome.stats.lock(), started.elapsed(), out),
            false => Ok(()),
        };
        let printed = if walk.threads() == 1 {
            let mut printer = format.printer(format.stream(), true);
            walk.in_order(&builder)
                .all(|target| self.record(&target, search.file(&target, &mut printer)));
            print_stats(printer.out()).and_then(|()| printer.out().flush())
        } else {
            let stream = format.shared_stream();
            self.in_parallel(&builder, || {
                let (stream, mut search) = (&stream, search.clone());
                let mut printer = format.printer(stream.buffer(), false);
                move |target| {
                    printer.out().clear();
                    let found = search.file(&target, &mut printer);
                    let printed = if found.is_ok() { stream.print(printer.out()) } else { Ok(()) };
                    self.record(&target, found)
                        && printed.map_or_else(|error| self.record(&target, Err(error)), |()| true)
                }
            });
            let mut rest = stream.buffer();
            print_stats(&mut rest).and_then(|()| stream.print(&rest))
        };
        let has_files =
            || skips_files && walk.builder().0.build().flatten().any(|entry| is_searched(&entry));
        if walk.is_implicit && !outcome.has_searched.load(Ordering::Relaxed) && !has_files() {
            messages.error("no files were searched: the folder has none that ignore files, globs and types let through");
        }
        answer.start_server(messages);
        Ok(printed?)
    }

    /// Records the result of a file, and returns whether the search goes on.
    fn record(&self, target: &Target, found: io::Result<Found>) -> bool {
        self.outcome.has_searched.store(true, Ordering::Relaxed);
        match found {
            Ok(Found { has_match, stats }) => {
                if has_match {
                    self.outcome.has_match.store(true, Ordering::Relaxed);
                }
                stats.into_iter().for_each(|stats| *self.outcome.stats.lock() += stats);
                !(has_match && self.options.quiet && !self.options.has_stats())
            }
            // The reader has closed the pipe, so it has got some output.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                self.outcome.has_match.store(true, Ordering::Relaxed);
                false
            }
            Err(error) => {
                self.messages.error(format_args!("{}: {error}", target.path().display()));
                true
            }
        }
    }

    /// Passes the files to one function for each thread, until one of them returns `false`.
    fn in_parallel<'s, F: FnMut(Target) -> bool + Send + 's>(
        &'s self,
        builder: &WalkBuilder,
        mut of_thread: impl FnMut() -> F,
    ) {
        builder.build_parallel().run(|| {
            let mut take = of_thread();
            Box::new(move |entry| match self.walk.target(entry).is_none_or(&mut take) {
                true => WalkState::Continue,
                false => WalkState::Quit,
            })
        });
    }
}
