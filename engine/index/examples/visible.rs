//! Measures the cost of permissions in a search: it runs the same searches without a set of visible
//! repositories, and with a set that contains all of them. Prints a JSON object for `cargo xtask
//! bench access`.

use std::collections::HashMap;
use std::error::Error;
use std::fmt::Write;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::search::{SearchRequest, Visible};
use aeterna_index::{
    ContentId, ContentReader, ContentSource, FileEntry, FileKind, NoProgress, PathAttributes,
    ReadError, RepositoryId, RepositoryInfo, RepositoryUpdate, RevisionChange, ShardOptions,
    ShardSet,
};
use aeterna_testkit::Random;
use uuid::Uuid;

const REPOSITORIES: usize = 2_000;
const SHARDS: u32 = 64;
const FILES: usize = 4;
const LINES: usize = 40;
const ROUNDS: usize = 60;
const QUERIES: [&str; 4] =
    ["value_17 value_90", "value_123", "/value_5[0-9]{2} = 7/", "path:file2 value_9"];

/// Generates each content from its id.
struct Texts;

fn text(number: u64) -> Vec<u8> {
    let mut text = String::new();
    let mut random = Random::new(number);
    for _ in 0..LINES {
        let _ = writeln!(text, "let value_{} = {};", random.below(1_000), random.below(100));
    }
    text.into_bytes()
}

fn id_of(number: u64) -> Option<ContentId> {
    let mut raw = [0; 20];
    raw[..8].copy_from_slice(&number.to_be_bytes());
    ContentId::from_bytes(&raw)
}

impl ContentSource for Texts {
    fn reader(&self) -> Result<Box<dyn ContentReader + '_>, ReadError> {
        Ok(Box::new(Self))
    }
}

impl ContentReader for Texts {
    fn read(&mut self, id: &ContentId, _: u64, into: &mut Vec<u8>) -> Result<(), ReadError> {
        let number = id.as_bytes().first_chunk::<8>().ok_or(ReadError::Missing)?;
        *into = text(u64::from_be_bytes(*number));
        Ok(())
    }
}

fn update(number: usize) -> Option<RepositoryUpdate> {
    let file = |file: usize| {
        Some(FileEntry {
            path: format!("src/file{file}.rs").into_bytes(),
            content: id_of((number * FILES + file) as u64)?,
            kind: FileKind::File,
            attributes: PathAttributes::default(),
        })
    };
    let change = RevisionChange::Replace {
        name: "main".to_owned(),
        commit: format!("{number:040x}"),
        files: (0..FILES).map(file).collect::<Option<_>>()?,
    };
    let repository = RepositoryInfo {
        id: RepositoryId(Uuid::from_u128(number as u128 + 1)),
        tenant: "default".to_owned(),
        name: format!("owner/repository{number}"),
        default_branch: Some("main".to_owned()),
        fork: false,
        archived: false,
        public: true,
        license: None,
        part: None,
    };
    Some(RepositoryUpdate { repository, revisions: vec![change] })
}

fn main() -> Result<(), Box<dyn Error>> {
    let folder = tempfile::tempdir()?;
    let set = ShardSet::open(folder.path(), SHARDS, ShardOptions::default())?;
    let mut ids = Vec::with_capacity(REPOSITORIES);
    for number in 0..REPOSITORIES {
        let update = update(number).ok_or("an id has 20 bytes")?;
        let id = update.repository.id;
        let shard = set.shard_of(id)?;
        shard.apply(&update, &Texts, &NoProgress)?;
        ids.push(id);
    }
    for shard in set.shards() {
        while shard.maintain(&|| false)? != aeterna_index::Maintenance::Idle {}
    }
    let ways = [Visible::All, Visible::Only(Arc::new(ids.into_iter().collect()))];
    let mut times: HashMap<(usize, usize), Vec<Duration>> = HashMap::new();
    for _ in 0..ROUNDS {
        for (query, text) in QUERIES.iter().enumerate() {
            for (way, visible) in ways.iter().enumerate() {
                let request = SearchRequest::new(*text, visible.clone());
                let started = Instant::now();
                let found = set.find(&request)?;
                times.entry((query, way)).or_default().push(started.elapsed());
                if found.results.is_empty() {
                    return Err(format!("{text} finds nothing").into());
                }
            }
        }
    }
    let mut median = |way: usize| {
        let sum: f64 = (0..QUERIES.len())
            .map(|query| {
                let times = times.entry((query, way)).or_default();
                times.sort();
                times[times.len() / 2].as_secs_f64() * 1e3
            })
            .sum();
        sum / QUERIES.len() as f64
    };
    println!(
        "{{\"repositories\":{REPOSITORIES},\"allMs\":{:.3},\"someMs\":{:.3}}}",
        median(0),
        median(1)
    );
    Ok(())
}
