//! Runs the gossip on a dedicated thread.
//!
//! Heartbeats must not wait for the rest of the program. If they shared a runtime whose threads are busy with tasks
//! that do not yield, the node would look dead to its peers.

use std::convert::Infallible;
use std::io;

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle};
use tokio::sync::{oneshot, watch};

pub(crate) struct GossipThread {
    handle: Handle,
    /// Dropped to stop the thread.
    running: Mutex<Option<oneshot::Sender<Infallible>>>,
    /// Closed when the thread has ended.
    ended: watch::Receiver<()>,
}

impl GossipThread {
    pub(crate) async fn start() -> io::Result<Self> {
        let (running, stopped) = oneshot::channel();
        let (alive, ended) = watch::channel(());
        let (sender, built) = oneshot::channel();
        let run = move || {
            // A runtime must not be created or dropped within an async task.
            let runtime = match Builder::new_current_thread().enable_all().build() {
                Ok(runtime) => runtime,
                Err(error) => return drop(sender.send(Err(error))),
            };
            if sender.send(Ok(runtime.handle().clone())).is_ok() {
                // Nothing is ever sent; the wait ends when the sender is dropped.
                let _ = runtime.block_on(stopped);
            }
            drop(runtime);
            drop(alive);
        };
        std::thread::Builder::new().name("gossip".to_owned()).spawn(run)?;
        let handle = built.await.map_err(io::Error::other)??;
        Ok(Self { handle, running: Mutex::new(Some(running)), ended })
    }

    pub(crate) fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Tells the thread to drop its tasks, without waiting for it to end.
    pub(crate) fn stop(&self) {
        self.running.lock().take();
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.running.lock().is_none()
    }

    /// Waits until all tasks are dropped and their sockets are closed.
    pub(crate) async fn ended(&self) {
        let mut ended = self.ended.clone();
        while ended.changed().await.is_ok() {}
    }
}
