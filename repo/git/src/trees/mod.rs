//! Lists and reads the files of commits, and compares trees and texts.

pub(crate) mod changes;
pub(crate) mod encodings;
pub(crate) mod line_diff;
pub(crate) mod patch;
pub(crate) mod path_diff;
pub(crate) mod remerge;
pub(crate) mod renames;
pub(crate) mod source;
pub(crate) mod submodules;
pub(crate) mod tree;
pub(crate) mod versions;
