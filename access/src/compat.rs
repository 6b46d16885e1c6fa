//! Former public names. Each module re-exports its namesake here, so that the former paths still resolve.

pub mod audit {
    pub use crate::audit::Entitlements as Standing;
}

pub mod credential {
    pub use crate::credential::{SecretLocation as SecretPlace, SecretStores as Places};
}
