//! Seeded random numbers and free ports for tests, the simulation, chaos runs and benchmarks.

mod ports;
mod random;

pub use ports::{free_address, free_address_on, free_ports};
pub use random::Random;
