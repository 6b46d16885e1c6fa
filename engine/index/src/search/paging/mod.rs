//! Step 6: cuts ranked documents into pages, continues after a cursor or a position, and merges the pages of several searches.

pub(super) mod cursor;
pub(super) mod gather;
pub(super) mod pager;
pub(super) mod position;
