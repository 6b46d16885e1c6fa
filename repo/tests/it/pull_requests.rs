//! Tests of the companion repository with the open pull requests, against real git and a scripted list.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use aeterna_index::search::SearchRequest;
use aeterna_index::{PullRequest, RepositoryId};
use aeterna_repo::collection::{PULL_REQUESTS, collection};
use aeterna_repo::git::Mirror;
use aeterna_repo::{
    DEFAULT_TENANT, DocumentSource, Documents, ManagerConfig, ManagerError, NewUrl,
    OpenPullRequest, OpenPullRequests, PULL_REQUEST_BRANCHES, RemoteAccess, RepoManager, State,
};
use parking_lot::Mutex;
use uuid::Uuid;

use crate::remote::{RUN_LAST, fake_ssh, served};
use crate::shared::{SharedStorage, quiet};
use crate::support::{Node, Origin, TIMEOUT, adding, git, ready, wait};
use crate::upkeep::{has_text, until};

const OFTEN: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
struct List {
    open: Mutex<Vec<OpenPullRequest>>,
    calls: AtomicUsize,
    is_down: AtomicBool,
}

impl DocumentSource for List {
    fn open(&self, address: &str) -> Result<Box<dyn Documents>, ManagerError> {
        Err(ManagerError::NotFound { what: address.to_owned() })
    }

    fn pull_requests(&self, _: &str) -> Result<OpenPullRequests, ManagerError> {
        self.calls.fetch_add(1, Ordering::SeqCst);
        if self.is_down.load(Ordering::SeqCst) {
            return Err(ManagerError::Internal("the forge is down".to_owned()));
        }
        Ok(OpenPullRequests { open: self.open.lock().clone(), is_complete: true })
    }
}

struct Forge {
    origin: Origin,
    /// A second working tree, so that the origin's HEAD stays on `main`.
    fork: Node,
    list: Arc<List>,
}

impl Forge {
    fn new(format: &str, files: &[(&str, &str)]) -> Self {
        let origin = Origin::with_format(format);
        let fork = Node::new();
        files.iter().for_each(|(path, text)| origin.write(path, text.as_bytes()));
        origin.commit("first");
        origin.git(&["worktree", "add", "-q", "--detach", fork.data.path().to_str().unwrap()]);
        Self { origin, fork, list: Arc::default() }
    }

    fn git(&self, command: &str) -> String {
        git(self.fork.data.path(), &Vec::from_iter(command.split(' ')))
    }

    fn commit(&self, parent: &str, files: &[(&str, &str)]) -> String {
        self.git(&format!("checkout -q --detach {parent}"));
        for (path, text) in files {
            let file = self.fork.data.path().join(path);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, text).unwrap();
        }
        self.git("add --ignore-removal .");
        self.git("commit -q -m change");
        self.git("rev-parse HEAD")
    }

    fn push(&self, number: u64, head: &str, base: &str) {
        self.git(&format!("update-ref refs/pull/{number}/head {head}"));
        self.announce(number, head, base);
    }

    fn announce(&self, number: u64, head: &str, base: &str) {
        let mut open = self.list.open.lock();
        open.retain(|one| one.number != number);
        open.push(OpenPullRequest {
            number,
            title: format!("Change\n{number}"),
            author: "ann".to_owned(),
            url: format!("https://forge.example/a/b/pull/{number}"),
            head: head.to_owned(),
            head_ref: format!("refs/pull/{number}/head"),
            base_branch: base.to_owned(),
        });
    }

    fn close(&self, number: u64) {
        self.list.open.lock().retain(|one| one.number != number);
    }

    /// Opens a manager with one shard and without a history, and adds both repositories unless it has them.
    async fn follow(&self, mut config: ManagerConfig, url: &str, epoch: u64) -> Followed {
        let remotes =
            RemoteAccess { documents: Some(self.list.clone()), ..RemoteAccess::default() };
        (config.shards, config.sync_interval) = (1, Some(OFTEN));
        // On a busy machine, the git servers that answer the frequent polls would starve the jobs.
        config.background_nice = 0;
        config.cluster.iter_mut().for_each(|cluster| cluster.shards = 1);
        let manager = RepoManager::open(ManagerConfig { remotes, ..config.clone() }).await.unwrap();
        manager.index_history(0);
        if config.cluster.is_some() {
            manager.activate_shard(0, epoch, quiet()).await.unwrap();
        }
        let request = NewUrl { name: Some("a/b".to_owned()), ..adding(url) };
        let code = manager.for_tenant(DEFAULT_TENANT).add(request).await.unwrap().repository.id;
        let tenant = collection(DEFAULT_TENANT, PULL_REQUESTS);
        let address = format!("{PULL_REQUESTS}/{code}");
        let id = RepositoryId(Uuid::from_u128(1));
        let operations = manager.for_tenant(&tenant);
        operations.add_documents(id, "a/b", &address, &PULL_REQUEST_BRANCHES).await.unwrap();
        Followed { manager, config, code, id }
    }
}

struct Followed {
    manager: Arc<RepoManager>,
    config: ManagerConfig,
    code: RepositoryId,
    id: RepositoryId,
}

impl Followed {
    /// Waits until a query has these results, each as a number and a path.
    async fn finds(&self, query: &str, expected: &[&str]) {
        let query = format!("pr:open {query}");
        let began = std::time::Instant::now();
        loop {
            let visible = self.manager.visible(&collection(DEFAULT_TENANT, PULL_REQUESTS));
            let answer = self.manager.index().find(&SearchRequest::new(&query, visible)).unwrap();
            let mut found = Vec::from_iter(answer.results.iter().map(|one| {
                format!("{} {}", one.pull_request.as_ref().unwrap().number, one.path.escape_ascii())
            }));
            found.sort();
            found.dedup();
            if found == expected {
                return;
            }
            assert!(began.elapsed() < TIMEOUT, "{query}: {found:?} in {:?}", self.all());
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    fn all(&self) -> Vec<PullRequest> {
        let all = self.manager.index().shard_of(self.id).unwrap().pull_requests(self.id);
        all.map(|all| all.open.clone()).unwrap_or_default()
    }

    async fn leaves_out(&self, number: u64, reason: &str) {
        let is_it = |one: &PullRequest| {
            one.number == number && one.left_out.as_ref().is_some_and(|text| text.contains(reason))
        };
        until(reason, async || self.all().iter().any(is_it)).await;
    }

    fn has_object(&self, id: RepositoryId, object: &str) -> bool {
        let mirror = Mirror::open(&self.config.base_path.join(id.to_string())).unwrap().unwrap();
        mirror.objects(1).unwrap().has(&object.parse::<gix::hash::ObjectId>().unwrap())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_changes_are_indexed_until_a_forced_push_or_the_close() {
    for format in ["sha1", "sha256"] {
        let files = [
            ("a/b", "needle old\n"),
            ("gone", "needle gone\n"),
            ("from", "needle moved\n"),
            ("same", "needle\n"),
        ];
        let forge = Forge::new(format, &files);
        let node = Node::new();
        forge.git("rm -q gone");
        forge.git("mv from a.to");
        forge.git(&format!("update-index --add --cacheinfo 160000,{},module", forge.origin.head()));
        let head =
            forge.commit("main", &[("a/b", "needle old\nneedle new\n"), ("image", "\0\0\x01")]);
        forge.push(7, &head, "main");
        forge.origin.write("same", b"needle later\n");
        forge.origin.commit("the base moves on");
        let (_server, url) = served(&forge.origin);
        let at = forge.follow(node.config(), &url, 1).await;
        at.finds("needle", &["7 a.to", "7 a/b"]).await;
        at.finds("added:needle", &["7 a/b"]).await;
        at.finds("removed:needle", &["7 gone"]).await;
        at.finds("added:Subproject", &["7 module"]).await;
        at.finds("added:old", &[]).await;
        assert_eq!((&at.all()[0].head, at.all()[0].title.as_str()), (&head, "Change 7"));
        assert!(!at.has_object(at.code, &head) && !at.has_object(at.id, &head));
        assert!(!at.has_object(at.id, &forge.git("rev-parse HEAD:same")));
        git(&at.config.base_path.join(at.id.to_string()), &["fsck", "--strict"]);

        forge.push(7, &forge.commit("main", &[("other", "needle\n")]), "main");
        at.finds("needle", &["7 other"]).await;
        at.finds("added:needle", &["7 other"]).await;
        forge.close(7);
        until("closed", async || at.all().is_empty()).await;
        at.finds("needle", &[]).await;
        at.manager.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_merge_base_follows_the_base_branch() {
    let forge = Forge::new("sha1", &[("a", "text\n")]);
    let node = Node::new();
    let lower = forge.commit("main", &[("lower", "needle 1\n")]);
    forge.git("branch release/1");
    let upper = forge.commit(&lower, &[("upper", "needle 2\n")]);
    forge.push(1, &upper, "release/1");
    let (_server, url) = served(&forge.origin);
    let at = forge.follow(node.config(), &url, 1).await;
    at.finds("added:needle", &["1 upper"]).await;
    forge.announce(1, &upper, "main");
    at.finds("added:needle", &["1 lower", "1 upper"]).await;
    forge.origin.git(&["merge", "-q", "--no-ff", "-m", "merge", &lower]);
    at.finds("added:needle", &["1 upper"]).await;
    forge.origin.git(&["reset", "-q", "--hard", "HEAD~1"]);
    at.finds("added:needle", &["1 lower", "1 upper"]).await;
    at.manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_one_that_is_left_out_has_a_reason_and_spares_the_others() {
    let forge = Forge::new("sha1", &[("a", "text\n")]);
    let node = Node::new();
    let good = forge.commit("main", &[("good", "needle\n")]);
    let names = Vec::from_iter((0..1001).map(|number| format!("many/{number}")));
    let many = Vec::from_iter(names.iter().map(|name| (name.as_str(), "needle\n")));
    let large = "x".repeat(1 << 20);
    let large = Vec::from_iter(names[..33].iter().map(|name| (name.as_str(), large.as_str())));
    let broken = forge.commit("main", &[("broken", "lost\n")]);
    forge.push(1, &good, "main");
    forge.push(2, &forge.commit("main", &many), "main");
    forge.push(3, &forge.commit("main", &large), "main");
    forge.push(4, &forge.git("commit-tree -m unrelated main^{tree}"), "main");
    forge.push(5, &good, "*:refs/heads/*");
    forge.push(6, &forge.commit("main", &[(&format!("{}f", "d/".repeat(101)), "")]), "main");
    forge.push(7, &broken, "main");
    forge.push(8, &good, "main");
    std::fs::remove_file(forge.origin.loose(&forge.git(&format!("rev-parse {broken}:broken"))))
        .unwrap();
    let (_server, url) = served(&forge.origin);
    let mut config = node.config();
    config.max_revisions = 7;
    let at = forge.follow(config, &url, 1).await;
    at.finds("needle", &["8 good"]).await;
    let reasons = [
        "newest 7",
        "1000 files",
        "32 MiB",
        "in common",
        "does not exist",
        "100 folders",
        "cannot be fetched",
    ];
    for (number, reason) in (1..).zip(reasons) {
        at.leaves_out(number, reason).await;
    }
    forge.close(7);
    at.finds("needle", &["1 good", "8 good"]).await;
    at.manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rules_of_the_code_apply_instead_of_its_own() {
    let rules = |owners, attributes, ignored| {
        [("CODEOWNERS", owners), (".gitattributes", attributes), (".sourcegraph/ignore", ignored)]
    };
    let forge = Forge::new("sha1", &rules("* @team\n", "*.x linguist-language=Go\n", "private/\n"));
    forge.commit("main", &rules("* @stranger\n", "*.x linguist-language=C\n", "src/\n"));
    let files = ["src/a.x", "private/b", "later/c"].map(|path| (path, "needle\n"));
    forge.push(1, &forge.commit("HEAD", &files), "main");
    let (_server, url) = served(&forge.origin);
    let node = Node::new();
    let at = forge.follow(node.config(), &url, 1).await;
    for query in ["needle", "added:needle", "needle file:has.owner(@team)"] {
        at.finds(query, &["1 later/c", "1 src/a.x"]).await;
    }
    at.finds("needle lang:go", &["1 src/a.x"]).await;
    at.finds("needle file:has.owner(@stranger)", &[]).await;
    at.manager
        .for_tenant(DEFAULT_TENANT)
        .set_exclusions(at.code, &["later/".to_owned()])
        .await
        .unwrap();
    at.finds("needle", &["1 src/a.x"]).await;
    at.finds("added:needle", &["1 src/a.x"]).await;
    at.manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_ref_and_outages_keep_the_former_version() {
    let forge = Forge::new("sha1", &[("a", "text\n")]);
    let node = Node::new();
    let [one, two, three] =
        ["one", "two", "three"].map(|path| forge.commit("main", &[(path, "needle\n")]));
    forge.push(1, &one, "main");
    forge.push(2, &one, "main");
    let mut config = node.config();
    let down = node.data.path().join("down");
    let script = format!("test -e {} && echo refused >&2 && exit 255\n{RUN_LAST}", down.display());
    config.git.ssh_program = fake_ssh(node.data.path(), &script);
    let at =
        forge.follow(config, &format!("ssh://git@localhost{}/.git", forge.origin.url()), 1).await;
    at.finds("needle", &["1 one", "2 one"]).await;

    forge.announce(1, &two, "main");
    at.leaves_out(1, "does not serve").await;
    forge.git(&format!("update-ref refs/pull/1/head {two}"));
    at.finds("needle", &["1 two", "2 one"]).await;

    std::fs::write(&down, "").unwrap();
    forge.push(1, &three, "main");
    forge.close(2);
    at.leaves_out(1, "cannot be fetched").await;
    at.finds("needle", &["1 two"]).await;
    std::fs::remove_file(&down).unwrap();
    at.finds("needle", &["1 three"]).await;
    assert_eq!(at.all()[0].left_out, None);

    for is_down in [true, false] {
        forge.list.is_down.store(is_down, Ordering::SeqCst);
        until("reported", async || {
            let visible = at.manager.visible(&collection(DEFAULT_TENANT, PULL_REQUESTS));
            let answer =
                at.manager.index().find(&SearchRequest::new("pr:open needle", visible)).unwrap();
            answer.results.len() == 1
                && format!("{answer:?}").contains("the last update") == is_down
        })
        .await;
    }

    let indexed_at =
        async || wait(&at.manager, at.id, |now| now.state == State::Ready).await.indexed_at;
    let listings = || forge.list.calls.load(Ordering::SeqCst);
    until("polls without a job", async || {
        let before = indexed_at().await;
        let enough = listings() + 3;
        until("polled", async || listings() >= enough).await;
        indexed_at().await == before
    })
    .await;
    at.manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_owner_continues_and_erases_a_closed_one() {
    const KEY: &str = "Zq8vK2mXw7RtY4pLn9";
    let forge = Forge::new("sha1", &[("a", "text\n")]);
    let shared = SharedStorage::new();
    forge.push(1, &forge.commit("main", &[("kept", "needle\n")]), "main");
    forge.push(2, &forge.commit("main", &[("key", KEY)]), "main");
    let blob = forge.git("rev-parse HEAD:key");
    let (_server, url) = served(&forge.origin);
    let a = forge.follow(shared.config("a"), &url, 1).await;
    a.finds(&format!("added:{KEY}"), &["2 key"]).await;
    ready(&a.manager, a.id).await;
    let tip = a.all()[1].tip.clone();
    let cold = shared.cold_folder();
    until("stored", async || has_text(&cold, KEY) && has_text(&cold.join("mirrors"), &tip)).await;
    a.manager.release_shard(0, true).await.unwrap();
    a.manager.shutdown().await;

    forge.close(2);
    // The next owner has this one from cold storage.
    forge.git("update-ref -d refs/pull/1/head");
    forge.push(3, &forge.commit("main", &[("new", "needle\n")]), "main");
    let mut config = shared.config("b");
    let cluster = config.cluster.as_mut().unwrap();
    (cluster.garbage_every, cluster.garbage_grace) = (OFTEN, OFTEN / 2);
    let leftover = config.base_path.join(format!("tmp-{}.heads", a.id));
    Mirror::create(&leftover, gix::hash::Kind::Sha1).unwrap();
    let b = forge.follow(config, &url, 2).await;
    b.finds("added:needle", &["1 kept", "3 new"]).await;
    until("erased", async || {
        !has_text(&cold, KEY)
            && !has_text(&cold, &tip)
            && !b.has_object(b.id, &blob)
            && !leftover.exists()
    })
    .await;
    b.manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_restores_an_archived_history_and_a_close_does_not() {
    let forge = Forge::new("sha1", &[("a", "text\n")]);
    let shared = SharedStorage::new();
    forge.push(1, &forge.commit("main", &[("one", "needle\n")]), "main");
    let (_server, url) = served(&forge.origin);
    let at = forge.follow(shared.config("a"), &url, 1).await;
    at.finds("needle", &["1 one"]).await;
    let home = at.config.base_path.join(at.code.to_string());
    until("archived", async || {
        at.manager.catalog().request_history_archive(at.code).await.unwrap();
        !home.exists()
    })
    .await;
    forge.close(1);
    at.finds("needle", &[]).await;
    assert!(!home.exists());
    forge.push(2, &forge.commit("main", &[("two", "needle\n")]), "main");
    at.finds("added:needle", &["2 two"]).await;
    at.manager.shutdown().await;
}
