//! Turns results into bytes on the threads that make them.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::finding::Finding;
use super::lines::WriteLines;
use super::response::Chunk;
use crate::document::{RepositoryId, RepositoryInfo};
use crate::search::compat::run::MatchWriter;

/// Function that appends a result to a buffer. The search's threads call it as soon as a result's lines are cut,
/// concurrently and in any order.
pub type WriteFinding<'a> = &'a (dyn Fn(Finding, &mut Vec<u8>) + Sync);

/// Like [`WriteFinding`], but the search keeps the result and reuses its memory for the next one.
pub type WriteBorrowed<'a> = &'a (dyn Fn(&Finding, &mut Vec<u8>) + Sync);

pub(crate) enum Writer<'a> {
    Findings(WriteFinding<'a>),
    Borrowed(WriteBorrowed<'a>),
    Matches(MatchWriter<'a>),
}

pub(crate) struct Serializer<'a> {
    write: Writer<'a>,
    pub(crate) write_lines: Option<WriteLines<'a>>,
    /// Repositories of the results so far. One part stands for a repository that is indexed in parts.
    repositories: Mutex<HashMap<RepositoryId, Arc<RepositoryInfo>>>,
}

impl<'a> Serializer<'a> {
    pub(crate) fn new(write: Writer<'a>) -> Self {
        Self { write, write_lines: None, repositories: Mutex::default() }
    }

    /// Serializes a result. Its chunks are added to `spare` unless the writer takes them.
    pub(crate) fn bytes_of(&self, mut result: Finding, spare: &mut Vec<Chunk>) -> Vec<u8> {
        self.add_repository(&result.repository);
        let mut bytes = Vec::new();
        match &self.write {
            Writer::Findings(write) => write(result, &mut bytes),
            Writer::Borrowed(write) => {
                write(&result, &mut bytes);
                spare.append(&mut result.chunks);
            }
            Writer::Matches(writer) => writer.write(result, &mut bytes),
        }
        bytes
    }

    pub(crate) fn add_repository(&self, info: &Arc<RepositoryInfo>) {
        self.repositories.lock().entry(info.whole()).or_insert_with(|| Arc::clone(info));
    }

    pub(crate) fn repositories(&self) -> Vec<Arc<RepositoryInfo>> {
        self.repositories.lock().values().cloned().collect()
    }
}
