//! Results of a run, which are saved as JSON, so that the report can be written again without measuring.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use aeterna_xtask::processes::ProcessState;
use anyhow::{Context, Result};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::measure::Distribution;
use super::relevance::Set;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Run {
    pub(crate) machine: Machine,
    pub(crate) corpus: CorpusFacts,
    pub(crate) commands: Vec<(String, String)>,
    pub(crate) indexing: Vec<Indexing>,
    pub(crate) serving: Vec<Serving>,
    pub(crate) latencies: Vec<Latency>,
    pub(crate) against_scan: Vec<AgainstScan>,
    pub(crate) agreement: Vec<Agreement>,
    pub(crate) push: Vec<Push>,
    pub(crate) load: Option<Load>,
    #[serde(default)]
    pub(crate) throughput: Vec<Throughput>,
    pub(crate) scale: Vec<Scale>,
    #[serde(default)]
    pub(crate) forks: Vec<Scale>,
    /// Filled by `cargo xtask bench relevance`.
    #[serde(default)]
    pub(crate) relevance: Vec<Relevance>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Machine {
    pub(crate) date: String,
    pub(crate) processor: String,
    pub(crate) cores: usize,
    pub(crate) memory: u64,
    pub(crate) system: String,
    pub(crate) kernel: String,
    pub(crate) versions: Vec<(String, String)>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct CorpusFacts {
    pub(crate) name: String,
    pub(crate) files: usize,
    pub(crate) bytes: u64,
    pub(crate) seed: u64,
    pub(crate) literals: usize,
    pub(crate) regexes: usize,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Indexing {
    pub(crate) name: String,
    pub(crate) wall: f64,
    pub(crate) cpu: f64,
    pub(crate) peak_memory: u64,
    /// Size in bytes of the files that searches need.
    pub(crate) index_size: u64,
    /// Sizes in bytes of files outside the index, such as the git mirror.
    pub(crate) beside: BTreeMap<String, u64>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Serving {
    pub(crate) name: String,
    pub(crate) started: ProcessState,
    /// The server's resource usage after all searches.
    pub(crate) searched: Option<ProcessState>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Latency {
    pub(crate) engine: String,
    /// Name such as `literals`.
    pub(crate) set: String,
    /// Name such as `first page`.
    pub(crate) want: String,
    /// Times of the fastest pass.
    pub(crate) times: Distribution,
    /// The slowest patterns, with milliseconds.
    pub(crate) slowest: Vec<(String, f64)>,
    /// Mean and maximum number of non-matching files that were read per pattern.
    #[serde(default)]
    pub(crate) in_vain: Option<(f64, u64)>,
}

/// Aeterna's times by pattern, compared with those of a full scan.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AgainstScan {
    /// Requested results, such as `every match`.
    pub(crate) want: String,
    pub(crate) patterns: usize,
    /// Patterns for which Aeterna was slower, as (pattern, Aeterna's milliseconds, the scan's milliseconds).
    pub(crate) slower: Vec<(String, f64, f64)>,
    /// Largest ratio of Aeterna's time to the scan's.
    pub(crate) worst_ratio: f64,
}

/// Comparison of an engine's answers with those of ripgrep, which reads every file.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Agreement {
    pub(crate) engine: String,
    pub(crate) patterns: usize,
    pub(crate) same: usize,
    /// For each reason why answers differ: the number of affected (pattern, file) pairs, and an example.
    pub(crate) reasons: BTreeMap<String, (u64, String)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Push {
    pub(crate) engine: String,
    pub(crate) files: usize,
    /// For each push, the milliseconds from triggering the update until all changes were found.
    pub(crate) searchable: Vec<f64>,
    /// The engine's own measurement of its indexing time, without the fetch.
    pub(crate) indexing: Vec<f64>,
}

/// Results for one number of concurrent clients, each of which sends one search at a time.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Throughput {
    pub(crate) engine: String,
    pub(crate) clients: usize,
    pub(crate) per_second: f64,
    pub(crate) refused: usize,
    pub(crate) times: Distribution,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Load {
    pub(crate) clients: usize,
    pub(crate) idle: Distribution,
    pub(crate) while_indexing: Distribution,
    pub(crate) searches_idle: usize,
    pub(crate) searches_while_indexing: usize,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Scale {
    /// Size as a multiple of the corpus.
    pub(crate) times: usize,
    pub(crate) repositories: usize,
    pub(crate) bytes: u64,
    /// Seconds of indexing since the first repository was added.
    pub(crate) wall: f64,
    pub(crate) cpu: f64,
    pub(crate) peak_memory: u64,
    pub(crate) anonymous: u64,
    pub(crate) index_size: u64,
    pub(crate) first_page: Distribution,
    /// First pages of questions in plain English.
    pub(crate) question: Distribution,
}

/// Ranks of the wanted documents, for one half of the labelled queries.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Relevance {
    #[serde(default)]
    pub(crate) set: Set,
    pub(crate) split: String,
    pub(crate) queries: usize,
    pub(crate) recall_at_1: f64,
    pub(crate) recall_at_5: f64,
    pub(crate) mrr: f64,
}

/// Results that are saved in a file between runs.
pub(crate) trait Kept: Serialize + DeserializeOwned {
    /// The command that produces the results.
    const COMMAND: &'static str;

    fn load(file: &Path) -> Result<Self> {
        let text = fs::read(file).with_context(|| {
            format!("{} is not there: run `{}` first", file.display(), Self::COMMAND)
        })?;
        serde_json::from_slice(&text).with_context(|| {
            format!("{} has an incompatible format: measure again", file.display())
        })
    }

    /// Replaces the file atomically.
    fn save(&self, file: &Path) -> Result<()> {
        let partial = file.with_extension("partial");
        fs::write(&partial, serde_json::to_vec_pretty(self)?)?;
        fs::rename(&partial, file)?;
        Ok(())
    }
}

impl Kept for Run {
    const COMMAND: &'static str = "cargo xtask bench";
}
