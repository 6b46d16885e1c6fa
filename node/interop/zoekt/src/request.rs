//! Search requests in Zoekt's format.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// A search request. As in Go, field names ignore case and `null` counts as missing: see [`read`].
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub struct ZoektRequest {
    /// The query, in Zoekt's language.
    #[serde(alias = "q")]
    pub q: String,
    /// Only repositories with these ids, which are the `RepositoryID` of results.
    #[serde(rename = "RepoIDs", alias = "repoids")]
    #[serde(deserialize_with = "aeterna_node_api::limits::optional_ids")]
    pub repo_ids: Option<Vec<u64>>,
    /// Limits and output format of the search.
    #[serde(alias = "opts")]
    pub opts: ZoektOptions,
}

/// Options of a search. Zoekt's other options only tune its engine, and are ignored. A number of 0
/// or less means that the option is not set.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub struct ZoektOptions {
    /// Return whole files, in `Content`.
    #[serde(alias = "whole")]
    pub whole: bool,
    /// Only estimate how many files may match: `ShardFilesConsidered`.
    #[serde(alias = "estimatedoccount")]
    pub estimate_doc_count: bool,
    /// The search stops after this many matching documents; 0 is the server's limit.
    #[serde(alias = "totalmaxmatchcount")]
    pub total_max_match_count: i64,
    /// Maximum number of matches from one repository, after which its other files are left out; 0
    /// for all.
    #[serde(alias = "shardrepomaxmatchcount")]
    pub shard_repo_max_match_count: i64,
    /// Time limit in nanoseconds, after which partial results are returned; 0 is the server's
    /// default.
    #[serde(alias = "maxwalltime")]
    pub max_wall_time: i64,
    /// Maximum number of documents; 0 is the server's largest page.
    #[serde(alias = "maxdocdisplaycount")]
    pub max_doc_display_count: i64,
    /// Maximum number of matches; 0 for all matches of the returned documents.
    #[serde(alias = "maxmatchdisplaycount")]
    pub max_match_display_count: i64,
    #[serde(alias = "numcontextlines")]
    pub num_context_lines: i64,
    /// Return matches in chunks instead of line by line.
    #[serde(alias = "chunkmatches")]
    pub chunk_matches: bool,
}

/// Parses a request as Go does: only the first JSON value, with field names in any case.
pub fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, serde_json::Error> {
    let mut values = serde_json::Deserializer::from_slice(body).into_iter();
    let wrong = |what: &str| <serde_json::Error as serde::de::Error>::custom(what);
    let value: Value = values.next().unwrap_or_else(|| Err(wrong("nothing is there")))?;
    match value {
        Value::Object(_) => serde_json::from_value(normalised(value)),
        _ => Err(wrong("it is not an object")),
    }
}

/// Converts field names to lower case, and removes null fields.
fn normalised(value: Value) -> Value {
    match value {
        Value::Object(fields) => fields
            .into_iter()
            .filter(|(_, value)| !value.is_null())
            .map(|(name, value)| (name.to_lowercase(), normalised(value)))
            .collect(),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_read_as_go_reads_them() {
        let options = "estimatedoccount totalmaxmatchcount shardrepomaxmatchcount maxwalltime \
                       maxdocdisplaycount maxmatchdisplaycount numcontextlines chunkmatches whole";
        let upper = |name: &str| name.to_uppercase();
        for spelled in [upper, |name: &str| name.to_owned()] {
            let fields: Vec<String> = options
                .split_whitespace()
                .map(|name| {
                    let is_flag = ["estimatedoccount", "chunkmatches", "whole"].contains(&name);
                    format!("\"{}\":{}", spelled(name), if is_flag { "true" } else { "7" })
                })
                .collect();
            let body = format!(
                "{{\"{}\":\"x\",\"{}\":[1],\"{}\":{{{}}},\"Other\":[]}} trailing",
                spelled("q"),
                spelled("repoids"),
                spelled("opts"),
                fields.join(",")
            );
            let request: ZoektRequest = read(body.as_bytes()).unwrap();
            assert_eq!((request.q.as_str(), request.repo_ids), ("x", Some(vec![1])));
            let read = request.opts;
            assert!(read.whole && read.estimate_doc_count && read.chunk_matches);
            let numbers = [
                read.total_max_match_count,
                read.shard_repo_max_match_count,
                read.max_wall_time,
                read.max_doc_display_count,
                read.max_match_display_count,
                read.num_context_lines,
            ];
            assert_eq!(numbers, [7; 6]);
        }
        let sparse: ZoektRequest = read(br#"{"Q":null,"RepoIDs":null,"Opts":null}"#).unwrap();
        assert!(sparse.q.is_empty() && sparse.repo_ids.is_none());
        for wrong in ["", "{", "[]", "{\"Q\":1}"] {
            assert!(read::<ZoektRequest>(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }
}
