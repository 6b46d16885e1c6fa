//! Former names of public items. Each module here is re-exported by the crate's module of the same name, so that old
//! paths still resolve.

pub mod audit {
    pub use crate::audit::Entitlements as Standing;
}

pub mod credential {
    pub use crate::credential::{SecretLocation as SecretPlace, SecretStores as Places};
}
