//! Tests for crashes and full disks at each step that changes an index. Nothing acknowledged may be lost, no file may
//! be left over, and work must be able to continue.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod crash;
mod full_disk;
mod script;
#[allow(dead_code, reason = "shared with the other test binary, which uses all of it")]
#[path = "../it/support.rs"]
mod support;
