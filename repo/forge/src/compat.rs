//! Former public names. Each module here is re-exported by the module of the same name, so that old paths still
//! resolve.

pub mod root {
    pub use crate::{
        ClientOptions as Access, ListedRepository as Listed, ResponseCache as Answers,
        Visibility as ShownTo,
    };
}

pub mod webhook {
    pub use crate::webhook::verify_signature as is_genuine;
}
