//! Maps four consecutive characters to a row of a [sieve](crate::segment::sieve). A row has one bit for each unit,
//! which is set if the unit contains the characters. Different characters may share a row.

/// Number of rows of a sieve, and so of its bits for each unit.
pub(crate) const ROWS: usize = 24 << 10;

/// Distinguishes characters in their original case from folded ones.
const WRITTEN: u64 = 1 << 32;

/// Returns the row of four [`fold_byte`](crate::trigram::fold_byte) slots of seven bits each, the first in the highest
/// bits.
#[inline]
pub(crate) fn folded_row(slots: u32) -> usize {
    row(u64::from(slots))
}

/// Returns the row of four ASCII characters in their original case, or of three after a zero byte. `None` if none of
/// them is an upper-case letter.
#[inline]
pub(crate) fn written_row(bytes: [u8; 4]) -> Option<usize> {
    const HIGH_BITS: u32 = 0x8080_8080;
    let number = u32::from_be_bytes(bytes);
    // All four bytes at once: the sum sets the high bit of each ASCII byte from `first` on.
    let from = |first: u8| number.wrapping_add(u32::from_ne_bytes([0x80 - first; 4]));
    let is_written = number & HIGH_BITS == 0 && from(b'A') & !from(b'Z' + 1) & HIGH_BITS != 0;
    is_written.then(|| row(WRITTEN | u64::from(number)))
}

#[inline]
fn row(number: u64) -> usize {
    let hash = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    (hash as usize * ROWS) >> 32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ascii_with_an_upper_case_letter_has_a_written_row() {
        let edges = [0, b'@', b'A', b'Z', b'[', b'a', 0x7f, 0x80, 0xc1, 0xff];
        for number in 0..10_000 {
            let bytes = [1, 10, 100, 1_000].map(|digit| edges[number / digit % 10]);
            let wanted = bytes.is_ascii() && bytes.iter().any(u8::is_ascii_uppercase);
            assert_eq!(written_row(bytes).is_some(), wanted, "{bytes:?}");
        }
    }
}
