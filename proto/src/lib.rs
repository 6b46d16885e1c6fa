//! The protobuf contracts, with their generated code: calls between nodes, Zoekt's gRPC service and SCIP's files.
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
