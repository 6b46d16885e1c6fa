//! Comparison of the names of people, groups and roles.
//!
//! Forges ignore the case of a name, so everything that takes access away must ignore it too. Names are stored as they
//! were written, and policies grant only to the exact name: at some identity providers, `Ann` is not `ann`.

/// Returns the form that all spellings of a name share. Links and sign-outs are stored in this form.
#[inline]
pub fn folded(name: &str) -> String {
    name.to_lowercase()
}

/// Returns whether two names differ at most in case.
pub fn same(one: &str, other: &str) -> bool {
    one == other || folded(one) == folded(other)
}

/// Returns the groups that a name with commas, such as `a,b`, may have been meant to list. A directory's distinguished
/// name, such as `CN=leads,DC=corp`, lists none.
pub fn listed_in(group: &str) -> Vec<&str> {
    let is_distinguished = group.split(',').next().is_some_and(|first| first.contains('='));
    if !group.contains(',') || is_distinguished {
        return Vec::new();
    }
    group.split(',').map(str::trim).filter(|part| !part.is_empty()).collect()
}

/// A name in a policy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub kind: NameKind,
    pub text: String,
}

impl Name {
    pub fn group(text: &str) -> Self {
        Self { kind: NameKind::Group, text: text.to_owned() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NameKind {
    User,
    Role,
    Group,
}
