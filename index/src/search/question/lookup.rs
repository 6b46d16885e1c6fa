//! Looks up the terms of a question in the lists, paths and names of one segment, without reading any content.
//!
//! Sieves are not used: their size depends on the texts of other repositories, which must not influence a score.

use super::paths::name_start;
use super::scan::{fold_in_place, match_at, singular};
use super::terms::{Question, Term, TermSet};
use crate::IndexError;
use crate::bits::Bits;
use crate::search::candidates::SegmentCandidates;
use crate::segment::postings::ListReader;
use crate::segment::symbols::folded_name;
use crate::segment::tables::PATH_BLOCK;
use crate::trigram::gram;

/// Where the terms of a question may occur in one segment.
pub(super) struct Lookup<'a> {
    pub(super) segment: &'a SegmentCandidates<'a>,
    /// The documents that the caller may see and that pass the filters. Nothing else is counted.
    pub(super) scope: &'a Bits,
    /// For each unit, the number of its pieces that belong to the scope.
    pub(super) pieces: Vec<u32>,
    /// Terms whose trigrams are all in a unit; none for units outside the scope.
    pub(super) units: Vec<TermSet>,
    /// Number of pieces that may contain each term.
    pub(super) frequencies: Vec<u64>,
    /// Documents with each term in their file name.
    pub(super) in_name: Vec<Bits>,
    /// Documents with each term in the name of a folder.
    pub(super) in_folder: Vec<Bits>,
    /// For each term, the documents that define a name made of the term and a neighbouring term.
    pub(super) defining: Vec<Bits>,
    /// Documents that define each name of the question.
    pub(super) named: Vec<Bits>,
    pub(super) posting_bytes: u64,
}

impl<'a> Lookup<'a> {
    pub(super) fn new(
        question: &Question,
        segment: &'a SegmentCandidates<'a>,
        scope: &'a Bits,
    ) -> Result<Self, IndexError> {
        let view = &segment.view;
        let documents = segment.loaded.segment.unit_documents(view);
        let is_whole = scope.count() == scope.len();
        let in_scope = |unit| match is_whole {
            true => documents.of(unit).len(),
            false => documents.of(unit).iter().filter(|one| scope.contains(**one)).count(),
        };
        let sets = |count| vec![Bits::none(scope.len()); count];
        let mut lookup = Self {
            segment,
            scope,
            pieces: (0..view.units.len()).map(|unit| in_scope(unit) as u32).collect(),
            units: vec![0; view.units.len() as usize],
            frequencies: vec![0; question.terms.len()],
            in_name: sets(question.terms.len()),
            in_folder: sets(question.terms.len()),
            defining: sets(question.terms.len()),
            named: sets(question.names.len()),
            posting_bytes: 0,
        };
        lookup.read_contents(question)?;
        lookup.read_paths(question)?;
        lookup.read_definitions(question)?;
        Ok(lookup)
    }

    fn read_contents(&mut self, question: &Question) -> Result<(), IndexError> {
        let lists = self.segment.loaded.segment.content_lists()?;
        let mut units = Bits::none(self.segment.view.units.len());
        (0..)
            .zip(&self.pieces)
            .filter(|(_, count)| **count > 0)
            .for_each(|(unit, _)| units.insert(unit));
        for (number, term) in question.terms.iter().enumerate() {
            let mut frequency = 0;
            self.containing(&lists, term.key(), units.clone())?.iter().for_each(|unit| {
                self.units[unit as usize] |= 1 << number;
                frequency += u64::from(self.pieces[unit as usize]);
            });
            self.frequencies[number] = frequency;
        }
        Ok(())
    }

    /// Returns the subset of the units that have every trigram of a text.
    fn containing(
        &mut self,
        lists: &ListReader,
        text: &[u8],
        mut units: Bits,
    ) -> Result<Bits, IndexError> {
        for three in text.windows(3) {
            let mut listed = Bits::none(units.len());
            if let Some(place) = lists.find(gram(three[0], three[1], three[2]).number())? {
                self.posting_bytes += lists.read(place, &mut listed)? as u64;
            }
            units.and(&listed);
            if units.is_empty() {
                break;
            }
        }
        Ok(units)
    }

    fn read_paths(&mut self, question: &Question) -> Result<(), IndexError> {
        let (segment, scope) = (self.segment, self.scope);
        let lists = segment.loaded.segment.path_lists()?;
        let documents = |block: u32| block * PATH_BLOCK..scope.len().min((block + 1) * PATH_BLOCK);
        let mut blocks = Bits::none(scope.len().div_ceil(PATH_BLOCK));
        for block in 0..blocks.len() {
            if scope.any_in(documents(block).start, documents(block).end) {
                blocks.insert(block);
            }
        }
        let mut of_terms = Vec::new();
        for term in &question.terms {
            of_terms.push(self.containing(&lists, term.needle.needle(), blocks.clone())?);
        }
        let mut folded = Vec::new();
        for block in blocks.iter().filter(|block| of_terms.iter().any(|set| set.contains(*block))) {
            let paths = segment.view.paths(documents(block));
            fold_in_place(question, paths, &mut folded);
            for (number, term) in question.terms.iter().enumerate() {
                if of_terms[number].contains(block) {
                    self.find_in_paths((number, term), documents(block).start, paths, &folded);
                }
            }
        }
        Ok(())
    }

    /// Searches the paths of adjacent documents, which follow each other without a separator.
    fn find_in_paths(
        &mut self,
        (number, term): (usize, &Term),
        first: u32,
        paths: &[u8],
        folded: &[u8],
    ) {
        let view = &self.segment.view;
        let (mut document, mut path) = (first, 0..view.path(first).len());
        let mut from = 0;
        while let Some(at) = term.needle.find(&folded[from..]).map(|at| from + at) {
            while at >= path.end {
                document += 1;
                path = path.end..path.end + view.path(document).len();
            }
            let is_whole = at + term.needle.needle().len() <= path.end;
            if !is_whole || !self.scope.contains(document) {
                from = path.end;
                continue;
            }
            from = at + 1;
            let (text, at) = (&paths[path.clone()], at - path.start);
            if match_at(term, text, &folded[path.clone()], at).is_some() {
                let sets =
                    if at >= name_start(text) { &mut self.in_name } else { &mut self.in_folder };
                sets[number].insert(document);
            }
        }
    }

    fn read_definitions(&mut self, question: &Question) -> Result<(), IndexError> {
        for (number, name) in question.names.iter().enumerate() {
            self.named[number] = self.documents_defining(name.written.as_bytes())?;
        }
        for (first, pair) in question.terms.windows(2).enumerate() {
            if self.frequencies[first..first + 2].contains(&0) {
                continue;
            }
            let words = [&pair[0], &pair[1]].map(|term| singular(term.word.as_bytes()));
            for name in [words.concat(), words.join(&b'_')] {
                let documents = self.documents_defining(&name)?;
                self.defining[first..first + 2].iter_mut().for_each(|set| set.or(&documents));
            }
        }
        Ok(())
    }

    fn documents_defining(&self, name: &[u8]) -> Result<Bits, IndexError> {
        let mut documents = Bits::none(self.scope.len());
        if let (Some(symbols), Some(name)) = (&self.segment.loaded.symbols, folded_name(name)) {
            for blob in symbols.defining(&name)? {
                self.segment.view.documents_of(blob).for_each(|one| documents.insert(one));
            }
        }
        documents.and(self.scope);
        Ok(documents)
    }
}
