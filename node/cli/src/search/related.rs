//! Prints related results: the lines for pasted text, the answer to a question, or the best partial matches if a search
//! has few exact matches.

use std::io::{self, IsTerminal, Write};

use aeterna_node_api::pasted::{Certainty, PastedKind, PastedText, is_trace};
use aeterna_node_api::search::SearchResult;
use aeterna_node_cli_print::listing::PAGE;
use aeterna_node_cli_print::spool::SpooledAnswer;
use aeterna_query::Query;
use anstyle::Style;

use super::notices::print_notices;
use super::{Search, print_facets_or_plan};
use crate::listing::listing_for;
use crate::outcome::{Gaps, exit_status};
use crate::query::{count, wants_all};
use crate::terminal::{paint, use_colors};
use crate::{CommandError, Exit};

/// Maximum number of related results after the matches. It is small, so that the matches stay on the screen.
const MAX_AFTER_MATCHES: usize = 3;
/// Number of results for a sentence without `--question` and `--limit`.
const TYPED_RESULTS: u64 = 5;
/// Number of results for a question without `--limit` and `count:`.
const DEFAULT_RESULTS: u64 = 10;

impl Search<'_> {
    /// Prints the answer to a question, in the same forms as matches.
    pub(super) async fn question(&self, query: &Query) -> Result<Exit, CommandError> {
        let args = self.args;
        let default = count(query).is_none().then_some(DEFAULT_RESULTS);
        let wants_all = wants_all(query, self.limit);
        let mut listing =
            listing_for(args, None, self.limit.or(default), self.paths.for_query(query));
        let mut cursor = args.cursor.clone();
        let mut is_first = true;
        let mut gaps = Gaps::default();
        loop {
            let found = self.ask(query, listing.left(), cursor.take()).await?;
            gaps.add(&found);
            if std::mem::take(&mut is_first) {
                print_notices(&found.rest);
            }
            if args.facets || args.explain {
                return print_facets_or_plan(args, &found, !found.rest.related.is_empty());
            }
            let answer = found.rest;
            listing.passages(&answer.related)?;
            let wants_more = wants_all || listing.left().is_some_and(|left| left > 0);
            cursor = if answer.related.is_empty() { None } else { answer.next_cursor };
            if cursor.is_some() && wants_more {
                continue;
            }
            let shown = listing.shown();
            listing.end(query, answer.stats.document_count, false)?;
            if cursor.is_some() {
                eprintln!("showing the best {shown} files; use --limit N for more");
            }
            return Ok(exit_status(shown > 0, gaps.completeness));
        }
    }

    /// Prints results that are not matches, below a heading unless that is empty.
    pub(super) fn passages(
        &self,
        heading: &str,
        typed: &Query,
        results: &[SearchResult],
    ) -> Result<(), CommandError> {
        if !heading.is_empty() {
            let mut out = io::stdout().lock();
            paint(&mut out, Style::new().bold(), use_colors(self.args.color), heading.as_bytes())?;
            out.write_all(b"\n\n")?;
        }
        let mut listing =
            listing_for(self.args, None, None, self.paths.for_query(&typed.as_question()));
        listing.passages(results)?;
        Ok(listing.finish()?)
    }

    /// Prints the places of pasted frames, or the lines that print a pasted message. Returns `None` if there are none;
    /// the exact search then reports any error.
    pub(super) async fn pasted(&self, typed: &Query) -> Result<Option<Exit>, CommandError> {
        let found = self.ask(typed, self.limit.map(|limit| limit.min(PAGE)), None).await;
        let Ok(SpooledAnswer { rest: mut answer, .. }) = found else {
            return Ok(None);
        };
        let Some(kind) = PastedKind::in_answer(&answer) else { return Ok(None) };
        answer.alerts.retain(|alert| PastedKind::of_notice(alert).is_none());
        print_notices(&answer);
        self.passages(&format!("{}:", kind.heading()), typed, &answer.related)?;
        if answer.stats.document_count.value > 0 {
            eprintln!("these are not matches; `--exact` shows the files with all of the words");
        }
        Ok(Some(exit_status(true, answer.completeness)))
    }

    /// Prints the passages for a sentence that no file has. Returns `None` if there are none, or the server cannot answer
    /// questions; the exact search then reports the error.
    pub(super) async fn typed_question(&self, typed: &Query) -> Result<Option<Exit>, CommandError> {
        if is_trace(typed) {
            return Ok(None);
        }
        let question = typed.as_question();
        let found = self.ask(&question, Some(self.limit.unwrap_or(TYPED_RESULTS)), None).await;
        let found = found.ok().filter(|found| !found.rest.related.is_empty());
        let Some(SpooledAnswer { rest, .. }) = found else { return Ok(None) };
        print_notices(&rest);
        self.passages("", typed, &rest.related)?;
        eprintln!(
            "these passages fit best; `--question` shows more, and `--exact` the files with all of the words"
        );
        Ok(Some(exit_status(true, rest.completeness)))
    }

    /// Returns whether a pipe gets the matches of a log's text, although `--exact` did not ask for matches alone.
    fn pipes_pasted_text(&self, typed: &Query) -> bool {
        !(self.args.exact || self.args.json || io::stdout().is_terminal())
            && PastedText::recognise(typed).is_some_and(|text| text.certainty() != Certainty::Plain)
    }

    /// Prints the best partial matches under a heading, if a person reads the output.
    pub(super) fn related(
        &self,
        typed: &Query,
        related: &[SearchResult],
        after_matches: bool,
    ) -> Result<(), CommandError> {
        if !after_matches && self.pipes_pasted_text(typed) {
            eprintln!(
                "note: this looks like text from a log; a pipe gets only matches, and a terminal or `--json` also the lines that it leads to"
            );
        }
        if related.is_empty() || !self.shows_related() {
            return Ok(());
        }
        let (heading, shown) = if after_matches {
            ("\nmost of these words:", related.len().min(MAX_AFTER_MATCHES))
        } else {
            ("no match; most of these words:", related.len())
        };
        self.passages(heading, typed, &related[..shown])?;
        eprintln!("these are not matches; `--question` shows more of them, and `--exact` none");
        Ok(())
    }
}
