//! Sends Raft messages, proposals and requests for the shard map to other nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use aeterna_proto::{RaftRequest, ShardMapRequest};
use async_trait::async_trait;
use tokio::time::timeout;
use tonic::{Code, Request, Response, Status};

use super::{Peers, PeersError, messages};
use crate::consensus::{RaftId, RaftNode, RaftTransport, TransportError};
use crate::name::NodeName;
use crate::shard_map::{Command, MAX_MAP_BYTES, ShardMap};
use crate::supervisor::{PeerApi, PeerFailure, Proposed};

/// Allowance in bytes for the fields of a message other than its payload.
const ENVELOPE: usize = 1 << 10;

#[async_trait]
impl RaftTransport for Peers {
    async fn call(
        &self,
        target: RaftId,
        node: &RaftNode,
        kind: &'static str,
        payload: Vec<u8>,
        deadline: Duration,
    ) -> Result<Vec<u8>, TransportError> {
        // Prefer the gossiped address: the one recorded in the Raft group may be out of date.
        let address = self.address(&node.name).unwrap_or_else(|| node.address.clone());
        let unreachable =
            |detail: String| TransportError::Unreachable(format!("{address}: {detail}"));
        let mut client = self.control(&node.name, &address);
        let client = client.as_mut().map_err(|error| unreachable(error.to_string()))?;
        let message =
            RaftRequest { kind: kind.to_owned(), target: target.0, payload: payload.into() };
        match timeout(deadline, client.raft(with_deadline(message, deadline))).await {
            Ok(Ok(response)) => Ok(response.into_inner().payload.into()),
            Ok(Err(status)) if is_timeout(&status) => Err(TransportError::Timeout(deadline)),
            Ok(Err(status)) => Err(unreachable(describe_status(&status))),
            Err(_) => Err(TransportError::Timeout(deadline)),
        }
    }
}

#[async_trait]
impl PeerApi for Peers {
    async fn pull_map(
        &self,
        from: &RaftNode,
        newer_than: u64,
        deadline: Duration,
    ) -> Result<Option<ShardMap>, PeerFailure> {
        let failure = |detail: String| PeerFailure::of(from, detail);
        let client = self.control(&from.name, &from.address);
        let client = client.map_err(|error: PeersError| failure(error.to_string()))?;
        let mut client = client.max_decoding_message_size(MAX_MAP_BYTES + ENVELOPE);
        let request = with_deadline(ShardMapRequest { version: newer_than }, deadline);
        let response = await_response(timeout(deadline, client.shard_map(request)).await, deadline);
        messages::newer_map(&response.map_err(failure)?).map_err(failure)
    }

    async fn propose(
        &self,
        to: &RaftNode,
        command: &Command,
        deadline: Duration,
    ) -> Result<Proposed, PeerFailure> {
        let failure = |detail: String| PeerFailure::of(to, detail);
        let mut client = self
            .control(&to.name, &to.address)
            .map_err(|error: PeersError| failure(error.to_string()))?;
        let request = with_deadline(messages::proposal(command).map_err(failure)?, deadline);
        let response = await_response(timeout(deadline, client.propose(request)).await, deadline);
        messages::proposed(response.map_err(failure)?).map_err(failure)
    }

    fn set_addresses(&self, addresses: BTreeMap<NodeName, String>) {
        Peers::set_addresses(self, addresses);
    }
}

/// Returns a request with a gRPC timeout, so that the server stops working on it after the deadline.
fn with_deadline<T>(message: T, deadline: Duration) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(deadline);
    request
}

fn await_response<T>(
    answer: Result<Result<Response<T>, Status>, tokio::time::error::Elapsed>,
    deadline: Duration,
) -> Result<T, String> {
    match answer {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(describe_status(&status)),
        Err(_) => Err(format!("no answer in {deadline:?}")),
    }
}

fn is_timeout(status: &Status) -> bool {
    matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled)
}

fn describe_status(status: &Status) -> String {
    let mut text = format!("{:?}: {}", status.code(), status.message());
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text.chars().take(400).collect()
}
