//! Counts line feeds, mostly in the few bytes between two matches.

/// From this length on, `memchr` is faster. It tests the bytes before and after its aligned blocks one by one.
const LONG: usize = 512;
const LOW_BYTES: u64 = 0x00ff_00ff_00ff_00ff;

pub(crate) fn count_line_feeds(text: &[u8]) -> u32 {
    if text.len() >= LONG {
        return memchr::memchr_iter(b'\n', text).count() as u32;
    }
    let Some(last) = text.last_chunk() else {
        return text.iter().map(|byte| u32::from(*byte == b'\n')).sum();
    };
    let (words, rest) = text.as_chunks();
    // The last eight bytes end with `rest`. Two shifts drop the others, since one of 64 bits would overflow.
    let in_rest = line_feeds(*last) >> 1 >> (63 - 8 * rest.len());
    // Each byte is a counter, which a text shorter than `LONG` cannot overflow.
    let counts = words.iter().map(|word| line_feeds(*word)).sum::<u64>() + in_rest;
    let pairs = (counts & LOW_BYTES) + (counts >> 8 & LOW_BYTES);
    (pairs.wrapping_mul(0x0001_0001_0001_0001) >> 48) as u32
}

/// Returns a word whose bytes are 1 for a line feed, and otherwise 0.
fn line_feeds(word: [u8; 8]) -> u64 {
    let each = |byte: u8| u64::from_le_bytes([byte; 8]);
    let others = u64::from_le_bytes(word) ^ each(b'\n');
    !(((others & each(0x7f)) + each(0x7f)) | others) >> 7 & each(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_of_every_length_are_counted() {
        for length in 0..LONG + 2 {
            let text: Vec<u8> = b"\nab".iter().cycle().take(length).copied().collect();
            assert_eq!(count_line_feeds(&text) as usize, length.div_ceil(3));
            assert_eq!(count_line_feeds(&vec![b'\n'; length]) as usize, length);
            let others = (0..=u8::MAX).filter(|byte| *byte != b'\n').cycle().take(length);
            assert_eq!(count_line_feeds(&others.collect::<Vec<u8>>()), 0);
        }
    }
}
