//! Repositories in memory, which answer searches as the index does. The benchmark uses them too.

use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use aeterna_syntax::languages::{Language, detect};
use aeterna_syntax::navigation::{FileId, Files, ParsedFile, Search, distance};
use aeterna_syntax::{Extractor, Limits, Symbol};

pub(crate) struct File {
    pub id: FileId,
    pub text: String,
    symbols: OnceCell<Vec<Symbol>>,
    parsed: OnceCell<Option<Arc<ParsedFile>>>,
}

impl File {
    fn language(&self) -> Option<Language> {
        detect(self.id.path.as_bytes(), self.text.as_bytes())
    }

    pub(crate) fn symbols<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Symbol> {
        let extract =
            |it| Extractor::new().extract(it, self.text.as_bytes(), &Limits::default()).ok();
        let symbols =
            self.symbols.get_or_init(|| self.language().and_then(extract).unwrap_or_default());
        symbols.iter().filter(move |it| {
            self.text.get(it.name.start as usize..it.name.end as usize) == Some(name)
        })
    }
}

#[derive(Default)]
pub(crate) struct Memory {
    pub files: Vec<File>,
    numbers: HashMap<FileId, usize>,
    by_word: HashMap<String, Vec<usize>>,
}

impl Memory {
    pub(crate) fn add(&mut self, id: FileId, text: String) {
        let words: HashSet<_> = text.split(|it: char| !it.is_alphanumeric() && it != '_').collect();
        for word in words {
            self.by_word.entry(word.to_owned()).or_default().push(self.files.len());
        }
        self.numbers.insert(id.clone(), self.files.len());
        self.files.push(File { id, text, symbols: OnceCell::new(), parsed: OnceCell::new() });
    }

    pub(crate) fn file(&self, id: &FileId) -> Option<&File> {
        self.numbers.get(id).map(|&number| &self.files[number])
    }

    fn with_word(&self, word: &str) -> &[usize] {
        let word = word.split(' ').next().unwrap_or(word);
        self.by_word
            .get(word.trim_start_matches(['#', '$', '@']).trim_end_matches(['?', '!']))
            .map_or(&[], Vec::as_slice)
    }
}

impl Files for Memory {
    fn find(&self, search: &Search<'_>) -> Vec<FileId> {
        let mut numbers = match search.defines.or(search.mentions) {
            Some(word) => self.with_word(word).to_vec(),
            None => (0..self.files.len()).collect(),
        };
        numbers.retain(|number| {
            let id = &self.files[*number].id;
            (id.root != search.near.root) == search.everywhere
                && search.matches_path(&id.path)
                && search
                    .mentions
                    .is_none_or(|word| self.with_word(word).binary_search(number).is_ok())
        });
        numbers.sort_by_cached_key(|&it| {
            let id = &self.files[it].id;
            (id != search.near, distance(&search.near.path, &id.path))
        });
        let files = numbers.into_iter().map(|number| &self.files[number]);
        let defines =
            |file: &File, name: &str| file.symbols(name).any(|it| search.kinds.contains(it.kind));
        let defining = files.filter(|file| search.defines.is_none_or(|name| defines(file, name)));
        defining.take(search.limit).map(|file| file.id.clone()).collect()
    }

    fn parsed(&self, id: &FileId) -> Option<Arc<ParsedFile>> {
        let file = self.file(id)?;
        let parse = || ParsedFile::parse(file.language()?, file.text.as_bytes()).ok().map(Arc::new);
        file.parsed.get_or_init(parse).clone()
    }

    fn repository(&self, root: u32) -> String {
        format!("acme/repo{root}")
    }
}
