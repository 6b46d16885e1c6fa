//! Tests of the query language through its public interface.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod any_query;
mod changes;
mod compatibility;
mod parse;
mod print;
mod rows_habits;
mod rows_language;
mod simplify;
mod support;
