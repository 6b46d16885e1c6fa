//! A cluster of real nodes on this machine, for the benchmark, the upgrade and the drill.

pub mod node;
pub mod rotation;
pub mod world;
