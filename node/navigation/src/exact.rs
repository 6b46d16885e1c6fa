//! Reads symbols from uploaded SCIP indexes, for the files of a lookup.

use std::any::Any;
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::io;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use aeterna_repo::catalog::scip::Upload;
use aeterna_syntax::navigation::FileId;
use prost::Message;
use uuid::Uuid;

use super::source::Source;
use super::workspace::Workspace;
use crate::navigator::Navigator;
use crate::scip::format::{
    Directory, FileBlock, Meanings, Occurrence, Symbol, SymbolBlock, VERSION, content_key, unpack,
};
use crate::scip::words::BYTE_ORDER_MARK;

/// Estimated bytes of memory per byte of an encoded block.
const MEMORY_PER_BYTE: usize = 6;
const MAX_DEFINITIONS_IN_FILE: usize = 100;
const MAX_RELATED: usize = 5_000;

/// The id of an upload, and the number of a block in it.
pub(crate) type BlockKey = (Uuid, u32);
pub(crate) type Block = Arc<dyn Any + Send + Sync>;

/// The directory of a SCIP index, with its file numbers sorted by path.
struct Listing {
    directory: Directory,
    by_path: Vec<u32>,
}

impl Listing {
    fn new(directory: Directory) -> Self {
        let mut by_path: Vec<u32> = (0..directory.paths.len() as u32).collect();
        by_path.sort_by_key(|file| &directory.paths[*file as usize]);
        Self { directory, by_path }
    }

    /// Returns a file's number in the index, unless `source` differs from the content that was indexed.
    fn number(&self, path: &str, source: &Source) -> Option<u32> {
        let Directory { paths, contents, .. } = &self.directory;
        let at = self.by_path.binary_search_by_key(&path, |file| paths[*file as usize].as_str());
        let file = self.by_path[at.ok()?];
        (*contents.get(file as usize)? == content_key(&source.object)).then_some(file)
    }
}

#[derive(Clone)]
struct Index {
    root: u32,
    upload: Rc<Upload>,
    listing: Arc<Listing>,
}

impl Index {
    fn files(&self, numbers: &[u32]) -> Vec<FileId> {
        let paths = numbers.iter().filter_map(|at| self.listing.directory.paths.get(*at as usize));
        paths.map(|path| FileId { root: self.root, path: path.as_str().into() }).collect()
    }
}

#[derive(Clone)]
pub(crate) struct Known {
    index: Index,
    number: u32,
    block: Arc<Vec<Symbol>>,
    at: usize,
}

impl Known {
    pub(crate) fn symbol(&self) -> &Symbol {
        &self.block[self.at]
    }

    pub(crate) fn defining_files(&self) -> Vec<FileId> {
        self.index.files(&self.symbol().defining_files)
    }

    pub(crate) fn using_files(&self) -> Vec<FileId> {
        self.index.files(&self.symbol().using_files)
    }

    /// Returns whether two symbols are the same, ignoring package versions across indexes. If both indexes define the
    /// symbol but in different files, the two are distinct, because unrelated packages can have the same name.
    fn is(&self, other: &Self) -> bool {
        if self.index.upload.id == other.index.upload.id {
            return self.number == other.number;
        }
        let is_alike = self.symbol().key != 0 && self.symbol().key == other.symbol().key;
        is_alike && {
            let own = self.defining_files();
            let others = other.defining_files();
            own.is_empty() || others.is_empty() || own.iter().any(|file| others.contains(file))
        }
    }
}

/// How the symbol of a word relates to the wanted symbols, the closest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    Wanted,
    /// The references to a wanted symbol include those to this one.
    Related,
    /// Another symbol, for which the index has no definition. Another index may know it under another name.
    Undefined,
    Other,
}

/// An occurrence of a name that is recorded in a SCIP index.
pub(crate) struct Word {
    pub range: Range<u32>,
    pub verdict: Verdict,
    pub is_definition: bool,
}

type Document = Rc<(Index, Vec<Occurrence>)>;

pub(crate) struct Indexes<'a> {
    workspace: &'a Workspace,
    /// The uploads for each root of the workspace, in order of preference.
    uploads: RefCell<HashMap<u32, Rc<[Rc<Upload>]>>>,
    /// Whether the commit of an upload can be read.
    readable: RefCell<HashMap<Uuid, bool>>,
    documents: RefCell<HashMap<FileId, Option<Document>>>,
}

impl<'a> Indexes<'a> {
    pub(crate) fn new(workspace: &'a Workspace) -> Self {
        Self {
            workspace,
            uploads: RefCell::default(),
            readable: RefCell::default(),
            documents: RefCell::default(),
        }
    }

    fn uploads(&self, number: u32) -> Rc<[Rc<Upload>]> {
        let list = || {
            let root = self.workspace.root(number);
            let listed = self.workspace.wait(async { Ok(root.repository.scip_uploads().await?) });
            let mut uploads = listed.unwrap_or_default();
            uploads.sort_by_key(|upload| upload.commit != root.commit);
            uploads.into_iter().map(Rc::new).collect()
        };
        Rc::clone(self.uploads.borrow_mut().entry(number).or_insert_with(list))
    }

    /// An index holds text of its commit, so it is used only while that commit can be read.
    fn is_readable(&self, index: &Index) -> bool {
        let check = || self.workspace.has_commit(index.root, &index.upload.commit);
        *self.readable.borrow_mut().entry(index.upload.id).or_insert_with(check)
    }

    fn block<M: Message + Default, T: Send + Sync + 'static>(
        &self,
        key: BlockKey,
        prepare: impl FnOnce(M) -> T,
    ) -> Option<Arc<T>> {
        let Navigator { state, blocks, .. } = &*self.workspace.navigator;
        let catalog = state.manager.catalog();
        if let Some(block) = blocks.lookup(&key) {
            return block.downcast().ok();
        }
        let stored = self.workspace.wait(async { Ok(catalog.scip_block(key.0, key.1).await?) })?;
        let stored = stored.ok_or_else(|| io::Error::other("it was deleted"));
        let unpacked = stored.and_then(|stored| unpack::<M>(&stored));
        let (message, bytes) = unpacked.map_err(|error| self.unreadable(key.0, &error)).ok()?;
        let block = Arc::new(prepare(message));
        blocks.insert(key, Arc::clone(&block) as Block, bytes * MEMORY_PER_BYTE);
        Some(block)
    }

    fn unreadable(&self, upload: Uuid, reason: &dyn std::fmt::Display) {
        let message = format!("a SCIP index cannot be read: {reason}");
        self.workspace.gap("requestFailed", &message, Some(&upload.to_string()));
    }

    /// Reads the index's data about a file, unless the file has changed since it was indexed.
    fn stored<T>(
        &self,
        index: &Index,
        path: &str,
        source: &Source,
        read: impl FnOnce(&Meanings) -> Option<T>,
    ) -> Option<T> {
        let (block, at) = Directory::file_block(index.listing.number(path, source)?);
        let block = self.block((index.upload.id, block), |block: FileBlock| block)?;
        read(block.files.get(at)?)
    }

    fn occurrences(&self, index: &Index, path: &str, source: &Source) -> Option<Vec<Occurrence>> {
        let mut found = self.stored(index, path, source, |all| all.decode(&source.text))?;
        if source.text.starts_with(BYTE_ORDER_MARK) {
            for first in found.iter_mut().take_while(|one| one.range.start == 0) {
                first.range.start = BYTE_ORDER_MARK.len() as u32;
            }
        }
        Some(found)
    }

    /// Returns the version of a file that the indexer read.
    fn indexed_source(&self, index: &Index, file: &FileId) -> Option<Arc<Source>> {
        let now = self.workspace.source(file);
        now.filter(|now| index.listing.number(&file.path, now).is_some())
            .or_else(|| self.workspace.source_at(file, &index.upload.commit))
    }

    /// Returns the signature and documentation of a symbol.
    pub(crate) fn hover(&self, known: &Known) -> Option<String> {
        let Symbol { hover, defining_files, .. } = known.symbol();
        if !hover.is_empty() {
            return Some(hover.clone());
        }
        let file = known.index.files(defining_files.get(..1)?).pop()?;
        let source = self.indexed_source(&known.index, &file)?;
        self.stored(&known.index, &file.path, &source, |meanings| {
            let hover = meanings.hover(&source.text, known.number);
            hover.map_err(|error| self.unreadable(known.index.upload.id, &error)).ok()?
        })
    }

    /// Returns the occurrences of a file from the first readable index that has its path and content.
    fn document(&self, file: &FileId) -> Option<Document> {
        let find = || {
            self.uploads(file.root).iter().find_map(|upload| {
                file.path.strip_prefix(&upload.root)?;
                let listing = self.block((upload.id, 0), Listing::new)?;
                if listing.directory.version != VERSION {
                    self.unreadable(
                        upload.id,
                        &"another version of Aeterna has stored it; upload it again",
                    );
                    return None;
                }
                let index = Index { root: file.root, upload: Rc::clone(upload), listing };
                let source = self.workspace.source(file)?;
                let occurrences = self.occurrences(&index, &file.path, &source)?;
                self.is_readable(&index).then(|| Rc::new((index, occurrences)))
            })
        };
        self.documents.borrow_mut().entry(file.clone()).or_insert_with(find).clone()
    }

    fn known(&self, index: &Index, number: u32) -> Option<Known> {
        let (block, at) = index.listing.directory.symbol_block(number);
        let block = self.block((index.upload.id, block), |block: SymbolBlock| block.decode())?;
        (at < block.len()).then(|| Known { index: index.clone(), number, block, at })
    }

    /// Returns the word at an offset, with its symbols.
    pub(crate) fn at(&self, file: &FileId, offset: u32) -> Option<(Range<u32>, Vec<Known>)> {
        let document = self.document(file)?;
        let (index, occurrences) = &*document;
        let here = occurrences.iter().filter(|one| one.range.contains(&offset));
        let range = here.clone().next()?.range.clone();
        let symbols: Vec<Known> =
            here.filter_map(|one| self.known(index, one.meaning.symbol)).collect();
        (!symbols.is_empty()).then_some((range, symbols))
    }

    /// Returns the occurrences in a file that have the text `name` or refer to a wanted symbol, in order.
    pub(crate) fn words(&self, file: &FileId, name: &str, wanted: &[Known]) -> Option<Vec<Word>> {
        let document = self.document(file)?;
        let source = self.workspace.source(file)?;
        let (index, occurrences) = &*document;
        let own = wanted.iter().filter(|known| known.index.upload.id == index.upload.id);
        let own: Vec<u32> = own.map(|known| known.number).collect();
        let mut verdicts = HashMap::new();
        let mut words = Vec::new();
        for same_word in occurrences.chunk_by(|one, next| one.range == next.range) {
            let range = same_word[0].range.clone();
            let has_name = source.slice(&range) == name;
            let judged = same_word.iter().filter_map(|Occurrence { meaning, .. }| {
                let judge = || self.verdict(index, meaning.symbol, wanted);
                let verdict = if own.contains(&meaning.symbol) {
                    Verdict::Wanted
                } else if has_name {
                    *verdicts.entry(meaning.symbol).or_insert_with(judge)
                } else {
                    return None;
                };
                Some((verdict, Reverse(meaning.is_definition)))
            });
            if let Some((verdict, Reverse(is_definition))) = judged.min() {
                words.push(Word { range, verdict, is_definition });
            }
        }
        Some(words)
    }

    fn verdict(&self, index: &Index, symbol: u32, wanted: &[Known]) -> Verdict {
        let Some(known) = self.known(index, symbol) else { return Verdict::Undefined };
        let is_wanted = |known: &Known| wanted.iter().any(|one| one.is(known));
        let Symbol { counts_for, defining_files, .. } = known.symbol();
        if is_wanted(&known) {
            Verdict::Wanted
        } else if self.related(&known, counts_for).any(|other| is_wanted(&other)) {
            Verdict::Related
        } else if defining_files.is_empty() {
            Verdict::Undefined
        } else {
            Verdict::Other
        }
    }

    /// Returns the ranges in a file that define the symbol. If the file has changed since the upload, each definition
    /// is located by the text of its line.
    pub(crate) fn definitions_in(&self, known: &Known, file: &FileId) -> Vec<Range<u32>> {
        let find = || {
            let now = self.workspace.source(file)?;
            let index = &known.index;
            let then = self.indexed_source(index, file)?;
            let mut found = self.occurrences(index, &file.path, &then)?;
            found.retain(|one| one.meaning.symbol == known.number && one.meaning.is_definition);
            if found.is_empty() {
                // A module is defined by its whole file.
                return Some(std::iter::once(0..0).collect());
            }
            let ranges = found.into_iter().map(|one| one.range).take(MAX_DEFINITIONS_IN_FILE);
            Some(if Arc::ptr_eq(&now, &then) {
                ranges.collect()
            } else {
                ranges.filter_map(|range| then.moved_to(&now, &range)).collect()
            })
        };
        find().unwrap_or_default()
    }

    /// Returns the symbols in one of the lists of `known`.
    pub(crate) fn related(&self, known: &Known, numbers: &[u32]) -> impl Iterator<Item = Known> {
        if numbers.len() > MAX_RELATED {
            let message = format!("only {MAX_RELATED} implementations of a symbol are followed");
            self.workspace.limit_reached(&message);
        }
        numbers.iter().take(MAX_RELATED).filter_map(|number| self.known(&known.index, *number))
    }
}
