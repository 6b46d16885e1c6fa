//! Writes a segment's symbol file. Several threads parse contents, and the results are written in order.

use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use parking_lot::Mutex;

use super::symbols::{
    BlobSymbols, StoredSymbol, SymbolFile, SymbolWriter, encode_symbols, folded_name,
};
use super::{TextId, View};
use crate::IndexError;
use crate::document::OmitReason;
use crate::languages::Language;
use crate::options::{ShardOptions, yield_to_searches};
use crate::symbols::{Extractor, Limits};

/// Blobs that a thread takes at a time.
const BATCH: u32 = 64;
/// Number of batches that may wait to be written.
const WAITING: usize = 4;

/// Only one content of at least this size is parsed at a time in the whole process, since a syntax tree can take tens
/// of times as much memory.
const LARGE_CONTENT: usize = 2 << 20;

static LARGE: Mutex<()> = Mutex::new(());

/// Known symbols of texts in a language, which are not extracted again.
pub(crate) type KnownSymbols = HashMap<(TextId, Language), (Arc<SymbolFile>, u32)>;

pub(crate) struct SymbolReader<'a> {
    pub(crate) view: View<'a>,
    pub(crate) known: &'a KnownSymbols,
    pub(crate) options: &'a ShardOptions,
    pub(crate) cancelled: &'a (dyn Fn() -> bool + Sync),
}

impl SymbolReader<'_> {
    /// Writes and syncs the file. If this fails or is cancelled, no file is left.
    pub(crate) fn write(&self, path: &Path) -> Result<(), IndexError> {
        let next = AtomicU32::new(0);
        let stop = AtomicBool::new(false);
        let (sender, receiver) = sync_channel(WAITING);
        std::thread::scope(|scope| {
            for _ in 0..self.options.threads.max(1) {
                let sender = sender.clone();
                scope.spawn(|| self.work(&next, &stop, sender));
            }
            drop(sender);
            let written = self.collect(&receiver, path);
            stop.store(true, Ordering::Relaxed);
            // Unblocks threads that wait to send a batch, so that they see `stop`.
            drop(receiver);
            written
        })?
        .finish()
    }

    fn work(
        &self,
        next: &AtomicU32,
        stop: &AtomicBool,
        sender: SyncSender<Result<(u32, Vec<BlobSymbols>), IndexError>>,
    ) {
        yield_to_searches(self.options.nice);
        let mut extractor = Extractor::new();
        let mut content = Vec::new();
        loop {
            let first = next.fetch_add(BATCH, Ordering::Relaxed);
            if first >= self.view.blobs.len() || stop.load(Ordering::Relaxed) {
                return;
            }
            let end = self.view.blobs.len().min(first + BATCH);
            let batch = (first..end).map(|blob| self.blob(blob, &mut extractor, &mut content));
            let batch = if (self.cancelled)() {
                Err(IndexError::Cancelled)
            } else {
                batch.collect::<Result<Vec<_>, _>>().map(|batch| (first, batch))
            };
            // Starts before this batch, to include the pages at the borders between batches.
            self.view.release_blobs(first.saturating_sub(4 * BATCH)..end);
            if sender.send(batch).is_err() {
                return;
            }
        }
    }

    /// Receives batches in any order and writes them in the order of blobs.
    fn collect(
        &self,
        receiver: &Receiver<Result<(u32, Vec<BlobSymbols>), IndexError>>,
        path: &Path,
    ) -> Result<SymbolWriter, IndexError> {
        let mut writer = SymbolWriter::create(path)?;
        let mut early = BTreeMap::new();
        let mut wanted = 0;
        for batch in receiver {
            let (first, blobs) = batch?;
            early.insert(first, blobs);
            while let Some(blobs) = early.remove(&wanted) {
                blobs.iter().try_for_each(|blob| writer.add(blob))?;
                wanted += blobs.len() as u32;
            }
        }
        Ok(writer)
    }

    fn blob(
        &self,
        blob: u32,
        extractor: &mut Extractor,
        content: &mut Vec<u8>,
    ) -> Result<BlobSymbols, IndexError> {
        let record = self.view.blobs.get(blob);
        let language =
            self.view.segment.languages.get(usize::from(record.language)).copied().flatten();
        let Some(language) = language.filter(|language| Extractor::supports(*language)) else {
            return Ok(BlobSymbols::default());
        };
        if record.omitted != 0 || record.length == 0 {
            return Ok(BlobSymbols::default());
        }
        content.clear();
        self.view.read_blob(blob, content)?;
        if let Some((file, number)) = self.known.get(&(self.view.text_id(blob)?, language)) {
            return Ok(of_blob(&file.symbols(*number)?, content, file.gap(*number)));
        }
        let is_large = content.len() >= LARGE_CONTENT;
        let _one = is_large.then(|| LARGE.lock());
        let limits = Limits {
            time: Duration::from_millis(self.options.symbol_timeout_ms),
            ..Limits::default()
        };
        match extractor.extract_unless(self.cancelled, language, content, &limits) {
            Ok(symbols) => {
                let stored = symbols.iter().map(|symbol| StoredSymbol {
                    start: symbol.name.start,
                    length: symbol.name.end - symbol.name.start,
                    kind: symbol.kind,
                    container: symbol.container,
                });
                let gap = extractor.was_cut().then_some(OmitReason::SomeDefinitions);
                Ok(of_blob(&stored.collect::<Vec<_>>(), content, gap))
            }
            Err(_) if (self.cancelled)() => Err(IndexError::Cancelled),
            Err(error) => {
                tracing::info!(%error, blob, "a file has no symbols");
                Ok(BlobSymbols { gap: Some(OmitReason::NoDefinitions), ..BlobSymbols::default() })
            }
        }
    }
}

fn of_blob(symbols: &[StoredSymbol], content: &[u8], gap: Option<OmitReason>) -> BlobSymbols {
    BlobSymbols { encoded: encode_symbols(symbols), names: names(symbols, content), gap }
}

fn names(symbols: &[StoredSymbol], content: &[u8]) -> Vec<String> {
    let mut names: Vec<String> = symbols
        .iter()
        .filter_map(|symbol| {
            let start = symbol.start as usize;
            folded_name(content.get(start..start + symbol.length as usize)?)
        })
        .collect();
    names.sort_unstable();
    names.dedup();
    names
}
