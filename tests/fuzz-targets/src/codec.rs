//! Checks that encoded data decodes to the original, and that decoding arbitrary bytes does not panic.
//!
//! The input's fields are the choice of a codec (one byte), three byte strings, places of posting lists (four bytes
//! each), and a number of units (two bytes).

use aeterna_index::fuzzing;

use crate::{fields, padded};

/// Input limit in bytes, larger than a unit.
const MAX_INPUT_BYTES: usize = 64 << 10;

/// Runs the checks on one input.
///
/// # Panics
/// If a check fails.
pub fn run(input: &[u8]) {
    let [choice, first, second, third, numbers, units] = fields(input);
    let [choice] = padded(choice);
    let numbers: Vec<u32> = numbers.chunks(4).map(padded).map(u32::from_le_bytes).collect();
    let units = u16::from_le_bytes(padded(units));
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
}
