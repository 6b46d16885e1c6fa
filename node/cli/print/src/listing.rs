//! Prints the results of a search, and a summary after them.

use std::collections::{BTreeSet, HashMap};
use std::io::{self, BufWriter, IsTerminal, Stdout};

use aeterna_node_api::copies::describe_versions;
use aeterna_node_api::dependencies::Ecosystems;
use aeterna_node_api::report::total;
use aeterna_node_api::search::{Count, Relation, ResultType, SearchResult};
use aeterna_query::{About, Query};

use super::PrintError;
use super::paths::LocalPaths;
use super::printer::{Form, Lines, Printer, source};
use super::spool::{Entry, SpooledAnswer};
use super::text::printable;

/// Page size of search requests.
pub const PAGE: u64 = 1000;
/// Size of the output buffer: the usual capacity of a pipe.
const OUTPUT_BYTES: usize = 64 << 10;

/// The lines that name the releases of commits, by repository and commit id.
pub type ReleaseLines = HashMap<(String, String), Vec<String>>;

pub struct Listing {
    printer: Printer<BufWriter<Stdout>>,
    limit: Option<u64>,
    shown: u64,
    /// Number of files that are folded into the shown results.
    copies: u64,
    /// Whether other versions are folded into a shown result.
    has_versions: bool,
    /// Whether there are results beyond the limit.
    is_full: bool,
    /// Type of the first result.
    kind: Option<ResultType>,
    /// Repositories of the results in `Form::Vimgrep`, which prints paths without their repository.
    repositories: BTreeSet<String>,
    /// Numbers of their pull requests.
    pull_requests: BTreeSet<u64>,
    cut: TruncatedFiles,
    ecosystems: Ecosystems,
}

impl Listing {
    /// With `words`, each file begins with its best line for that query. The results should then have a line of context.
    pub fn new(
        form: Form,
        lines: Lines,
        colors: bool,
        query: String,
        words: Option<String>,
        limit: Option<u64>,
        paths: LocalPaths,
    ) -> Self {
        let out = BufWriter::with_capacity(OUTPUT_BYTES, io::stdout());
        let mut printer = Printer::new(out, form, lines, colors, io::stdout().is_terminal());
        (printer.local, printer.query, printer.words) = (paths, query, words);
        Self {
            printer,
            limit,
            shown: 0,
            copies: 0,
            has_versions: false,
            ecosystems: Ecosystems::default(),
            is_full: false,
            kind: None,
            repositories: BTreeSet::new(),
            pull_requests: BTreeSet::new(),
            cut: TruncatedFiles::default(),
        }
    }

    pub fn is_for_people(&self) -> bool {
        self.printer.form == Form::Grouped
    }

    /// Returns whether a printed file has more matches than the server returned.
    pub fn lacks_lines(&self) -> bool {
        self.cut.files > 0
    }

    pub fn shown(&self) -> u64 {
        self.shown
    }

    pub fn left(&self) -> Option<u64> {
        self.limit.map(|limit| (limit - self.shown).min(PAGE))
    }

    /// Sets the lines that follow the headings of the commits on the next page.
    pub fn set_releases(&mut self, releases: ReleaseLines) {
        self.printer.releases = releases;
    }

    pub fn page(&mut self, found: &mut SpooledAnswer) -> Result<(), PrintError> {
        if self.shown == 0 && found.results == 1 {
            self.printer.show_whole_files();
        }
        found.ecosystems.continue_after(&self.ecosystems);
        self.ecosystems.clone_from(&found.ecosystems);
        found.entries(|entry| match entry {
            Entry::File(file) => self.add_file(file),
            Entry::Result(result) => self.add(result),
        })?;
        // The next page may take a while.
        Ok(self.printer.flush()?)
    }

    /// Prints related results, whose passages are never shortened.
    pub fn passages(&mut self, related: &[SearchResult]) -> Result<(), PrintError> {
        self.printer.show_whole_files();
        related.iter().try_for_each(|result| self.add(result))
    }

    /// Ends the output without reporting omitted results.
    pub fn finish(self) -> Result<(), PrintError> {
        self.printer.finish()?;
        Ok(())
    }

    fn add_file(&mut self, file: [&[u8]; 3]) -> Result<(), PrintError> {
        self.kind.get_or_insert(ResultType::Content);
        self.is_full |= self.limit == Some(self.shown);
        if !self.is_full {
            self.printer.file(file)?;
            self.shown += 1;
        }
        Ok(())
    }

    fn add(&mut self, result: &SearchResult) -> Result<(), PrintError> {
        self.kind.get_or_insert(result.kind);
        if self.printer.form == Form::Vimgrep {
            check_file(result)?;
            if self.printer.local.is_empty() {
                self.repositories.insert(result.outer_repository().to_owned());
            }
            self.pull_requests.extend(result.pull_request.as_ref().map(|one| one.number));
        }
        // With `-l` and `--count` the limit counts files, so further definitions in a listed file do not exceed it.
        self.is_full |= self.limit == Some(self.shown) && !self.printer.has(result);
        if self.is_full {
            return Ok(());
        }
        self.shown += u64::from(self.printer.result(result)?);
        if let Some(line) = describe_versions(&result.other_versions) {
            self.printer.other_versions(&line)?;
            self.has_versions = true;
        }
        if let Some(copies) = &result.copies {
            self.printer.copies(copies)?;
            self.copies += copies.count.value;
        }
        if result.ranges_cut && !matches!(self.printer.form, Form::Paths | Form::Counts) {
            self.cut.add(result);
        }
        Ok(())
    }

    /// Ends the output, and reports omitted results.
    pub fn end(self, query: &Query, count: Count, has_more: bool) -> Result<(), PrintError> {
        self.printer.finish()?;
        self.cut.warn();
        warn_of_several_repositories(&self.repositories);
        warn_of_several_pull_requests(&self.pull_requests);
        if has_more || self.is_full {
            rest(query, count, self.kind, self.shown + self.copies);
        }
        if self.has_versions {
            eprintln!(
                "other versions of these files may match too; add count:all or rev:BRANCH to search them"
            );
        }
        if self.copies > 0 {
            eprintln!(
                "copies are identical files, or versions in vendored code and forks; add count:all to show each"
            );
        }
        Ok(())
    }
}

/// Rejects results that are not files, which `--vimgrep` cannot print.
fn check_file(result: &SearchResult) -> Result<(), PrintError> {
    match result.kind {
        ResultType::Content | ResultType::Path | ResultType::Symbol => Ok(()),
        ResultType::Repository
        | ResultType::Issue
        | ResultType::Pr
        | ResultType::Wiki
        | ResultType::User
        | ResultType::Org
        | ResultType::Diff
        | ResultType::Commit => {
            let detail = "`--vimgrep` prints positions in files, but this query finds no files: remove `type:`, `added:` and `removed:`";
            Err(PrintError::Answer(detail.to_owned()))
        }
    }
}

/// `--vimgrep` prints paths without their repository, so they are ambiguous if there are several repositories.
fn warn_of_several_repositories(repositories: &BTreeSet<String>) {
    if let (true, Some(first)) = (repositories.len() > 1, repositories.first()) {
        eprintln!(
            "note: these files are in {} repositories, which the paths do not name; add repo:{} to search one",
            repositories.len(),
            printable(first.as_bytes())
        );
    }
}

fn warn_of_several_pull_requests(numbers: &BTreeSet<u64>) {
    if let (true, Some(first)) = (numbers.len() > 1, numbers.first()) {
        eprintln!(
            "note: these files are in several pull requests, which the paths do not name; add pr:{first} to search one"
        );
    }
}

/// Files with more matches than the server returns per file.
#[derive(Default)]
struct TruncatedFiles {
    files: u64,
    first: String,
}

impl TruncatedFiles {
    fn add(&mut self, result: &SearchResult) {
        if self.files == 0 {
            self.first = printable(&[source(result).into_bytes(), result.outer_path()].join(&b':'));
        }
        self.files += 1;
    }

    fn warn(&self) {
        let Self { files, first } = self;
        match files {
            0 => {}
            1 => eprintln!("{first} has more matches than are shown"),
            _ => eprintln!("{files} files have more matches than are shown, such as {first}"),
        }
    }
}

fn rest(query: &Query, count: Count, kind: Option<ResultType>, shown: u64) {
    let value = match count.relation {
        Relation::Eq => count.value,
        Relation::Gte => count.value.max(shown),
    };
    let total = total(Count { value, ..count });
    let what = match (query.about(), kind) {
        (About::Any, _) => format!("of {total} results"),
        (_, Some(ResultType::Symbol)) => "definitions".to_owned(),
        (_, Some(ResultType::Repository)) => "repositories".to_owned(),
        (About::Tickets(kind), _) => format!("of {total} {}", kind.names().1),
        (_, Some(ResultType::Diff)) => format!("of {total} changed files"),
        (_, Some(ResultType::Commit)) => format!("of {total} commits"),
        _ => format!("of {total} files"),
    };
    eprintln!("{shown} {what} shown; use --limit N for more, or add count:all for all");
}
