//! Cargo requires a target. Only this package's dependencies matter: see `xtask/src/test/selection.rs`.

fn main() {}
