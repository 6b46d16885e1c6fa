mod candidates;
mod exact;
mod find;
mod lookup;
mod navigator;
mod references;
mod routes;
pub mod scip;
mod source;
mod workspace;

pub use self::lookup::family;
pub use self::routes::routes;
pub use self::workspace::{symbol, word};
