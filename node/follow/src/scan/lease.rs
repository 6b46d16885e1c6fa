//! Keeps a connection reserved while it is scanned. The lease is short, so that another node soon takes over after a crash.

use std::fmt::Display;
use std::time::Duration;

pub(super) use aeterna_repo::catalog::readings::POLL_LEASE as LEASE;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

const RENEWAL_INTERVAL: Duration = Duration::from_secs(5);

/// Runs `work` and renews the lease beside it. If the lease expires, another node may be storing newer results, so the
/// work is dropped.
pub(super) async fn hold<T, E: Display, R: Future<Output = Result<(), E>>>(
    renew: impl Fn() -> R,
    work: impl Future<Output = T>,
) -> Option<T> {
    let ended = CancellationToken::new();
    // A renewal that has begun is awaited, so that it cannot follow the release of the lease.
    let renewing = async {
        let mut expiry = Instant::now() + LEASE;
        while ended.run_until_cancelled(sleep(RENEWAL_INTERVAL)).await.is_some()
            && Instant::now() < expiry
        {
            let next = Instant::now() + LEASE;
            match timeout_at(expiry, renew()).await {
                Ok(Ok(())) => expiry = next,
                Ok(Err(error)) => tracing::debug!(%error, "cannot renew the lease of a scan"),
                Err(_) => break,
            }
        }
        ended.cancel();
    };
    let working = async {
        let done = ended.run_until_cancelled(work).await;
        ended.cancel();
        done
    };
    tokio::join!(renewing, working).1
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn work_outlasts_failed_renewals_but_not_its_lease() {
        let calls = Cell::new(0);
        let flaky =
            || ready(if calls.replace(calls.get() + 1) % 3 == 2 { Ok(()) } else { Err("down") });
        assert_eq!(hold(flaky, sleep(10 * LEASE)).await, Some(()));

        let too_long = LEASE + Duration::from_secs(1);
        assert_eq!(hold(|| ready(Err("down")), sleep(too_long)).await, None);
        assert_eq!(hold(pending::<Result<(), &str>>, sleep(too_long)).await, None);
    }
}
