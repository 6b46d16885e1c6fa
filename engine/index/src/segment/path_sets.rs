//! The documents that filters select by their paths: tests, and the files of a language that were detected as another.

use std::collections::BTreeMap;

use aeterna_syntax::languages::{Language, further_languages, is_test};

use super::View;
use super::build::states_language;
use super::codec::{Decoder, Encoder, union};
use super::derived::{PATH_SETS, Tables};
use super::tables::Layout;
use crate::IndexError;
use crate::bits::Bits;
use crate::commit::file_path;

pub(crate) struct PathSets {
    /// The flags of documents cannot replace this set: the history has none for tests, and earlier releases set them
    /// by a looser rule.
    pub(crate) tests: Bits,
    /// Each language with its documents, except those that were detected as this language.
    pub(crate) further_languages: Vec<(Language, Bits)>,
}

pub(super) fn encode(tables: &Tables) -> Vec<u8> {
    let is_history = tables.meta.layout == Layout::History;
    let detected =
        Vec::from_iter(tables.meta.languages.iter().map(|name| Language::from_name(name)));
    let mut tests = Vec::new();
    let mut further = BTreeMap::<Language, Vec<u32>>::new();
    for (document, number) in tables.documents.iter().zip(0..) {
        let stored = tables.path(number);
        let path = if is_history { file_path(stored) } else { Some(stored) };
        tests.extend(path.is_some_and(is_test).then_some(number));
        let language = detected.get(usize::from(document.language)).copied().flatten();
        let has_stated_language = !is_history && states_language(document.attributes);
        let path = if has_stated_language { None } else { path };
        for other in further_languages(language, path) {
            further.entry(other).or_default().push(number);
        }
    }
    let mut encoder = Encoder::default();
    encoder.set(&tests);
    encoder.list(&Vec::from_iter(further), |encoder, (language, documents)| {
        encoder.bytes(language.name().as_bytes());
        encoder.set(documents);
    });
    encoder.0
}

fn decode(decoder: &mut Decoder, documents: u32) -> Option<PathSets> {
    let tests = union([decoder.bytes()?], documents);
    let named = decoder.list(|decoder| Some((decoder.bytes()?, decoder.bytes()?)))?;
    let known = named.into_iter().filter_map(|(name, set)| {
        Some((Language::from_name(std::str::from_utf8(name).ok()?)?, union([set], documents)))
    });
    Some(PathSets { tests, further_languages: known.collect() })
}

impl<'a> View<'a> {
    pub(crate) fn path_sets(&self) -> Result<&'a PathSets, IndexError> {
        let segment = self.segment;
        let documents = self.documents.len();
        let read = || segment.decoded(PATH_SETS, |decoder| decode(decoder, documents));
        super::once(&segment.cache.path_sets, read)
    }
}
