//! Deliberate mistakes that the simulation has to find. The feature `mistakes` allows one at a
//! time.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// A shard is served while it is being restored.
    ServedBeforeWhole,
    /// A copy is promoted to owner without fetching the later uploads.
    PromotedAsItIs,
    /// A stale local folder is served, although other nodes have owned the shard since it was written.
    OldDiskTrusted,
    /// A copy counts as current, although the poll for newer uploads failed.
    FailedLookCounts,
    /// Files with the same name count as equal.
    NamesTrusted,
}

#[cfg(feature = "mistakes")]
mod chosen {
    use parking_lot::Mutex;

    use super::Mistake;

    static MADE: Mutex<Option<Mistake>> = Mutex::new(None);

    pub fn is_made(mistake: Mistake) -> bool {
        *MADE.lock() == Some(mistake)
    }

    /// Enables this mistake for the whole process; `None` disables it.
    pub fn make(mistake: Option<Mistake>) {
        *MADE.lock() = mistake;
    }
}

#[cfg(feature = "mistakes")]
pub use chosen::{is_made, make};

#[cfg(not(feature = "mistakes"))]
pub(crate) const fn is_made(_: Mistake) -> bool {
    false
}
