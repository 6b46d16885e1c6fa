//! The work that the chaos test, the cluster benchmark and the upgrade give to a cluster.
//!
//! A [`Repository`] has commits whose contents follow from their numbers, so that an answer reveals which commit it is
//! of. Nodes fetch it from a [`Forge`]. A [`Read`] is a request of one [`Kind`], and recognises the commits in its answer.
//! Each push causes a [`Message`] of an alert, which a [`Receiver`] collects. [`Workload`] puts all of these together
//! for a cluster on loopback; the chaos test has clients of its own.

mod alerts;
mod forge;
mod reads;
mod repository;
mod traffic;

pub use self::alerts::{Message, Receiver, unreported, wrong_messages};
pub use self::forge::Forge;
pub use self::reads::{Found, Kind, Read, Reading};
pub use self::repository::Repository;
pub use self::traffic::{Outcome, Sample, Workload};
