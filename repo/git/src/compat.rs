//! Former public names, which stay usable. New code uses the names that they refer to.

pub use crate::{
    LastChangesQuery as Wanted, MirrorPaths as MirrorPlace, SelectedRevision as Selected,
};
