//! Step 1: turns a query into plans, compiled patterns and filters, and into the settings of its search.

pub(super) mod ascii;
pub(super) mod file_filter;
pub(super) mod mode;
pub(super) mod prepared;
pub(super) mod query;
pub(super) mod wording;
