"""Prepares data folders with the old program, and starts either program on a copy."""

import shutil
import sqlite3
import sys
import threading
from collections.abc import Callable, Sequence
from contextlib import closing
from hashlib import sha256
from pathlib import Path

from bucket import copy_to_new_bucket
from corpus import Corpus, kept
from servers import Deployment, require

CLUSTER = {"nodes": 3, "shards": 256}
RESTORED_CLUSTER = {"nodes": 1, "shards": 16}
RESTORED_REPOSITORIES = 8
CATALOG_REPOSITORIES = 20_000
INDEXED_REPOSITORIES = 20
PREPARATION = threading.Lock()


def owners(cluster: Deployment) -> str:
    return " ".join(shard["owner"] for shard in cluster.api("cluster/shards")["shards"])


def index_in_cluster(cluster: Deployment, repositories: Sequence[Path] | dict[str, Path]) -> None:
    cluster.start_cluster(**CLUSTER)
    cluster.settle("a green cluster", cluster.is_green)
    cluster.command("shard", "rebalance")
    cluster.settle("rebalancing", cluster.is_green)
    cluster.index(repositories)
    cluster.settle("uploads", cluster.is_green)
    (cluster.folder / "owners").write_text(owners(cluster))


def restart_cluster(cluster: Deployment) -> None:
    cluster.start_cluster(**CLUSTER)
    cluster.wait_for("a green cluster", cluster.is_green)
    is_same = owners(cluster) == (cluster.folder / "owners").read_text()
    require(is_same, "shards moved while the nodes started; repeat the run")


class Setups:
    def __init__(self, old: Path, corpus: Corpus, s3: str) -> None:
        self.old = old
        self.corpus = corpus
        self.s3 = s3

    def prepared(self, name: str, prepare: Callable[[Deployment], None]) -> Path:
        def fill(folder: Path) -> None:
            print(f"preparing {name}", file=sys.stderr)
            with Deployment(self.old, folder) as deployment:
                prepare(deployment)

        with PREPARATION:
            return kept(self.corpus.work / "data" / name, fill)

    def single(self, deployment: Deployment, access_control: bool = False) -> None:
        def prepare(old: Deployment) -> None:
            old.start_single()
            old.index(self.corpus.repositories(1))

        deployment.reset(self.prepared("single", prepare))
        deployment.start_single(access_control)

    def guarded(self, deployment: Deployment) -> None:
        self.single(deployment, access_control=True)

    def cluster(self, deployment: Deployment) -> None:
        deployment.reset(self.prepared("cluster", lambda old: index_in_cluster(old, self.corpus.repositories(200))))
        restart_cluster(deployment)

    def catalog(self, deployment: Deployment, hidden: str = "") -> None:
        """`hidden` is a Cedar condition that is added to the default policies."""

        def prepare(old: Deployment) -> None:
            old.start_single(access_control=True)
            old.index(self.corpus.repositories(INDEXED_REPOSITORIES, step=100))
            token = {"AETERNA_TOKEN": old.secret("administrator-token").read_text()}
            (old.folder / "default.cedar").write_bytes(old.command("policy", "show", settings=token))
            old.kill()
            numbers = range(INDEXED_REPOSITORIES, CATALOG_REPOSITORIES)
            names = (f"{'shown' if number % 4 else 'hidden'}/repository-{number}" for number in numbers)
            with closing(sqlite3.connect(old.folder / "data/catalog.db")) as database, database:
                database.executemany(
                    "INSERT INTO codesearch_repositories"
                    " (id, tenant, name, url, url_key, branches, state, default_branch, created_at, updated_at)"
                    " VALUES (:id, 'default', :name, '/nonexistent/' || :name, :name, '[]', 'archived', 'main', 1, 1)",
                    ({"id": sha256(name.encode()).digest()[:16], "name": name} for name in names),
                )

        deployment.reset(self.prepared("catalog", prepare))
        if hidden:
            policy = f"forbid (principal, action, resource is CodeSearch::Repository) when {{ {hidden} }};"
            (deployment.folder / "hidden.cedar").write_text(policy)
        deployment.start_single(access_control=True, policies=deployment.folder if hidden else None)

    def catalog_by_owner(self, deployment: Deployment) -> None:
        self.catalog(deployment, 'resource.owner == "hidden"')

    def catalog_by_name(self, deployment: Deployment) -> None:
        self.catalog(deployment, 'resource.name like "hidden/*"')

    def local(self, deployment: Deployment) -> None:
        def start(local: Deployment) -> None:
            local.spawn("local", ["--local"], {}, "the local server has started")
            local.command("folders", "add", str(self.corpus.tree))
            local.settle("indexing")

        deployment.reset(self.prepared("local", start))
        start(deployment)
        debug = deployment.command("grep", "--debug", "-l", self.corpus.names[0], str(self.corpus.tree))
        require(b"index used" in debug, f"grep does not use the index: {debug[:300]!r}")

    def empty(self, deployment: Deployment) -> None:
        deployment.reset()
        deployment.start_single()

    def lost_shards(self, deployment: Deployment) -> None:
        """Leaves a stopped node with its Raft log, and without its index and mirrors."""

        def prepare(old: Deployment) -> None:
            old.start_cluster(**RESTORED_CLUSTER)
            old.wait_for("a green cluster", old.is_green)
            old.index(self.corpus.repositories(RESTORED_REPOSITORIES))
            old.settle("uploads", old.is_green)
            old.lose_shards()

        deployment.reset(self.prepared("restore", prepare))

    def lost_shards_in_s3(self, deployment: Deployment) -> None:
        """Uploads once. Later turns keep the node's Raft log and catalog, which must match the bucket."""
        if deployment.bucket:
            deployment.lose_shards()
        else:
            self.lost_shards(deployment)
            deployment.bucket = copy_to_new_bucket(deployment.folder / "cold", self.s3)
            shutil.rmtree(deployment.folder / "cold")
