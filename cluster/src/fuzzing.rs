//! The entry point of the fuzz target for network input. Compiled for fuzzing and for tests only.
//!
//! Even a node with the cluster's key may run another version or have a bug. Invalid bytes must give an error, never a
//! panic, and a decoded message must be unchanged by a round trip.

#![allow(clippy::expect_used)]

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::codec;
use crate::consensus::MAX_MESSAGE_BYTES;
use crate::consensus::wire::{
    Append, AppendAnswer, Ballot, BallotAnswer, Chunk, ChunkAnswer, Envelope,
};
use crate::shard_map::{Command, Outcome, ShardMap};

/// Decodes bytes as each kind of message.
///
/// # Panics
/// When encoding and decoding changes a message.
pub fn message(bytes: &[u8]) {
    read::<Envelope<Append>>(bytes);
    read::<Envelope<Ballot>>(bytes);
    read::<Envelope<Chunk>>(bytes);
    read::<AppendAnswer>(bytes);
    read::<BallotAnswer>(bytes);
    read::<ChunkAnswer>(bytes);
    read::<Outcome>(bytes);
    read::<Command>(bytes);
    if let Ok(mut map) = ShardMap::from_bytes(bytes) {
        assert_eq!(map.broken_invariant(), None);
        let members: Vec<_> = map.members().keys().cloned().collect();
        for node in members {
            map.apply(Command::Leave { node: node.clone() });
            map.apply(Command::Remove { node });
        }
        assert_eq!(map.broken_invariant(), None);
        let recreated = map.recreated(1, &Default::default());
        assert_eq!(recreated.broken_invariant(), None);
    }
}

fn read<T: Serialize + DeserializeOwned>(bytes: &[u8]) {
    let Ok(value) = codec::decode::<T>(bytes, MAX_MESSAGE_BYTES) else { return };
    let Ok(written) = codec::encode(&value, MAX_MESSAGE_BYTES) else { return };
    let again: T = codec::decode(&written, MAX_MESSAGE_BYTES).expect("it was written");
    let again = codec::encode(&again, MAX_MESSAGE_BYTES).expect("it fitted before");
    assert_eq!(again, written);
}

#[cfg(test)]
mod tests {
    #[test]
    fn fixtures_round_trip() {
        let folder = format!(
            "{}/tests/fixtures/v1",
            std::env::var("CARGO_MANIFEST_DIR").expect("cargo runs it")
        );
        let mut seen = 0;
        for file in std::fs::read_dir(folder).expect("the fixtures") {
            let text = std::fs::read(file.expect("a fixture").path()).expect("its text");
            super::message(&[&[crate::codec::VERSION], &*text].concat());
            seen += 1;
        }
        assert!(seen > 20, "{seen} fixtures");
    }
}
