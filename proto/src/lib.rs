//! The wire contracts between nodes, those of Zoekt and SCIP, and the code that is generated from them.
#![allow(missing_docs, clippy::unwrap_used, clippy::expect_used)]

pub use prost::Message;

include!("generated.rs");

/// The service that Zoekt's clients call.
pub mod zoekt {
    include!("zoekt.rs");
}

/// The files that SCIP indexers write.
pub mod scip {
    include!("scip.rs");
}

#[cfg(test)]
mod fixtures;
