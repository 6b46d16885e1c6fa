//! Checks the invariants of the cluster at every step, and logs events.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use aeterna_cluster::name::NodeName;
use aeterna_cluster::shard_map::ShardMap;
use aeterna_repo::catalog::Fence;
use parking_lot::Mutex;

use crate::catalog::Document;

const MAX_LOG_LINES: usize = 20_000;
/// A copy that is further behind the uploads does not count as one. Nodes allow 30 seconds, by clocks that may be slow.
const MAX_LAG: Duration = Duration::from_secs(40);

/// A point in the order of events of one simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Moment(u64);

#[derive(Clone, Debug)]
struct IndexedDocument {
    document: Document,
    epoch: u64,
    at: Moment,
}

#[derive(Default)]
struct History {
    now: Duration,
    moments: u64,
    lines: VecDeque<String>,
    hash: u64,
    wrong: Option<String>,
    maps: BTreeMap<u64, Arc<ShardMap>>,
    owners: BTreeMap<(u32, u64), NodeName>,
    servers: BTreeMap<(u32, u64), usize>,
    /// The term and Raft id of each leader seen. A term may have several leaders in turn, since the greater Raft id
    /// wins (openraft's `leader_id::adv`).
    leaders: BTreeSet<(u64, u64)>,
    /// The term and Raft id of the leader that created each applied log entry, by incarnation of the group and index.
    applied: BTreeMap<(u32, u64), (u64, u64)>,
    indexed: BTreeMap<u32, Vec<IndexedDocument>>,
    /// The last fence of each shard: its epoch and time.
    fences: BTreeMap<u32, (u64, Moment)>,
    uploads: BTreeMap<u32, BTreeMap<u64, BTreeSet<Document>>>,
    /// For each shard, the time and epoch of each document's first upload.
    first_uploads: BTreeMap<u32, BTreeMap<Document, (Duration, u64)>>,
    /// For each shard, the documents of every upload that has begun.
    contents: BTreeMap<u32, BTreeSet<BTreeSet<Document>>>,
    acknowledged: BTreeMap<u32, BTreeSet<Document>>,
    /// Each node and shard with a stand-in, until that node begins to take the shard over.
    stand_ins: BTreeSet<(usize, u32)>,
}

#[derive(Default)]
pub(crate) struct Checker(Mutex<History>);

impl Checker {
    pub(crate) fn set_now(&self, now: Duration) {
        self.0.lock().now = now;
    }

    pub(crate) fn log(&self, line: impl FnOnce() -> String) {
        self.0.lock().log(&line());
    }

    /// Reports a problem. Only the first one is kept.
    pub(crate) fn fail(&self, what: String) {
        self.0.lock().fail(what);
    }

    pub(crate) fn failure(&self) -> Option<String> {
        self.0.lock().wrong.clone()
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        self.0.lock().lines.iter().cloned().collect()
    }

    pub(crate) fn hash(&self) -> u64 {
        self.0.lock().hash
    }

    pub(crate) fn moment(&self) -> Moment {
        let mut state = self.0.lock();
        state.moments += 1;
        Moment(state.moments)
    }

    pub(crate) fn observe_map(&self, node: &str, map: &Arc<ShardMap>) {
        self.0.lock().observe_map(node, map);
    }

    pub(crate) fn observe_leader(&self, term: u64, disk: u64) {
        let mut state = self.0.lock();
        if state.leaders.insert((term, disk)) {
            state.log(&format!("disk {disk} leads in term {term}"));
        }
    }

    /// Records that a node has applied a log entry. `made` is the term and Raft id of the leader that created the
    /// entry.
    pub(crate) fn observe_applied(&self, node: &str, group: u32, index: u64, made: (u64, u64)) {
        let mut state = self.0.lock();
        let known = *state.applied.entry((group, index)).or_insert(made);
        if known != made {
            state.fail(format!(
                "{node} has applied entry {index} of (term, disk) {made:?}, and others that of {known:?}"
            ));
        }
    }

    pub(crate) fn serves(&self, node: usize, fence: Fence) {
        let mut state = self.0.lock();
        let Fence { shard, epoch } = fence;
        state.log(&format!("node {node} serves shard {shard} under epoch {epoch}"));
        let other = *state.servers.entry((shard, epoch)).or_insert(node);
        if other != node {
            state.fail(format!("nodes {other} and {node} serve shard {shard} under epoch {epoch}"));
        }
    }

    pub(crate) fn stands_in(&self, node: usize, shard: u32) {
        let mut state = self.0.lock();
        state.log(&format!("node {node} stands in for shard {shard}"));
        state.stand_ins.insert((node, shard));
    }

    pub(crate) fn takes_over(&self, node: usize, shard: u32) {
        self.0.lock().stand_ins.remove(&(node, shard));
    }

    /// Checks a request that would change a shard in the catalog or in cold storage, even if it is refused.
    pub(crate) fn check_write(&self, node: usize, shard: u32, target: &str) {
        let mut state = self.0.lock();
        if state.stand_ins.contains(&(node, shard)) {
            state.fail(format!("node {node} stands in for shard {shard}, and writes to {target}"));
        }
    }

    pub(crate) fn fenced(&self, fence: Fence) {
        let at = self.moment();
        let mut state = self.0.lock();
        let known = state.fences.entry(fence.shard).or_insert((fence.epoch, at));
        if fence.epoch > known.0 {
            *known = (fence.epoch, at);
        }
    }

    pub(crate) fn begin_upload(&self, shard: u32, documents: &BTreeSet<Document>) -> Moment {
        self.0.lock().contents.entry(shard).or_default().insert(documents.clone());
        self.moment()
    }

    /// Records a finished upload, whose documents must not be lost from now on.
    pub(crate) fn uploaded(&self, fence: Fence, begun: Moment, documents: &BTreeSet<Document>) {
        let mut state = self.0.lock();
        let Fence { shard, epoch } = fence;
        if let Some((by, at)) = state.fences.get(&shard).copied()
            && by > epoch
            && at < begun
        {
            state.fail(format!(
                "an upload of shard {shard} under epoch {epoch} succeeded after epoch {by} had fenced it off"
            ));
        }
        state.uploads.entry(shard).or_default().entry(epoch).or_default().extend(documents);
        let now = state.now;
        let first = state.first_uploads.entry(shard).or_default();
        for document in documents {
            first.entry(*document).or_insert((now, epoch));
        }
    }

    /// Returns whether a copy has all documents that were uploaded at least [`MAX_LAG`] ago, up to its epoch.
    pub(crate) fn is_recent(&self, fence: Fence, documents: &BTreeSet<Document>) -> bool {
        let state = self.0.lock();
        let mut first = state.first_uploads.get(&fence.shard).into_iter().flatten();
        first.all(|(document, (at, epoch))| {
            *epoch > fence.epoch || *at + MAX_LAG > state.now || documents.contains(document)
        })
    }

    /// Checks that a cluster that counts as green has a shard on the wanted number of nodes.
    pub(crate) fn check_green(
        &self,
        node: &str,
        shard: u32,
        holders: &BTreeSet<NodeName>,
        wanted: usize,
    ) {
        if holders.len() < wanted {
            self.fail(format!(
                "{node} reports green, but of {wanted} copies of shard {shard} only these exist: {holders:?}"
            ));
        }
    }

    /// Checks the deletion of a shard's files. `holders` are the other nodes that had the shard. `kept` are the documents
    /// on their disks and in the catalog's queue.
    pub(crate) fn check_deletion(
        &self,
        node: usize,
        shard: u32,
        holders: &BTreeSet<NodeName>,
        deleted: &BTreeSet<Document>,
        kept: &BTreeSet<Document>,
    ) {
        let acknowledged = self.acknowledged_documents(shard);
        let uploaded = self.uploads_of(shard, u64::MAX);
        let is_lost =
            |document: &&Document| !kept.contains(document) && !uploaded.contains(document);
        let lost: Vec<_> = deleted.intersection(&acknowledged).filter(is_lost).collect();
        if !lost.is_empty() {
            self.fail(format!("node {node} deletes the only copy of {lost:?} of shard {shard}"));
        } else if holders.is_empty() {
            self.fail(format!("node {node} deletes shard {shard}, which no other node has"));
        }
    }

    pub(crate) fn uploads_of(&self, shard: u32, epoch: u64) -> BTreeSet<Document> {
        let state = self.0.lock();
        let uploads = state.uploads.get(&shard).into_iter().flat_map(|all| all.range(..=epoch));
        uploads.flat_map(|(_, documents)| documents).copied().collect()
    }

    /// Checks a copy of a shard after an update. Its documents must equal those of one upload, and no uploaded document
    /// of `before` may be missing. Uploads that a former owner finishes after the update do not count.
    pub(crate) fn check_copy(
        &self,
        node: usize,
        shard: u32,
        before: &BTreeSet<Document>,
        documents: &BTreeSet<Document>,
    ) {
        let uploaded = self.uploads_of(shard, u64::MAX);
        let is_gone =
            |document: &&Document| uploaded.contains(document) && !documents.contains(document);
        let gone: Vec<_> = before.iter().filter(is_gone).collect();
        let mut state = self.0.lock();
        let contents = state.contents.get(&shard);
        if !documents.is_empty() && !contents.is_some_and(|contents| contents.contains(documents)) {
            state.fail(format!(
                "node {node} has a copy of shard {shard} that nobody has uploaded: {documents:?}"
            ));
        } else if !gone.is_empty() {
            state.fail(format!("node {node}'s copy of shard {shard} goes back: {gone:?} are gone"));
        }
    }

    /// Checks a copy that a node considers up to date. It must have all documents that were uploaded before the node
    /// checked cold storage.
    pub(crate) fn check_current_copy(
        &self,
        node: usize,
        shard: u32,
        uploaded: &BTreeSet<Document>,
        documents: &BTreeSet<Document>,
    ) {
        let lacking: Vec<_> = uploaded.difference(documents).collect();
        if !lacking.is_empty() {
            self.fail(format!(
                "node {node}'s copy of shard {shard} counts as up to date, without {lacking:?}"
            ));
        }
    }

    /// Checks a restored shard. It must have all documents that were uploaded before.
    pub(crate) fn check_restored(
        &self,
        fence: Fence,
        uploaded: &BTreeSet<Document>,
        documents: &BTreeSet<Document>,
    ) {
        let lost: Vec<_> = uploaded.difference(documents).collect();
        if !lost.is_empty() {
            let Fence { shard, epoch } = fence;
            self.fail(format!(
                "{lost:?} of shard {shard} were uploaded, and are not there under epoch {epoch}"
            ));
        }
    }

    pub(crate) fn indexed(&self, fence: Fence, document: Document) {
        let at = self.moment();
        let mut state = self.0.lock();
        let Fence { shard, epoch } = fence;
        state.log(&format!("document {document} of shard {shard} is indexed under epoch {epoch}"));
        state.indexed.entry(shard).or_default().push(IndexedDocument { document, epoch, at });
    }

    pub(crate) fn acknowledged(&self, shard: u32, document: Document) {
        let mut state = self.0.lock();
        state.log(&format!("document {document} of shard {shard} is acknowledged"));
        state.acknowledged.entry(shard).or_default().insert(document);
    }

    pub(crate) fn acknowledged_documents(&self, shard: u32) -> BTreeSet<Document> {
        self.0.lock().acknowledged.get(&shard).cloned().unwrap_or_default()
    }

    /// Checks an answer that claims to be complete. It must have all documents that were indexed before the request,
    /// except those indexed under a later epoch than the answer's. An answer from a copy must cover all epochs.
    pub(crate) fn check_complete_answer(
        &self,
        fence: Fence,
        asked: Moment,
        documents: &BTreeSet<Document>,
    ) {
        let mut state = self.0.lock();
        let Fence { shard, epoch } = fence;
        let indexed = state.indexed.get(&shard).into_iter().flatten();
        let due = indexed.filter(|indexed| indexed.epoch <= epoch && indexed.at < asked);
        let missing: Vec<Document> = due
            .map(|indexed| indexed.document)
            .filter(|document| !documents.contains(document))
            .collect();
        if !missing.is_empty() {
            state.fail(format!(
                "an answer for shard {shard} under epoch {epoch} says that it is complete, without {missing:?}"
            ));
        }
    }

    /// Checks the documents that a reader has got page by page since `begun`. `fence` has the lowest epoch of its pages.
    pub(crate) fn check_pages(&self, fence: Fence, begun: Moment, documents: &[Document]) {
        let once: BTreeSet<Document> = documents.iter().copied().collect();
        if once.len() < documents.len() {
            let shard = fence.shard;
            self.fail(format!("the pages of shard {shard} have a document twice: {documents:?}"));
        }
        self.check_complete_answer(fence, begun, &once);
    }
}

impl History {
    fn log(&mut self, line: &str) {
        let line = format!("{:>9.3} {line}", self.now.as_secs_f64());
        for byte in line.bytes() {
            // FNV-1a.
            self.hash = (self.hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3);
        }
        if self.lines.len() == MAX_LOG_LINES {
            self.lines.pop_front();
        }
        self.lines.push_back(line);
    }

    fn fail(&mut self, what: String) {
        if self.wrong.is_none() {
            self.log(&format!("WRONG: {what}"));
            self.wrong = Some(what);
        }
    }

    fn observe_map(&mut self, node: &str, map: &Arc<ShardMap>) {
        let version = map.version();
        if let Some(known) = self.maps.get(&version) {
            if !Arc::ptr_eq(known, map) && **known != **map {
                self.fail(format!("{node} has another shard map of version {version}"));
            }
            return;
        }
        if let Some(broken) = map.broken_invariant() {
            self.fail(format!("the shard map of version {version}: {broken}"));
        }
        let before = self.maps.range(..version).next_back().map(|(_, map)| Arc::clone(map));
        let after = self.maps.range(version..).next().map(|(_, map)| Arc::clone(map));
        let pairs = before.map(|before| (before, Arc::clone(map)));
        for (older, newer) in pairs.into_iter().chain(after.map(|after| (Arc::clone(map), after))) {
            self.compare(&older, &newer);
        }
        self.maps.insert(version, Arc::clone(map));
        for (number, shard) in (0u32..).zip(map.shards()) {
            let Some(owner) = &shard.owner else { continue };
            let known = self.owners.entry((number, shard.epoch.0)).or_insert_with(|| owner.clone());
            if known != owner {
                let epoch = shard.epoch;
                let known = known.clone();
                self.fail(format!(
                    "{known} and {owner} both own shard {number} under epoch {epoch}"
                ));
            }
        }
        let owned = map.shards().iter().map(|shard| match &shard.owner {
            Some(owner) => {
                let replicas = shard.replicas.iter().map(|name| format!("+{name}"));
                let next = shard.moving_to.iter().map(|name| format!(">{name}"));
                format!("{owner}@{}{}", shard.epoch, String::from_iter(replicas.chain(next)))
            }
            None => "-".to_owned(),
        });
        let leaving = map.members().iter().filter(|(_, member)| member.leaving);
        let leaving = leaving.map(|(name, _)| format!("({name} leaves)"));
        let owned: Vec<_> = owned.chain(leaving).collect();
        self.log(&format!("shard map {version}: {}", owned.join(" ")));
    }

    fn compare(&mut self, older: &ShardMap, newer: &ShardMap) {
        let pairs = older.shards().iter().zip(newer.shards());
        let back = (0u32..).zip(pairs).find(|(_, (older, newer))| newer.epoch < older.epoch);
        if let Some((number, _)) = back {
            let versions = (older.version(), newer.version());
            self.fail(format!(
                "the epoch of shard {number} goes back between shard maps {versions:?}"
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use aeterna_cluster::name::{Epoch, ShardId};
    use aeterna_cluster::shard_map::{Assignment, Command};
    use uuid::Uuid;

    use super::*;

    const OLD: Fence = Fence { shard: 0, epoch: 1 };
    const NEW: Fence = Fence { shard: 0, epoch: 2 };

    fn map(version: u64, owner: Option<&str>) -> Arc<ShardMap> {
        let mut map = ShardMap::new(Uuid::nil(), 1);
        let join =
            |name: &str| Command::Join { node: name.parse().unwrap(), zone: None, capacity: 100 };
        map.apply(join("a"));
        map.apply(join("b"));
        if let Some(owner) = owner {
            let shard = ShardId(0);
            let seen = Epoch::default();
            let owner = owner.parse().unwrap();
            let replicas = Vec::new();
            map.apply(Command::Assign {
                assignments: vec![Assignment { shard, seen, owner, replicas }],
            });
        }
        while map.version() < version {
            map.apply(Command::Leave { node: "a".parse().unwrap() });
            map.apply(join("a"));
        }
        assert_eq!(map.version(), version);
        Arc::new(map)
    }

    fn seen(maps: [Arc<ShardMap>; 2]) -> Option<String> {
        let checker = Checker::default();
        maps.iter().for_each(|map| checker.observe_map("a", map));
        checker.failure()
    }

    #[track_caller]
    fn assert_failure(checker: &Checker, sign: &str) {
        assert!(
            checker.failure().is_some_and(|wrong| wrong.contains(sign)),
            "{:?}",
            checker.failure()
        );
    }

    #[test]
    fn shard_maps_that_contradict_each_other_are_found() {
        assert_eq!(seen([map(3, Some("a")), map(3, Some("a"))]), None);
        assert_eq!(seen([map(2, None), map(3, Some("a"))]), None);
        let another = seen([map(3, Some("a")), map(3, Some("b"))]).unwrap();
        assert!(another.contains("another shard map of version 3"), "{another}");
        let both = seen([map(3, Some("a")), map(5, Some("b"))]).unwrap();
        assert!(both.contains("both own shard 0 under epoch 1"), "{both}");
        // The lost owner is detected whichever map is seen first.
        for maps in [[map(3, Some("a")), map(4, None)], [map(4, None), map(3, Some("a"))]] {
            let back = seen(maps).unwrap();
            assert!(back.contains("goes back"), "{back}");
        }
    }

    #[test]
    fn applied_entries_that_contradict_each_other_are_found() {
        let checker = Checker::default();
        checker.observe_applied("a", 0, 7, (1, 10));
        checker.observe_applied("b", 0, 7, (1, 10));
        assert_eq!(checker.failure(), None);
        checker.observe_applied("b", 0, 7, (2, 11));
        assert_failure(&checker, "b has applied entry 7");
    }

    #[test]
    fn two_nodes_that_serve_under_one_epoch_are_found() {
        let checker = Checker::default();
        checker.serves(0, OLD);
        checker.serves(0, OLD);
        checker.serves(1, NEW);
        assert_eq!(checker.failure(), None);
        checker.serves(1, OLD);
        assert_failure(&checker, "nodes 0 and 1 serve shard 0 under epoch 1");
    }

    #[test]
    fn a_write_of_a_stand_in_is_found() {
        let checker = Checker::default();
        (0..2).for_each(|node| checker.stands_in(node, 0));
        checker.takes_over(0, 0);
        checker.check_write(0, 0, "the catalog");
        checker.check_write(1, 1, "the catalog");
        assert_eq!(checker.failure(), None);
        checker.check_write(1, 0, "the catalog");
        assert_failure(&checker, "node 1 stands in for shard 0, and writes");
    }

    #[test]
    fn an_upload_after_a_later_fence_is_found() {
        let checker = Checker::default();
        let before = checker.begin_upload(0, &BTreeSet::new());
        checker.fenced(OLD);
        checker.fenced(NEW);
        checker.uploaded(OLD, before, &BTreeSet::from([1]));
        checker.uploaded(NEW, checker.begin_upload(0, &BTreeSet::new()), &BTreeSet::from([1, 2]));
        assert_eq!(checker.failure(), None);
        checker.uploaded(OLD, checker.begin_upload(0, &BTreeSet::new()), &BTreeSet::new());
        assert_failure(&checker, "after epoch 2 had fenced it off");
    }

    #[test]
    fn a_restore_that_lacks_uploaded_documents_is_found() {
        let checker = Checker::default();
        checker.uploaded(OLD, checker.begin_upload(0, &BTreeSet::new()), &BTreeSet::from([1, 2]));
        let uploaded = checker.uploads_of(0, NEW.epoch);
        checker.check_restored(NEW, &uploaded, &BTreeSet::from([1, 2, 3]));
        assert_eq!(checker.failure(), None);
        checker.check_restored(NEW, &uploaded, &BTreeSet::from([1, 3]));
        assert_failure(&checker, "[2] of shard 0 were uploaded, and are not there");
    }

    #[test]
    fn a_copy_that_matches_no_upload_is_found() {
        let checker = Checker::default();
        checker.begin_upload(0, &BTreeSet::from([1, 2]));
        checker.check_copy(1, 0, &BTreeSet::new(), &BTreeSet::from([1, 2]));
        assert_eq!(checker.failure(), None);
        checker.check_copy(1, 0, &BTreeSet::new(), &BTreeSet::from([1]));
        assert_failure(&checker, "that nobody has uploaded: {1}");
    }

    #[test]
    fn a_copy_that_loses_documents_is_found() {
        let checker = Checker::default();
        for documents in [BTreeSet::from([1]), BTreeSet::from([1, 2]), BTreeSet::from([1, 3])] {
            checker.begin_upload(0, &documents);
        }
        checker.uploaded(NEW, checker.moment(), &BTreeSet::from([1, 3]));
        // Late uploads of a former owner do not count.
        checker.check_copy(1, 0, &BTreeSet::from([1, 2]), &BTreeSet::from([1, 3]));
        assert_eq!(checker.failure(), None);
        checker.check_copy(1, 0, &BTreeSet::from([1, 3]), &BTreeSet::from([1, 2]));
        assert_failure(&checker, "node 1's copy of shard 0 goes back: [3]");
    }

    #[test]
    fn a_stale_copy_that_counts_as_current_is_found() {
        let checker = Checker::default();
        checker.uploaded(OLD, checker.moment(), &BTreeSet::from([1]));
        checker.uploaded(NEW, checker.moment(), &BTreeSet::from([1, 2]));
        checker.check_current_copy(1, 0, &checker.uploads_of(0, OLD.epoch), &BTreeSet::from([1]));
        assert_eq!(checker.failure(), None);
        checker.check_current_copy(1, 0, &checker.uploads_of(0, NEW.epoch), &BTreeSet::from([1]));
        assert_failure(&checker, "counts as up to date, without [2]");
    }

    #[test]
    fn a_complete_answer_that_lacks_indexed_documents_is_found() {
        let checker = Checker::default();
        let early = checker.moment();
        checker.indexed(OLD, 1);
        checker.indexed(NEW, 2);
        checker.check_complete_answer(NEW, early, &BTreeSet::new());
        checker.check_complete_answer(OLD, checker.moment(), &BTreeSet::from([1]));
        checker.check_complete_answer(NEW, checker.moment(), &BTreeSet::from([1, 2]));
        assert_eq!(checker.failure(), None);
        checker.check_complete_answer(NEW, checker.moment(), &BTreeSet::from([1]));
        assert_failure(&checker, "complete, without [2]");
    }

    #[test]
    fn a_copy_that_is_behind_for_long_is_not_recent() {
        let checker = Checker::default();
        checker.uploaded(NEW, checker.moment(), &BTreeSet::from([1]));
        assert!(checker.is_recent(NEW, &BTreeSet::new()));
        checker.set_now(MAX_LAG);
        assert!(!checker.is_recent(NEW, &BTreeSet::new()));
        assert!(checker.is_recent(NEW, &BTreeSet::from([1])));
    }

    #[test]
    fn a_deletion_of_the_only_copy_of_a_document_is_found() {
        let checker = Checker::default();
        let holders = BTreeSet::from(["a".parse().unwrap()]);
        (1..=3).for_each(|document| checker.acknowledged(0, document));
        checker.uploaded(OLD, checker.moment(), &BTreeSet::from([1]));
        checker.check_deletion(1, 0, &holders, &BTreeSet::from([1, 2]), &BTreeSet::from([2]));
        assert_eq!(checker.failure(), None);
        checker.check_deletion(1, 0, &holders, &BTreeSet::from([2, 3]), &BTreeSet::from([2]));
        assert_failure(&checker, "the only copy of [3]");
    }

    #[test]
    fn pages_that_repeat_or_miss_a_document_are_found() {
        for (pages, sign) in [(&[1, 2, 2][..], "twice"), (&[2], "without [1]")] {
            let checker = Checker::default();
            (1..=2).for_each(|document| checker.indexed(OLD, document));
            checker.check_pages(OLD, checker.moment(), &[1, 2]);
            assert_eq!(checker.failure(), None);
            checker.check_pages(OLD, checker.moment(), pages);
            assert_failure(&checker, sign);
        }
    }
}
