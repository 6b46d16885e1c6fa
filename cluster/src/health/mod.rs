//! Finds the nodes that run, but fail where others succeed.
//!
//! Each node calls the others, and gossips its failures and those of the database and cold storage ([`Checks`]). It
//! also gossips whether its disk hangs.
//!
//! Every node draws the same conclusion from these reports (`diagnosis`), and watches whether it lasts (`verdicts`). If so,
//! the node is *impaired*: the leader takes it out of the shard map like a dead one, and it does not lead.
//!
//! A failure that all nodes share moves no shard.

mod checks;
mod diagnosis;
mod verdicts;

pub(crate) use checks::PING_VERSION;
pub use checks::{Checks, Services, check_interval, ping};
pub(crate) use verdicts::Verdicts;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Impairment {
    IncomingCalls,
    OutgoingCalls,
    Database,
    ColdStorage,
    Disk,
}
