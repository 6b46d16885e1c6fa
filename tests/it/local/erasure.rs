//! Files that were never committed leave the cache once they are deleted or overwritten.

use std::fs;
use std::io::Read;

use flate2::read::ZlibDecoder;

use super::{User, files_below};
use crate::harness::{Git, send_signal};
use crate::requests::wait_until;

const KEY: &str = "q7Zx81LmPw4Tn";

/// Returns a working tree with an uncommitted key, which the user's server has indexed.
fn with_indexed_key() -> (Git, User) {
    let git = Git::with_files("shop", &[("a.txt", b"marker\n")]);
    let user = User::new();
    git.write("keys.txt", format!("made-up {KEY}\n").as_bytes());
    git.write("draft.txt", b"marker\n");
    assert_eq!(user.search(&git.path(), &["-l", "made-up"]), ["keys.txt"]);
    assert!(has_key(&user));
    (git, user)
}

/// Returns whether the cache has the key as it is, or in a loose object of git.
fn has_key(user: &User) -> bool {
    files_below(&user.cache()).iter().filter_map(|path| fs::read(path).ok()).any(|stored| {
        let mut inflated = Vec::new();
        let is_object = ZlibDecoder::new(&stored[..]).read_to_end(&mut inflated).is_ok();
        String::from_utf8_lossy(if is_object { &inflated } else { &stored }).contains(KEY)
    })
}

fn stop(git: &Git, user: &User) {
    assert_eq!(user.run(&git.path(), &["stop", "--local"]).code, 0);
}

#[test]
fn a_deleted_file_is_erased_at_the_stop() {
    let (git, user) = with_indexed_key();
    fs::remove_file(git.path().join("keys.txt")).unwrap();
    assert!(user.search(&git.path(), &["made-up"]).is_empty());
    stop(&git, &user);
    assert!(!has_key(&user));
    assert_eq!(user.search(&git.path(), &["-l", "marker"]), ["a.txt", "draft.txt"]);
}

#[test]
fn an_overwritten_file_is_erased_although_no_query_has_followed() {
    let (git, user) = with_indexed_key();
    stop(&git, &user);
    assert_eq!(user.search(&git.path(), &["-l", "made-up"]), ["keys.txt"]);
    git.write("keys.txt", b"revoked\n");
    send_signal(*user.servers().last().unwrap(), "-TERM");
    wait_until("stopped", || !user.has_server());
    assert!(!has_key(&user));
}

#[test]
fn the_next_server_erases_what_a_killed_one_has_left() {
    let (git, user) = with_indexed_key();
    fs::remove_file(git.path().join("keys.txt")).unwrap();
    assert!(user.search(&git.path(), &["made-up"]).is_empty());
    send_signal(*user.servers().last().unwrap(), "-KILL");
    wait_until("killed", || !user.has_server());
    let other = Git::with_files("blog", &[("b.txt", b"marker\n")]);
    assert_eq!(user.search(&other.path(), &["-l", "marker"]), ["b.txt"]);
    wait_until("erased", || !has_key(&user));
}
