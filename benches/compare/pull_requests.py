"""Measures what open pull requests cost an `aeterna` program; see benches/README.md."""

import argparse
import random
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from itertools import islice
from pathlib import Path
from statistics import fmean, median
from tempfile import TemporaryDirectory
from urllib.parse import quote

from changes import Figures, seconds, texts
from compare import median_interval, one_processor
from corpus import SEED, git
from gitea import forge
from servers import Deployment, request, require

FILES = 5
WORDS = 40
MARK = "proposed_change"


def changed_files(git_dir: Path, is_uniform: bool) -> Iterator[list[str]]:
    """Yields the files of each pull request: random ones, or those of the latest commits."""
    listed = git(git_dir, "grep", "-Il", "", "HEAD").decode().splitlines()
    existing = {line.removeprefix("HEAD:") for line in listed if '"' not in line}
    log = git(git_dir, "log", "--no-merges", "--no-renames", "-5000", "--format=%x00", "--name-only").decode()
    chance = random.Random(SEED)
    while is_uniform and len(existing) >= FILES:
        yield chance.sample(sorted(existing), FILES)
    files: list[str] = []
    for commit in log.split("\0"):
        paths = [path for path in commit.splitlines() if path in existing and path not in files]
        files += chance.sample(paths, min(len(paths), FILES - len(files)))
        if len(files) == FILES:
            yield files
            files = []


def open_pull_requests(git_dir: Path, count: int, is_uniform: bool) -> tuple[list[object], int]:
    """Returns the forge's entries, and the bytes of the changed files."""
    base = git(git_dir, "symbolic-ref", "--short", "HEAD").decode().strip()
    stream, size = bytearray(), 0
    for number, paths in enumerate(islice(changed_files(git_dir, is_uniform), count), 1):
        stream += f"commit refs/pull/{number}/head\ncommitter Ann <ann@example.com> {int(time.time())} +0000\n".encode()
        stream += f"data 6\nChange\nfrom refs/heads/{base}^0\n".encode()
        for path in paths:
            lines = git(git_dir, "show", f"HEAD:{path}").splitlines(keepends=True)
            middle = len(lines) // 2
            lines[middle : middle + 3] = [f"\t{MARK}_{number}({line})\n".encode() for line in range(10)]
            text = b"".join(lines)
            size += len(text)
            stream += b"M 100644 inline %b\ndata %d\n%b\n" % (path.encode(), len(text), text)
    git(git_dir, "fast-import", "--quiet", stdin=bytes(stream))
    heads = git(git_dir, "for-each-ref", "--sort=version:refname", "--format=%(objectname)", "refs/pull").decode().split()
    require(len(heads) == count, f"the history suffices for {len(heads)} pull requests; lower --count")
    common = {"title": "Change", "user": {"login": "ann"}, "base": {"ref": base}}
    return [{**common, "number": number, "head": {"sha": head}} for number, head in enumerate(heads, 1)], size


def restart(deployment: Deployment) -> None:
    """Also deletes the segments that indexing has replaced."""
    deployment.kill()
    deployment.start_node("data", {"AETERNA_GIT_ALLOW_HTTP": "true"})
    deployment.settle("readiness", deployment.is_ready)


def found(deployment: Deployment, query: str) -> int:
    """Returns 0 while the answer is incomplete."""
    page = deployment.api(f"search?chunks=false&q={quote(query)}")
    return len(page["results"]) if page["complete"] else 0


def sizes(deployment: Deployment) -> dict[str, float]:
    def megabytes(pattern: str) -> float:
        return sum(path.stat().st_size for path in (deployment.folder / "data").glob(pattern) if path.is_file()) / 1e6

    code, history = megabytes("index/*/*"), megabytes("index/*/commits/*")
    return {"index of code": code, "index of history": history, "both": code + history, "mirrors": megabytes("repositories/**/*")}


def search(deployment: Deployment, queries: Sequence[str]) -> tuple[float, float]:
    """Returns the mean processor time and the median elapsed time of a first page, in milliseconds."""
    before, elapsed = deployment.seconds(), []
    with closing(deployment.connect()) as connection:
        for query in queries:
            start = time.monotonic()
            request(connection, f"/api/v1/search?mode=exact&q={quote(query)}", {})
            elapsed.append(time.monotonic() - start)
    return 1000 * (deployment.seconds() - before) / len(queries), 1000 * median(elapsed)


def indexing(plain: Deployment, extended: Deployment, url: str, count: int) -> Figures:
    plain.reset()
    restart(plain)
    plain.command("connect", url, "--kind", "gitea", "--wait")
    plain.settle("indexing", lambda: plain.is_indexed() and found(plain, "type:commit count:1"))
    yield "indexing the repository, processor seconds", f"{seconds(plain):.1f}"
    plain.kill()
    extended.reset(plain.folder)
    restart(extended)
    before, start = seconds(extended), time.monotonic()
    extended.command("connect", url, "--kind", "gitea", "--pull-requests", "--wait")
    extended.wait_for("the pull requests", lambda: found(extended, f"pr:open added:{MARK}_1 count:1"))
    yield "until the pull requests are found, seconds", f"{time.monotonic() - start:.1f}"
    extended.settle("background work")
    yield "indexing them, processor seconds", f"{seconds(extended) - before:.1f}"
    for query, expected in [(f"pr:open {MARK}", count * FILES), (f"pr:open added:{MARK}", count * FILES), (MARK, 0)]:
        files = found(extended, f"{query} count:all")
        require(files == expected, f"`{query}` finds {files} files instead of {expected}")
    restart(plain)
    restart(extended)
    for (name, old), new in zip(sizes(plain).items(), sizes(extended).values(), strict=True):
        yield f"{name} without and with them, MB", f"{old:.2f}, {new:.2f} ({100 * (new / old - 1):+.1f} %)"


def searching(plain: Deployment, extended: Deployment, git_dir: Path, rounds: int) -> Figures:
    chance = random.Random(SEED)
    names = (re.findall(r"[A-Za-z]\w{5,30}", text.decode()) for _, text in texts(git_dir))
    words = [chance.choice(some) for some in islice(filter(None, names), WORDS)]
    for form in ("pr:open WORD", "pr:open removed:WORD", f"pr:open added:{MARK}"):
        queries = [form.replace("WORD", word) for word in words]
        search(extended, queries)
        processor, elapsed = search(extended, queries)
        yield f"`{form}`, median ms and mean processor ms", f"{elapsed:.2f}, {processor:.2f}"
    for form in ("WORD", "type:diff WORD"):
        queries = [form.replace("WORD", word) for word in words]
        times: dict[Deployment, list[float]] = {plain: [], extended: []}
        with one_processor(plain, extended):
            for turn in range(rounds + 1):
                for deployment in (plain, extended) if turn % 2 else (extended, plain):
                    times[deployment].append(search(deployment, queries)[0])
        # The first turn only warms the servers up.
        old, new = times[plain][1:], times[extended][1:]
        ratios = [after / before for before, after in zip(old, new, strict=True)]
        low, high = median_interval(ratios)
        yield f"`{form}` without and with them, processor ms", f"{fmean(old):.2f}, {fmean(new):.2f}"
        yield "its median ratio, and the 95 % interval", f"{median(ratios):.2f} ({low:.2f} to {high:.2f})"


def measure(program: Path, source: Path, folder: Path, options: argparse.Namespace) -> Figures:
    origin, count = folder / "project.git", options.count
    subprocess.run(["git", "clone", "-q", "--bare", "--shared", "--single-branch", source, origin], check=True)
    entries, size = open_pull_requests(origin, count, options.uniform)
    yield f"{count * FILES:,} changed files, MB", f"{size / 1e6:.1f}"
    with (
        forge(origin, entries) as url,
        Deployment(program, folder / "plain") as plain,
        Deployment(program, folder / "extended") as extended,
    ):
        yield from indexing(plain, extended, url, count)
        time.sleep(options.pause)
        yield from searching(plain, extended, origin, options.rounds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, metavar="PROGRAM")
    parser.add_argument("--repository", type=Path, required=True, metavar="DIR", help="git folder, which is only read")
    parser.add_argument("--count", type=int, default=200, help="number of pull requests; default: 200")
    parser.add_argument("--uniform", action="store_true", help="change random files, not those of the latest commits")
    parser.add_argument("--rounds", type=int, default=15, help="turns of each server; default: 15")
    parser.add_argument("--pause", type=int, default=0, metavar="SECONDS", help="time for merges before the searches")
    parser.add_argument("--copies", default="/dev/shm", metavar="DIR", help="temporary data; default: /dev/shm")
    options = parser.parse_args()
    if min(options.count, options.rounds) < 1:
        parser.error("--count and --rounds must be at least 1")
    if options.pause < 0:
        parser.error("--pause must not be negative")
    print(f"| | {options.program.name} |\n|---|---|")
    try:
        with TemporaryDirectory(prefix="aeterna-pull-requests-", dir=options.copies) as folder:
            program, source = Path(shutil.copy(options.program, folder)).resolve(), options.repository.resolve()
            for name, value in measure(program, source, program.parent, options):
                print(f"| {name} | {value} |", flush=True)
    except (RuntimeError, OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"pull_requests: {error}")


if __name__ == "__main__":
    main()
