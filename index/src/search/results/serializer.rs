//! Turns results into bytes on the threads that make them.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::lines::WriteLines;
use super::response::Match;
use crate::document::{RepositoryId, RepositoryInfo};

/// Function that appends a result to a buffer. The search's threads call it as soon as a result's lines are cut,
/// concurrently and in any order.
pub type WriteResult<'a> = &'a (dyn Fn(Match, &mut Vec<u8>) + Sync);

pub(crate) struct Serializer<'a> {
    write: WriteResult<'a>,
    pub(crate) write_lines: Option<WriteLines<'a>>,
    /// Repositories of the results so far. One part stands for a repository that is indexed in parts.
    repositories: Mutex<HashMap<RepositoryId, Arc<RepositoryInfo>>>,
}

impl<'a> Serializer<'a> {
    pub(crate) fn new(write: WriteResult<'a>) -> Self {
        Self { write, write_lines: None, repositories: Mutex::default() }
    }

    pub(crate) fn bytes_of(&self, result: Match) -> Vec<u8> {
        self.add_repository(&result.repository);
        let mut bytes = Vec::new();
        (self.write)(result, &mut bytes);
        bytes
    }

    pub(crate) fn add_repository(&self, info: &Arc<RepositoryInfo>) {
        self.repositories.lock().entry(info.whole()).or_insert_with(|| Arc::clone(info));
    }

    pub(crate) fn repositories(&self) -> Vec<Arc<RepositoryInfo>> {
        self.repositories.lock().values().cloned().collect()
    }
}
