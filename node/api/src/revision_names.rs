//! Writes and reads `REPOSITORY@REVISION`, with which a place outside the default branch begins.

/// Returns `REPOSITORY@REVISION`, or the repository alone for the default branch.
pub fn at_revision(repository: &str, revision: Option<&str>) -> String {
    match revision {
        Some(revision) => format!("{repository}@{revision}"),
        None => repository.to_owned(),
    }
}

/// Reverses [`at_revision`]. A revision may contain `@`, but the name of a repository cannot. An absolute path, which
/// may stand for a repository, is never split.
pub fn split_revision(text: &str) -> (&str, Option<&str>) {
    match text.split_once('@') {
        Some(("", _) | (_, "")) | None => (text, None),
        Some(_) if text.starts_with('/') => (text, None),
        Some((repository, revision)) => (repository, Some(revision)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_revision_follows_the_first_at_sign() {
        for (text, repository, revision) in [
            ("a/b", "a/b", None),
            ("a/b@release/1", "a/b", Some("release/1")),
            ("a/b@@scope/name@1.0", "a/b", Some("@scope/name@1.0")),
            ("a/b@", "a/b@", None),
            ("@types/node", "@types/node", None),
            ("/home/ann@work/shop", "/home/ann@work/shop", None),
        ] {
            assert_eq!(split_revision(text), (repository, revision));
            assert_eq!(at_revision(repository, revision), text);
        }
    }
}
