//! Connections, statements and migrations, and the handling of outages and failovers.

pub(crate) mod availability;
pub(crate) mod clock;
mod failover;
pub mod import;
pub(crate) mod migrations;
pub(crate) mod partitions;
mod pool;
pub(crate) mod postgres;
pub(crate) mod postgres_checks;
pub(crate) mod read_replicas;
pub(crate) mod rewinds;
pub(crate) mod sql;
pub(crate) mod text;
