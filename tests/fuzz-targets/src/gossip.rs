//! Fuzzes network input: gossip packets, the values that members publish, and messages of other
//! nodes.
//!
//! The input's fields are a message, a forged packet, changes to sealed packets (two bytes for the place and one for
//! the bits), and lines of `key=value`.

use std::time::Duration;

use aeterna_cluster::gossip::Facts;
use aeterna_cluster::gossip::seal::{ClusterKey, ClusterKeys, Opener, Sealer};
use aeterna_cluster::{codec, fuzzing};
use uuid::Uuid;

use crate::{fields, padded};

const NOW: Duration = Duration::from_secs(1_795_219_200);
/// Input limit in bytes, larger than a datagram.
const MAX_INPUT_BYTES: usize = 64 << 10;

fn keys() -> ClusterKeys {
    let current = ClusterKey::new(&[7; 32]).expect("it is long enough");
    ClusterKeys { current, other: None }
}

/// Checks that only an unmodified sealed packet can be opened, and only once.
fn packets(message: &[u8], hostile: &[u8], flips: &[(u16, u8)]) {
    let now = NOW.as_millis() as u64;
    let mut sealer = Sealer::new(&keys().current, Uuid::nil()).expect("there is randomness");
    let mut opener = Opener::new(&keys(), Uuid::nil());
    assert!(opener.open(hostile, now).is_err());
    let packets = sealer.seal(message, now).expect("it fits");
    for packet in &packets {
        let mut changed = packet.clone();
        for (place, bits) in flips {
            let place = usize::from(*place) % changed.len();
            changed[place] ^= bits;
        }
        assert!(changed == *packet || opener.open(&changed, now).is_err());
    }
    let opened = packets.iter().map(|packet| opener.open(packet, now).expect("it is ours"));
    assert_eq!(opened.last().flatten().as_deref(), Some(message));
    assert!(packets.iter().all(|packet| opener.open(packet, now).is_err()), "it came before");
}

/// Checks that a value is either accepted within its bounds, or changes nothing.
fn values(entries: &[(&str, &str)]) {
    let mut facts = Facts::default();
    for &(key, value) in entries {
        let before = facts.clone();
        if let Err(error) = facts.take(key, value) {
            assert_eq!(facts, before);
            assert!(error.to_string().len() < 4_096);
        }
    }
    for word in [&facts.http, &facts.grpc, &facts.version] {
        assert!(word.len() <= 300 && word.bytes().all(|byte| byte.is_ascii_graphic()));
    }
    assert!(facts.shard_bytes.len() <= 65_536 && facts.capacity <= 10_000);
    assert!(facts.restores.len() <= 8);
}

/// Parses the input as a message between nodes: a version, then JSON.
fn messages(hostile: &[u8]) {
    fuzzing::message(hostile);
    fuzzing::message(&[&[codec::VERSION], hostile].concat());
}

/// Runs the checks on one input.
///
/// # Panics
/// If a check fails.
pub fn run(input: &[u8]) {
    let [message, hostile, flips, entries] = fields(input);
    let flip = |[low, high, bits]: [u8; 3]| (u16::from_le_bytes([low, high]), bits);
    let flips: Vec<_> = flips.chunks(3).map(padded).map(flip).collect();
    let entries = String::from_utf8_lossy(entries);
    let entries: Vec<_> = entries.split('\n').filter_map(|line| line.split_once('=')).collect();
    messages(message);
    if message.len().max(hostile.len()) <= MAX_INPUT_BYTES {
        packets(message, hostile, &flips);
    }
    values(&entries);
}
