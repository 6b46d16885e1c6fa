//! Sets of folded strings whose size is bounded, so that planning a pattern takes bounded time and memory.

use std::collections::BTreeSet;

/// Maximum number of strings in the product of two sets.
pub(super) const MAX_PRODUCT: usize = 64;

/// Maximum number of strings in a union. It exceeds [`MAX_PRODUCT`], as a union grows only with the pattern's length.
pub(super) const MAX_UNION: usize = 256;

/// Maximum total length of the strings in a set, in bytes.
const MAX_BYTES: usize = 16 << 10;

/// A non-empty set of strings of folded bytes (see [`crate::trigram::fold_byte`]).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StringSet {
    strings: BTreeSet<Vec<u8>>,
}

impl StringSet {
    pub(crate) fn empty_string() -> Self {
        Self::one(Vec::new())
    }

    pub(super) fn one(string: Vec<u8>) -> Self {
        Self { strings: BTreeSet::from([string]) }
    }

    /// Returns `None` if there are no strings.
    pub(super) fn new(strings: impl IntoIterator<Item = Vec<u8>>) -> Option<Self> {
        let strings: BTreeSet<_> = strings.into_iter().collect();
        (!strings.is_empty()).then_some(Self { strings })
    }

    pub(super) fn len(&self) -> usize {
        self.strings.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &[u8]> {
        self.strings.iter().map(Vec::as_slice)
    }

    pub(super) fn shortest(&self) -> usize {
        self.strings.iter().map(Vec::len).min().unwrap_or(0)
    }

    fn bytes(&self) -> usize {
        self.strings.iter().map(Vec::len).sum()
    }

    /// Returns every concatenation of a string of this set and one of `other`, or `None` if there are too many.
    pub(crate) fn product(&self, other: &Self) -> Option<Self> {
        let bytes = self
            .bytes()
            .saturating_mul(other.len())
            .saturating_add(other.bytes().saturating_mul(self.len()));
        let pairs = self.len().saturating_mul(other.len());
        // A product that is no larger than one of its factors is accepted even beyond `MAX_PRODUCT`.
        if pairs > MAX_PRODUCT.max(self.len()).max(other.len()) || bytes > MAX_BYTES {
            return None;
        }
        Self::new(self.iter().flat_map(|start| other.iter().map(move |end| [start, end].concat())))
    }

    /// Returns `None` if the union is too large.
    pub(super) fn union(&self, other: &Self) -> Option<Self> {
        if self.bytes() + other.bytes() > MAX_BYTES {
            return None;
        }
        let strings: BTreeSet<_> = self.strings.union(&other.strings).cloned().collect();
        (strings.len() <= MAX_UNION).then_some(Self { strings })
    }

    /// Returns the first `length` bytes of each string, or fewer bytes if the set would be too large.
    pub(super) fn starts(&self, length: usize) -> Self {
        self.shortened(length, |string, length| &string[..length])
    }

    /// Returns the last `length` bytes of each string, or fewer bytes if the set would be too large.
    pub(super) fn ends(&self, length: usize) -> Self {
        self.shortened(length, |string, length| &string[string.len() - length..])
    }

    fn shortened(&self, longest: usize, cut: fn(&[u8], usize) -> &[u8]) -> Self {
        for length in (1..=longest).rev() {
            let strings: BTreeSet<Vec<u8>> =
                self.iter().map(|string| cut(string, length.min(string.len())).to_vec()).collect();
            if strings.len() <= MAX_PRODUCT {
                return Self { strings };
            }
        }
        Self::empty_string()
    }
}
