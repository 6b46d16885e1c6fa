//! The signal that stops the manager's tasks and threads.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::Notify;

#[derive(Default)]
pub(crate) struct Shutdown {
    is_requested: AtomicBool,
    requested: Notify,
}

impl Shutdown {
    pub(crate) fn request(&self) {
        self.is_requested.store(true, Ordering::Release);
        self.requested.notify_waiters();
    }

    pub(crate) fn is_requested(&self) -> bool {
        self.is_requested.load(Ordering::Acquire)
    }

    pub(crate) async fn sleep(&self, time: Duration) {
        // Register before checking the flag, so that a stop in between is not missed.
        let stopped = self.requested.notified();
        if !self.is_requested() {
            _ = tokio::time::timeout(time, stopped).await;
        }
    }
}
