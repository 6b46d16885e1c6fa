//! Merges segments, keeping all their live documents.

use std::sync::Arc;

use aeterna_syntax::languages::Language;

use super::Shard;
use super::apply::omitted_kind;
use super::live::Live;
use super::maintain::Maintenance;
use super::manifest::SegmentEntry;
use super::renumbering::{Location, Renumbering};
use super::snapshot::Loaded;
use crate::IndexError;
use crate::attributes::PathAttributes;
use crate::document::{FileEntry, OmitReason};
use crate::options::ProgressSink;
use crate::segment::build::{BlobLocation, Builder, Built, NewDocument, StoredFacts};
use crate::segment::file::SectionFile;
use crate::segment::read_symbols::KnownSymbols;
use crate::segment::source::{Groups, Source};
use crate::segment::symbols::SymbolFile;
use crate::segment::tables::Layout;
use crate::segment::{Segment, TextId, View};

/// A text in a language, with the file that has its symbols and the text's number there.
type SymbolsOfText = ((TextId, Language), (Arc<SymbolFile>, u32));

impl Shard {
    pub(super) fn merge(
        &self,
        inputs: &[Loaded],
        groups: &Groups,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<Maintenance, IndexError> {
        let _scans: Vec<_> = inputs.iter().flat_map(scans_of).collect();
        let merge = Merge::of(inputs)?;
        let progress = CancelledBy(cancelled);
        let builder = Builder {
            folder: &self.folder,
            options: &self.options,
            source: Source::Segments(&merge.inputs, groups),
            progress: &progress,
            repository: "a merge",
            next_id: &self.next_id,
            own_contents: merge.own_contents,
            layout: if self.is_of_code() { Layout::Code } else { Layout::History },
            is_hurried: false,
        };
        let built = builder.build(&merge.documents)?;
        let mut symbols = Vec::new();
        let needs_symbols =
            |loaded: &Loaded| loaded.symbols.is_some() || !self.has_text_only(loaded);
        let with_symbols = self.is_of_code() && inputs.iter().any(needs_symbols);
        // Only symbols that the inputs lack are extracted.
        let write_symbols = |built: &Built| -> Result<(), IndexError> {
            let segment = Segment::open(&built.path)?;
            symbols.push(self.write_symbols(&segment, &merge.symbols, cancelled)?);
            Ok(())
        };
        let written = if with_symbols { built.iter().try_for_each(write_symbols) } else { Ok(()) };
        let merged = written.and_then(|()| {
            fail::fail_point!("merge-before-commit");
            self.commit_merge(inputs, &merge, &built, &symbols)
        });
        if !matches!(merged, Ok(Maintenance::Merged)) {
            let symbols = symbols.iter().map(|number| self.symbols_path(*number));
            self.discard_unnamed(built.into_iter().map(|built| built.path).chain(symbols));
        }
        merged
    }

    fn commit_merge(
        &self,
        inputs: &[Loaded],
        merge: &Merge,
        built: &[Built],
        symbols: &[u64],
    ) -> Result<Maintenance, IndexError> {
        let mut moves = Vec::with_capacity(merge.origins.len());
        for (output, built) in built.iter().enumerate() {
            for (document, number) in built.order.iter().enumerate() {
                moves.push((merge.origins[*number as usize], (output, document as u32)));
            }
        }
        let renumbering = Renumbering::new(moves);
        let _commit = self.commit.lock();
        let current = self.snapshot();
        let mut lives: Vec<Live> = built.iter().map(|_| Live::default()).collect();
        for (input, loaded) in inputs.iter().enumerate() {
            let Some(now) = current.segment(loaded.entry.id) else {
                return Ok(Maintenance::Idle);
            };
            for (repository, name, documents) in now.live.iter() {
                // A document was restored after the merge began. The next merge will include it.
                let Some(sets) = renumbering.of(input, documents) else {
                    return Ok(Maintenance::Idle);
                };
                for (output, mut set) in sets {
                    if let Some(before) = lives[output].of(repository).and_then(|of| of.get(name)) {
                        set |= before;
                    }
                    lives[output].set(repository, name, set);
                }
            }
        }
        let mut manifest = current.manifest.clone();
        manifest.segments.retain(|entry| !inputs.iter().any(|input| input.entry.id == entry.id));
        let written =
            built.iter().zip(&lives).zip(0usize..).try_for_each(|((built, live), place)| {
                let entry = self.entry_of(built, live)?;
                manifest
                    .segments
                    .push(SegmentEntry { symbols: symbols.get(place).copied(), ..entry });
                Ok(())
            });
        self.commit_or_discard(manifest, written)?;
        Ok(Maintenance::Merged)
    }
}

/// Lets the kernel read ahead in a segment and in its symbols.
pub(super) fn scans_of(loaded: &Loaded) -> Vec<impl Drop> {
    let symbols = loaded.symbols.iter().map(|symbols| symbols.file());
    symbols.chain([loaded.segment.file()]).map(SectionFile::sequential).collect()
}

struct CancelledBy<'a>(&'a (dyn Fn() -> bool + Sync));

impl ProgressSink for CancelledBy<'_> {
    fn progress(&self, _: u64, _: u64, _: u64) {}
    fn cancelled(&self) -> bool {
        (self.0)()
    }
}

struct Merge<'a> {
    inputs: Vec<View<'a>>,
    documents: Vec<NewDocument>,
    origins: Vec<Location>,
    symbols: KnownSymbols,
    own_contents: bool,
}

impl<'a> Merge<'a> {
    fn of(loaded: &'a [Loaded]) -> Result<Self, IndexError> {
        let mut merge = Self {
            inputs: Vec::new(),
            documents: Vec::new(),
            origins: Vec::new(),
            symbols: KnownSymbols::new(),
            own_contents: !loaded.iter().any(|loaded| loaded.is_unchecked),
        };
        for (input, loaded) in loaded.iter().enumerate() {
            let view = loaded.segment.view()?;
            for number in loaded.alive.iter() {
                let document = view.documents.get(number);
                let blob = view.blobs.get(document.blob);
                let omitted = OmitReason::from_u8(blob.omitted);
                if omitted.is_none() {
                    merge.symbols.extend(known_symbols(loaded, &view, document.blob)?);
                }
                merge.documents.push(NewDocument {
                    repository: loaded.segment.meta.repositories[document.repository as usize],
                    entry: FileEntry {
                        path: view.path(number).to_vec(),
                        content: view.content_id(document.blob)?,
                        kind: omitted.map_or(crate::FileKind::File, omitted_kind),
                        attributes: PathAttributes::default(),
                    },
                    known: Some(StoredFacts {
                        language: loaded.segment.language(document.language),
                        flags: document.flags,
                        attributes: document.attributes,
                        omitted: omitted.map(|reason| (reason, blob.length)),
                        encoded: view.known_encoding(number),
                        place: BlobLocation { segment: input, blob: document.blob },
                    }),
                });
                merge.origins.push((input, number));
            }
            merge.inputs.push(view);
        }
        Ok(merge)
    }
}

/// Returns the symbols of a segment's blob. `None` if they must be extracted again, because an older extractor found
/// them or a retry of omitted symbols was requested.
pub(super) fn known_symbols(
    loaded: &Loaded,
    view: &View<'_>,
    blob: u32,
) -> Result<Option<SymbolsOfText>, IndexError> {
    let language = loaded.segment.language(view.blobs.get(blob).language);
    let (Some(symbols), Some(language)) = (loaded.lasting_symbols(), language) else {
        return Ok(None);
    };
    if loaded.entry.retry_symbols && symbols.gap(blob).is_some() {
        return Ok(None);
    }
    Ok(Some(((view.text_id(blob)?, language), (Arc::clone(symbols), blob))))
}
