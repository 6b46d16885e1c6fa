//! Records the events of a run as one JSON object per line. The history alone is enough to check the run.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Write};
use std::path::Path;
use std::time::Instant;

use aeterna_xtask::workload::{Found, Message, Read};
use anyhow::{Context, Result};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// Microseconds since the start of the run, by a single clock.
pub(crate) type Micros = u64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Span {
    /// A time before the event could have any effect.
    pub(crate) begun: Micros,
    /// The time when the event was known to be over.
    pub(crate) ended: Micros,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
pub(crate) enum Entry {
    /// The release that the nodes run.
    Version {
        version: String,
    },
    Operation(Operation),
    LongAnswer(LongAnswer),
    Push(Push),
    Issued(Issued),
    Revocation(Revocation),
    CredentialUse(CredentialUse),
    /// A message that the alert's webhook has received at some time.
    Alert(Message),
    /// A fault, from its start until the cluster has recovered.
    Fault(FaultRecord),
    Failover(Failover),
    /// The disks just after every node reported green.
    Green(Disks),
    /// The disks at the end, after the nodes have had time to delete moved shards.
    FinalDisks(Disks),
    /// The work that a node still lists after the faults have ended, and it has had time to finish.
    Pending(Pending),
    /// A node's new view of the shard map or of the leader.
    View(View),
    /// A node process that exited unexpectedly.
    Ended(Ended),
    /// A problem that the chaos runner noticed during the run.
    Wrong(Wrong),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Operation {
    pub(crate) client: String,
    pub(crate) node: String,
    pub(crate) span: Span,
    pub(crate) call: Call,
    pub(crate) answer: Answer,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Call {
    Add(String),
    /// Index the newest commit of a repository.
    Sync(String),
    Show(String),
    Remove(String),
    /// Search the code of all repositories.
    Search {
        /// Whether the node must return an error instead of an incomplete answer.
        require_complete: bool,
    },
    Read(Read),
}

impl Call {
    pub(crate) fn repository(&self) -> Option<&str> {
        match self {
            Self::Add(name) | Self::Sync(name) | Self::Show(name) | Self::Remove(name) => {
                Some(name)
            }
            Self::Search { .. } => None,
            Self::Read(read) => read.repository.as_deref(),
        }
    }

    /// Returns the number of the commit that the call asks for, unless that is the newest indexed one.
    pub(crate) fn past_commit(&self) -> Option<u32> {
        let Self::Read(read) = self else { return None };
        read.past.as_ref().map(|(number, _)| *number)
    }

    pub(crate) fn kind_name(&self) -> &'static str {
        match self {
            Self::Add(_) => "add",
            Self::Sync(_) => "sync",
            Self::Show(_) => "show",
            Self::Remove(_) => "remove",
            Self::Search { .. } => "search",
            Self::Read(read) => read.kind.name(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Answer {
    /// The node has carried out the request, or has queued it.
    Accepted,
    Shown {
        state: String,
        /// The commit that is reported as indexed.
        commit: Option<String>,
    },
    Unknown,
    Found {
        complete: bool,
        /// The reasons why the answer is incomplete.
        skipped: Vec<String>,
        repositories: BTreeMap<String, Found>,
    },
    Refused {
        status: u16,
        code: String,
    },
    /// There was no answer, so the request may have been carried out.
    Failed(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct LongAnswer {
    pub(crate) format: Format,
    pub(crate) span: Span,
    /// The node that answered each page.
    pub(crate) nodes: Vec<String>,
    /// The repository of each line, and the line as `PATH:NUMBER:TEXT`.
    pub(crate) lines: Vec<(String, String)>,
    pub(crate) ending: Ending,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Format {
    /// The lines format, in the order of files.
    Pipe,
    /// Ranked results as JSON.
    Pages,
}

impl Format {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Pipe => "pipe",
            Self::Pages => "pages",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Ending {
    /// The last page was reached, and no page reported a gap.
    Complete,
    /// The last page was reached. Has the first gap that a page reported.
    Incomplete(String),
    Expired,
    /// No node answered with the next page.
    Failed(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Disks {
    pub(crate) at: Micros,
    pub(crate) disks: Vec<Disk>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Disk {
    pub(crate) node: String,
    /// The shards for which the shard map names the node.
    pub(crate) held: Vec<u32>,
    /// The repositories of all shards that are whole on the disk.
    pub(crate) indexed: Vec<Indexed>,
    /// Path and bytes of each entry in the folders of the indexes and the mirrors.
    pub(crate) entries: Vec<(String, u64)>,
}

/// A repository, or a part of one, in a shard's manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Indexed {
    pub(crate) shard: u32,
    pub(crate) id: String,
    pub(crate) commit: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Push {
    pub(crate) repository: String,
    /// The commit's number within its repository, starting at 1.
    pub(crate) number: u32,
    pub(crate) id: String,
    pub(crate) span: Span,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum SignIn {
    /// An API token.
    Token,
    /// A browser's cookie.
    Session,
}

impl SignIn {
    pub(crate) const ALL: [Self; 2] = [Self::Token, Self::Session];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Token => "token",
            Self::Session => "session",
        }
    }
}

/// A new credential. The history has its number within the run, and never its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Issued {
    pub(crate) credential: u32,
    pub(crate) sign_in: SignIn,
    pub(crate) at: Micros,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Revocation {
    pub(crate) credential: u32,
    pub(crate) span: Span,
    pub(crate) is_acknowledged: bool,
}

/// A search with a credential.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct CredentialUse {
    pub(crate) credential: u32,
    pub(crate) node: String,
    pub(crate) span: Span,
    pub(crate) admission: Admission,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Admission {
    Accepted,
    /// The node says that the credential is not valid.
    Refused,
    /// Any other error, such as status 503, or no answer.
    Failed(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Pending {
    pub(crate) node: String,
    pub(crate) at: Micros,
    pub(crate) work: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct FaultRecord {
    /// The fault's number within the run, starting at 1.
    pub(crate) number: u32,
    /// The kind of fault, as in `--only`.
    pub(crate) fault: String,
    /// The exact fault, with the affected nodes.
    pub(crate) detail: String,
    /// Whether the operation that the fault is aimed at was not seen, so that it was not tested.
    #[serde(default)]
    pub(crate) is_missed: bool,
    /// From the preparation of the fault until the cluster has recovered.
    pub(crate) span: Span,
    /// A rolling restart has one for each node, and every other fault has one.
    pub(crate) outages: Vec<Outage>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Failover {
    /// The database has lost the commits of this time, at whose end it failed.
    pub(crate) lost: Span,
    /// The time when every node had answered according to the remaining commits.
    pub(crate) recovered: Micros,
    /// Ids of the alert's events that were sent while the commits were lost.
    pub(crate) events: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Outage {
    /// Nodes that may not answer until `answering`.
    pub(crate) nodes: Vec<String>,
    /// From the first damage until the test undoes it.
    pub(crate) span: Span,
    /// The time when all nodes answered again.
    pub(crate) answering: Micros,
    /// The time when all nodes reported green.
    pub(crate) green: Micros,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct View {
    pub(crate) node: String,
    /// How often the node had been started when it gave this view.
    pub(crate) start: u32,
    /// When the node was asked for this view.
    pub(crate) span: Span,
    pub(crate) version: u64,
    pub(crate) term: u64,
    pub(crate) leader: Option<String>,
    /// The epoch and owner of each shard.
    pub(crate) shards: Vec<(u64, Option<String>)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Ended {
    pub(crate) node: String,
    pub(crate) at: Micros,
    pub(crate) status: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Wrong {
    pub(crate) at: Micros,
    pub(crate) what: String,
}

/// The history of a run, in memory and in a file.
pub(crate) struct History {
    begun: Instant,
    kept: Mutex<Recording>,
}

struct Recording {
    entries: Vec<Entry>,
    file: BufWriter<File>,
    failure: Option<std::io::Error>,
}

impl History {
    pub(crate) fn new(path: &Path) -> Result<Self> {
        let file = File::create(path).with_context(|| format!("cannot make {}", path.display()))?;
        let kept = Recording { entries: Vec::new(), file: BufWriter::new(file), failure: None };
        Ok(Self { begun: Instant::now(), kept: Mutex::new(kept) })
    }

    pub(crate) fn now(&self) -> Micros {
        u64::try_from(self.begun.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Adds an entry. If it cannot be written, [`History::finish`] fails.
    pub(crate) fn add(&self, entry: Entry) {
        let mut kept = self.kept.lock();
        let written = serde_json::to_writer(&mut kept.file, &entry)
            .map_err(std::io::Error::from)
            .and_then(|()| kept.file.write_all(b"\n"));
        if let Err(error) = written {
            kept.failure.get_or_insert(error);
        }
        kept.entries.push(entry);
    }

    pub(crate) fn wrong(&self, what: impl Into<String>) {
        let what = what.into();
        println!("{} WRONG: {what}", clock(self.now()));
        self.add(Entry::Wrong(Wrong { at: self.now(), what }));
    }

    pub(crate) fn inspect<T>(&self, look: impl FnOnce(&[Entry]) -> T) -> T {
        look(&self.kept.lock().entries)
    }

    /// Flushes the file, and returns all entries.
    pub(crate) fn finish(&self) -> Result<Vec<Entry>> {
        let mut kept = self.kept.lock();
        let flushed = kept.file.flush();
        match kept.failure.take().map_or(flushed, Err) {
            Ok(()) => Ok(std::mem::take(&mut kept.entries)),
            Err(error) => Err(error).context("cannot write the history"),
        }
    }
}

pub(crate) fn read(path: &Path) -> Result<Vec<Entry>> {
    let file = File::open(path).with_context(|| format!("cannot open {}", path.display()))?;
    let entry = |(number, line): (usize, std::io::Result<String>)| {
        serde_json::from_str(&line?).with_context(|| format!("line {}", number + 1))
    };
    BufReader::new(file).lines().enumerate().map(entry).collect()
}

/// Formats a time of the run as minutes, seconds and tenths.
pub(crate) fn clock(at: Micros) -> String {
    let tenths = at / 100_000;
    format!("{:02}:{:02}.{}", tenths / 600, tenths / 10 % 60, tenths % 10)
}
