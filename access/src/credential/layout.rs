//! Forges that serve a repository to git at another path than the one that people see and connect.

use percent_encoding::percent_decode_str;

use super::prefix::Remote;

/// The paths of one installation of a forge. On another kind of forge, the same paths belong to other projects, so a
/// layout must only be used for a host that is known to have it.
#[derive(Clone, Debug)]
pub struct ForgeLayout {
    kind: Kind,
    /// Folders below which the forge is installed.
    base: Vec<String>,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    Azure,
    BitbucketDc,
    Gerrit,
}

impl ForgeLayout {
    /// Takes the name of a kind of forge, and the percent-encoded path of its installation. Returns `None` for forges
    /// with one path for each repository.
    pub fn for_kind(kind: &str, base: &str) -> Option<Self> {
        let kind = match kind {
            "azure" => Kind::Azure,
            "bitbucket-dc" => Kind::BitbucketDc,
            "gerrit" => Kind::Gerrit,
            _ => return None,
        };
        let base = percent_decode_str(base).decode_utf8_lossy();
        Some(Self { kind, base: folders(&base).map(str::to_owned).collect() })
    }

    /// Returns whether a path has an alias in any layout.
    pub fn may_apply(path: &str) -> bool {
        folders(path).any(|folder| matches!(folder, "a" | "scm" | "_git"))
    }

    /// Returns the other paths of the repository or project at a remote.
    pub(super) fn aliases(&self, remote: Remote<'_>) -> Vec<String> {
        let path: Vec<&str> = folders(remote.path).collect();
        let Some((base, below)) = path.split_at_checked(self.base.len()) else { return Vec::new() };
        if !base.iter().zip(&self.base).all(|(one, other)| one.eq_ignore_ascii_case(other)) {
            return Vec::new();
        }
        let aliases: Vec<Vec<&str>> = match (self.kind, below) {
            (Kind::Gerrit, ["a", project @ ..]) => vec![project.to_vec()],
            (Kind::BitbucketDc, ["scm", key, repository @ ..]) => {
                let user = key.strip_prefix('~').map(|user| ["users", user]);
                let owners = [["projects", *key]].into_iter().chain(user);
                let repos: &[&str] = if repository.is_empty() { &[] } else { &["repos"] };
                owners.map(|owner| [&owner[..], repos, repository].concat()).collect()
            }
            // The URL of a repository that has its project's name may leave the project out. That of an organisation at
            // `visualstudio.com` may name its only collection.
            (Kind::Azure, [above @ .., "_git", name]) => {
                let short = if remote.host.ends_with(".visualstudio.com") {
                    above.strip_prefix(&["DefaultCollection"])
                } else {
                    None
                };
                let plain = ["_git", *name];
                let named = [*name, "_git", *name];
                [above]
                    .into_iter()
                    .chain(short)
                    .flat_map(|above| [[above, &plain[..]].concat(), [above, &named[..]].concat()])
                    .collect()
            }
            _ => Vec::new(),
        };
        aliases.iter().map(|alias| [base, &alias[..]].concat().join("/")).collect()
    }
}

fn folders(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|folder| !folder.is_empty())
}

#[cfg(test)]
mod tests {
    use super::super::{Prefix, Protocol, Remote};
    use super::ForgeLayout;

    fn names(prefix: &str, (kind, base): (&str, &str), path: &str) -> bool {
        let prefix: Prefix = format!("git.example/{prefix}").parse().unwrap();
        let remote = Remote { protocol: Protocol::Https, host: "git.example", port: None, path };
        let layout = ForgeLayout::for_kind(kind, base);
        let other_host = Remote { host: "other.example", ..remote };
        assert!(!prefix.covers(other_host, layout.as_slice()));
        let is_covered = prefix.covers(remote, layout.as_slice());
        assert!(!is_covered || prefix.fit(remote).is_some() || ForgeLayout::may_apply(path));
        is_covered
    }

    #[test]
    fn a_prefix_covers_the_git_paths_of_its_own_projects() {
        let gerrit = ("gerrit", "/r/");
        let bitbucket = ("bitbucket-dc", "/");
        let azure = ("azure", "/");
        for (prefix, forge, path, expected) in [
            ("r/platform", gerrit, "/r/a/platform/build", true),
            ("r/platform%2Ftools", gerrit, "/r/a/platform/tools/lint", true),
            ("r/platform", gerrit, "/r/a/platform2/build", false),
            ("r/platform", gerrit, "/r/a/a/platform/build", false),
            ("r/platform", gerrit, "/r/a/platform/../secret", false),
            ("x/platform", gerrit, "/x/a/platform/build", false),
            ("r/platform", ("gitlab", "/r/"), "/r/a/platform/build", false),
            ("projects/SHOP", bitbucket, "/scm/shop", true),
            ("projects/SHOP", bitbucket, "/scm/shop/app.git", true),
            ("projects/SHOP/repos/app", bitbucket, "/scm/shop/app.git", true),
            ("projects/SHOP/repos/app", bitbucket, "/scm/shop/web.git", false),
            ("projects/SHOP/repos/app", bitbucket, "/scm/shop", false),
            ("projects/SHOP", bitbucket, "/scm/bank/shop.git", false),
            ("users/ann", bitbucket, "/scm/~ann/notes.git", true),
            ("users/ann", bitbucket, "/scm/ann/notes.git", false),
            ("corp/Web Shop", azure, "/corp/Web Shop/_git/cart", true),
            ("corp/Web%20Shop", azure, "/corp/_git/Web Shop", true),
            ("corp/Web%20Shop", azure, "/corp/Bank/_git/Web Shop", false),
        ] {
            assert_eq!(names(prefix, forge, path), expected, "{prefix} {path}");
        }
    }

    #[test]
    fn only_an_organisation_with_its_own_host_may_leave_the_collection_out() {
        let prefix = |host: &str| format!("{host}/Shop").parse::<Prefix>().unwrap();
        let layout = ForgeLayout::for_kind("azure", "/");
        for (host, expected) in [("corp.visualstudio.com", true), ("git.example", false)] {
            let path = "/DefaultCollection/Shop/_git/cart";
            let remote = Remote { protocol: Protocol::Https, host, port: None, path };
            assert_eq!(prefix(host).covers(remote, layout.as_slice()), expected, "{host}");
        }
    }
}
