//! Checks that encoded data decodes to the original, and that decoding arbitrary bytes does not panic.
#![no_main]

use aeterna_index::fuzzing;
use libfuzzer_sys::fuzz_target;

/// Input limit in bytes, larger than a unit.
const MAX_INPUT_BYTES: usize = 64 << 10;

fuzz_target!(|input: (u8, &[u8], &[u8], &[u8], Vec<u32>, u16)| {
    let (choice, first, second, third, numbers, units) = input;
    if first.len().max(second.len()).max(third.len()) > MAX_INPUT_BYTES || numbers.len() > 64 {
        return;
    }
    match choice % 5 {
        0 => fuzzing::unit(first, second, third),
        1 => {
            let path = std::env::temp_dir().join(format!("aeterna-fuzz-{}", std::process::id()));
            fuzzing::lists(&path, &numbers, first, units);
        }
        2 => fuzzing::symbols(first),
        3 => fuzzing::key(first),
        _ => fuzzing::cursor(first),
    }
});
