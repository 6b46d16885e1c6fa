//! The format of the URLs that the catalog stores for repositories. All releases read it, so it must not change.

const FOLDER: &str = "folder://";
const WORKING_FOLDERS: &str = "working-folders:///";
/// Ends the name of working folders whose objects have SHA-256 ids.
const SHA256: &str = "-sha256";
const MAX_PROJECT_BYTES: usize = 100;

/// Where the files of a repository come from. It is displayed as the repository's URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
pub enum StoredUrl<'a> {
    /// A remote or a local path.
    Git(&'a str),
    /// Issues or accounts. The application interprets the address, and users cannot add one.
    #[display("{}{address}", Self::DOCUMENTS_SCHEME)]
    Documents { address: &'a str },
    /// A folder that is no git repository, by its absolute path.
    #[display("{FOLDER}{root}")]
    Folder { root: &'a str },
    /// The working trees and clones of a project, by their [common name](Self::working_folders_name).
    #[display("{WORKING_FOLDERS}{name}")]
    WorkingFolders { name: &'a str },
}

impl<'a> StoredUrl<'a> {
    /// For SQL, which cannot call [`Self::read`].
    pub const DOCUMENTS_SCHEME: &'static str = "documents://";

    pub fn read(url: &'a str) -> Self {
        if let Some(address) = url.strip_prefix(Self::DOCUMENTS_SCHEME) {
            Self::Documents { address }
        } else if let Some(root) = url.strip_prefix(FOLDER) {
            Self::Folder { root }
        } else if let Some(name) = url.strip_prefix(WORKING_FOLDERS) {
            Self::WorkingFolders { name }
        } else {
            Self::Git(url)
        }
    }

    pub fn is_of_documents(self) -> bool {
        matches!(self, Self::Documents { .. })
    }

    pub fn is_of_folders(self) -> bool {
        matches!(self, Self::Folder { .. } | Self::WorkingFolders { .. })
    }

    /// Returns the path of a plain folder.
    pub fn folder(self) -> Option<&'a str> {
        if let Self::Folder { root } = self { Some(root) } else { None }
    }

    /// Returns whether these are working folders whose objects have SHA-256 ids.
    pub fn has_sha256_folders(self) -> bool {
        matches!(self, Self::WorkingFolders { name } if name.ends_with(SHA256))
    }

    /// Returns the name of the repository that the working folders of a project share, such as `local/shop`.
    pub fn working_folders_name(project: &str, is_sha256: bool) -> String {
        let project = project.trim_end_matches(SHA256);
        let project = &project[..project.floor_char_boundary(MAX_PROJECT_BYTES)];
        format!("local/{project}{}", if is_sha256 { SHA256 } else { "" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_keep_their_released_form() {
        for (text, url) in [
            ("https://example.com/a/b", StoredUrl::Git("https://example.com/a/b")),
            ("documents://accounts/7", StoredUrl::Documents { address: "accounts/7" }),
            ("folder:///srv/a-sha256", StoredUrl::Folder { root: "/srv/a-sha256" }),
            ("working-folders:///local/a", StoredUrl::WorkingFolders { name: "local/a" }),
        ] {
            assert_eq!((StoredUrl::read(text), url.to_string().as_str()), (url, text));
            assert!(!url.has_sha256_folders());
        }
        let name = StoredUrl::working_folders_name("shop", true);
        assert_eq!(name, "local/shop-sha256");
        assert!(StoredUrl::WorkingFolders { name: &name }.has_sha256_folders());
        assert_eq!(StoredUrl::working_folders_name("shop-sha256", false), "local/shop");
    }
}
