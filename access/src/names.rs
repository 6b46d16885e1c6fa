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

/// A name in a policy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Name {
    pub kind: NameKind,
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NameKind {
    User,
    Role,
    Group,
}
