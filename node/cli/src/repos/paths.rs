//! Arguments that may be relative paths.

use std::path::Path;

/// Makes the path of an existing folder absolute, because the server has another working directory. Returns anything
/// else unchanged.
pub fn absolute(typed: &str) -> String {
    let is_folder = !typed.contains("://") && Path::new(typed).is_dir();
    if is_folder { resolved(typed) } else { existing_repository(typed) }
}

/// Like [`absolute`], for an argument that names an indexed repository. A relative path must start with a dot, since
/// `owner/name` also looks like a relative path.
pub(super) fn existing_repository(typed: &str) -> String {
    let dotted = matches!(typed, "." | "..") || typed.starts_with("./") || typed.starts_with("../");
    if dotted { resolved(typed) } else { typed.to_owned() }
}

fn resolved(typed: &str) -> String {
    let path = Path::new(typed);
    let found = path.canonicalize().or_else(|_| std::path::absolute(path));
    found.ok().and_then(|path| path.to_str().map(str::to_owned)).unwrap_or_else(|| typed.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_become_absolute_and_urls_stay() {
        for same in [
            "https://example.com/a/b",
            "git@example.com:a/b.git",
            "ext::sh -c true",
            "--upload-pack=true",
            "owner/name",
            "0190a7f0-0000-7000-8000-000000000000",
        ] {
            assert_eq!(absolute(same), same);
        }
        assert!(Path::new(&absolute(".")).is_absolute());
        assert!(Path::new(&absolute("./does-not-exist")).is_absolute());
        assert!(Path::new(&absolute("src")).is_absolute());
        assert_eq!(existing_repository("src"), "src");
        assert!(Path::new(&existing_repository("..")).is_absolute());
    }
}
