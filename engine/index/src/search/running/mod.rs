//! Drives a search through its steps, within its limits and its share of the processors.

pub(super) mod budget;
pub(super) mod execute;
pub(super) mod fetches;
mod helpers;
pub(super) mod pace;
pub(super) mod shared;
pub(super) mod steps;
pub(super) mod turns;
pub(super) mod workers;
