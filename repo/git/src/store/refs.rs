//! Refs of a remote at its last fetch, and the selection of refs to index.

use std::collections::BTreeMap;

use gix::bstr::{BStr, BString, ByteSlice};
use gix::hash::ObjectId;

pub(crate) const HEADS: &[u8] = b"refs/heads/";
pub(crate) const TAGS: &[u8] = b"refs/tags/";
pub(crate) const DETACHED_HEAD: &str = "HEAD";
/// Ref that stores HEAD's commit in a mirror. HEAD may be detached, or on a branch that was not fetched.
pub const HEAD_REF: &str = "refs/aeterna/HEAD";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RefSnapshot {
    /// Full name of HEAD's branch, which may not exist yet.
    pub head_branch: Option<BString>,
    /// Object that HEAD points to; `None` for an empty repository.
    pub head: Option<ObjectId>,
    /// Branches and tags by full name. An annotated tag has the id of its tag object, or that of
    /// its commit if the tag object was not fetched.
    pub refs: BTreeMap<BString, ObjectId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SelectedRevision {
    pub name: String,
    /// A commit or a tag object.
    pub target: ObjectId,
}

impl RefSnapshot {
    /// Returns the name of the default branch without `refs/heads/`; `None` for an empty repository or a detached HEAD.
    pub fn default_branch(&self) -> Option<String> {
        self.head?;
        let name = self.head_branch.as_ref()?.strip_prefix(HEADS)?;
        Some(name.to_str_lossy().into_owned())
    }

    /// Returns HEAD's branch if `refs` lacks it, as when only HEAD was fetched from a remote.
    pub fn unlisted_head_branch(&self) -> Option<&BString> {
        self.head_branch.as_ref().filter(|name| {
            name.starts_with(HEADS) && Self::keeps(name.as_bstr()) && !self.refs.contains_key(*name)
        })
    }

    /// Whether a mirror stores a ref: a branch or tag with a valid name.
    pub(crate) fn keeps(name: &BStr) -> bool {
        (name.starts_with(HEADS) || name.starts_with(TAGS))
            && gix::validate::reference::name(name).is_ok()
    }

    /// Returns the branches and tags that `globs` select, by name. Without globs, that is the
    /// default branch. The name of a tag begins with `tags/` if a selected branch has the same
    /// name.
    pub fn select(&self, globs: &[String]) -> Vec<SelectedRevision> {
        let mut names: BTreeMap<String, ObjectId> = BTreeMap::new();
        let selector = Selector::new(globs);
        if let Some(head) = self.head
            && selector.wants_head()
        {
            let name = self.default_branch().unwrap_or_else(|| DETACHED_HEAD.to_owned());
            names.insert(name, head);
        }
        let default = self.head.and(self.head_branch.as_ref());
        let (branches, tags): (Vec<_>, Vec<_>) =
            self.refs.iter().partition(|(name, _)| name.starts_with(HEADS));
        for (name, target) in branches {
            let short = &name[HEADS.len()..];
            if selector.selects_branch(short.as_bstr(), default == Some(name)) {
                names.insert(short.to_str_lossy().into_owned(), *target);
            }
        }
        for (name, target) in tags.into_iter().filter(|(name, _)| name.starts_with(TAGS)) {
            let short = &name[TAGS.len()..];
            if selector.wants_tag(short.as_bstr()) {
                let mut short = short.to_str_lossy().into_owned();
                if names.contains_key(&short) {
                    short.insert_str(0, "tags/");
                }
                names.insert(short, *target);
            }
        }
        names.into_iter().map(|(name, target)| SelectedRevision { name, target }).collect()
    }

    pub(crate) fn packed(&self) -> Vec<u8> {
        let mut text = b"# pack-refs with: sorted \n".to_vec();
        let own = self.head.map(|head| (BString::from(HEAD_REF), head));
        let all: BTreeMap<_, _> =
            self.refs.iter().map(|(name, id)| (name.clone(), *id)).chain(own).collect();
        for (name, id) in all {
            text.extend_from_slice(format!("{id} ").as_bytes());
            text.extend_from_slice(&name);
            text.push(b'\n');
        }
        text
    }

    pub(crate) fn parse(packed: &[u8], head: &[u8]) -> Self {
        let mut snapshot = Self::default();
        let lines =
            packed.lines().filter(|line| !line.starts_with(b"#") && !line.starts_with(b"^"));
        for line in lines {
            let Some((id, name)) = line.split_once_str(" ") else { continue };
            let Ok(id) = ObjectId::from_hex(id) else { continue };
            if name == HEAD_REF.as_bytes() {
                snapshot.head = Some(id);
            } else {
                snapshot.refs.insert(name.into(), id);
            }
        }
        snapshot.head_branch = head.trim().strip_prefix(b"ref: ").map(BString::from);
        snapshot
    }
}

/// Selects refs by the globs of a repository.
///
/// A glob matches branches; one that starts with `tags/` or `refs/tags/` matches tags; `HEAD` is
/// the default branch; `!` before a glob excludes its matches. Exclusions alone select all other
/// branches. `*` also matches `/`.
pub(crate) struct Selector<'g> {
    globs: Vec<(bool, &'g str)>,
}

impl<'g> Selector<'g> {
    /// An empty list selects the default branch.
    pub(crate) fn new(globs: &'g [String]) -> Self {
        let excludes_only = !globs.is_empty() && globs.iter().all(|glob| glob.starts_with('!'));
        let all = excludes_only.then_some((true, "*"));
        let globs = globs.iter().map(|glob| match glob.strip_prefix('!') {
            Some(rest) => (false, rest),
            None => (true, glob.as_str()),
        });
        Self { globs: all.into_iter().chain(globs).collect() }
    }

    fn decide(&self, matches: impl Fn(&str) -> bool) -> bool {
        let last = self.globs.iter().rev().find(|(_, glob)| matches(glob));
        last.is_some_and(|(wanted, _)| *wanted)
    }

    pub(crate) fn wants_head(&self) -> bool {
        self.globs.is_empty() || self.decide(|glob| glob == "HEAD")
    }

    fn selects_branch(&self, name: &BStr, is_default: bool) -> bool {
        self.decide(|glob| is_default && glob == "HEAD" || matches_branch(glob, name))
    }

    pub(crate) fn wants_tag(&self, name: &BStr) -> bool {
        self.decide(|glob| tag_glob(glob).is_some_and(|glob| matches_glob(glob, name)))
    }

    /// Whether the last glob that matches the full name of a branch or tag begins with `!`.
    pub(crate) fn excludes(&self, name: &[u8]) -> bool {
        let last = self.globs.iter().rev().find(|(_, glob)| matches_ref(glob, name));
        last.is_some_and(|(wanted, _)| !wanted)
    }

    /// Returns the globs without a matching branch or tag, except for `HEAD`.
    pub(crate) fn unmatched<'s>(
        &'s self,
        refs: &'s RefSnapshot,
    ) -> impl Iterator<Item = &'g str> + 's {
        let matches = |glob: &str| refs.refs.keys().any(|name| matches_ref(glob, name));
        let wanted = self.globs.iter().filter(|(wanted, glob)| *wanted && *glob != "HEAD");
        wanted.map(|(_, glob)| *glob).filter(move |glob| !matches(glob))
    }

    /// Returns refspecs that cover HEAD and all selected refs, and possibly more.
    pub(crate) fn refspecs(&self) -> Vec<String> {
        let mut specs = vec!["HEAD".to_owned()];
        for (_, glob) in self.globs.iter().filter(|(wanted, glob)| *wanted && *glob != "HEAD") {
            let (folder, pattern) = match tag_glob(glob) {
                Some(pattern) => ("refs/tags/", pattern),
                None => ("refs/heads/", glob.strip_prefix("refs/heads/").unwrap_or(glob)),
            };
            let name = format!("{folder}{pattern}");
            let example = name.replacen('*', "x", 1);
            // A refspec allows only one `*`. Globs that it cannot express are applied after the fetch.
            let spec = match gix::validate::reference::name(example.as_str().into()) {
                Ok(_) => format!("+{name}:{name}"),
                Err(_) => format!("+{folder}*:{folder}*"),
            };
            if !specs.contains(&spec) {
                specs.push(spec);
            }
        }
        specs
    }
}

fn tag_glob(glob: &str) -> Option<&str> {
    glob.strip_prefix("refs/tags/").or_else(|| glob.strip_prefix("tags/"))
}

fn matches_ref(glob: &str, name: &[u8]) -> bool {
    match (name.strip_prefix(HEADS), name.strip_prefix(TAGS)) {
        (Some(branch), _) => matches_branch(glob, branch.as_bstr()),
        (_, Some(tag)) => tag_glob(glob).is_some_and(|glob| matches_glob(glob, tag.as_bstr())),
        _ => false,
    }
}

fn matches_branch(glob: &str, name: &BStr) -> bool {
    let glob = glob.strip_prefix("refs/heads/").unwrap_or(glob);
    glob != "HEAD" && tag_glob(glob).is_none() && matches_glob(glob, name)
}

fn matches_glob(glob: &str, name: &BStr) -> bool {
    gix::glob::wildmatch(glob.into(), name, gix::glob::wildmatch::Mode::empty())
}

pub fn check_glob(glob: &str) -> Result<(), &'static str> {
    let pattern = glob.strip_prefix('!').unwrap_or(glob);
    if pattern.is_empty() {
        return Err("it is empty");
    }
    if pattern.len() > 256 {
        return Err("it is longer than 256 bytes");
    }
    if pattern.chars().any(|c| c.is_control() || c == ' ') {
        return Err("it holds a control character or a space");
    }
    if pattern.starts_with('-') {
        return Err("it starts with a dash");
    }
    Ok(())
}
