//! Applies the current rules for vendored and generated paths to documents that an earlier release has classified.
//!
//! Their flags are corrected whenever a table of documents is written. Until then, filters and scores correct them in
//! memory. Priors keep the stored flags, since every first search would otherwise read all paths.

use std::collections::BTreeMap;

use aeterna_syntax::languages::{is_build_output, is_vendored};

use super::View;
use super::build::{states_generated, states_vendored};
use super::codec::{encoded_set, union};
use super::tables::{Document, Layout, flag};
use crate::IndexError;
use crate::bits::Bits;
use crate::commit::file_path;

/// Version of the rules. Up to 0.4.0, which wrote none, they were those of linguist's `vendor.yml`.
pub(super) const PATH_RULES: u32 = 1;

/// Returns the flags of a document by the current rules. Those that its repository sets are kept.
pub(super) fn current_flags(layout: Layout, document: &Document, stored_path: &[u8]) -> u8 {
    let (path, attributes) = match layout {
        Layout::Code | Layout::Temporary => (Some(stored_path), document.attributes),
        Layout::History => (file_path(stored_path), 0),
    };
    let mut flags = document.flags;
    let Some(path) = path else { return flags };
    if !states_vendored(attributes) {
        flags = if is_vendored(path) { flags | flag::VENDORED } else { flags & !flag::VENDORED };
    }
    if !states_generated(attributes) && is_build_output(path) {
        flags |= flag::GENERATED;
    }
    flags
}

impl View<'_> {
    /// Returns the [`flag`]s of a document whose path was read.
    pub(crate) fn flags_of(&self, document: &Document, path: &[u8]) -> u8 {
        match self.segment.meta.path_rules {
            PATH_RULES => document.flags,
            _ => current_flags(self.segment.meta.layout, document, path),
        }
    }

    /// Returns the vendored and the generated documents among those whose text is omitted.
    pub(crate) fn derived_omitted(&self) -> Result<&[Bits; 2], IndexError> {
        let find = || {
            let mut omitted = Bits::none(self.documents.len());
            for (_, set) in self.summary.omitted.iter().filter(|(reason, _)| reason.may_hide_text())
            {
                omitted.or(set);
            }
            let among = |flag| self.with_flag_among(flag, &omitted);
            let sets = [among(flag::VENDORED)?, among(flag::GENERATED)?];
            self.check().map(|()| sets)
        };
        super::once(&self.segment.cache.derived_omitted, find)
    }

    /// Like [`Self::documents_with_flag`], among a few documents. It reads no other paths.
    fn with_flag_among(&self, flag: u8, documents: &Bits) -> Result<Bits, IndexError> {
        if self.segment.meta.path_rules == PATH_RULES {
            let mut found = self.documents_with_flag(flag)?;
            found.and(documents);
            return Ok(found);
        }
        let flags = |number: u32| self.flags_of(&self.documents.get(number), self.path(number));
        Ok(Bits::of(documents.len(), documents.iter().filter(|number| flags(*number) & flag != 0)))
    }

    /// Returns the documents that have a [`flag`].
    pub(crate) fn documents_with_flag(&self, flag: u8) -> Result<Bits, IndexError> {
        let segment = self.segment;
        let correct = || {
            let tables = segment.tables()?;
            let mut groups = BTreeMap::<u8, Vec<u32>>::new();
            for (document, number) in tables.documents.iter().zip(0..) {
                let flags = self.flags_of(&document, tables.path(number));
                groups.entry(flags).or_default().push(number);
            }
            Ok(groups.into_iter().map(|(flags, set)| (flags, encoded_set(&set).into())).collect())
        };
        let by_flags = match segment.meta.path_rules {
            PATH_RULES => &self.summary.by_flags,
            _ => super::once(&segment.cache.corrected_flags, correct)?,
        };
        let sets = by_flags.iter().filter(|(flags, _)| flags & flag != 0);
        Ok(union(sets.map(|(_, set)| &**set), self.documents.len()))
    }
}
