//! Long blocking work on separate threads, which keeps the runtime's threads and its pool for short
//! blocking calls free.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::oneshot;
use tracing::Span;

use crate::ManagerError;

/// Runs `work` on a new thread and waits for it. A panic becomes an error, because one malformed repository must not
/// stop work on the others.
///
/// On a single-threaded runtime, such as the simulation's, `work` runs inline, so that results do not depend on thread
/// timing.
pub(crate) async fn run<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> Result<T, ManagerError> + Send + 'static,
) -> Result<T, ManagerError> {
    if Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread {
        return work();
    }
    let (sender, receiver) = oneshot::channel();
    // Work outside of a request or job starts no trace.
    let span = match Span::current() {
        none if none.is_none() => none,
        current => {
            let work = tracing::debug_span!("work", otel.name = name);
            // If traces are off, log lines still need the span of the request or job.
            if work.is_disabled() { current } else { work }
        }
    };
    let spawned = thread::Builder::new().name(name.to_owned()).spawn(move || {
        let _entered = span.enter();
        let result = catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
            let what = panic
                .downcast_ref::<&str>()
                .map(|text| (*text).to_owned())
                .or_else(|| panic.downcast_ref::<String>().cloned())
                .unwrap_or_else(|| "without a message".to_owned());
            Err(ManagerError::Internal(format!("the work on a repository panicked ({what}); it")))
        });
        // The receiver is gone if the waiting task was dropped.
        let _ = sender.send(result);
    });
    if let Err(source) = spawned {
        let path = name.into();
        return Err(ManagerError::Io { action: "cannot start the thread", path, source });
    }
    receiver.await.unwrap_or_else(|_| Err(ManagerError::Internal(format!("the thread {name}"))))
}
