//! Aliases of renamed public items. The crate's module of the same name re-exports each module below, so that the old
//! paths resolve.

pub mod audit {
    pub use crate::audit::Entitlements as Standing;
}

pub mod credential {
    pub use crate::credential::{SecretLocation as SecretPlace, SecretStores as Places};
}
