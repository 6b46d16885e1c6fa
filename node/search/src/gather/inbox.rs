//! The channel for the messages of one part of a search. Messages that are sent together wake the receiver only once.

use std::future::poll_fn;
use std::task::{Context, Poll, Waker, ready};
use std::vec;

use tokio::sync::mpsc;

use super::NodeMessage;

/// Capacity of the channel, in batches.
const BATCHES_AHEAD: usize = 4;

pub(super) type Sender = mpsc::Sender<Vec<NodeMessage>>;

#[derive(Debug)]
pub(super) struct Inbox {
    batches: mpsc::Receiver<Vec<NodeMessage>>,
    batch: vec::IntoIter<NodeMessage>,
    /// Whether the last message was taken. Its sender may still be busy freeing the search.
    has_ended: bool,
}

pub(super) fn channel() -> (Sender, Inbox) {
    let (sender, batches) = mpsc::channel(BATCHES_AHEAD);
    (sender, Inbox { batches, batch: vec::IntoIter::default(), has_ended: false })
}

impl Inbox {
    /// Waits until a message has arrived, or none will.
    pub(crate) fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<()> {
        while self.batch.len() == 0 && !self.has_ended {
            match ready!(self.batches.poll_recv(context)) {
                Some(batch) => self.batch = batch.into_iter(),
                None => self.has_ended = true,
            }
        }
        Poll::Ready(())
    }

    pub(crate) fn poll_recv(&mut self, context: &mut Context<'_>) -> Poll<Option<NodeMessage>> {
        ready!(self.poll_ready(context));
        let message = self.batch.next();
        self.has_ended |= matches!(message, Some(NodeMessage::End(_)));
        Poll::Ready(message)
    }

    pub(super) async fn recv(&mut self) -> Option<NodeMessage> {
        poll_fn(|context| self.poll_recv(context)).await
    }

    pub(crate) fn try_recv(&mut self) -> Option<NodeMessage> {
        match self.poll_recv(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(message) => message,
            Poll::Pending => None,
        }
    }
}
