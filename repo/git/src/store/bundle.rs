//! Writes git bundles with the `git` program, which also reads all but [small ones](super::small_bundle).
//!
//! `git` runs without a shell and without this process's environment and configuration. All transports are disabled,
//! and its process group is killed after a timeout.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use gix::bstr::BString;
use gix::hash::{Kind as HashKind, ObjectId};
use rustix::process::{Pid, Signal, kill_process_group};

use super::mirror::Mirror;
use super::objects::indexes;
use super::repack::{fast_forward_bases, revisions};
use super::small_bundle;
use crate::GitError;

const CHECK_INTERVAL: Duration = Duration::from_millis(10);
/// Maximum length of a line in a bundle's header: an id, and the name of a ref or the title of a commit.
const MAX_LINE: u64 = 64 << 10;
const MAX_OUTPUT_BYTES: u64 = 4096;
const SETTINGS: [&str; 5] = [
    "protocol.allow=never",
    "core.hooksPath=/dev/null",
    "core.fsmonitor=false",
    "safe.directory=*",
    "pack.threads=1",
];

pub struct Git<'a> {
    pub program: &'a Path,
    pub timeout: Duration,
    pub stop: &'a (dyn Fn() -> bool + Sync),
}

pub struct BundleContents {
    /// Full names of refs with their objects, which the mirror must have.
    pub refs: Vec<(BString, ObjectId)>,
    /// Objects that every reader of the bundle already has.
    pub without: Vec<ObjectId>,
}

impl Git<'_> {
    /// Writes a bundle of a mirror's objects. Returns `false` if there is nothing to write. After
    /// an error, no file is left.
    pub fn create_bundle(
        &self,
        mirror: &Mirror,
        contents: &BundleContents,
        into: &Path,
    ) -> Result<bool, GitError> {
        let tips = Vec::from_iter(contents.refs.iter().map(|(_, id)| *id));
        let (without, prerequisites) = match fast_forward_bases(mirror, &tips, &contents.without) {
            // The pack may omit only what the prerequisites reach, even if it then repeats commits of another branch.
            Some(bases) => (Vec::from_iter(bases.iter().copied()), bases),
            None if self.reaches_more(mirror, &tips, &contents.without)? => {
                (contents.without.clone(), self.boundary(mirror, &tips, &contents.without)?)
            }
            None => return Ok(false),
        };
        let input = revisions(&tips, &without);
        let made = self.write_bundle(mirror, &contents.refs, &prerequisites, &input, into);
        if made.is_err() {
            // Remove the partial file. A failure here must not mask the original error.
            let _ = std::fs::remove_file(into);
        }
        made.map(|()| true)
    }

    /// Writes the header directly and lets `git` append the pack. `git bundle create` reads refs from standard input
    /// only since 2.31, and many refs exceed the limit for arguments. `gitformat-bundle` describes the format.
    fn write_bundle(
        &self,
        mirror: &Mirror,
        refs: &[(BString, ObjectId)],
        prerequisites: &BTreeSet<ObjectId>,
        input: &str,
        into: &Path,
    ) -> Result<(), GitError> {
        let mut header = signature(mirror.hash()).to_vec();
        for commit in prerequisites {
            header.extend_from_slice(format!("-{commit} \n").as_bytes());
        }
        for (name, id) in refs {
            header.extend_from_slice(format!("{id} ").as_bytes());
            header.extend_from_slice(name);
            header.push(b'\n');
        }
        header.push(b'\n');
        let mut file = File::create(into).map_err(GitError::io("cannot create", into))?;
        file.write_all(&header).map_err(GitError::io("cannot write", into))?;
        let mut command = self.command(mirror);
        command.args(["pack-objects", "-q", "--stdout", "--revs", "--thin", "--delta-base-offset"]);
        self.run_into(command, input.as_bytes(), into, file.into()).map(drop)
    }

    /// Returns the bundle's prerequisites: the commits that a repository must have before it can unbundle.
    fn boundary(
        &self,
        mirror: &Mirror,
        tips: &[ObjectId],
        without: &[ObjectId],
    ) -> Result<BTreeSet<ObjectId>, GitError> {
        if without.is_empty() {
            return Ok(BTreeSet::new());
        }
        let mut listed = tempfile::tempfile().map_err(GitError::io("cannot create", "a list"))?;
        let output = listed.try_clone().map_err(GitError::io("cannot open", "a list"))?;
        let mut command = self.command(mirror);
        command.args(["rev-list", "--boundary", "--stdin"]);
        let input = revisions(tips, without);
        self.run_into(command, input.as_bytes(), mirror.path(), output.into())?;
        listed.rewind().map_err(GitError::io("cannot read", "a list"))?;
        let mut boundary = BTreeSet::new();
        for line in BufReader::new(listed).lines() {
            let line = line.map_err(GitError::io("cannot read", "a list"))?;
            let commit = line.strip_prefix('-').map(str::as_bytes).map(ObjectId::from_hex);
            boundary.extend(commit.and_then(Result::ok));
        }
        Ok(boundary)
    }

    /// Adds the objects of a bundle to a mirror, and its tips to `added`. The mirror's refs or `added` must lead to the
    /// objects that the bundle builds on. The caller syncs the mirror, and then replaces its refs.
    pub fn unbundle(
        &self,
        mirror: &Mirror,
        bundle: &Path,
        added: &mut Vec<ObjectId>,
    ) -> Result<(), GitError> {
        let ((tips, _), mut refs) = (read_header(bundle)?, mirror.refs()?);
        let name = |id: &ObjectId| BString::from(format!("refs/aeterna/tips/{id}"));
        refs.refs.extend(added.iter().map(|id| (name(id), *id)));
        let known = BTreeSet::from_iter(refs.refs.values().copied().chain(refs.head));
        if small_bundle::add_pack(mirror, bundle, &known).is_none() {
            // `git` accepts only prerequisites that a ref reaches.
            if !added.is_empty() {
                mirror.sync()?;
                mirror.write_refs(&refs)?;
            }
            let mut command = self.command(mirror);
            command.args(["bundle", "unbundle"]).arg(bundle);
            self.run(command, b"", bundle)?;
        }
        added.extend(tips);
        Ok(())
    }

    /// Verifies a bundle by cloning it into `folder`. The clone must contain `tips`. Returns the
    /// index of its pack. The caller removes the folder.
    pub fn verify_by_clone(
        &self,
        mirror: &Mirror,
        tips: &[ObjectId],
        bundle: &Path,
        folder: &Path,
    ) -> Result<PathBuf, GitError> {
        let mut command = self.command(mirror);
        command.args(["bundle", "verify", "--quiet"]).arg(bundle);
        self.run(command, b"", bundle)?;
        let mut command = self.program();
        // Git reads a bundle through the file protocol.
        command.args(["-c", "protocol.file.allow=always", "clone", "--quiet", "--mirror"]);
        command.arg(bundle).arg(folder);
        self.run(command, b"", bundle)?;
        let failed = |detail: &str| GitError::Bundle {
            path: bundle.to_owned(),
            detail: format!("a clone of it {detail}"),
        };
        let clone = Mirror::open(folder)?.ok_or_else(|| failed("is empty"))?;
        let objects = clone.objects(1)?;
        let mut reader = objects.reader();
        if tips.iter().any(|tip| reader.header(tip).is_err()) {
            return Err(failed("lacks objects"));
        }
        let mut indexes = indexes(&clone.objects_path())?.into_iter();
        match (indexes.next(), indexes.next()) {
            (Some(index), None) => Ok(index),
            _ => Err(failed("has not one pack")),
        }
    }

    pub(crate) fn command(&self, mirror: &Mirror) -> Command {
        let mut command = self.program();
        command.current_dir(mirror.path()).arg("--git-dir").arg(mirror.path());
        command
    }

    fn program(&self) -> Command {
        let mut command = Command::new(self.program);
        // After `env_clear` or a change of PATH, the standard library forks, which costs time in proportion to the server's
        // memory. This way it uses `posix_spawn`.
        for (name, _) in std::env::vars_os().filter(|(name, _)| name != "PATH") {
            command.env_remove(name);
        }
        command
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .env("GIT_NO_LAZY_FETCH", "1")
            .env("GIT_NO_REPLACE_OBJECTS", "1")
            .env("GIT_TERMINAL_PROMPT", "0")
            .env("LC_ALL", "C");
        for setting in SETTINGS {
            command.args(["-c", setting]);
        }
        command
    }

    /// Runs `git` and returns the beginning of its output.
    pub(crate) fn run(
        &self,
        command: Command,
        input: &[u8],
        what: &Path,
    ) -> Result<Vec<u8>, GitError> {
        self.run_into(command, input, what, Stdio::piped())
    }

    fn run_into(
        &self,
        mut command: Command,
        input: &[u8],
        what: &Path,
        output: Stdio,
    ) -> Result<Vec<u8>, GitError> {
        let failed = |detail: String| GitError::Bundle { path: what.to_owned(), detail };
        command.stdin(Stdio::piped()).stdout(output).stderr(Stdio::piped()).process_group(0);
        let child = command.spawn().map_err(GitError::io("cannot start", self.program))?;
        let mut running = ChildGuard(child);
        let stdout = running.0.stdout.take();
        let (Some(mut stdin), Some(stderr)) = (running.0.stdin.take(), running.0.stderr.take())
        else {
            return Err(failed("it has no streams".to_owned()));
        };
        std::thread::scope(|scope| {
            // Each stream has a thread, so that a full pipe cannot block `git`.
            scope.spawn(move || drop(stdin.write_all(input)));
            let out = scope.spawn(|| stdout.map(start_of).unwrap_or_default());
            let errors = scope.spawn(|| start_of(stderr));
            let ended = self.wait(&mut running, what);
            if ended.is_err() {
                running.kill();
            }
            let out = out.join().unwrap_or_default();
            let errors = errors.join().unwrap_or_default();
            let succeeded = ended?;
            if succeeded { Ok(out) } else { Err(failed(one_line(&errors))) }
        })
    }

    fn wait(&self, running: &mut ChildGuard, what: &Path) -> Result<bool, GitError> {
        let started = Instant::now();
        loop {
            let status = running.0.try_wait().map_err(GitError::io("cannot wait for", "git"))?;
            if let Some(status) = status {
                return Ok(status.success());
            }
            if (self.stop)() {
                return Err(GitError::Cancelled);
            }
            if started.elapsed() > self.timeout {
                let location = what.display().to_string();
                return Err(GitError::TimedOut { location, what: "git", limit: self.timeout });
            }
            std::thread::sleep(CHECK_INTERVAL);
        }
    }
}

/// Moves the pack of a bundle into a mirror, with its index. A bundle is a header followed by a
/// pack, so nothing has to be unpacked.
pub fn install_pack(bundle: &Path, index: &Path, mirror: &Mirror) -> Result<(), GitError> {
    let (_, mut reader) = read_header(bundle)?;
    let folder = mirror.objects_path().join("pack");
    let received = folder.join("received");
    let mut into = File::create(&received).map_err(GitError::io("cannot create", &received))?;
    let bytes =
        std::io::copy(&mut reader, &mut into).map_err(GitError::io("cannot copy", bundle))?;
    // Packs are named after the checksum at their end.
    let mut sum = vec![0; mirror.hash().len_in_bytes()];
    let end = reader.seek(SeekFrom::End(-(sum.len() as i64)));
    end.and_then(|_| reader.read_exact(&mut sum)).map_err(GitError::io("cannot read", bundle))?;
    let name = ObjectId::try_from(&*sum).map_err(|error| GitError::Bundle {
        path: bundle.to_owned(),
        detail: format!("the checksum of its {bytes} bytes is invalid: {error}"),
    })?;
    let pack = folder.join(format!("pack-{name}.pack"));
    std::fs::rename(&received, &pack).map_err(GitError::io("cannot rename", &pack))?;
    let beside = pack.with_extension("idx");
    std::fs::rename(index, &beside).map_err(GitError::io("cannot move into place", &beside))
}

struct ChildGuard(Child);

impl ChildGuard {
    fn kill(&mut self) {
        if let Ok(Some(_)) = self.0.try_wait() {
            return;
        }
        let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        // After a kill, this only collects the exit status.
        let _ = self.0.wait();
    }
}

impl Drop for ChildGuard {
    fn drop(&mut self) {
        self.kill();
    }
}

pub(crate) fn signature(hash: HashKind) -> &'static [u8] {
    match hash {
        HashKind::Sha256 => b"# v3 git bundle\n@object-format=sha256\n",
        _ => b"# v2 git bundle\n",
    }
}

/// Returns the tips of a bundle, and a reader at the start of its pack.
fn read_header(bundle: &Path) -> Result<(Vec<ObjectId>, BufReader<File>), GitError> {
    let file = File::open(bundle).map_err(GitError::io("cannot open", bundle))?;
    let mut reader = BufReader::new(file);
    let mut tips = Vec::new();
    let mut line = Vec::new();
    let mut starts = true;
    loop {
        line.clear();
        let limited = reader.by_ref().take(MAX_LINE).read_until(b'\n', &mut line);
        limited.map_err(GitError::io("cannot read", bundle))?;
        if line.is_empty() {
            let detail = "it ends before its pack".to_owned();
            return Err(GitError::Bundle { path: bundle.to_owned(), detail });
        }
        if starts && line == b"\n" {
            return Ok((tips, reader));
        }
        // Other lines do not begin with an id: the signature, capabilities and prerequisites.
        let id = line.split(|byte| *byte == b' ').next().unwrap_or_default();
        if starts && let Ok(tip) = ObjectId::from_hex(id) {
            tips.push(tip);
        }
        starts = line.ends_with(b"\n");
    }
}

/// Drains the stream, so that a program never blocks on a full pipe, and returns the first bytes.
pub(crate) fn start_of(mut stream: impl Read) -> Vec<u8> {
    let mut kept = Vec::new();
    // A read error ends the output.
    let _ = stream.by_ref().take(MAX_OUTPUT_BYTES).read_to_end(&mut kept);
    let _ = std::io::copy(&mut stream, &mut std::io::sink());
    kept
}

fn one_line(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(text);
    let text: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    text.trim().to_owned()
}

pub fn is_installed(program: &Path) -> bool {
    let found = Command::new(program)
        .arg("--version")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    found.is_ok_and(|status| status.success())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn git(folder: &Path, arguments: &[&str]) -> String {
        let output = Command::new("git")
            .args(["-c", "user.name=Ann", "-c", "user.email=ann@example.com"])
            .args(["-c", "protocol.file.allow=always"])
            .args(arguments)
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .current_dir(folder)
            .output()
            .unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", one_line(&output.stderr));
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    fn commit(folder: &Path, text: &str) -> ObjectId {
        git(folder, &["commit", "--quiet", "--allow-empty", "-m", text]);
        ObjectId::from_hex(git(folder, &["rev-parse", "HEAD"]).as_bytes()).unwrap()
    }

    /// Returns a `git` wrapper that rejects options added after 2.30, the oldest supported version.
    fn old_git(folder: &Path) -> PathBuf {
        let path = folder.join("old-git");
        let script = "#!/bin/sh\ncase \"$*\" in *'bundle create'*--stdin*) exit 129 ;; esac\nexec git \"$@\"\n";
        std::fs::write(&path, script).unwrap();
        std::fs::set_permissions(&path, PermissionsExt::from_mode(0o755)).unwrap();
        path
    }

    /// Returns a repository with three commits. Its only file has 500, 501 and then 502 lines.
    fn three_commits(folder: &Path, format: &str) -> (Mirror, [ObjectId; 3]) {
        git(folder, &["init", "--quiet", "--object-format", format, "-b", "main", "work"]);
        let work = folder.join("work");
        let commits = [500, 501, 502].map(|lines| {
            let text: String = (0..lines).map(|line| line.to_string() + "\n").collect();
            std::fs::write(work.join("file"), text).unwrap();
            git(&work, &["add", "file"]);
            commit(&work, "more")
        });
        (Mirror::open(&work.join(".git")).unwrap().unwrap(), commits)
    }

    fn runner(program: &str) -> Git<'_> {
        Git { program: Path::new(program), timeout: Duration::from_secs(60), stop: &|| false }
    }

    fn main_at(tip: ObjectId, without: &[ObjectId]) -> BundleContents {
        let refs = vec![(BString::from("refs/heads/main"), tip)];
        BundleContents { refs, without: without.to_vec() }
    }

    #[test]
    fn only_a_fast_forward_is_recognized_without_git() {
        let folder = tempfile::tempdir().unwrap();
        let (mirror, [first, second, third]) = three_commits(folder.path(), "sha1");
        let bases = |tip, former: &[ObjectId]| fast_forward_bases(&mirror, &[tip], former);
        assert_eq!(bases(third, &[first]), Some(BTreeSet::from([first])));
        assert_eq!(bases(third, &[first, second]), Some(BTreeSet::from([second])));
        assert_eq!((bases(second, &[third]), bases(second, &[first, second])), (None, None));
        assert!(!runner("missing-git").reaches_more(&mirror, &[first], &[third]).unwrap());
        assert!(runner("git").reaches_more(&mirror, &[third], &[first]).unwrap());
        let reset = main_at(second, &[third]);
        let into = folder.path().join("bundle");
        assert!(!runner("git").create_bundle(&mirror, &reset, &into).unwrap());
    }

    #[test]
    fn small_bundles_need_no_git_and_invalid_ones_are_refused() {
        for format in ["sha1", "sha256"] {
            let folder = tempfile::tempdir().unwrap();
            let folder = folder.path();
            let (source, [first, second, third]) = three_commits(folder, format);
            let bundle = |name: &str, contents: BundleContents| {
                let path = folder.join(name);
                assert!(runner("git").create_bundle(&source, &contents, &path).unwrap());
                path
            };
            let full = bundle("full", main_at(first, &[]));
            let thin = bundle("thin", main_at(second, &[first]));
            let last = bundle("last", main_at(third, &[second]));
            let mirror = Mirror::create(&folder.join("mirror"), source.hash()).unwrap();
            let refuses = |bundle: &Path, added: &[ObjectId]| {
                let added = runner("git").unbundle(&mirror, bundle, &mut added.to_vec());
                matches!(added, Err(GitError::Bundle { .. }))
            };
            assert!(refuses(&thin, &[]), "its prerequisite is missing");
            let mut added = Vec::new();
            for path in [&full, &thin] {
                runner("missing-git").unbundle(&mirror, path, &mut added).unwrap();
            }
            assert_eq!(added, [first, second]);
            let bytes = std::fs::read(&last).unwrap();
            let damaged = folder.join("damaged");
            for at in [0, bytes.len() - 50, bytes.len() - 1] {
                let mut changed = bytes.clone();
                changed[at] ^= 0xff;
                for content in [&changed[..], &bytes[..at]] {
                    std::fs::write(&damaged, content).unwrap();
                    assert!(refuses(&damaged, &added), "{format} {at}");
                }
            }
            assert_eq!(mirror.objects(1).unwrap().pack_count(), 2);
            runner("missing-git").unbundle(&mirror, &last, &mut added).unwrap();
            git(mirror.path(), &["--git-dir=.", "fsck", "--full", "--strict", &third.to_string()]);
        }
    }

    #[test]
    fn plain_git_reads_bundles_that_an_old_git_made() {
        for format in ["sha1", "sha256"] {
            let folder = tempfile::tempdir().unwrap();
            let folder = folder.path();
            git(folder, &["init", "--quiet", "--object-format", format, "-b", "main", "work"]);
            let work = folder.join("work");
            let first = commit(&work, "one");
            git(&work, &["tag", "-a", "-m", "first", "v1"]);
            let tag = git(&work, &["rev-parse", "v1"]);
            let tag = ObjectId::from_hex(tag.as_bytes()).unwrap();
            let second = commit(&work, "two");
            git(folder, &["clone", "--quiet", "--mirror", "work", "mirror"]);
            let mirror = Mirror::open(&folder.join("mirror")).unwrap().unwrap();
            let program = old_git(folder);
            let timeout = Duration::from_secs(60);
            let maker = Git { program: &program, timeout, stop: &|| false };
            let refs = |main| {
                vec![(BString::from("refs/heads/main"), main), (BString::from("refs/tags/v1"), tag)]
            };
            let [full, new, none] = ["full", "new", "none"].map(|name| folder.join(name));
            let contents = BundleContents { refs: refs(first), without: Vec::new() };
            assert!(maker.create_bundle(&mirror, &contents, &full).unwrap());
            let contents = BundleContents { refs: refs(second), without: vec![first, tag] };
            assert!(maker.create_bundle(&mirror, &contents, &new).unwrap());
            let contents = BundleContents { refs: refs(second), without: vec![second, tag] };
            assert!(!maker.create_bundle(&mirror, &contents, &none).unwrap());
            git(folder, &["clone", "--quiet", "full", "copy"]);
            let copy = folder.join("copy");
            git(&copy, &["bundle", "verify", "--quiet", "../new"]);
            git(&copy, &["fetch", "--quiet", "../new", "refs/heads/main:refs/heads/now"]);
            assert_eq!(git(&copy, &["rev-parse", "now"]), second.to_string(), "{format}");
            // Without the commits that it builds on, a bundle is refused.
            git(folder, &["init", "--quiet", "--object-format", format, "empty"]);
            let verify = ["bundle", "verify", "--quiet", "../new"];
            let mut verified = Command::new("git");
            verified.args(verify).current_dir(folder.join("empty"));
            assert!(!verified.output().unwrap().status.success());
        }
    }
}
