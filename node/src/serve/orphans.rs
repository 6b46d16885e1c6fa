//! Reaps orphans when the server is process 1, as in a container.
//!
//! Linux gives orphans to the main thread of process 1, and every other child to the thread that started it. So the
//! server runs on another thread, and the main thread waits only for its own children. It never takes the exit status
//! of a program that the server has started, provided that the starting thread lives until that status is read.

use std::io;
use std::thread::Builder;
use std::time::Duration;

use rustix::process::{WaitOptions, wait};

const INTERVAL: Duration = Duration::from_millis(200);
/// The usual stack of a main thread.
const STACK_BYTES: usize = 8 << 20;
/// Linux's `__WNOTHREAD`: leave out the children of other threads.
const THIS_THREAD: WaitOptions = WaitOptions::from_bits_retain(0x2000_0000);

pub(super) fn is_init() -> bool {
    cfg!(target_os = "linux") && std::process::id() == 1
}

/// Runs `server`, and meanwhile reaps orphans if this is process 1. Must be called on the main thread.
pub(crate) fn reap_during<T: Send>(server: impl FnOnce() -> T + Send) -> io::Result<T> {
    if !is_init() {
        return Ok(server());
    }
    std::thread::scope(|scope| {
        let thread = Builder::new().name("server".to_owned()).stack_size(STACK_BYTES);
        let thread = thread.spawn_scoped(scope, server)?;
        while !thread.is_finished() {
            std::thread::sleep(INTERVAL);
            reap();
        }
        Ok(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

fn reap() {
    // The only possible error means that this thread has no children.
    while let Ok(Some(_)) = wait(WaitOptions::NOHANG | THIS_THREAD) {}
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::process::Command;

    use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

    use super::*;

    #[test]
    fn the_children_of_other_threads_keep_their_exit_status() {
        let mut child = Command::new("sh").args(["-c", "exit 7"]).spawn().unwrap();
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(Pid::from_child(&child)), options).unwrap();
        std::thread::spawn(reap).join().unwrap();
        assert_eq!(child.wait().unwrap().code(), Some(7));
    }
}
