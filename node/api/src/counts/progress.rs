//! The events in which a long count reports its progress, and then its answer.

use serde::{Deserialize, Serialize};

use super::Counts;
use crate::problem::ProblemBody;

/// The value of the header `Prefer` with which a client accepts these events.
pub const PREFER_PROGRESS: &str = "progress";
const EVENT_START: &[u8] = b"data:";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountProgress {
    /// Number of matches so far.
    pub matches: u64,
    /// Number of files that were checked.
    pub verified: u64,
    /// Number of files found so far that may match, or `verified` if the caller may not know it.
    pub candidates: u64,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum CountEvent {
    Progress(CountProgress),
    Counts(Counts),
    Problem(Box<ProblemBody>),
}

/// Reads the body of a count as it arrives: server-sent events of one line each, or the answer alone.
#[derive(Default)]
pub struct CountReader {
    unread: Vec<u8>,
    end: Option<Result<Counts, Box<ProblemBody>>>,
}

impl CountReader {
    /// Returns the last progress that these bytes complete.
    pub fn read(&mut self, bytes: &[u8]) -> Option<CountProgress> {
        let mut last = None;
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.unread.extend_from_slice(part);
            if !part.ends_with(b"\n") {
                continue;
            }
            let Some(event) = self.unread.trim_ascii_start().strip_prefix(EVENT_START) else {
                continue;
            };
            match serde_json::from_slice(event) {
                Ok(CountEvent::Progress(progress)) => last = Some(progress),
                Ok(CountEvent::Counts(counts)) => self.end = Some(Ok(counts)),
                Ok(CountEvent::Problem(problem)) => self.end = Some(Err(problem)),
                // A later release may send other events.
                Err(_) => {}
            }
            self.unread.clear();
        }
        last
    }

    /// Returns `None` if the body has no answer.
    pub fn finish(self) -> Option<Result<Counts, Box<ProblemBody>>> {
        self.end.or_else(|| serde_json::from_slice(&self.unread).ok().map(Ok))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_read_with_or_without_progress() {
        let counts = Counts::new(Vec::new(), 0, 7, Vec::new(), Vec::new());
        let counts = serde_json::to_string(&counts).unwrap();
        let progress = "data: {\"progress\":{\"matches\":3,\"verified\":1,\"candidates\":2}}\n\n";
        for (body, seen, total) in [
            (format!("{progress}{progress}data: {{\"counts\":{counts}}}\n\n"), 2, Some(7)),
            (progress.to_owned(), 1, None),
            (counts, 0, Some(7)),
        ] {
            let mut reader = CountReader::default();
            assert_eq!(body.as_bytes().chunks(5).filter_map(|one| reader.read(one)).count(), seen);
            assert_eq!(reader.finish().map(|answer| answer.unwrap().total), total);
        }
    }
}
