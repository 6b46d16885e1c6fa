//! A model of indexed repositories, against which the index is checked.

use std::collections::{BTreeMap, BTreeSet};

use aeterna_index::encoding::{self, Encoding, Text};
use aeterna_index::{
    ContentId, FileEntry, FileKind, ForgeTexts, NoProgress, RepositoryId, RepositoryInfo,
    RepositoryUpdate, RevisionChange, ShardSet,
};
use aeterna_syntax::languages;
use aeterna_syntax::languages::Language;

use crate::support::{Memory, file, info};

pub(crate) type Files = BTreeMap<Vec<u8>, FileEntry>;

#[derive(Clone, Default)]
pub(crate) struct Branch {
    pub commit: String,
    pub files: Files,
}

#[derive(Clone)]
pub(crate) struct Repo {
    pub info: RepositoryInfo,
    pub texts: ForgeTexts,
    pub branches: BTreeMap<String, Branch>,
}

#[derive(Default)]
pub(crate) struct World {
    pub repos: BTreeMap<RepositoryId, Repo>,
    pub source: Memory,
    commits: u64,
}

/// A content at a path, as a search should find it.
pub(crate) struct Doc {
    pub info: RepositoryInfo,
    pub texts: ForgeTexts,
    pub path: Vec<u8>,
    pub content: ContentId,
    pub branches: BTreeSet<String>,
    /// `None` if the content is omitted.
    pub text: Option<Vec<u8>>,
    /// Each character's offset in the text and in the file, followed by the lengths of both. `None` if the text equals
    /// the file's bytes.
    pub places: Option<Vec<(usize, usize)>>,
    pub file: Vec<u8>,
    pub language: Option<Language>,
    pub further_languages: Vec<Language>,
    pub vendored: bool,
    pub generated: bool,
}

/// Replaces carriage returns by line feeds, if they end most lines of a text in UTF-8.
fn with_line_feeds(text: &[u8]) -> Vec<u8> {
    let is_alone = |at: &usize| text[*at] == b'\r' && text.get(at + 1) != Some(&b'\n');
    let alone: Vec<usize> = (0..text.len()).filter(is_alone).collect();
    let mut text = text.to_vec();
    let is_utf8 = text.starts_with(b"\xef\xbb\xbf") || str::from_utf8(&text).is_ok();
    if is_utf8 && alone.len() > text.split(|byte| *byte == b'\n').count() - 1 {
        alone.into_iter().for_each(|at| text[at] = b'\n');
    }
    text
}

fn decoded(bytes: &[u8]) -> Option<(String, Encoding)> {
    match encoding::decode(bytes, None) {
        Text::Converted(text, encoding) if encoding.name() != "UTF-8" => Some((text, encoding)),
        _ => None,
    }
}

/// Returns the bytes that chunks are cut from: those of the file, with the line ends of its text.
fn shown_bytes(file: &[u8]) -> Vec<u8> {
    let Some((text, encoding)) = decoded(file) else { return with_line_feeds(file) };
    let body = encoding.encode(&text);
    [&file[..file.len() - body.len()], &body].concat()
}

/// Returns the text that the index should have for a file's bytes.
pub(crate) fn text_of(bytes: &[u8]) -> Option<Vec<u8>> {
    let pairs = || bytes[2..].chunks_exact(2);
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        if !bytes.len().is_multiple_of(2) {
            return None;
        }
        let units: Vec<u16> = pairs().map(|pair| unit([pair[0], pair[1]])).collect();
        String::from_utf16(&units).ok()
    };
    let text = match bytes.get(..2) {
        Some([0xff, 0xfe]) => utf16(u16::from_le_bytes),
        Some([0xfe, 0xff]) => utf16(u16::from_be_bytes),
        _ => None,
    };
    match text.filter(|text| !text.contains('\0')) {
        Some(text) => Some(with_line_feeds(text.as_bytes())),
        None => match (decoded(bytes), bytes.strip_prefix(b"\xef\xbb\xbf")) {
            (Some((text, _)), _) => Some(text.into_bytes()),
            _ if bytes.iter().take(8_000).any(|byte| *byte == 0) => None,
            (None, Some(_)) => Some(with_line_feeds(bytes).split_off(3)),
            (None, None) => Some(with_line_feeds(bytes)),
        },
    }
}

fn places_of(file: &[u8], text: &[u8]) -> Option<Vec<(usize, usize)>> {
    let converted = with_line_feeds(file);
    if converted == text {
        return None;
    }
    if converted.strip_prefix(b"\xef\xbb\xbf") == Some(text) {
        return Some((0..=text.len()).map(|at| (at, at + 3)).collect());
    }
    let Text::Converted(_, encoding) = encoding::decode(file, None) else {
        panic!("not converted")
    };
    let text = std::str::from_utf8(text).unwrap();
    let length = |c: char| encoding.encode(c.encode_utf8(&mut [0; 4])).len();
    let mut at = 0;
    let mut place = file.len() - text.chars().map(length).sum::<usize>();
    let mut places = vec![(at, place)];
    for c in text.chars() {
        (at, place) = (at + c.len_utf8(), place + length(c));
        places.push((at, place));
    }
    Some(places)
}

impl Doc {
    /// Returns the start of the character at this position of the text, since other bytes have no position in a file
    /// with another encoding.
    pub(crate) fn at_character(&self, place: usize) -> usize {
        let Some(places) = &self.places else { return place };
        places[places.partition_point(|(at, _)| *at <= place) - 1].0
    }

    /// Converts a position in the file to one in the text.
    pub(crate) fn in_text(&self, place: u64) -> usize {
        let place = place as usize;
        let Some(places) = &self.places else { return place };
        let found = places.binary_search_by_key(&place, |(_, place)| *place);
        places[found.expect("a character starts there")].0
    }
}

impl World {
    /// Returns one repository, whose files are named by their numbers.
    pub(crate) fn of_contents(contents: impl Iterator<Item = impl AsRef<[u8]>>) -> Self {
        let mut world = Self::default();
        let entries = contents.enumerate().map(|(number, content)| {
            let entry = file(format!("{number}"), world.source.put(content.as_ref()));
            (entry.path.clone(), entry)
        });
        let files = entries.collect();
        let branches = [("main".to_owned(), Branch { commit: world.next_commit(), files })].into();
        let repo = Repo { info: info(1, "a/b"), texts: Default::default(), branches };
        world.repos.insert(repo.info.id, repo);
        world
    }

    pub(crate) fn next_commit(&mut self) -> String {
        self.commits += 1;
        format!("{:040x}", self.commits)
    }

    /// Returns the documents: one for each path and content on any branch.
    pub(crate) fn documents(&self) -> Vec<Doc> {
        let mut documents = Vec::new();
        for repo in self.repos.values() {
            let mut found: Vec<(&FileEntry, BTreeSet<String>)> = Vec::new();
            for (name, branch) in &repo.branches {
                for entry in branch.files.values() {
                    match found.iter_mut().find(|(known, _)| *known == entry) {
                        Some((_, branches)) => drop(branches.insert(name.clone())),
                        None => found.push((entry, [name.clone()].into())),
                    }
                }
            }
            for (entry, branches) in found {
                documents.push(self.document(repo, entry, branches));
            }
        }
        documents
    }

    fn document(&self, repo: &Repo, entry: &FileEntry, branches: BTreeSet<String>) -> Doc {
        let text = match entry.kind {
            FileKind::File => self.source.get(&entry.content).and_then(|bytes| text_of(&bytes)),
            FileKind::Symlink | FileKind::Submodule => None,
        };
        let file = self.source.get(&entry.content).unwrap_or_default();
        let places = text.as_ref().and_then(|text| places_of(&file, text));
        let seen = text.as_deref().unwrap_or_default();
        let path = entry.path.clone();
        let says = &entry.attributes;
        let language = says.language.or_else(|| languages::detect(&path, seen));
        let guessed_path = says.language.is_none().then_some(&path[..]);
        Doc {
            info: repo.info.clone(),
            texts: repo.texts.clone(),
            language,
            further_languages: languages::further_languages(language, guessed_path),
            vendored: says.vendored.unwrap_or_else(|| languages::is_vendored(&path)),
            generated: says.generated.unwrap_or_else(|| languages::is_generated(&path, seen)),
            path,
            content: entry.content,
            branches,
            text,
            places,
            file: shown_bytes(&file),
        }
    }

    pub(crate) fn index(&self, set: &ShardSet) {
        for repo in self.repos.values() {
            let revisions = repo.branches.iter().map(|(name, branch)| replace_with(name, branch));
            let update =
                RepositoryUpdate { repository: repo.info.clone(), revisions: revisions.collect() };
            let shard = set.shard_of(repo.info.id).unwrap();
            let texts = Some(&repo.texts);
            shard.apply_described(&update, texts, &self.source, &NoProgress).unwrap();
        }
    }
}

pub(crate) fn replace_with(name: &str, branch: &Branch) -> RevisionChange {
    RevisionChange::Replace {
        name: name.to_owned(),
        commit: branch.commit.clone(),
        files: branch.files.values().cloned().collect(),
    }
}

pub(crate) fn difference(name: &str, before: &Branch, after: &Branch) -> RevisionChange {
    let differs = |files: &Files, entry: &FileEntry| files.get(&entry.path) != Some(entry);
    let removed = before.files.values().filter(|entry| differs(&after.files, entry));
    let added = after.files.values().filter(|entry| differs(&before.files, entry));
    RevisionChange::Update {
        name: name.to_owned(),
        from: before.commit.clone(),
        commit: after.commit.clone(),
        removed: removed.map(|entry| (entry.path.clone(), entry.content)).collect(),
        added: added.cloned().collect(),
    }
}
