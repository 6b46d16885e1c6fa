//! Writes the engine's results directly as JSON.
//!
//! An answer can have millions of ranges, so results are not converted to the API's types first.
//! The output equals the serialisation of those types.

use aeterna_index::Ticket;
use aeterna_index::search::{ChunkView, Finding, FoundChange, MatchKind, ResultWriter};
use serde::Serialize;
use time::OffsetDateTime;

use super::changes::{Change, MatchedHunk};
use super::dependencies::Dependency;
use super::json_writer::{
    write_bytes, write_chunk, write_list, write_number, write_string, write_symbol,
};
use super::origin::{PullRequest, Submodule};
use super::search::{ForgePage, SearchResult};
use super::{json, time_of};

struct JsonWriter;

impl ResultWriter for JsonWriter {
    fn begin(&self, found: &Finding, into: &mut Vec<u8>) {
        let ticket = found.ticket.as_deref();
        let change = shown_change(found);
        let kind = match (ticket, found.kind) {
            _ if change.is_some_and(|change| change.status.is_some()) => "diff",
            _ if change.is_some() => "commit",
            (Some(ticket), _) => ticket.kind.as_str(),
            (None, MatchKind::Content) => "content",
            (None, MatchKind::Path) => "path",
            (None, MatchKind::Symbol) => "symbol",
            (None, MatchKind::Repository) => "repository",
        };
        into.push(b'{');
        if let Some(pull_request) = found.pull_request.as_deref() {
            field(into, "\"pullRequest\":", &PullRequest::from(pull_request));
            into.push(b',');
        }
        if let Some(place) = found.submodule.as_deref() {
            let submodule =
                Submodule { repository: place.repository.clone(), path: place.path.clone() };
            field(into, "\"submodule\":", &submodule);
            into.push(b',');
        }
        if !found.dependencies.is_empty() {
            let all = Vec::from_iter(found.dependencies.iter().map(Dependency::from));
            field(into, "\"dependencies\":", &all);
            into.push(b',');
        }
        write_string(into, "\"type\":", kind);
        write_string(into, ",\"repository\":", &found.repository.name);
        write_string(into, ",\"repositoryId\":", &found.repository.whole().to_string());
        match ticket {
            Some(_) => write_ticket_location(found, into),
            None => write_place(found, into),
        }
        field(into, ",\"language\":", &found.language);
        write_string(into, ",\"indexedAt\":", &time_of(OffsetDateTime::from(found.indexed_at)));
        into.extend_from_slice(b",\"chunks\":[");
    }

    fn chunk(&self, chunk: ChunkView<'_>, into: &mut Vec<u8>) {
        if into.last() != Some(&b'[') {
            into.push(b',');
        }
        write_chunk(into, chunk);
    }

    fn end(&self, found: &Finding, into: &mut Vec<u8>) {
        into.push(b']');
        if found.ranges_cut {
            into.extend_from_slice(b",\"rangesCut\":true");
        }
        write_number(into, ",\"matchCount\":", found.match_count);
        if let Some(symbol) = &found.symbol {
            into.extend_from_slice(b",\"symbol\":");
            write_symbol(into, symbol);
        }
        if let Some(ticket) = found.ticket.as_deref() {
            field(into, ",\"page\":", &ForgePage::from(ticket.clone()));
        }
        if let Some(mut change) = shown_change(found).cloned() {
            let hunks = std::mem::take(&mut change.hunks).into_iter().map(MatchedHunk::from);
            let hunks: Vec<MatchedHunk> = hunks.collect();
            field(into, ",\"change\":", &Change::from(change));
            if !hunks.is_empty() {
                field(into, ",\"hunks\":", &hunks);
            }
        } else if let Some(values) = &found.values {
            field(into, ",\"values\":", values);
        } else if !found.description.is_empty() {
            write_string(into, ",\"description\":", &found.description);
        }
        if !found.other_versions.is_empty() {
            field(into, ",\"otherVersions\":", &found.other_versions);
        }
        if found.generated {
            into.extend_from_slice(b",\"generated\":true");
        }
        field(into, ",\"score\":", &found.score);
        into.push(b'}');
    }
}

/// Writes each result of a search as the JSON of a [`SearchResult`].
pub const AS_JSON: &dyn ResultWriter = &JsonWriter;

/// A result that only counts values does not show its change.
fn shown_change(found: &Finding) -> Option<&FoundChange> {
    if found.values.is_some() {
        return None;
    }
    found.change.as_deref()
}

fn write_place(found: &Finding, into: &mut Vec<u8>) {
    write_string(into, ",\"commit\":", &found.commit);
    field(into, ",\"branches\":", &found.branches);
    if let Some(revision) = &found.other_revision {
        write_string(into, ",\"otherRevision\":", revision);
    }
    write_bytes(into, ",\"path\":", ",\"pathBase64\":", &found.path);
    write_list(into, ",\"pathRanges\":", &found.path_ranges, |into, (start, end)| {
        write_number(into, "{\"start\":", u64::from(*start));
        write_number(into, ",\"end\":", u64::from(*end));
        into.push(b'}');
    });
    if let Some(id) = &found.content {
        write_string(into, ",\"object\":", &id.to_string());
    }
}

/// Writes the location of an issue, wiki page or account: no commit, no branches, and a synthetic path.
fn write_ticket_location(found: &Finding, into: &mut Vec<u8>) {
    let path = String::from_utf8_lossy(&found.path);
    field(into, ",\"commit\":\"\",\"branches\":[],\"path\":", &path);
    into.extend_from_slice(b",\"pathRanges\":[]");
}

impl From<Ticket> for ForgePage {
    fn from(ticket: Ticket) -> Self {
        let time =
            |seconds| OffsetDateTime::from_unix_timestamp(seconds).map(time_of).unwrap_or_default();
        Self {
            number: ticket.number,
            created_at: ticket.created_at.map(time),
            updated_at: if ticket.kind.is_account() {
                String::new()
            } else {
                time(ticket.updated_at)
            },
            title: ticket.title,
            state: Some(ticket.state).filter(|state| !state.is_empty()),
            author: ticket.author,
            labels: ticket.labels,
            milestone: ticket.milestone,
            url: ticket.url,
        }
    }
}

/// Merges the JSON results for the parts of one repository into one result, and sums their match counts.
pub fn unite_results(results: &mut Vec<Vec<u8>>) {
    if results.len() < 2 {
        return;
    }
    let parsed = results.iter().map(|result| serde_json::from_slice::<SearchResult>(result));
    match parsed.collect::<Result<Vec<_>, _>>() {
        Ok(mut parsed) => {
            let match_count = parsed.iter().map(|result| result.match_count).sum();
            // A node that has only a submodule knows only one branch of the parent.
            let best = parsed.iter().position(|result| result.branches.len() > 1).unwrap_or(0);
            let united = SearchResult { match_count, ..parsed.swap_remove(best) };
            results[0] = json(&united);
        }
        // A node of another release wrote JSON that cannot be parsed. The first result is kept, with the count of its
        // part only.
        Err(error) => tracing::warn!(%error, "cannot merge the results of a repository's parts"),
    }
    results.truncate(1);
}

fn field<T: Serialize + ?Sized>(into: &mut Vec<u8>, name: &str, value: &T) {
    into.extend_from_slice(name.as_bytes());
    let before = into.len();
    // Serialising these values to memory cannot fail. The fallback keeps the JSON valid.
    if serde_json::to_writer(&mut *into, value).is_err() {
        into.truncate(before);
        into.extend_from_slice(b"null");
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::{Duration, SystemTime};

    use aeterna_index::search::{Chunk, Decoded, MatchRange, Position, SymbolHit};
    use aeterna_index::{ContentId, RepositoryId, RepositoryInfo};

    use super::*;

    fn written(found: &Finding) -> Vec<u8> {
        let mut json = Vec::new();
        AS_JSON.begin(found, &mut json);
        found.chunks.iter().for_each(|chunk| AS_JSON.chunk(chunk.into(), &mut json));
        AS_JSON.end(found, &mut json);
        json
    }

    fn position(offset: u64) -> Position {
        Position { offset, line: 3, column: 7 }
    }

    fn symbol(container: Option<&str>) -> SymbolHit {
        let range = MatchRange { start: position(9), end: position(11) };
        SymbolHit {
            name: "a\"b".to_owned(),
            kind: "method",
            container: container.map(str::to_owned),
            range,
        }
    }

    fn chunk(content: &[u8], cut: bool) -> Chunk {
        let range = MatchRange { start: position(1 << 40), end: position((1 << 40) + 2) };
        Chunk {
            content: content.to_vec(),
            decoded: cut.then(|| Decoded { encoding: "windows-1252", text: "ÿ".to_owned() }),
            start: position(0),
            ranges: vec![range, range],
            symbols: vec![symbol(None), symbol(Some("C"))],
            cut,
        }
    }

    fn repository() -> Arc<RepositoryInfo> {
        Arc::new(RepositoryInfo {
            id: RepositoryId(uuid::Uuid::from_u128(7)),
            tenant: "default".to_owned(),
            name: "o/r".to_owned(),
            default_branch: None,
            fork: false,
            archived: false,
            public: true,
            license: None,
            part: None,
        })
    }

    fn full() -> Finding {
        let mut found = Finding::new(MatchKind::Symbol, repository());
        found.commit = "c0ffee".to_owned();
        found.branches = vec!["main".to_owned(), "b\u{1}\\".to_owned()];
        found.other_revision = Some("b\u{1}\\".to_owned());
        found.path = b"caf\xe9/\"x\n".to_vec();
        found.path_ranges = vec![(0, 3), (4, 5)];
        found.content = ContentId::from_bytes(&[7; 20]);
        found.language = Some("C++");
        found.indexed_at = SystemTime::UNIX_EPOCH + Duration::from_millis(1_234_567);
        found.chunks = vec![chunk("ü\t\u{2028}\n".as_bytes(), false), chunk(b"\xff", true)];
        found.ranges_cut = true;
        found.match_count = 5;
        found.other_versions = vec!["next".to_owned()];
        found.symbol = Some(symbol(Some("C")));
        found.score = 1.5;
        found
    }

    fn empty() -> Finding {
        let mut found = Finding::new(MatchKind::Repository, repository());
        found.description = "Plans \"x\"".to_owned();
        found
    }

    #[test]
    fn a_result_names_its_pull_request() {
        let mut found = full();
        found.pull_request =
            Some(Box::new(aeterna_index::PullRequest { number: 7, ..Default::default() }));
        let written = written(&found);
        let read: SearchResult = serde_json::from_slice(&written).unwrap();
        assert_eq!(read.pull_request.as_ref().map(|one| one.number), Some(7));
        assert_eq!(json(&read), written);
        assert!(written.starts_with(b"{\"pullRequest\":"), "nodes of 0.6.0 look only there");
    }

    #[test]
    fn tickets_and_values_have_their_own_fields() {
        let read =
            |found: &Finding| serde_json::from_slice::<serde_json::Value>(&written(found)).unwrap();
        let ticket = Ticket { title: "Slow".to_owned(), ..Ticket::default() };
        let mut found = Finding::new(MatchKind::Content, repository());
        found.path = format!("{}/{}", Ticket::folder(7), ticket.name()).into_bytes();
        found.decode_ticket();
        let issue = read(&found);
        assert_eq!(issue["type"], "issue");
        assert_eq!(issue["path"], "issues/7");
        assert_eq!(issue["page"]["title"], "Slow");

        let mut found = Finding::new(MatchKind::Content, repository());
        found.values = serde_json::from_str(r#"[{"value":"1.2","count":3}]"#).unwrap();
        let file = read(&found);
        assert_eq!(file["type"], "content");
        assert_eq!(file["values"][0]["count"], 3);
    }

    #[test]
    fn what_is_written_is_what_is_described() {
        for found in [full(), empty()] {
            let written = written(&found);
            let read: SearchResult = serde_json::from_slice(&written).unwrap();
            let again = serde_json::to_vec(&read).unwrap();
            assert_eq!(String::from_utf8(written).unwrap(), String::from_utf8(again).unwrap());
            assert_eq!(read.chunks.len(), found.chunks.len());
            assert_eq!(read.match_count, found.match_count);
        }
    }
}
