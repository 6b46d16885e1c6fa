//! Maps four consecutive characters to a row of a [sieve](crate::segment::sieve). A row has one bit for each unit,
//! which is set if the unit contains the characters. Different characters may share a row.

use crate::trigram::fold_byte;

/// Number of rows of a sieve. Each unit has one bit in each row.
pub(crate) const ROWS: usize = 24 << 10;

/// Distinguishes characters in their original case from folded ones.
const WRITTEN: u64 = 1 << 32;
const HIGH_BITS: u32 = 0x8080_8080;

/// Returns the sieve row for a result of [`folded_slots`].
#[inline]
pub(crate) fn folded_row(slots: u32) -> usize {
    row(u64::from(slots))
}

/// Returns the row of four ASCII characters in their original case, or of three after a zero byte. `None` if none of
/// them is an upper-case letter.
#[inline]
pub(crate) fn written_row(bytes: [u8; 4]) -> Option<usize> {
    let number = u32::from_be_bytes(bytes);
    let is_written = number & HIGH_BITS == 0 && upper_case_bits(bytes) != 0;
    is_written.then(|| row(WRITTEN | u64::from(number)))
}

/// Returns the bytes as one number in which only the high bit of each upper-case ASCII letter is set.
#[inline]
pub(crate) fn upper_case_bits(bytes: [u8; 4]) -> u32 {
    let number = u32::from_le_bytes(bytes);
    // The addition sets the high bit of each byte that is at least `first`.
    let from = |first: u8| (number & !HIGH_BITS) + u32::from_le_bytes([0x80 - first; 4]);
    from(b'A') & !from(b'Z' + 1) & !number & HIGH_BITS
}

/// Returns four [`fold_byte`] slots of seven bits each, the first in the highest bits.
#[inline]
pub(crate) fn folded_slots(bytes: [u8; 4]) -> u32 {
    bytes.iter().fold(0, |slots, byte| slots << 7 | u32::from(fold_byte(*byte)))
}

/// Like [`folded_slots`], for ASCII only. It needs no table, so the compiler can use vector instructions.
#[inline]
pub(crate) fn folded_ascii_slots(bytes: [u8; 4]) -> u32 {
    let lower = u32::from_le_bytes(bytes) | upper_case_bits(bytes) >> 2;
    (0..4).fold(0, |slots, byte| slots << 7 | lower >> (8 * byte) & 0x7f)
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
    fn four_bytes_at_once_give_the_same_as_one_by_one() {
        let edges = [0, b'@', b'A', b'Z', b'[', b'a', 0x7f, 0x80, 0xc1, 0xff];
        for number in 0..10_000 {
            let bytes = [1, 10, 100, 1_000].map(|digit| edges[number / digit % 10]);
            let has_upper_case = bytes.iter().any(u8::is_ascii_uppercase);
            assert_eq!(upper_case_bits(bytes) != 0, has_upper_case, "{bytes:?}");
            assert_eq!(written_row(bytes).is_some(), has_upper_case && bytes.is_ascii());
            assert!(!bytes.is_ascii() || folded_ascii_slots(bytes) == folded_slots(bytes));
        }
    }
}
