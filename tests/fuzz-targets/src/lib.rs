//! The bodies of the fuzz targets.
//!
//! Each public function takes arbitrary bytes and panics if it finds a bug. `tests/fuzz/` calls it
//! from libFuzzer, on a nightly toolchain. This crate's tests call it with each file in `tests/fuzz/corpus/`.
//!
//! An input with several fields has a line `--` between them, so that it can be read and written by hand. The readers
//! of files from repositories also have a cap on their memory and time; `cost.rs` says how their inputs become long.

// A panic is how a target reports a bug.
#![allow(clippy::expect_used)]

pub mod codec;
mod cost;
pub mod gossip;
pub mod manifests;
pub mod plan_sound;
pub mod pushed;
pub mod query_parse;

const SEPARATOR: &[u8] = b"\n--\n";

/// Splits an input into fields. The last field takes the rest, and missing ones are empty.
fn fields<const N: usize>(mut rest: &[u8]) -> [&[u8]; N] {
    let mut fields = [&rest[..0]; N];
    for (number, field) in fields.iter_mut().enumerate() {
        match rest.windows(SEPARATOR.len()).position(|window| window == SEPARATOR) {
            Some(end) if number + 1 < N => {
                *field = &rest[..end];
                rest = &rest[end + SEPARATOR.len()..];
            }
            _ => {
                *field = rest;
                break;
            }
        }
    }
    fields
}

/// Returns the first bytes, followed by zeros if there are too few.
fn padded<const N: usize>(bytes: &[u8]) -> [u8; N] {
    std::array::from_fn(|place| bytes.get(place).copied().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::{Path, PathBuf};

    use super::*;

    /// Runs a target on each file of its corpus. After fuzzing, xtask adds the inputs that the fuzzer has found.
    fn replay(target: &str, run: fn(&[u8])) {
        let package = std::env::var("CARGO_MANIFEST_DIR").unwrap();
        let mut corpora = vec![Path::new(&package).join("../fuzz/corpus")];
        corpora.extend(std::env::var_os("AETERNA_TEST_FUZZ_CORPORA").map(PathBuf::from));
        let files = corpora.iter().flat_map(|folder| fs::read_dir(folder.join(target)).unwrap());
        let files = Vec::from_iter(files.map(|file| file.unwrap().path()));
        assert!(!files.is_empty(), "{target} has no corpus");
        for file in files {
            println!("{}", file.display());
            run(&fs::read(file).unwrap());
        }
    }

    #[test]
    fn the_corpus_of_codec_passes() {
        replay("codec", codec::run);
    }

    #[test]
    fn the_corpus_of_gossip_passes() {
        replay("gossip", gossip::run);
    }

    #[test]
    fn the_corpus_of_manifests_passes() {
        replay("manifests", manifests::run);
    }

    #[test]
    fn the_corpus_of_plan_sound_passes() {
        replay("plan_sound", plan_sound::run);
    }

    #[test]
    fn the_corpus_of_query_parse_passes() {
        replay("query_parse", query_parse::run);
    }

    #[test]
    fn the_corpus_of_attributes_passes() {
        replay("attributes", pushed::attributes);
    }

    #[test]
    fn the_corpus_of_code_owners_passes() {
        replay("code_owners", pushed::code_owners);
    }

    #[test]
    fn the_corpus_of_markdown_passes() {
        replay("markdown", pushed::markdown);
    }

    #[test]
    fn the_corpus_of_notebook_passes() {
        replay("notebook", pushed::notebook);
    }

    #[test]
    fn the_corpus_of_scip_passes() {
        replay("scip", pushed::scip);
    }

    #[test]
    fn the_corpus_of_submodules_passes() {
        replay("submodules", pushed::submodules);
    }

    #[test]
    fn the_corpus_of_tsconfig_passes() {
        replay("tsconfig", pushed::tsconfig);
    }

    #[test]
    fn the_last_field_takes_the_rest_and_missing_fields_are_empty() {
        let input = b"a\n--\nb\n--\nc";
        assert_eq!(fields::<2>(input), ["a", "b\n--\nc"].map(str::as_bytes));
        assert_eq!(fields::<4>(input), ["a", "b", "c", ""].map(str::as_bytes));
    }
}
