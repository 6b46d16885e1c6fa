//! Finds out whether running nodes use this store, without their network, their key or a clock.
//!
//! The caller writes a call with a random id. Nodes look for one regularly, and answer beside it. An idle cluster thus
//! writes nothing, and a copy of the store never shows a running node.

use aeterna_macros::boxed;
use bytes::Bytes;
use object_store::{Error, ObjectStoreExt};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::counters::{ColdAction, ColdOutcome};
use super::layout::{OPEN_ROLL_CALL, ROLL_CALL};
use super::{ColdError, ColdStorage};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RunningNode {
    pub name: String,
    /// Tells a node from its namesake in a copy of the cluster.
    pub generation: u64,
}

#[derive(Serialize, Deserialize)]
struct Call {
    id: Uuid,
}

#[boxed]
impl ColdStorage {
    /// Replaces any earlier call, and returns the id of the new one.
    pub async fn open_roll_call(&self) -> Result<Uuid, ColdError> {
        self.clear_roll_call().await?;
        let id = Uuid::new_v4();
        self.write_once(OPEN_ROLL_CALL, &Call { id }).await?;
        Ok(id)
    }

    /// Returns `None` if another call has replaced this one, so that answers may be missing.
    pub async fn roll_call_answers(&self, id: Uuid) -> Result<Option<Vec<RunningNode>>, ColdError> {
        let listed = self.calls.list(ROLL_CALL, None).await?;
        let start = format!("{ROLL_CALL}/{id}.");
        let answers = listed.iter().filter_map(|(key, _)| {
            let (generation, name) = key.strip_prefix(&start)?.split_once('.')?;
            Some(RunningNode { name: name.to_owned(), generation: generation.parse().ok()? })
        });
        let answers: Vec<RunningNode> = answers.collect();
        Ok((self.current_roll_call().await? == Some(id)).then_some(answers))
    }

    pub async fn close_roll_call(&self, id: Uuid) -> Result<(), ColdError> {
        if self.current_roll_call().await? == Some(id) {
            self.clear_roll_call().await
        } else {
            Ok(())
        }
    }

    /// Answers the open call unless its id is `answered`, and returns that id.
    pub async fn answer_roll_call(
        &self,
        node: &RunningNode,
        answered: Option<Uuid>,
    ) -> Result<Option<Uuid>, ColdError> {
        // This request waits for no slot, and its outcome does not decide whether the store counts as available.
        let found = self.calls.store.head(&self.calls.path(OPEN_ROLL_CALL)?).await;
        if matches!(found, Ok(_) | Err(Error::NotFound { .. })) {
            self.calls.counters.count(ColdAction::Head, ColdOutcome::Answered);
        }
        if found.is_err() {
            return Ok(answered);
        }
        let open = self.current_roll_call().await?;
        if let Some(id) = open
            && open != answered
        {
            let key = format!("{ROLL_CALL}/{id}.{}.{}", node.generation, node.name);
            self.calls.put_new(&key, &Bytes::from_static(b"running\n")).await?;
        }
        Ok(open)
    }

    async fn current_roll_call(&self) -> Result<Option<Uuid>, ColdError> {
        Ok(self.document::<Call>(OPEN_ROLL_CALL).await?.map(|call| call.id))
    }

    /// The call goes first, so that its caller notices the loss of answers.
    async fn clear_roll_call(&self) -> Result<(), ColdError> {
        self.calls.delete(OPEN_ROLL_CALL).await?;
        for (key, _) in self.calls.list(ROLL_CALL, None).await? {
            self.calls.delete(&key).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ColdStorageConfig;

    #[tokio::test]
    async fn only_answers_to_the_open_call_count() {
        let folder = tempfile::tempdir().unwrap();
        let config = ColdStorageConfig::Local { folder: folder.path().to_owned() };
        let cold = ColdStorage::open(config, Default::default()).unwrap();
        let node = RunningNode { name: "search-0.example".to_owned(), generation: 7 };
        assert_eq!(cold.answer_roll_call(&node, None).await.unwrap(), None);
        let first = cold.open_roll_call().await.unwrap();
        assert_eq!(cold.answer_roll_call(&node, None).await.unwrap(), Some(first));
        assert_eq!(cold.roll_call_answers(first).await.unwrap(), Some(vec![node]));

        let second = cold.open_roll_call().await.unwrap();
        assert_eq!(cold.roll_call_answers(first).await.unwrap(), None);
        cold.close_roll_call(first).await.unwrap();
        assert_eq!(cold.roll_call_answers(second).await.unwrap(), Some(Vec::new()));
        cold.close_roll_call(second).await.unwrap();
        assert!(cold.calls.list(ROLL_CALL, None).await.unwrap().is_empty());
    }
}
