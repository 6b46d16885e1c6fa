//! Finds the places of a name: exactly where a SCIP index knows the files, and else by their syntax.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::time::Duration;

use aeterna_index::query::quoted;
use aeterna_syntax::SymbolKind;
use aeterna_syntax::languages::Language;
use aeterna_syntax::navigation::{FileId, Limits, Resolver, Target};

use super::exact::{Indexes, Known};
use super::workspace::{HOME, Workspace, folder_of, symbol, word};
use crate::api::navigation::{Confidence, Lookup};

/// Time after which the resolver stops following imports and types.
const RESOLVER_TIME: Duration = Duration::from_secs(10);
/// Number of files in other repositories that are checked for a symbol that an index only uses.
const MAX_EXTERNAL_FILES: usize = 20;
/// Maximum number of places.
const MAX_HITS: usize = 5_000;
/// Languages whose files use each other's definitions.
const FAMILIES: &[&[&str]] = &[
    &["C", "C++", "Objective-C", "Cuda"],
    &["JavaScript", "TypeScript", "TSX"],
    &["Java", "Kotlin", "Scala"],
];

/// Returns the names of a language and of those related to it.
pub fn family(language: Option<Language>) -> Vec<&'static str> {
    let Some(language) = language.map(Language::name) else { return Vec::new() };
    let family = FAMILIES.iter().find(|family| family.contains(&language));
    family.map_or_else(|| vec![language], |family| family.to_vec())
}

#[derive(Clone)]
pub struct Hit {
    pub file: FileId,
    pub range: Range<u32>,
    pub confidence: Confidence,
    pub is_definition: bool,
    pub kind: Option<SymbolKind>,
    pub container: Option<String>,
}

impl Hit {
    fn new(file: &FileId, range: Range<u32>, confidence: Confidence, is_definition: bool) -> Self {
        Self { file: file.clone(), range, confidence, is_definition, kind: None, container: None }
    }
}

/// A name, and what is known about it.
pub struct Subject<'a> {
    pub name: String,
    /// Empty unless a SCIP index knows the name.
    pub symbols: Vec<Known>,
    file: FileId,
    offset: u32,
    max_files: usize,
    workspace: &'a Workspace,
    indexes: Indexes<'a>,
    resolver: Resolver<'a>,
}

impl<'a> Subject<'a> {
    /// Returns the name at the first of these offsets that has one.
    pub fn at(
        workspace: &'a Workspace,
        file: FileId,
        offsets: &[u32],
        max_files: usize,
    ) -> Option<Self> {
        let (source, indexes) = (workspace.source(&file)?, Indexes::new(workspace));
        let (offset, name, symbols) = offsets.iter().find_map(|&offset| {
            let parsed = source.parsed.as_ref().and_then(|parsed| parsed.name_at(offset));
            let (range, symbols) = indexes.at(&file, offset).unzip();
            let name = parsed.map(|(name, _)| name).or(range.map(|range| source.slice(&range)))?;
            Some((offset, name.to_owned(), symbols.unwrap_or_default()))
        })?;
        let mut limits = Limits::default();
        limits.files += max_files;
        limits.time = RESOLVER_TIME;
        let resolver = Resolver::new(workspace, limits);
        Some(Self { name, symbols, file, offset, max_files, workspace, indexes, resolver })
    }

    /// Returns the places, the most certain first.
    pub fn find(&mut self, lookup: Lookup) -> Vec<Hit> {
        let mut hits = match lookup {
            Lookup::Definitions => self.definitions(),
            Lookup::References => self.references(),
            Lookup::Implementations => self.implementations(),
        };
        if self.resolver.was_cut() {
            self.workspace.limit_reached("not all imports and types were followed");
        }
        let mut seen = HashSet::new();
        hits.retain(|hit| seen.insert((hit.file.clone(), hit.range.start)));
        self.keep_best(&mut hits);
        let mut files: Vec<FileId> = hits.iter().map(|hit| hit.file.clone()).collect();
        if deduplicate(&mut files) > self.max_files {
            hits.retain(|hit| files[..self.max_files].contains(&hit.file));
            self.note_more_files();
        }
        hits
    }

    fn keep_best(&self, hits: &mut Vec<Hit>) {
        hits.sort_by_key(|hit| hit.confidence);
        if hits.len() > MAX_HITS {
            hits.truncate(MAX_HITS);
            self.workspace.limit_reached(&format!("only {MAX_HITS} places are listed"));
        }
    }

    fn note_more_files(&self) {
        let message = format!("more than {} files have this name", self.max_files);
        self.workspace.limit_reached(&message);
    }

    /// Returns the definitions that the indexes of these symbols have.
    fn indexed_definitions(&self, symbols: impl Iterator<Item = Known>) -> Vec<Hit> {
        let mut hits = Vec::new();
        let files = symbols.flat_map(|known| {
            known.defining_files().into_iter().map(move |file| (known.clone(), file))
        });
        for (number, (known, file)) in files.enumerate() {
            if number == self.max_files {
                self.note_more_files();
                break;
            }
            let ranges = self.indexes.definitions_in(&known, &file).into_iter();
            hits.extend(ranges.map(|range| Hit::new(&file, range, Confidence::Sure, true)));
        }
        hits
    }

    /// Returns the definitions of the symbols, from their own index or else from another one.
    fn exact_definitions(&self) -> Vec<Hit> {
        let mut hits = self.indexed_definitions(self.symbols.iter().cloned());
        let is_external =
            |known: &Known| known.symbol().key != 0 && known.symbol().defining_files.is_empty();
        if !hits.is_empty() || !self.symbols.iter().any(is_external) {
            return hits;
        }
        for scope in [self.workspace.within(HOME), self.workspace.outside(HOME)] {
            let query = format!("{scope} {} {}", symbol(&self.name), self.languages());
            for file in self.workspace.search(&query, MAX_EXTERNAL_FILES).files {
                let words = self.indexes.words(&file, &self.name, &self.symbols);
                let defining = words.into_iter().flatten().filter(|word| word.is_definition);
                hits.extend(defining.map(|one| Hit::new(&file, one.range, Confidence::Sure, true)));
            }
        }
        hits
    }

    fn definitions(&mut self) -> Vec<Hit> {
        let exact = self.exact_definitions();
        if !exact.is_empty() {
            return exact;
        }
        let target = self.resolver.definitions(&self.file, self.offset);
        let definitions = target.into_iter().flat_map(|target| target.definitions);
        let mut hits = Vec::new();
        for found in definitions {
            let mut hit = Hit::new(&found.file, found.name, found.confidence.into(), true);
            (hit.kind, hit.container) = (found.kind, found.container);
            if !self.symbols.is_empty()
                && let Some(words) = self.indexes.words(&hit.file, &self.name, &self.symbols)
                && words.iter().any(|word| word.range == hit.range && !word.is_wanted)
            {
                hit.confidence = Confidence::SameName;
            }
            hits.push(hit);
        }
        hits
    }

    fn implementations(&self) -> Vec<Hit> {
        if self.symbols.is_empty() {
            let message = "implementations come from a SCIP index, and none has this version of \
                           the file; see `aeterna scip upload`";
            self.workspace.gap("noScipIndex", message, None);
        }
        let symbols = self.symbols.iter().flat_map(|known| self.indexes.implementations(known));
        self.indexed_definitions(symbols)
    }

    fn references(&mut self) -> Vec<Hit> {
        // Files without an index are compared with the definition that the index names.
        let exact = self.exact_definitions().into_iter().next();
        let target = exact
            .as_ref()
            .and_then(|hit| self.resolver.definitions(&hit.file, hit.range.start))
            .filter(|target| target.name == self.name)
            .or_else(|| self.resolver.definitions(&self.file, self.offset));
        let files = self.candidates(exact.map(|hit| hit.file), target.as_ref());
        self.workspace.load(&files);
        let mut hits = Vec::new();
        for file in &files {
            hits.extend(self.references_in(file, target.as_ref()));
            if hits.len() > 2 * MAX_HITS {
                self.keep_best(&mut hits);
            }
        }
        hits
    }

    fn references_in(&mut self, file: &FileId, target: Option<&Target>) -> Vec<Hit> {
        let Some(source) = self.workspace.source(file) else { return Vec::new() };
        if source.parsed.is_none() && source.language.is_some() {
            let message = "files that are too complex to parse are skipped";
            self.workspace.gap("fileNotIndexed", message, Some(&file.path));
        }
        let words = match self.symbols.is_empty() {
            true => None,
            false => self.indexes.words(file, &self.name, &self.symbols),
        };
        // What an index leaves out of its file is rarely a reference.
        let best = if words.is_some() { Confidence::Likely } else { Confidence::Sure };
        let mut hits = BTreeMap::new();
        for found in target.map(|target| self.resolver.references(target, file)).unwrap_or_default()
        {
            let confidence = best.max(found.confidence.into());
            let hit = Hit::new(file, found.name, confidence, found.is_definition);
            hits.insert(hit.range.end, hit);
        }
        for word in words.unwrap_or_default() {
            let confidence = if word.is_wanted { Confidence::Sure } else { Confidence::SameName };
            hits.insert(word.range.end, Hit::new(file, word.range, confidence, word.is_definition));
        }
        hits.into_values().collect()
    }

    /// Returns the files that may use the name, the most promising first.
    fn candidates(&self, exact: Option<FileId>, target: Option<&Target>) -> Vec<FileId> {
        let definition = target.and_then(|target| target.definitions.first());
        let origin = exact.or(definition.map(|one| one.file.clone())).unwrap_or(self.file.clone());
        let mut files = vec![self.file.clone(), origin.clone()];
        let listed = self.symbols.iter().map(|known| [known.defining_files(), known.using_files()]);
        files.extend(listed.flatten().flatten());
        let is_local = match self.symbols.is_empty() {
            true => target.is_some_and(|target| target.is_local),
            false => self.symbols.iter().all(|known| known.symbol().key == 0),
        };
        let uses = format!("{} {}", word(&self.name), self.languages());
        let mut scopes = vec![self.workspace.within(HOME)];
        scopes.extend((origin.root != HOME).then(|| self.workspace.within(origin.root)));
        scopes.push(self.workspace.outside(origin.root));
        // Files that name the type or the module of the definition are more likely to use it.
        let container = definition.and_then(|one| one.container.as_deref());
        let parts = container.into_iter().chain(origin.path.rsplit(['/', '.']).skip(1).take(2));
        let hints: Vec<String> = parts.filter(|part| !part.is_empty()).map(word).collect();
        let mut has_more = false;
        for scope in scopes.iter().filter(|_| !is_local) {
            let search = |more: &str| {
                self.workspace.search(&format!("{scope} {uses} {more}"), self.max_files)
            };
            let all = search("");
            if all.has_more {
                let narrower = folder_of(&origin.path).into_iter().chain(hints.iter().cloned());
                for term in narrower {
                    if deduplicate(&mut files) < self.max_files {
                        files.extend(search(&term).files);
                    }
                }
            }
            files.extend(all.files);
            has_more = all.has_more || deduplicate(&mut files) > self.max_files;
            if has_more {
                break;
            }
        }
        if deduplicate(&mut files) > self.max_files || has_more {
            self.note_more_files();
        }
        files.truncate(self.max_files);
        files
    }

    /// Returns a term that selects the languages that can use the name.
    fn languages(&self) -> String {
        let family = family(self.workspace.source(&self.file).and_then(|source| source.language));
        let terms: Vec<String> = family.iter().map(|one| format!("lang:{}", quoted(one))).collect();
        if terms.is_empty() { String::new() } else { format!("({})", terms.join(" OR ")) }
    }
}

/// Keeps the first of equal files, and returns how many remain.
fn deduplicate(files: &mut Vec<FileId>) -> usize {
    let mut seen = HashSet::new();
    files.retain(|file| seen.insert(file.clone()));
    files.len()
}
