//! Watches the nodes: their views of the shard map, and whether they still run.

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;

use crate::history::{Ended, Entry, Span, View};
use crate::node::Node;
use crate::testbed::Testbed;

const POLL_INTERVAL_MS: u64 = 250;
/// Delay before a node that ended unexpectedly is restarted, as a platform would do.
const RESTART_AFTER: Duration = Duration::from_secs(1);

pub(crate) fn watch(testbed: &Arc<Testbed>, place: usize) {
    let node = &testbed.nodes[place];
    let mut last: Option<View> = None;
    while !testbed.is_over() {
        if let Some(status) = node.unexpected_end() {
            let at = testbed.history.now();
            testbed.history.add(Entry::Ended(Ended { node: node.name.clone(), at, status }));
            std::thread::sleep(RESTART_AFTER);
            if let Err(error) = node.start() {
                testbed.history.wrong(format!("{} cannot be started again: {error:#}", node.name));
            }
        }
        if let Some(view) = view(testbed, node)
            && last.as_ref().is_none_or(|last| has_changed(last, &view))
        {
            testbed.history.add(Entry::View(view.clone()));
            last = Some(view);
        }
        testbed.pause(POLL_INTERVAL_MS);
    }
}

fn has_changed(last: &View, view: &View) -> bool {
    let what = |view: &View| (view.start, view.version, view.term, view.leader.clone());
    what(last) != what(view) || last.shards != view.shards
}

fn view(testbed: &Testbed, node: &Node) -> Option<View> {
    let start = node.starts();
    let begun = testbed.history.now();
    let raft = node.cluster()?["raft"].clone();
    let map = node.get("/api/v1/cluster/shards").filter(|reply| reply.status == 200)?.json();
    let ended = testbed.history.now();
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let shards = map["shards"].as_array()?;
    let shards = shards.iter().map(|shard| Some((shard["epoch"].as_u64()?, text(&shard["owner"]))));
    let shards = shards.collect::<Option<Vec<_>>>()?;
    // If the node was restarted in between, the two answers do not belong together.
    (node.starts() == start).then_some(View {
        node: node.name.clone(),
        start,
        span: Span { begun, ended },
        version: map["mapVersion"].as_u64()?,
        term: raft["term"].as_u64()?,
        leader: text(&raft["leader"]),
        shards,
    })
}
