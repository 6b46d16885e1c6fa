//! Shared context of a running search, and the conversion of matching documents to results.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use aeterna_query::HistoryKind;
use aeterna_query::tree::{ResultType, Select};
use aeterna_query::{About, SymbolKind};

use super::budget::Budget;
use super::pace::Pace;
use super::workers::Workers;
use crate::IndexError;
use crate::document::{RepositoryId, RepositoryInfo};
use crate::search::candidates::segment::{Lists, SegmentCandidates};
use crate::search::compile::mode::Mode;
use crate::search::compile::query::Compiled;
use crate::search::gaps::parts::CoveredPart;
use crate::search::question::Shortlist;
use crate::search::rank::key::{DocumentKey, RankKey};
use crate::search::results::chunks::ChunkOptions;
use crate::search::results::finding::Finding;
use crate::search::results::response::{Chunk, MatchKind, SearchRequest, SymbolHit};
use crate::search::results::serializer::Serializer;
use crate::search::results::unit_cache::UnitCache;
use crate::search::snapshots::pin::ShardPlaces;
use crate::search::submodules::Mount;
use crate::search::verify::read_ahead::fetch_results;
use crate::search::verify::verifier::{Interrupted, Verified, Verifier, unless_stopped};
use crate::search::verify::windows::RANKED_HITS;
use crate::segment::tables::flag;
use crate::shard::Snapshot;
use crate::sort::SharedSort;

/// Number of digits of a commit id that is listed among the branches of a result.
pub(crate) const ABBREVIATED_COMMIT: usize = 12;

#[derive(Clone, Copy)]
pub(crate) struct Running<'a> {
    pub(crate) query: &'a Compiled,
    pub(crate) mode: &'a Mode,
    pub(crate) request: &'a SearchRequest,
    pub(crate) snapshots: &'a [Arc<Snapshot>],
    pub(crate) places: &'a ShardPlaces,
    /// The submodules of the search, also those on other nodes.
    pub(crate) mounts: &'a [Mount],
    pub(crate) segments: &'a [SegmentCandidates<'a>],
    pub(crate) budget: &'a Budget,
    /// `None` if the response holds the results.
    pub(crate) serializer: Option<&'a Serializer<'a>>,
    /// Whether a repository could not be checked for, or searched at, a commit that is not indexed.
    pub(crate) has_failed_lookups: bool,
    pub(crate) workers: &'a Workers<'a>,
    pub(crate) unit_cache: &'a UnitCache,
    /// The documents to read, if the query is a question.
    pub(crate) shortlist: Option<&'a Shortlist>,
}

impl<'a> Running<'a> {
    /// Fails if a record of any segment could not be read. Nothing may reach the caller before this has passed.
    pub(crate) fn check_reads(&self) -> Result<(), IndexError> {
        self.segments.iter().try_for_each(|segment| segment.view.check())
    }

    pub(crate) fn repository_of(&self, verified: &Verified) -> RepositoryId {
        self.segments[verified.segment as usize].repository_of(verified.document)
    }

    /// Returns the snapshot that has a repository. A caller of the library may have put it into any shard.
    pub(crate) fn snapshot_of(&self, id: RepositoryId) -> Option<&'a Arc<Snapshot>> {
        let usual = self.places.of(id).map(|place| &self.snapshots[place]);
        usual.into_iter().chain(self.snapshots).find(|snapshot| snapshot.infos.contains_key(&id))
    }

    pub(crate) fn info(&self, id: RepositoryId) -> Option<&'a Arc<RepositoryInfo>> {
        self.snapshot_of(id)?.infos.get(&id)
    }

    pub(crate) fn topics(&self, id: RepositoryId) -> &'a [String] {
        let state =
            self.snapshot_of(id).and_then(|snapshot| snapshot.manifest.repositories.get(&id));
        state.map_or(&[], |state| &state.texts.topics)
    }

    pub(crate) fn name(&self, id: RepositoryId) -> &'a str {
        self.info(id).map_or("", |info| &info.name)
    }

    /// Returns the id of the whole repository if `id` is a part of one, and else `id`.
    pub(crate) fn whole(&self, id: RepositoryId) -> RepositoryId {
        self.info(id).map_or(id, |info| info.whole())
    }

    /// Returns the visible parts of repositories, each with the revisions that are searched.
    pub(crate) fn parts(&self) -> Vec<CoveredPart> {
        let of = |snapshot: &'a Arc<Snapshot>| {
            let visible = snapshot.parts.iter().filter(|id| self.request.visible.contains(id));
            let states = visible.filter_map(|id| snapshot.manifest.repositories.get(id));
            states.filter_map(|state| CoveredPart::describe(state, self.query))
        };
        self.snapshots.iter().flat_map(of).collect()
    }

    pub(crate) fn lists(&self) -> Lists<'a> {
        Lists { query: self.query, segments: self.segments, workers: self.workers }
    }

    /// Returns the limits for one thread. Call it during the search's turn.
    pub(crate) fn pace(&self) -> Pace<'a> {
        Pace::new(self.budget, self.workers)
    }

    pub(crate) fn matches_of_result(&self) -> usize {
        if self.mode.symbols {
            // Each definition is a result.
            usize::MAX
        } else {
            self.request.limits.ranges_per_document
        }
    }

    pub(crate) fn key_of(&self, verified: &Verified) -> RankKey {
        if let Some(order) = &self.mode.file_order {
            return order.position_of(self, verified).into();
        }
        let segment = &self.segments[verified.segment as usize];
        let document = verified.document;
        let id = segment.repository_of(document);
        let (content, attributes) = segment.version_of(document);
        let info = self.info(id);
        let place = self.query.place_in_second(&segment.view, document);
        DocumentKey {
            score: verified.score,
            name: info.map_or_else(String::new, |info| info.name.clone()),
            repository: info.map_or(id, |info| info.whole()),
            path: [place.as_slice(), segment.view.path(document), segment.mount_key()].concat(),
            content,
            attributes,
        }
        .into()
    }

    /// Calls `make` for each document on the search's threads, and returns the values in order, with the documents'
    /// indexes. Documents for which time ran out are missing; the answer reports that.
    pub(crate) fn map_documents<T: Send>(
        &self,
        found: Vec<Verified>,
        make: impl Fn(&mut Verifier, Verified) -> Result<T, Interrupted> + Sync,
    ) -> Result<Vec<(usize, T)>, IndexError> {
        fetch_results(*self, &found);
        // One thread takes neighbouring documents, which share units.
        let mut by_place: Vec<(u64, usize, Verified)> = found
            .into_iter()
            .enumerate()
            .map(|(rank, verified)| (self.place_of(&verified), rank, verified))
            .collect();
        by_place.order_by_key(|(place, rank, _)| (*place, *rank));
        let keep = self.matches_of_result().max(RANKED_HITS);
        let mut made: Vec<(usize, Result<T, Interrupted>)> = self.workers.map(
            by_place,
            4,
            || self.verifier(keep).with_cache(self.unit_cache.filled()),
            |verifier, (_, rank, verified)| (rank, make(verifier, verified)),
        );
        made.order_by_key(|(rank, _)| *rank);
        let mut results = Vec::with_capacity(made.len());
        for (rank, result) in made {
            results.extend(unless_stopped(result)?.map(|result| (rank, result)));
        }
        Ok(results)
    }

    /// Returns the results for a document: the document itself, or its definitions.
    pub(crate) fn results_of(
        &self,
        verifier: &mut Verifier,
        verified: &Verified,
    ) -> Result<Vec<Finding>, Interrupted> {
        let Some(mut result) = self.describe(verified)? else { return Ok(Vec::new()) };
        let needs_hits = self.request.chunks || self.mode.symbols || self.query.history.is_some();
        let again = if needs_hits { self.with_more_hits(verifier, verified)? } else { None };
        let verified = again.as_ref().unwrap_or(verified);
        let has_chunks = self.query.history != Some(HistoryKind::Diff);
        if self.request.chunks && has_chunks || self.mode.symbols {
            result.chunks = verifier.chunks(verified, self.chunk_options(verified))?;
            let ranges: usize = result.chunks.iter().map(|chunk| chunk.ranges.len()).sum();
            result.ranges_cut = (ranges as u64) < verified.count;
        }
        if matches!(self.query.about, About::Tickets(_)) {
            result.decode_ticket();
        }
        if self.mode.symbols {
            return Ok(self.for_each_pull_request(verified, self.symbol_results(&result)));
        }
        if self.query.history.is_some() {
            self.describe_change(verifier, verified, &mut result)?;
        }
        self.describe_values(verifier, verified, &mut result)?;
        let mut results = self.for_each_pull_request(verified, vec![result]);
        if self.query.dependencies {
            self.describe_dependencies(verifier, verified, &mut results)?;
        }
        Ok(results)
    }

    /// Returns whether [`Self::results_of`] would only add chunks to [`Self::describe`], as they are cut from the units.
    pub(crate) fn has_plain_chunks(&self, verified: &Verified) -> bool {
        let view = &self.segments[verified.segment as usize].view;
        self.request.chunks
            && !self.mode.symbols
            && self.query.about == About::Code
            && self.query.history.is_none()
            && !self.query.pull_requests
            && !self.query.dependencies
            && self.query.counted.is_none()
            && view.encoded(view.documents.get(verified.document).blob).is_none()
    }

    /// Verifies a document again if this verifier would keep more of its matches.
    pub(crate) fn with_more_hits(
        &self,
        verifier: &mut Verifier,
        verified: &Verified,
    ) -> Result<Option<Verified>, Interrupted> {
        let kept = verified.hits.len();
        if (kept as u64) < verified.count && kept.min(RANKED_HITS) < verifier.keep_hits {
            verifier.verify(verified.segment, verified.document)
        } else {
            Ok(None)
        }
    }

    pub(crate) fn chunk_options(&self, verified: &Verified) -> ChunkOptions {
        ChunkOptions {
            context_lines: self.request.context_lines,
            line_bytes: self.request.limits.line_bytes,
            hits: self.matches_of_result(),
            every_hit: self.mode.symbols,
            passage: verified.passage.as_ref().map(|bytes| (bytes.start, bytes.end)),
        }
    }

    /// Returns a sort key that places documents of one unit next to each other.
    fn place_of(&self, verified: &Verified) -> u64 {
        let blob = self.segments[verified.segment as usize].blob_of(verified.document);
        u64::from(verified.segment) << 32 | u64::from(blob.first_piece)
    }

    /// Returns a result without its content, or `None` if the repository no longer exists.
    pub(crate) fn describe(&self, verified: &Verified) -> Result<Option<Finding>, IndexError> {
        let Some(mut result) = self.describe_in(verified, &|_| true)? else { return Ok(None) };
        result.other_versions = self.other_versions(verified.candidate())?;
        Ok(Some(result))
    }

    /// Like [`Self::describe`], with only the kept revisions and no other versions.
    pub(crate) fn describe_in(
        &self,
        verified: &Verified,
        keep: &dyn Fn(&str) -> bool,
    ) -> Result<Option<Finding>, IndexError> {
        let segment = &self.segments[verified.segment as usize];
        let document = segment.view.documents.get(verified.document);
        let id = self.repository_of(verified);
        let mount = segment.mount;
        let snapshot = mount.map(|mount| &mount.snapshot).or_else(|| self.snapshot_of(id));
        let state = snapshot.and_then(|snapshot| {
            let state = snapshot.manifest.repositories.get(&id)?;
            Some((Arc::clone(snapshot.infos.get(&id)?), state))
        });
        let Some((repository, state)) = state else { return Ok(None) };
        let mut branches: Vec<String> = segment
            .loaded
            .live
            .of(id)
            .into_iter()
            .flatten()
            .filter(|(name, documents)| documents.contains(verified.document) && keep(name))
            .filter(|(name, _)| mount.is_none_or(|mount| mount.has_revision(name)))
            .map(|(name, _)| name.clone())
            .collect();
        let default = repository.default_branch.as_ref();
        let is_past = |name: &str| mount.is_some() || segment.snapshot.is_past(id, name);
        branches.order_by(|a, b| {
            let other = |name: &String| (!is_past(name), Some(name) != default);
            (other(a), a).cmp(&(other(b), b))
        });
        let revision = branches.first().and_then(|name| state.revisions.get(name));
        // A date or `main~3` may name another commit by the time the file is read.
        for name in branches.iter_mut().filter(|name| is_past(name)) {
            if let Some(revision) = state.revisions.get(name) {
                *name = revision.commit.chars().take(ABBREVIATED_COMMIT).collect();
            }
        }
        // Neighbouring dates often name one commit.
        branches.dedup();
        let is_content = verified.count > 0 && self.query.options.result_type != ResultType::Path;
        let kind = if is_content { MatchKind::Content } else { MatchKind::Path };
        let path = segment.view.path(verified.document);
        let is_file = self.query.about == About::Code && self.query.history.is_none();
        Ok(Some(Finding {
            commit: revision.map(|revision| revision.commit.clone()).unwrap_or_default(),
            branches,
            other_revision: self.other_revision(verified, keep),
            path: path.to_vec(),
            generated: is_file && segment.view.flags_of(&document, path) & flag::GENERATED != 0,
            // A question finds its words in the submodule's own paths.
            path_ranges: match mount {
                Some(mount) if self.query.question.is_none() => {
                    mount.own_ranges(&verified.path_ranges)
                }
                _ => verified.path_ranges.clone(),
            },
            submodule: mount.map(|mount| mount.found()),
            content: Some(segment.view.content_id(document.blob)?),
            language: segment.language_of(verified.document).map(|language| language.name()),
            indexed_at: SystemTime::UNIX_EPOCH
                + Duration::from_millis(revision.map_or(0, |revision| revision.indexed_at)),
            match_count: verified.matches(),
            score: verified.score,
            ..Finding::new(kind, repository)
        }))
    }

    /// Returns a result for each definition in a document's result.
    fn symbol_results(&self, result: &Finding) -> Vec<Finding> {
        let wanted_kind = match &self.query.options.select {
            Some(Select::Symbol(kind)) => kind.map(SymbolKind::as_str),
            _ => None,
        };
        let is_wanted = |symbol: &&SymbolHit| wanted_kind.is_none_or(|kind| kind == symbol.kind);
        let of_chunk = |chunk: &Chunk| {
            let symbols = chunk.symbols.iter().filter(is_wanted);
            symbols
                .map(|symbol| {
                    let chunks = if self.request.chunks { vec![chunk.clone()] } else { Vec::new() };
                    let symbol = Some(symbol.clone());
                    Finding {
                        kind: MatchKind::Symbol,
                        chunks,
                        symbol,
                        match_count: 1,
                        ranges_cut: false,
                        ..result.clone()
                    }
                })
                .collect::<Vec<_>>()
        };
        result.chunks.iter().flat_map(of_chunk).collect()
    }
}
