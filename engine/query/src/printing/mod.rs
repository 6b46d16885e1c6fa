//! Prints a tree as a canonical query or as an S-expression, and terms for the queries that other crates build.

mod display;
pub(crate) mod print;
pub(crate) mod terms;
