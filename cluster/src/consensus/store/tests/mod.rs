mod crash;
mod disk;
mod failing;
mod suite;

use super::{FILE, Store};

#[test]
fn an_incomplete_file_is_recreated() {
    let folder = tempfile::tempdir().unwrap();
    let partial = folder.path().join(FILE).with_extension("partial");
    std::fs::write(&partial, b"redb, but not all of it").unwrap();
    drop(Store::open(folder.path()).unwrap());
    assert!(!partial.exists());
    Store::open(folder.path()).unwrap();
}
