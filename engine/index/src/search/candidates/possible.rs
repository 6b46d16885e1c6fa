//! Lists the files that may have a match, for a caller that searches the files itself.

use aeterna_query::regex::NEST_LIMIT;
use regex_syntax::ParserBuilder;
use regex_syntax::hir::Hir;

use super::units::{Lookup, gram_sorter, grams_of, largest_segment, units_of};
use crate::IndexError;
use crate::document::RepositoryId;
use crate::plan::{Fragments, GramExpr, Runs, plan_syntax};
use crate::rounds;
use crate::search::results::response::Visible;
use crate::shard::{Shard, Snapshot};

/// Longer expressions are not planned.
const MAX_SOURCE_BYTES: usize = 16 << 10;

/// The files of a revision that may have a match in their bytes.
#[derive(Clone, Debug)]
pub struct PossibleFiles {
    /// The indexed commit.
    pub commit: String,
    /// Number of all files of the revision.
    pub total: u64,
    /// The paths, in no order. They include every file that is not indexed as UTF-8 text.
    pub paths: Vec<Vec<u8>>,
}

impl Shard {
    /// Looks up a regular expression in the syntax of the `regex` crate, without the leniency of queries. A file may
    /// match any of the `alternatives`. Anchors are ignored. Returns `None` if the revision is not indexed, or the
    /// index cannot exclude files for the expression.
    ///
    /// # Errors
    /// When the index cannot be read.
    pub fn possible_files(
        &self,
        id: RepositoryId,
        revision: &str,
        alternatives: &[String],
    ) -> Result<Option<PossibleFiles>, IndexError> {
        let Some(syntax) = parse(alternatives) else { return Ok(None) };
        possible_files(&self.snapshot(), id, revision, &syntax)
            .inspect_err(|error| self.report(error))
    }
}

fn parse(alternatives: &[String]) -> Option<Hir> {
    let parse = |source: &String| {
        let mut parser =
            ParserBuilder::new().utf8(false).multi_line(true).nest_limit(NEST_LIMIT).build();
        (source.len() <= MAX_SOURCE_BYTES).then(|| parser.parse(source).ok()).flatten()
    };
    alternatives.iter().map(parse).collect::<Option<_>>().map(Hir::alternation)
}

fn possible_files(
    snapshot: &Snapshot,
    id: RepositoryId,
    revision: &str,
    syntax: &Hir,
) -> Result<Option<PossibleFiles>, IndexError> {
    let state = snapshot.manifest.repositories.get(&id).filter(|state| !state.damaged);
    let (mut plan, rows) = plan_syntax(syntax);
    let mut runs = plan.crosses_lines.then(|| Runs::new(syntax)).flatten();
    let narrows = plan.min_len > 0 && (plan.expr != GramExpr::All || runs.is_some());
    if !narrows {
        return Ok(None);
    }
    let Some(indexed) = state.and_then(|state| state.revisions.get(revision)) else {
        return Ok(None);
    };
    let live = snapshot.segments.iter().map(|one| Some((one, one.live.of(id)?.get(revision)?)));
    let segments = Vec::from_iter(live.flatten());
    if let Some((_, largest)) = largest_segment(segments.iter().map(|(one, _)| (snapshot, *one))) {
        let lookup = Lookup { plan: &plan, rows: &rows, runs: runs.as_ref(), fragments: None };
        let sort =
            gram_sorter(snapshot, largest, &Visible::All, grams_of(lookup.gram_expressions()))?;
        sort(&mut plan.expr)?;
        runs.iter_mut().try_for_each(|runs| runs.rarest_first(&sort))?;
    }
    let fragments = Fragments::new(syntax);
    let lookup =
        Lookup { plan: &plan, rows: &rows, runs: runs.as_ref(), fragments: fragments.as_ref() };
    let mut found = PossibleFiles { commit: indexed.commit.clone(), total: 0, paths: Vec::new() };
    for (loaded, live) in segments {
        let view = loaded.segment.paged_view()?;
        let (found_units, _) = rounds::complete(units_of(loaded, &view, lookup, None))?;
        loaded.segment.file().prefetch(view.places_of_unit_documents(&found_units.units));
        let mut may = view.documents_of_units(&found_units.units);
        view.omitted().iter().for_each(|(_, omitted)| may.or(omitted));
        view.encoded_blobs()
            .flat_map(|blob| view.documents_of(blob))
            .for_each(|one| may.insert(one));
        found.total += live.len();
        let held = may.iter().filter(|document| live.contains(*document));
        found.paths.extend(held.map(|document| view.path(document).to_vec()));
        view.check()?;
    }
    Ok(Some(found))
}
