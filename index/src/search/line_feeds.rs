//! Counts line feeds, mostly in the few bytes between two matches.

/// From this length on, `memchr` is faster. It tests the bytes before and after its aligned blocks one by one.
const LONG: usize = 512;
const BLOCK: usize = 16;

pub(super) fn count_line_feeds(text: &[u8]) -> u32 {
    if text.len() >= LONG {
        return memchr::memchr_iter(b'\n', text).count() as u32;
    }
    let (blocks, rest) = text.as_chunks::<BLOCK>();
    // The compiler keeps these counters in one vector register.
    let mut counts = [0u8; BLOCK];
    for block in blocks {
        for (count, byte) in counts.iter_mut().zip(block) {
            *count += u8::from(*byte == b'\n');
        }
    }
    let in_rest = rest.iter().map(|byte| u32::from(*byte == b'\n'));
    counts.into_iter().map(u32::from).sum::<u32>() + in_rest.sum::<u32>()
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
        }
    }
}
