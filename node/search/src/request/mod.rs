//! The parts that all handlers share: the caller's permissions and limits, parameters, errors, and calls of other
//! routes.

pub mod access;
pub mod blocking;
pub mod checked;
pub mod extract;
pub mod in_process;
pub mod limits;
pub mod objects;
pub mod parsed;
pub mod problem;
pub mod visible;
