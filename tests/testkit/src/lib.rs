//! Seeded random numbers, free ports and servers for tests, the simulation, chaos runs and benchmarks.

mod ports;
mod random;
pub mod services;

pub use ports::{free_address, free_address_on, free_ports, free_runner_ports};
pub use random::Random;
