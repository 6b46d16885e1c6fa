//! Commits documents that do not come from git, such as issues of a forge. Afterwards they are
//! indexed, stored and restored like every repository.

use std::fmt::Write as _;
use std::fs;

use gix::bstr::BString;
use gix::hash::ObjectId;

use crate::GitError;
use crate::store::bundle::Git;
use crate::store::mirror::Mirror;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    pub branch: &'static str,
    /// The document's own folder. It identifies the document, whose file name may change.
    pub folder: String,
    pub name: String,
    pub text: DocumentText,
    pub author: String,
    /// Time of the last change, in seconds since 1970.
    pub changed_at: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DocumentText {
    New(String),
    /// Reuses the current text of the file with this name.
    Of(String),
    Gone,
}

impl Document {
    pub fn gone(branch: &'static str, folder: String) -> Self {
        let name = String::new();
        let author = String::new();
        Self { branch, folder, name, text: DocumentText::Gone, author, changed_at: 0 }
    }
}

impl Git<'_> {
    /// Commits documents, each by its author, and creates missing branches. After an error, the
    /// mirror has its former branches.
    pub fn import(
        &self,
        mirror: &Mirror,
        branches: &[&str],
        documents: &[Document],
    ) -> Result<(), GitError> {
        let mut refs = mirror.refs()?;
        let before = mirror.pack_files()?;
        let mut stream = String::new();
        let full = |branch: &str| BString::from(format!("refs/heads/{branch}"));
        for branch in branches {
            let mut parent = refs.refs.get(&full(branch)).copied();
            if parent.is_none() {
                commit(&mut stream, branch, "aeterna", 0, parent.take());
            }
            for document in documents.iter().filter(|document| document.branch == *branch) {
                commit(&mut stream, branch, &document.author, document.changed_at, parent.take());
                change(&mut stream, document);
            }
        }
        let mut command = self.command(mirror);
        // Git would unpack small imports into one file per object.
        command.args(["-c", "fastimport.unpackLimit=1"]);
        // These path checks are unnecessary, because documents are never checked out.
        command.args(["-c", "core.protectNTFS=false", "-c", "core.protectHFS=false"]);
        command.args(["fast-import", "--quiet", "--date-format=raw"]);
        self.run(command, stream.as_bytes(), mirror.path())?;
        for branch in branches {
            let path = mirror.path().join("refs/heads").join(branch);
            let id = match fs::read(&path) {
                Ok(id) => id,
                // `git` writes no ref file for an unchanged branch.
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => continue,
                Err(error) => return Err(GitError::io("cannot read", path)(error)),
            };
            if let Ok(id) = ObjectId::from_hex(id.trim_ascii()) {
                refs.refs.insert(full(branch), id);
            }
        }
        refs.head_branch = branches.first().map(|branch| full(branch));
        refs.head = refs.head_branch.as_ref().and_then(|branch| refs.refs.get(branch)).copied();
        mirror.sync_except(&before)?;
        mirror.write_refs(&refs)
    }
}

/// Writes the header of a `git fast-import` commit. Writing to a string cannot fail.
fn commit(stream: &mut String, branch: &str, by: &str, at: i64, parent: Option<ObjectId>) {
    let name: String = by.chars().filter(|c| !c.is_control() && !matches!(c, '<' | '>')).collect();
    let name = name.trim();
    let at = at.max(0);
    let _ = write!(
        stream,
        "commit refs/heads/{branch}\nauthor {name} <{name}> {at} +0000\n\
         committer {name} <{name}> {at} +0000\ndata 0\n"
    );
    if let Some(parent) = parent {
        let _ = writeln!(stream, "from {parent}");
    }
}

fn change(stream: &mut String, document: &Document) {
    let folder = quoted(&document.folder);
    let path = |name: &str| quoted(&format!("{}/{}", document.folder, name.replace('/', " ")));
    let new = path(&document.name);
    let _ = match &document.text {
        DocumentText::New(text) => {
            writeln!(stream, "D {folder}\nM 100644 inline {new}\ndata {}\n{text}", text.len())
        }
        DocumentText::Of(name) => writeln!(stream, "R {} {new}", path(name)),
        DocumentText::Gone => writeln!(stream, "D {folder}"),
    };
}

fn quoted(path: &str) -> String {
    let plain: String = path.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    format!("\"{}\"", plain.replace('\\', "\\\\").replace('"', "\\\""))
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::time::Duration;

    use gix::hash::Kind;
    use tempfile::TempDir;

    use super::*;
    use crate::store::objects::ObjectDb;
    use crate::trees::tree::Trees;

    fn document(folder: &str, name: &str, text: DocumentText) -> Document {
        Document {
            branch: "issues",
            folder: folder.to_owned(),
            name: name.to_owned(),
            text,
            author: "ann <a>".to_owned(),
            changed_at: 7,
        }
    }

    fn paths(mirror: &Mirror, objects: &ObjectDb) -> Vec<String> {
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, 100, &|| false);
        let tip = mirror.refs().unwrap().head.unwrap();
        let files = trees.list(&tip).unwrap().files;
        files.iter().map(|file| String::from_utf8_lossy(&file.path).into_owned()).collect()
    }

    #[test]
    fn documents_are_added_renamed_and_deleted() {
        let folder = TempDir::new().unwrap();
        let mirror = Mirror::create(&folder.path().join("m"), Kind::Sha1).unwrap();
        let timeout = Duration::from_secs(60);
        let git = Git { program: Path::new("git"), timeout, stop: &|| false };
        let import =
            |documents: &[Document]| git.import(&mirror, &["issues", "pulls"], documents).unwrap();
        let text = |text: &str| DocumentText::New(text.to_owned());
        import(&[
            document("0/7", "a/b \"c\" \\\n", text("text\n")),
            document("0/10/1001", "☂", text("")),
        ]);
        let objects = mirror.objects(1).unwrap();
        assert_eq!(paths(&mirror, &objects), ["0/7/a b \"c\" \\ ", "0/10/1001/☂"]);
        let before = DocumentText::Of("☂".to_owned());
        import(&[document("0/7", "new", text("text\n")), document("0/10/1001", "☂ \"2\"", before)]);
        let objects = mirror.objects(1).unwrap();
        assert_eq!(paths(&mirror, &objects), ["0/7/new", "0/10/1001/☂ \"2\""]);
        import(&[document("0/10/1001", "", DocumentText::Gone)]);
        let objects = mirror.objects(1).unwrap();
        assert_eq!(paths(&mirror, &objects), ["0/7/new"]);
        import(&[]);
        assert_eq!(mirror.refs().unwrap().refs.len(), 2);
    }
}
