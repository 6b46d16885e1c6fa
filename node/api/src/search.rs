//! The parameters and the response of a search.

mod convert;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::changes::{Change, MatchedHunk};
use super::copies::Copies;
use super::dependencies::Dependency;
use super::facets::FacetCounts;
use super::order::Order;
use super::origin::{PullRequest, Submodule};
use super::question::SearchMode;
use super::report::Completeness;
pub use crate::gap_subject::GapSubject;

/// The query and options of a search.
#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct SearchParameters {
    /// The query, with its qualifiers.
    pub q: String,
    /// Number of results per page; `count:` in the query overrides it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1)]
    #[schema(minimum = 1)]
    pub page_size: Option<i64>,
    /// `nextCursor` of the previous page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
    /// Lines of context above and below a match; default 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(minimum = 0)]
    #[schema(minimum = 0)]
    pub context: Option<i64>,
    /// Count the matching documents by language, repository, author and month of the last change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub facets: Option<bool>,
    /// Add the query plan and execution statistics to the answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explain: Option<bool>,
    /// Fail with status 503 instead of returning an incomplete answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub require_complete: Option<bool>,
    /// Whether to return content; default true. If false, results have only counts and paths.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chunks: Option<bool>,
    /// `auto` (the default) adds `related` if plain words match few files, `exact` never does, and
    /// `question` returns only `related`. `patterntype:question` in the query wins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(inline)]
    pub mode: Option<SearchMode>,
    /// Maximum number of matches returned of one file; default 1,000. A result with more has `rangesCut`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 100_000)]
    #[schema(minimum = 1, maximum = 100_000)]
    pub ranges_per_file: Option<i64>,
    /// Maximum length in bytes of a line that is returned whole; default 2,048. Of a longer line,
    /// only the text around its first matches is returned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 16_777_216)]
    #[schema(minimum = 1, maximum = 16_777_216)]
    pub line_bytes: Option<i64>,
    /// Which commits of `type:diff` and `type:commit` come first; default `newest`. Repeat it with a cursor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(inline)]
    #[schema(inline, nullable = false)]
    pub order: Option<Order>,
}

/// Upper bound of [`SearchParameters::ranges_per_file`], as a result is held in memory.
pub const MAX_RANGES_PER_FILE: u32 = 100_000;
/// Upper bound of [`SearchParameters::line_bytes`].
pub const MAX_LINE_BYTES: u32 = 16 << 20;

/// The response of a search.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SearchReport)]
pub struct SearchAnswer {
    /// Results, best first.
    pub results: Vec<SearchResult>,
    /// The best files for the query as a question, best first, each with a passage as its chunks.
    /// They are not matches, and not among `results`. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub related: Vec<SearchResult>,
    pub stats: Stats,
    /// Whether everything that may match was searched or is on a later page. A repository that was
    /// never indexed counts as left out; one whose last sync failed is searched in its last indexed
    /// state.
    pub complete: bool,
    /// What was left out and why.
    pub skipped: Vec<Skipped>,
    /// Advice on the query.
    pub alerts: Vec<SearchNotice>,
    /// Document counts by attribute, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub facets: Option<Facets>,
    /// Query plan and statistics, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explain: Option<Explain>,
    /// Cursor of the next page; null on the last one.
    pub next_cursor: Option<String>,
    /// Results of a corrected query, if the query as typed finds nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub corrected: Option<Box<Corrected>>,
    /// The query that was run, unless that is `q`. They differ for pasted text and with `mode=question`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub query: Option<String>,
    #[serde(default)]
    #[schema(required = true)]
    pub completeness: Completeness,
    /// The [counts of few results](FacetCounts::of_few), for the server's own pages.
    #[serde(skip)]
    pub counts: Option<Box<FacetCounts>>,
}

/// Results of the query that was most likely meant: `a OR b` for `a || b`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Corrected {
    pub query: String,
    /// The first results of the corrected query, best first.
    pub results: Vec<SearchResult>,
    pub stats: Stats,
    /// Cursor of the next page of `query`; null on the last one.
    pub next_cursor: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ResultType {
    /// A document with matches in its content.
    Content,
    /// A document whose path matches, or that the qualifiers alone select.
    Path,
    /// A definition.
    Symbol,
    /// A repository, for `type:repo` and `select:repo`.
    Repository,
    Issue,
    Pr,
    /// A page of a wiki.
    Wiki,
    /// A person's account on a forge.
    User,
    /// An organisation or a group.
    Org,
    /// The lines that one commit changed in one file.
    Diff,
    /// A commit; `chunks` have the matches in its message.
    Commit,
}

/// The forge's metadata of an issue, a pull request, a page of a wiki, a user or an organisation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct ForgePage {
    /// Number of the issue or pull request in its repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
    /// The title; for `user` and `org`, the display name.
    pub title: String,
    /// `open`, `draft`, `closed` or `merged`, for `issue` and `pr`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Login name of the author, empty for a deleted user; for `wiki`, the name of the last editor;
    /// for `user` and `org`, the login name itself.
    pub author: String,
    pub labels: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub milestone: Option<String>,
    /// URL of the page on the forge.
    pub url: String,
    /// Only for `issue` and `pr`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_at: Option<String>,
    /// Time of the last change or comment; empty for `user` and `org`.
    pub updated_at: String,
}

/// A matching document, definition, repository or commit.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct SearchResult {
    // Nodes of 0.6.0 read these four fields only if the JSON does not start with `type`.
    /// The pull request that changes the file, for `pr:`. `commit` is then its head, and `branches` is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<PullRequest>,
    /// Set if the file was found as a part of another repository. `commit` is then the pinned commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submodule: Option<Submodule>,
    /// The files that are folded into this result, with `Prefer: copies=fold`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<Copies>,
    /// The matching packages by line, for `type:dependency`. A line has several if branches lock different versions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<Dependency>,
    #[serde(rename = "type")]
    pub kind: ResultType,
    /// Name of the repository, `owner/name`.
    pub repository: String,
    pub repository_id: String,
    /// Commit of the first of `branches`; for `diff` and `commit`, the commit that was found.
    pub commit: String,
    /// Indexed branches and tags that hold the document, the default branch first.
    pub branches: Vec<String>,
    /// Set if the default branch lacks this version of the file: a branch, tag or abbreviated commit that has it,
    /// preferably one that the query names. With `submodule`, it is a revision of the parent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_revision: Option<String>,
    /// Path from the repository's root; bytes that are not UTF-8 are replaced by U+FFFD. Documents
    /// that exist only on a forge have paths such as `issues/7`, `pulls/8` or `wiki/Home`.
    pub path: String,
    /// The path's bytes in base64, if they are not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path_base64: Option<String>,
    /// Matched byte ranges of the path.
    pub path_ranges: Vec<Span>,
    /// Git object id of the content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<String>,
    /// The language, as GitHub Linguist names it.
    pub language: Option<String>,
    /// When the revision was indexed.
    pub indexed_at: String,
    /// Content around the matches.
    pub chunks: Vec<Chunk>,
    /// Whether the content has further matches that `chunks` omit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ranges_cut: bool,
    /// Number of matches in the whole content, including those that `chunks` omits; for `path`, matches in the path.
    pub match_count: u64,
    /// The definition, for `symbol`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub symbol: Option<Symbol>,
    /// Metadata from the forge, for `issue`, `pr`, `wiki`, `user` and `org`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub page: Option<ForgePage>,
    /// Author, time and subject of the commit, for `diff` and `commit`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Change>,
    /// The hunks with matches, for `diff`, which has no `chunks`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hunks: Vec<MatchedHunk>,
    /// The description from the forge, for `repository`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// For `select:value.…`: the values in this file, each with its number of matches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values: Option<Vec<FacetValue>>,
    /// With `Prefer: copies=fold`: the branches and tags whose other versions of this file are folded into the result,
    /// newest first. They probably match too, but were not read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_versions: Vec<String>,
    /// Whether `is:generated` selects the file. Missing for the history.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub generated: bool,
    /// The score that orders results, highest first.
    pub score: f32,
}

/// Adjacent lines with at least one match.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Chunk {
    /// The lines with their line endings; undecodable bytes are replaced by U+FFFD.
    pub content: String,
    /// The file's exact bytes in base64, if they are not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content_base64: Option<String>,
    /// The file's encoding, such as `windows-1252`, if `content` was decoded from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoding: Option<String>,
    /// Position of the start of `content`.
    pub start: Position,
    /// Matches in `content`, ascending.
    pub ranges: Vec<Range>,
    /// Definitions whose names match in `content`.
    pub symbols: Vec<Symbol>,
    /// Whether a long line was cut around its match.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cut: bool,
}

/// A position in a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Position {
    /// 0-based byte offset in the document. It takes precedence over `line` and `column`.
    pub offset: u64,
    /// 1-based line.
    pub line: u32,
    /// 1-based code point in the line.
    pub column: u32,
}

/// A match: `start` is inclusive, `end` exclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Range {
    pub start: Position,
    pub end: Position,
}

/// A range of 0-based byte offsets: `start` is inclusive, `end` exclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Span {
    pub start: u64,
    pub end: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Symbol {
    /// The name as it is spelled in the source.
    pub name: String,
    /// Kind of the definition, such as `function`.
    pub kind: String,
    /// Enclosing symbol, such as the type of a method.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    /// Position of the name.
    pub range: Range,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Stats {
    /// Matches: the sum of the results' own counts.
    pub match_count: Count,
    /// Lines with at least one match.
    pub line_count: Count,
    /// Documents with at least one match; with `type:repo`, repositories.
    pub document_count: Count,
    /// Milliseconds that the search took.
    pub duration_ms: f64,
    /// How many shards were queried, and how many answered.
    pub shards: Shards,
}

/// A count that is exact or a lower bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Count {
    pub value: u64,
    pub relation: Relation,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Relation {
    /// The count is exact.
    Eq,
    /// The count is a lower bound.
    Gte,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct Shards {
    /// Number of shards that may hold repositories of the caller.
    pub total: u64,
    /// Number of shards that answered.
    pub answered: u64,
    /// Number of shards that did not answer.
    pub failed: u64,
}

/// A part of the index that the search did not cover.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Skipped {
    /// Reason code: `shardRestoring`, `shardUnavailable`, `shardTimeout`, `matchLimit`, `revisionNotIndexed`,
    /// `fileNotIndexed`, `indexStale` or `repositoryNotIndexed`.
    pub reason: String,
    /// The precise cause, such as `failed`, `historyShallow` or `submodulePinMissing`; the reason if there is nothing more
    /// to say. Later releases add causes. Servers before 0.7.0 send neither this, nor `subjects` or `more`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// What is missing: all shards, or the first few of other things. `items` has the same as text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subjects: Vec<GapSubject>,
    /// Number of further subjects, which are not listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub more: Option<Count>,
    /// Human-readable reason.
    pub message: String,
    /// The message without its technical details, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brief: Option<String>,
    /// Names of the affected items; at most ten. If there are more, `repositories` counts them, or the last item reads
    /// like `and 4 more`. Items that count files, like `2: CAUSE`, are followed by a few of them as `REPOSITORY:PATH`.
    pub items: Vec<String>,
    /// If the items are shards: their repositories that the caller may find and the query selects. Missing if they are
    /// not known, and for searches of issues, pull requests, wikis and accounts. If the items are the first ten of more
    /// repositories: these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repositories: Option<MissingRepositories>,
}

/// Repositories that a search did not cover.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct MissingRepositories {
    /// The first ten names.
    pub names: Vec<String>,
    pub count: Count,
}

/// A warning or hint about the query. The search still runs.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Alert)]
pub struct SearchNotice {
    /// Stable code, for programs.
    pub code: String,
    /// Human-readable message.
    pub message: String,
    /// A suggested replacement for the query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rewrite: Option<String>,
    /// The byte range of the query that the alert refers to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<Span>,
    /// The line that `flag-definition` points to, or the word that `looks-like-qualifier` is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<Box<GapSubject>>,
}

impl SearchNotice {
    pub fn new(code: &str, message: impl Into<String>) -> Self {
        Self {
            code: code.to_owned(),
            message: message.into(),
            rewrite: None,
            position: None,
            subject: None,
        }
    }
}

/// Documents by attribute, most frequent first; at most 1,000 values of each.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Facets {
    pub language: Vec<FacetValue>,
    pub repository: Vec<FacetValue>,
    /// By the author of the last change, `Name <address>`, if it is known.
    pub author: Vec<FacetValue>,
    /// By month of the last change, if it is known, such as `2026-11`; newest first.
    pub updated: Vec<FacetValue>,
    /// By topic of their repositories.
    #[serde(default)]
    pub topic: Vec<FacetValue>,
    /// With `Prefer: copies=fold`: the indexed branches and tags of the matching repositories that have several. Each
    /// count is a number of these repositories.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revision: Vec<FacetValue>,
    /// By kind of document, named as in `type:`; only for `type:any`.
    #[serde(rename = "type", default, skip_serializing_if = "Vec::is_empty")]
    pub kind: Vec<FacetValue>,
    /// Whether the counts are exact or lower bounds.
    pub relation: Relation,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FacetValue {
    /// A value of the attribute, such as `Rust`.
    pub value: String,
    /// Number of matching documents with this value; in a result, the number of matches.
    pub count: u64,
}

/// The query plan and statistics of a search.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Explain {
    /// The query's syntax tree after simplification.
    pub tree: String,
    /// The trigram expression of each pattern.
    pub plan: String,
    /// Number of index segments that were read.
    pub segments: u64,
    /// Number of documents that passed the filters and trigrams.
    pub candidates: u64,
    /// Documents whose content or path was checked.
    pub verified: u64,
    /// Bytes of content decompressed.
    pub bytes_read: u64,
    /// Bytes of trigram lists read.
    pub posting_bytes: u64,
    /// Duration of each step of the search.
    pub steps: Vec<Step>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Step {
    pub step: String,
    /// In milliseconds.
    pub duration_ms: f64,
}

/// Maximum number of items in an entry of `skipped`.
pub const LISTED_ITEMS: usize = 10;
