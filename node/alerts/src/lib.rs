pub mod delivery;
pub mod evaluation;
