//! Slots for concurrent searches. A search gives up its slot while it waits for a slow client.

use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

/// Limit of searches that wait for their clients without a slot. Each occupies a blocking thread.
const MAX_SLOW_CLIENTS: usize = 96;
/// How long a search waits for its client before it gives up its slot.
const RELEASE_AFTER: Duration = Duration::from_millis(100);

static SLOW_CLIENTS: Semaphore = Semaphore::const_new(MAX_SLOW_CLIENTS);

/// The slot of a running search. The search must hold a permit of `slots` while this value exists.
#[derive(Debug)]
pub struct Slot {
    slots: Arc<Semaphore>,
    released: OnceLock<Released>,
}

/// A slot that a search has given up. The search does not get the slot back, as it mostly waits for
/// its client from then on.
#[derive(Debug)]
struct Released {
    slots: Arc<Semaphore>,
    runtime: Handle,
    _slow: SemaphorePermit<'static>,
}

impl Slot {
    pub fn new(slots: &Arc<Semaphore>) -> Self {
        Self { slots: Arc::clone(slots), released: OnceLock::new() }
    }

    /// Waits for a client on a blocking thread. If the client is slow, another search gets the
    /// slot, unless the limit of slow clients is reached.
    pub fn wait<T>(&self, runtime: &Handle, client: impl Future<Output = T>) -> T {
        runtime.block_on(async {
            let mut client = pin!(client);
            match timeout(RELEASE_AFTER, &mut client).await {
                Ok(value) => value,
                Err(_) => {
                    self.release(runtime);
                    client.await
                }
            }
        })
    }

    fn release(&self, runtime: &Handle) {
        let Ok(slow) = SLOW_CLIENTS.try_acquire() else { return };
        self.released.get_or_init(|| {
            self.slots.add_permits(1);
            Released { slots: Arc::clone(&self.slots), runtime: runtime.clone(), _slow: slow }
        });
    }
}

impl Drop for Released {
    /// Removes the permit that `release` has added. The search returns its own permit when it ends,
    /// which would leave one permit too many.
    fn drop(&mut self) {
        if self.slots.forget_permits(1) == 0 {
            let slots = Arc::clone(&self.slots);
            self.runtime.spawn(async move {
                if let Ok(permit) = slots.acquire_owned().await {
                    permit.forget();
                }
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;
    use tokio::task::spawn_blocking;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_slot_is_free_while_a_client_is_slow_and_counts_once() {
        let slots = Arc::new(Semaphore::new(1));
        let runtime = Handle::current();
        for _ in 0..3 {
            let permit = Arc::clone(&slots).acquire_owned().await.unwrap();
            let (client, answer) = oneshot::channel();
            let search = {
                let (slots, runtime) = (Arc::clone(&slots), runtime.clone());
                spawn_blocking(move || {
                    let _permit = permit;
                    let slot = Slot::new(&slots);
                    assert_eq!(slot.wait(&runtime, async { 1 }), 1);
                    assert_eq!(slots.available_permits(), 0);
                    slot.wait(&runtime, answer).unwrap();
                })
            };
            let other = slots.acquire().await.unwrap();
            client.send(()).unwrap();
            search.await.unwrap();
            drop(other);
            // The extra permit is removed as soon as it can be acquired.
            while slots.available_permits() != 1 {
                tokio::task::yield_now().await;
            }
        }
    }
}
