//! Converts the responses of the JSON API to messages of Zoekt's gRPC service.

use aeterna_proto::zoekt as proto;

use super::request::ZoektOptions;
use super::{
    Base64, ZoektChunk, ZoektFile, ZoektFragment, ZoektLine, ZoektLocation, ZoektRange, ZoektReply,
    ZoektResult, ZoektSymbol,
};

pub(super) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

fn short(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

impl From<proto::SearchOptions> for ZoektOptions {
    fn from(options: proto::SearchOptions) -> Self {
        let time = options.max_wall_time.unwrap_or_default();
        Self {
            whole: options.whole,
            estimate_doc_count: options.estimate_doc_count,
            total_max_match_count: options.total_max_match_count,
            shard_repo_max_match_count: options.shard_repo_max_match_count,
            max_wall_time: time
                .seconds
                .saturating_mul(1_000_000_000)
                .saturating_add(time.nanos.into()),
            max_doc_display_count: options.max_doc_display_count,
            max_match_display_count: options.max_match_display_count,
            num_context_lines: options.num_context_lines,
            chunk_matches: options.chunk_matches,
        }
    }
}

impl From<ZoektReply> for proto::SearchResponse {
    fn from(ZoektReply { result }: ZoektReply) -> Self {
        Self {
            stats: Some(stats(&result)),
            progress: Some(proto::Progress::default()),
            files: result.files.into_iter().map(Into::into).collect(),
        }
    }
}

fn stats(result: &ZoektResult) -> proto::Stats {
    proto::Stats {
        content_bytes_loaded: signed(result.content_bytes_loaded),
        index_bytes_loaded: signed(result.index_bytes_loaded),
        crashes: signed(result.crashes),
        duration: Some(proto::Duration {
            seconds: signed(result.duration / 1_000_000_000),
            nanos: (result.duration % 1_000_000_000) as i32,
        }),
        file_count: signed(result.file_count),
        shard_files_considered: signed(result.shard_files_considered),
        files_considered: signed(result.files_considered),
        files_loaded: signed(result.files_loaded),
        files_skipped: signed(result.files_skipped),
        shards_scanned: signed(result.shards_scanned),
        shards_skipped: signed(result.shards_skipped),
        match_count: signed(result.match_count),
    }
}

impl From<ZoektFile> for proto::FileMatch {
    fn from(file: ZoektFile) -> Self {
        let bytes =
            |bytes: Option<Base64>| bytes.map(|Base64(bytes)| bytes.into()).unwrap_or_default();
        Self {
            score: file.score,
            file_name: file.file_name.into(),
            repository: file.repository,
            branches: file.branches,
            line_matches: file.line_matches.into_iter().map(line).collect(),
            chunk_matches: file.chunk_matches.into_iter().map(chunk).collect(),
            repository_id: file.repository_id,
            content: bytes(file.content),
            checksum: bytes(Some(file.checksum)),
            language: file.language,
            version: file.version,
        }
    }
}

fn line(line: ZoektLine) -> proto::LineMatch {
    proto::LineMatch {
        line: line.line.0.into(),
        line_start: signed(line.line_start),
        line_end: signed(line.line_end),
        line_number: signed(line.line_number),
        before: line.before.0.into(),
        after: line.after.0.into(),
        file_name: line.file_name,
        score: line.score,
        line_fragments: line.line_fragments.into_iter().map(fragment).collect(),
    }
}

fn fragment(fragment: ZoektFragment) -> proto::LineFragmentMatch {
    proto::LineFragmentMatch {
        line_offset: signed(fragment.line_offset),
        offset: short(fragment.offset),
        match_length: signed(fragment.match_length),
        symbol_info: fragment.symbol_info.map(symbol),
    }
}

fn symbol(symbol: ZoektSymbol) -> proto::SymbolInfo {
    let ZoektSymbol { sym, kind, parent, parent_kind } = symbol;
    proto::SymbolInfo { sym, kind, parent, parent_kind }
}

fn chunk(chunk: ZoektChunk) -> proto::ChunkMatch {
    let symbols = chunk.symbol_info.unwrap_or_default().into_iter();
    proto::ChunkMatch {
        content: chunk.content.0.into(),
        content_start: Some(location(chunk.content_start)),
        file_name: chunk.file_name,
        ranges: chunk.ranges.into_iter().map(range).collect(),
        symbol_info: symbols.map(|found| found.map(symbol).unwrap_or_default()).collect(),
        score: chunk.score,
        best_line_match: short(chunk.best_line_match),
    }
}

fn range(range: ZoektRange) -> proto::Range {
    proto::Range { start: Some(location(range.start)), end: Some(location(range.end)) }
}

fn location(at: ZoektLocation) -> proto::Location {
    proto::Location {
        byte_offset: short(at.byte_offset),
        line_number: short(at.line_number),
        column: short(at.column),
    }
}
