"""The servers and commands of one program, and their processor time."""

import json
import os
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from secrets import token_hex
from typing import Any, Self

DEADLINE_SECONDS = 900
POLL_SECONDS = 0.1
# Deferred background work is checked once a second.
QUIET_SECONDS = 1.2
# Share of a processor below which a server is idle.
IDLE_SHARE = 0.05
SETTINGS = {
    "AETERNA_CACHE_BYTES": "0",
    "AETERNA_GIT_ALLOW_LOCAL_PATHS": "true",
    "AETERNA_INDEXING_SYNC_INTERVAL_SECONDS": "0",
    "AETERNA_PRINCIPAL_REQUESTS_PER_SECOND": "0",
    "AETERNA_TENANT_REQUESTS_PER_SECOND": "0",
}


def require(condition: object, message: str) -> None:
    if not condition:
        raise RuntimeError(message)


def request(connection: HTTPConnection, path: str, headers: dict[str, str], body: object = None) -> bytes:
    if body is None:
        connection.request("GET", path, headers=headers)
    else:
        connection.request("POST", path, json.dumps(body).encode(), headers | {"Content-Type": "application/json"})
    response = connection.getresponse()
    answer = response.read()
    require(response.status < 300, f"{path}: status {response.status}: {answer[:300]!r}")
    return answer


def stat_fields(process: Path) -> list[str]:
    """Returns the fields of proc_pid_stat(5), from the state on."""
    return (process / "stat").read_text().rpartition(")")[2].split()


def process_seconds(pid: int) -> float:
    """Includes threads that have ended, and no children."""
    # Python lacks clock_getcpuclockid(3); this is its result on Linux.
    return time.clock_gettime(~pid << 3 | 2)


class Deployment:
    """Keeps all files in one folder, and ignores the user's configuration."""

    # Signals reach only the main thread; this ends the waits of the others.
    is_interrupted = False

    def __init__(self, program: Path, folder: Path) -> None:
        self.program = program
        self.folder = folder
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(folder)}
        self.servers: list[subprocess.Popen[bytes]] = []
        self.addresses: list[str] = []
        self.administrator: dict[str, str] = {}
        # Settings that replace the folder `cold` with a bucket.
        self.bucket: dict[str, str] = {}
        self.ended_seconds = 0.0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def kill(self) -> None:
        """A graceful stop would move shards between the nodes."""
        for server in self.servers:
            server.kill()
        for server in self.servers:
            server.wait()
        self.servers, self.addresses = [], []

    def reset(self, prepared: Path | None = None) -> None:
        self.kill()
        self.bucket = {}
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        if prepared:
            subprocess.run(["cp", "-aT", prepared, self.folder], check=True)

    def seconds(self) -> float:
        return self.ended_seconds + sum(process_seconds(server.pid) for server in self.servers)

    def command(self, *arguments: str, settings: dict[str, str] | None = None) -> bytes:
        """Returns both outputs, which go into one pipe."""
        environment = self.environment | (settings or {})
        if self.addresses:
            environment["AETERNA_SERVER"] = f"http://{self.addresses[0]}"
        with subprocess.Popen(
            [self.program, *arguments],
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        ) as child:
            assert child.stdout
            output = child.stdout.read()
            _, status, usage = os.wait4(child.pid, 0)
            child.returncode = os.waitstatus_to_exitcode(status)
        self.ended_seconds += usage.ru_utime + usage.ru_stime
        require(status == 0, f"{self.program} {' '.join(arguments)}: status {child.returncode}: {output[-300:]!r}")
        return output

    def spawn(self, name: str, arguments: Sequence[str], settings: dict[str, str], announcement: str) -> str:
        """Starts a server, and returns the first match of `announcement` in its output."""
        log = self.folder / f"{name}.log"
        with log.open("wb") as output:
            command, environment = [str(self.program), "serve", *arguments], self.environment | settings
            self.servers.append(subprocess.Popen(command, env=environment, stdout=output, stderr=output))
        self.wait_for("the start", lambda: re.search(announcement, log.read_text()))
        return re.findall(announcement, log.read_text())[0]

    def start_node(self, name: str, settings: dict[str, str]) -> None:
        arguments = ["--listen", "127.0.0.1:0", "--data", str(self.folder / name)]
        self.addresses.append(self.spawn(name, arguments, SETTINGS | settings, r"http://(127\.0\.0\.1:\d+)"))

    def start_single(self, access_control: bool = False, policies: Path | None = None) -> None:
        settings = {"AETERNA_POLICIES": str(policies)} if policies else {}
        if access_control:
            token = self.secret("administrator-token")
            settings["AETERNA_ADMIN_TOKEN_FILE"] = str(token)
            self.administrator = {"Authorization": f"Bearer {token.read_text()}"}
        self.start_node("data", settings)
        self.wait_for("readiness", self.is_ready)

    def start_cluster(self, nodes: int, shards: int) -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as probe:
            probe.bind(("127.0.0.1", 0))
            seed = f"127.0.0.1:{probe.getsockname()[1]}"
        (self.folder / "cold").mkdir(exist_ok=True)
        for number in range(nodes):
            settings = {
                "SHARD_ID": f"node-{number}",
                "DATABASE_URL": f"sqlite://{self.folder}/catalog.db",
                "COLD_STORAGE_PATH": str(self.folder / "cold"),
                "AETERNA_CLUSTER_JOIN": seed,
                "AETERNA_CLUSTER_GOSSIP": "127.0.0.1:0" if number else seed,
                "AETERNA_CLUSTER_LISTEN": "127.0.0.1:0",
                "AETERNA_CLUSTER_KEY_FILE": str(self.secret("cluster-key")),
                "AETERNA_CLUSTER_SHARDS": str(shards),
                "AETERNA_REBALANCE_AUTO": "false",
            }
            self.start_node(settings["SHARD_ID"], settings | self.bucket)

    def lose_shards(self) -> None:
        """Kills the nodes, and deletes the index and mirrors of the first."""
        self.kill()
        for name in ("index", "repositories"):
            shutil.rmtree(self.folder / "node-0" / name)

    def secret(self, name: str) -> Path:
        file = self.folder / name
        if not file.exists():
            file.touch(0o600)
            file.write_text(token_hex(32))
        return file

    def connect(self, node: int = 0) -> HTTPConnection:
        return HTTPConnection(self.addresses[node], timeout=120)

    def fetch(self, path: str, body: object = None, node: int = 0) -> bytes:
        with closing(self.connect(node)) as connection:
            return request(connection, path, self.administrator, body)

    def api(self, path: str, body: object = None, node: int = 0) -> Any:
        return json.loads(self.fetch(f"/api/v1/{path}", body, node))

    def new_caller(self) -> dict[str, str]:
        token = self.api("tokens", {"description": "benchmark", "principal": token_hex(8), "roles": ["developer"]})
        return {"Authorization": f"Bearer {token['secret']}"}

    def add(self, repositories: Sequence[Path] | dict[str, Path]) -> None:
        if not isinstance(repositories, dict):
            repositories = {f"corpus/{git_dir.stem}": git_dir for git_dir in repositories}
        for name, git_dir in repositories.items():
            self.api("repos", {"url": str(git_dir), "name": name})

    def index(self, repositories: Sequence[Path] | dict[str, Path]) -> None:
        self.add(repositories)
        self.settle("indexing", self.is_indexed)

    def is_indexed(self) -> bool:
        repositories = self.api("repos?limit=1000")["repositories"]
        failed = [one for one in repositories if one["state"] == "error"]
        require(not failed, f"indexing failed: {failed[:1]}")
        return all(one["state"] == "ready" and one.get("symbols", "ready") == "ready" for one in repositories)

    def is_ready(self) -> bool:
        try:
            for node in range(len(self.addresses)):
                self.fetch("/readyz", node=node)
        except RuntimeError:
            return False
        return True

    def is_green(self) -> bool:
        views = (self.api("cluster", node=node) for node in range(len(self.addresses)))
        return self.is_ready() and all(view["status"] == "green" and not view["moves"] for view in views)

    def threads(self) -> list[Path]:
        return [thread for server in self.servers for thread in Path(f"/proc/{server.pid}/task").iterdir()]

    def wait_for(self, subject: str, is_done: Callable[[], object], patience: int = 1) -> None:
        """`patience` multiplies both the deadline and the interval of the polls."""
        deadline = time.monotonic() + DEADLINE_SECONDS * patience
        while not is_done():
            time.sleep(POLL_SECONDS * patience)
            require(not self.is_interrupted, "interrupted")
            has_exited = any(server.poll() is not None for server in self.servers)
            if has_exited or time.monotonic() > deadline:
                logs = "".join(f"\n{log.name}: {log.read_text()[-1000:]}" for log in self.folder.glob("*.log"))
                raise RuntimeError(f"{self.program} {'exited' if has_exited else 'timed out'}; awaited: {subject}{logs}")

    def settle(self, subject: str, is_done: Callable[[], object] = lambda: True) -> None:
        """Waits for the end of background work. Only idle servers are polled, since polls cost processor time."""
        since, used = time.monotonic(), self.seconds()

        def is_settled() -> bool:
            nonlocal since, used
            is_busy = self.seconds() - used > IDLE_SHARE * QUIET_SECONDS * len(self.servers)
            for thread in self.threads():
                with suppress(OSError):
                    fields = stat_fields(thread)
                    # Other load starves threads of low priority. Only root can raise it.
                    if fields[0] in "RD" and int(fields[16]) > os.nice(0):
                        is_busy = True
                        os.setpriority(os.PRIO_PROCESS, int(thread.name), os.nice(0))
            if not is_busy and time.monotonic() - since < QUIET_SECONDS:
                return False
            since, used = time.monotonic(), self.seconds()
            return not is_busy and bool(is_done())

        self.wait_for(subject, is_settled)
