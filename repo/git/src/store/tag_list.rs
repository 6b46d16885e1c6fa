//! Lists the tags of a mirror.

use std::cmp::Reverse;

use gix::bstr::ByteSlice;
use gix::hash::ObjectId;

use super::objects::ObjectDb;
use super::refs::{RefSnapshot, TAGS};
use super::tips::read_tip;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedTag {
    pub name: String,
    pub commit: ObjectId,
    /// Commit time, in seconds since 1970.
    pub seconds: i64,
}

/// Returns the tags whose names contain `part` in any case, and whose commits the mirror has. The tag with exactly
/// that name is first, and the others follow by their commits, newest first.
pub fn list_tags(refs: &RefSnapshot, objects: &ObjectDb, part: &str) -> Vec<ListedTag> {
    let lower = part.to_lowercase();
    let mut reader = objects.reader();
    let mut tags = Vec::new();
    // Tags of the same second keep this order.
    for (full_name, target) in refs.refs.iter().rev() {
        if let Some(name) = full_name.strip_prefix(TAGS)
            && let Ok(name) = name.to_str()
            && name.to_lowercase().contains(&lower)
            && let Some(tip) = read_tip(&mut reader, *target)
        {
            tags.push(ListedTag {
                name: name.to_owned(),
                commit: tip.commit,
                seconds: tip.seconds,
            });
        }
    }
    tags.sort_by_key(|tag| (tag.name != part, Reverse(tag.seconds)));
    tags
}
