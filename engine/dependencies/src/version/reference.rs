//! The tags, commits and digests by which actions and images are referred to.

use super::{Constraint, MAX_VERSION_BYTES, VersionSet};
use crate::{Ecosystem, Version};

/// The length to which git abbreviates a commit.
const MIN_DIGEST_DIGITS: usize = 7;
/// The lengths of a whole SHA-1 and SHA-256.
const DIGEST_DIGITS: [usize; 2] = [40, 64];
const PRE_RELEASES: [&str; 7] = ["alpha", "beta", "rc", "snapshot", "a", "b", "m"];

/// The digits of a commit or digest, which may be abbreviated. A short number is a version.
pub(crate) fn digest(text: &str) -> Option<&str> {
    let digits = text.strip_prefix("sha256:").unwrap_or(text);
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    let is_valid = (MIN_DIGEST_DIGITS..=DIGEST_DIGITS[1]).contains(&digits.len())
        && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    (is_valid && (!is_number || DIGEST_DIGITS.contains(&digits.len()))).then_some(digits)
}

/// The whole commit or digest that ends `[TAG@]DIGEST`.
pub(crate) fn pinned(reference: &str) -> Option<&str> {
    digest(reference.rsplit('@').next()?).filter(|digits| DIGEST_DIGITS.contains(&digits.len()))
}

/// Splits the text after a tag's numbers into a pre-release and a variant, as in `rc1-alpine`.
pub(super) fn split_suffix(suffix: &str) -> Option<(&str, &str)> {
    let is_variant = |rest: &&str| rest.is_empty() || rest.starts_with(['-', '_', '+']);
    let word = suffix.strip_prefix(['-', '.']).unwrap_or(suffix);
    let after_pre_release = PRE_RELEASES.iter().find_map(|name| {
        let (start, rest) = word.split_at_checked(name.len())?;
        if !start.eq_ignore_ascii_case(name) {
            return None;
        }
        Some(rest.trim_start_matches(|c: char| c == '.' || c.is_ascii_digit())).filter(is_variant)
    });
    let variant = after_pre_release.or(Some(suffix).filter(is_variant))?;
    Some(suffix.split_at(suffix.len() - variant.len()))
}

/// A tag without its variant, and whether it moves to later releases, as `v4` does.
fn release(ecosystem: Ecosystem, tag: &str) -> Option<(&str, bool)> {
    let version = tag.strip_prefix('v').unwrap_or(tag);
    let rest = version.trim_start_matches(|c: char| c == '.' || c.is_ascii_digit());
    let numbers = version[..version.len() - rest.len()].trim_end_matches('.');
    let (pre_release, variant) = split_suffix(&version[numbers.len()..])?;
    let floats = numbers.split('.').count() < 3;
    let is_known = !numbers.is_empty()
        && (pre_release.is_empty() || !floats)
        && (variant.is_empty() || ecosystem == Ecosystem::Docker);
    is_known.then(|| (&version[..version.len() - variant.len()], floats))
}

/// The releases that a reference may stand for, or `None` if it has no tag with a version.
pub(super) fn releases(ecosystem: Ecosystem, reference: &str) -> Option<VersionSet> {
    let tag = reference.split('@').next().filter(|tag| pinned(tag).is_none())?;
    Constraint::parse(release(ecosystem, tag)?.0)?.declared(ecosystem)
}

impl Version {
    /// Interprets `TAG`, `DIGEST` or `TAG@DIGEST`.
    pub(crate) fn of_reference(ecosystem: Ecosystem, text: &str) -> Self {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_+:@".contains(&byte);
        if text.len() > MAX_VERSION_BYTES || !text.bytes().all(is_plain) {
            return Self::Unknown;
        }
        match release(ecosystem, text) {
            _ if pinned(text).is_some() => Self::Exact(text.to_owned()),
            _ if releases(ecosystem, text).is_none() => Self::Unknown,
            Some((_, false)) => Self::Exact(text.to_owned()),
            Some((_, true)) => Self::Range(text.to_owned()),
            None => Self::Unknown,
        }
    }
}
