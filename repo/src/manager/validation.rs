//! Validates names, globs and paths from users.

use crate::git::check_glob;
use crate::{ManagerError, mask_password};

const MAX_NAME_BYTES: usize = 200;
const MAX_GLOBS: usize = 100;

pub(crate) fn check_name(name: &str) -> Result<(), ManagerError> {
    let invalid = |reason| ManagerError::InvalidName { name: shortened(name), reason };
    if name.len() > MAX_NAME_BYTES {
        return Err(invalid("it is longer than 200 bytes"));
    }
    if !name.contains('/') {
        return Err(invalid("it has no owner"));
    }
    for part in name.split('/') {
        if part.is_empty() {
            return Err(invalid("a part of it is empty"));
        }
        if part.starts_with(['.', '-']) {
            return Err(invalid("a part of it starts with a dot or a dash"));
        }
        if !part.chars().all(|c| c.is_alphanumeric() || "._-".contains(c)) {
            return Err(invalid("it may hold letters, digits, dots, dashes and underscores"));
        }
    }
    Ok(())
}

pub(crate) fn check_globs(globs: &[String]) -> Result<(), ManagerError> {
    if globs.len() > MAX_GLOBS {
        let glob = format!("{} globs", globs.len());
        return Err(ManagerError::InvalidGlob { glob, reason: "there may be 100 at most" });
    }
    for glob in globs {
        check_glob(glob)
            .map_err(|reason| ManagerError::InvalidGlob { glob: shortened(glob), reason })?;
    }
    Ok(())
}

/// Returns a path relative to the repository's root without a trailing slash. The root is empty.
pub(crate) fn check_path(path: &[u8]) -> Result<&[u8], ManagerError> {
    let outside =
        || ManagerError::PathOutsideRepository { path: shortened(&String::from_utf8_lossy(path)) };
    let inner = path.strip_suffix(b"/").unwrap_or(path);
    if inner.is_empty() && path.is_empty() {
        return Ok(inner);
    }
    let is_invalid = |part: &[u8]| part.is_empty() || part == b"." || part == b"..";
    if inner.contains(&0) || inner.split(|&byte| byte == b'/').any(is_invalid) {
        return Err(outside());
    }
    Ok(inner)
}

/// Shortens a user's text for an error and masks the password of a URL.
pub(crate) fn shortened(text: &str) -> String {
    mask_password(text).chars().take(200).collect()
}
