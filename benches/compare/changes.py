"""Measures what pushes and forks cost with some `aeterna` programs; see benches/README.md."""

import argparse
import os
import random
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import fmean
from tempfile import TemporaryDirectory

from corpus import SEED, git, write_repository
from servers import Deployment, require, stat_fields

SMALL_PUSHES = 211
SMALL_REPOSITORY_BYTES = 5_000_000
# Every eighth push causes a merge.
LARGE_PUSHES = 8
MAX_CHANGED_BYTES = 200_000

# The names and values of rows.
Figures = Iterator[tuple[str, str]]


def texts(git_dir: Path) -> Iterator[tuple[str, bytes]]:
    """Yields the text files in a seeded order."""
    entries = (line.split("\t") for line in git(git_dir, "ls-tree", "-r", "HEAD").decode().splitlines())
    paths = [path for about, path in entries if about.startswith("100644") and not path.startswith('"')]
    for path in random.Random(SEED).sample(paths, len(paths)):
        text = git(git_dir, "show", f"HEAD:{path}")
        if len(text) <= MAX_CHANGED_BYTES and text.isascii() and b"\0" not in text:
            yield path, text


def commit(git_dir: Path, files: Sequence[tuple[str, bytes]]) -> str:
    """Appends three lines to each file, and returns a word of them."""
    word, branch = f"pushed_{time.time_ns()}", git(git_dir, "symbolic-ref", "HEAD").strip()
    stream = b"commit %b\ncommitter Ann <ann@example.com> %d +0000\ndata 4\nPush\nfrom %b^0\n" % (branch, int(time.time()), branch)
    for path, old in files:
        text = old + f"int {word}(void) {{\n\treturn 0;\n}}\n".encode()
        stream += b"M 100644 inline %b\ndata %d\n%b\n" % (path.encode(), len(text), text)
    git(git_dir, "fast-import", "--quiet", stdin=stream)
    return word


def require_found(deployment: Deployment, word: str, files: int) -> None:
    page = deployment.api(f"search?q=content:{word}")
    require(len(page["results"]) == files, f"{word} is found in {len(page['results'])} files instead of {files}")


def seconds(deployment: Deployment) -> float:
    """Includes the `git` processes of the server, and no commands."""
    ticks = stat_fields(Path(f"/proc/{deployment.servers[0].pid}"))[13:15]
    return deployment.seconds() - deployment.ended_seconds + sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def counters(deployment: Deployment) -> tuple[float, int, int]:
    io = dict(line.split(": ") for line in Path(f"/proc/{deployment.servers[0].pid}/io").read_text().splitlines())
    return seconds(deployment), int(io["syscw"]), int(io["wchar"])


def small_pushes(deployment: Deployment, source: Path) -> Figures:
    def sizes() -> tuple[float, float]:
        deployment.settle("uploads", deployment.is_green)
        bucket = sum(path.stat().st_size for path in (deployment.folder / "cold").rglob("*") if path.is_file())
        mirror = sum(path.stat().st_blocks * 512 for path in (deployment.folder / "node-0/repositories").rglob("*"))
        return bucket / 1e6, mirror / 1e6

    files, size = [], 0
    for file in texts(source):
        files.append(file)
        size += len(file[1])
        if size >= SMALL_REPOSITORY_BYTES:
            break
    origin = deployment.folder / "small.git"
    write_repository(origin, files)
    deployment.start_cluster(nodes=1, shards=4)
    deployment.wait_for("a green cluster", deployment.is_green)
    deployment.index([origin])
    before = sizes()
    for file in random.Random(SEED).choices(files, k=SMALL_PUSHES):
        word = commit(origin, [file])
        deployment.command("repo", "sync", "corpus/small", "--wait")
        require_found(deployment, word, 1)
    for name, first, last in zip(("bucket", "mirror"), before, sizes(), strict=True):
        yield f"{name} before and after {SMALL_PUSHES} pushes, MB", f"{first:.1f}, {last:.1f}"


def fork_and_pushes(deployment: Deployment, source: Path) -> Figures:
    def add(name: str) -> float:
        before = seconds(deployment)
        deployment.api("repos", {"url": str(deployment.folder / name), "name": f"{name}/project"})
        deployment.settle("indexing", deployment.is_indexed)
        return seconds(deployment) - before

    for name in ("first", "fork"):
        subprocess.run(["git", "clone", "-q", "--bare", "--shared", source, deployment.folder / name], check=True)
    files = texts(source)
    deployment.start_single()
    first = add("first")
    word = commit(deployment.folder / "fork", [next(files) for _ in range(3)])
    fork = add("fork")
    require_found(deployment, word, 3)
    yield "first repository and its fork, processor seconds", f"{first:.1f}, {fork:.1f}"
    yield "fork ÷ first repository", f"{fork / first:.2f}"
    costs = []
    # The first pushes also free the segments that indexing has replaced.
    for _ in range(2 * LARGE_PUSHES):
        word, before = commit(deployment.folder / "first", [next(files)]), counters(deployment)
        deployment.command("repo", "sync", "first/project", "--wait")
        deployment.settle("background work")
        costs.append([now - then for now, then in zip(counters(deployment), before, strict=True)])
        require_found(deployment, word, 1)
    spent, calls, written = map(fmean, zip(*costs[LARGE_PUSHES:], strict=True))
    yield "push of one file, processor seconds", f"{spent:.3f}"
    yield "its calls of `write`", f"{calls:,.0f}"
    yield "its written bytes, MB", f"{written / 1e6:.2f}"


def main() -> None:
    parts = {"small": small_pushes, "large": fork_and_pushes}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+", metavar="PROGRAM")
    parser.add_argument("--repository", type=Path, required=True, metavar="DIR", help="git folder, which is only read")
    parser.add_argument("--copies", default="/dev/shm", metavar="DIR", help="temporary data; default: /dev/shm")
    parser.add_argument("--only", choices=parts, help="measure only with the small or with the whole repository")
    options = parser.parse_args()
    rows: dict[str, list[str]] = {}
    try:
        for part in [options.only] if options.only else parts:
            for program in options.programs:
                with (
                    TemporaryDirectory(prefix="aeterna-changes-", dir=options.copies) as folder,
                    Deployment(Path(shutil.copy(program, folder)).resolve(), Path(folder).resolve()) as deployment,
                ):
                    for name, value in parts[part](deployment, options.repository.resolve()):
                        rows.setdefault(name, []).append(value)
    except (RuntimeError, OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"changes: {error}")
    print("| |", " | ".join(program.name for program in options.programs), "|")
    print("|---" * (len(options.programs) + 1) + "|")
    for name, values in rows.items():
        print("|", " | ".join([name, *values]), "|")


if __name__ == "__main__":
    main()
