"""Compares the processor time of two `aeterna` programs; see benches/README.md."""

import argparse
import fcntl
import math
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext, suppress
from http.client import HTTPException
from itertools import accumulate, groupby, islice
from pathlib import Path
from statistics import fmean, median
from tempfile import TemporaryDirectory

from corpus import Corpus
from rows import Row, Turn, all_rows
from servers import Deployment, require
from setups import Setups

SAMPLES_PER_SECOND = 10_000
COLUMNS = "| {:16} | {:>8} | {:>8} | {:>14} | {:>12} | {:>14} | {:>7} |"


def median_interval(values: Sequence[float]) -> tuple[float, float]:
    """Returns the sign test's 95 % confidence interval, or the range of fewer than six values."""
    count, ordered = len(values), sorted(values)
    tails = accumulate(math.comb(count, below) / 2**count for below in range(count))
    outside = max(sum(tail <= 0.025 for tail in tails) - 1, 0)
    return ordered[outside], ordered[-1 - outside]


@contextmanager
def one_processor(*deployments: Deployment) -> Iterator[None]:
    """Otherwise a server's cost depends on whether the scheduler keeps its threads beside the client."""

    def move(processors: set[int]) -> None:
        for thread in [0] + [int(thread.name) for one in deployments for thread in one.threads()]:
            with suppress(ProcessLookupError):
                os.sched_setaffinity(thread, processors)

    allowed = os.sched_getaffinity(0)
    move({max(allowed)})
    try:
        yield
    finally:
        move(allowed)


def measure(row: Row, work: Sequence[Iterator[Turn]], rounds: int, pool: ThreadPoolExecutor) -> list[str]:
    old: list[Turn] = []
    new: list[Turn] = []
    sides = [(old, work[0]), (new, work[1])]
    for _ in range(rounds):
        if row.setup:
            for taken, turns in sides + sides[::-1]:
                taken.append(next(turns))
        else:
            # A machine's speed changes within seconds, so long turns run simultaneously.
            list(pool.map(lambda side: side[0].append(next(side[1])), sides))
            sides.reverse()

    # Checks between the turns would disturb the processor's caches.
    for (_, old_answers), (_, new_answers) in zip(old, new, strict=True):
        for one, other in zip(map(row.content, old_answers), map(row.content, new_answers), strict=True):
            if one != other:
                start = max(len(os.path.commonprefix([str(one), str(other)])) - 100, 0)
                raise RuntimeError(f"answers differ:\nold: {str(one)[start:][:300]}\nnew: {str(other)[start:][:300]}")

    def cost(taken: list[Turn]) -> float:
        return fmean(seconds for seconds, _ in taken) * 1000

    step = len(old) // rounds
    ratios = [cost(new[at : at + step]) / cost(old[at : at + step]) for at in range(0, len(old), step)]
    low, high = median_interval(ratios)
    costs = [f"{cost(old):.2f}", f"{cost(new):.2f}", f"{cost(new) / cost(old):.3f}"]
    return [*costs, f"{median(ratios):.3f}", f"{low:.3f} to {high:.3f}"]


def profile(row: Row, new: Deployment, turns: Iterator[Turn], file: Path) -> None:
    pids = [server.pid for server in new.servers] if row.setup else []
    if row.runs_commands or not row.setup:
        # New processes inherit the recording from this one.
        pids.append(os.getpid())
    file.parent.mkdir(parents=True, exist_ok=True)
    ours, theirs = socket.socketpair()
    command = ["perf", "record", "-q", "-N", "-B", "-e", "cpu-clock", "-F", str(SAMPLES_PER_SECOND), "-o", str(file)]
    command += ["-p", ",".join(map(str, pids)), "--delay=-1", f"--control=fd:{theirs.fileno()},{theirs.fileno()}"]
    with ours, subprocess.Popen(command, pass_fds=[theirs.fileno()]) as perf:
        theirs.close()
        try:
            ours.sendall(b"enable\n")
            require(ours.recv(16), "perf did not start")
            list(islice(turns, 2 * row.rounds if row.setup else 1))
        finally:
            perf.send_signal(signal.SIGINT)


def compare(options: argparse.Namespace) -> bool:
    """Returns whether all rows succeeded."""
    rows = all_rows(Setups(options.old, Corpus(options.corpus, options.work), options.s3))
    chosen = options.rows.split(",") if options.rows else list(rows)
    require(set(chosen) <= set(rows), f"unknown row; choose from {', '.join(rows)}")
    print(COLUMNS.format("row", "old, ms", "new, ms", "ratio of means", "median ratio", "95 % interval", "seconds"))
    print("|---" * 7 + "|", flush=True)
    started, succeeded = time.monotonic(), True
    for setup, names in groupby((name for name in rows if name in chosen), lambda name: rows[name].setup):
        with (
            TemporaryDirectory(prefix="aeterna-compare-", dir=options.copies) as copies,
            Deployment(options.old, Path(copies, "old")) as old,
            Deployment(options.new, Path(copies, "new")) as new,
            ThreadPoolExecutor(2) as pool,
        ):
            if setup:
                list(pool.map(setup, (old, new)))
                list(pool.map(lambda deployment: deployment.settle("an idle server"), (old, new)))
            for name in names:
                row = rows[name]
                if row.needs_s3 and not options.s3:
                    print(f"{name}: skipped; it needs --s3 URL", file=sys.stderr)
                    continue
                try:
                    work = [row.work(old), row.work(new)]
                    # This also starts pools of threads, whose size depends on the allowed processors.
                    for turns in work * row.warm_up_turns:
                        next(turns)
                    with one_processor(old, new) if setup and not row.is_parallel else nullcontext():
                        cells = measure(row, work, options.rounds or row.rounds, pool)
                    print(COLUMNS.format(name, *cells, round(time.monotonic() - started)), flush=True)
                    if options.profile:
                        profile(row, new, row.work(new), options.profile / f"{name}.data")
                except (RuntimeError, OSError, HTTPException) as error:
                    print(f"{name}: {error}", file=sys.stderr)
                    succeeded = False
                started = time.monotonic()
    return succeeded


def main() -> None:
    def path(text: str) -> Path:
        return Path(text).resolve()

    def interrupt(number: int, _: object) -> None:
        Deployment.is_interrupted = True
        sys.exit(128 + number)

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=path, help="baseline program, which also prepares the data")
    parser.add_argument("new", type=path, help="program to compare with it")
    parser.add_argument("--corpus", type=path, required=True, metavar="DIR", help="source code, such as a part of Linux")
    parser.add_argument("--work", type=path, required=True, metavar="DIR", help="folder for data that later runs reuse")
    parser.add_argument("--copies", type=path, default="/dev/shm", metavar="DIR", help="temporary data; default: /dev/shm")
    parser.add_argument("--rows", help="names of rows, separated by commas; default: all")
    parser.add_argument("--rounds", type=int, metavar="N", help="number of rounds; the default depends on the row")
    parser.add_argument("--s3", default="", metavar="URL", help="disposable S3 server that checks no credentials")
    parser.add_argument("--profile", type=path, metavar="DIR", help="record the new program with perf into DIR/ROW.data")
    options = parser.parse_args()
    if options.rounds is not None and options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if options.s3 and not options.s3.startswith(("http://", "https://")):
        parser.error("--s3 must start with http:// or https://")
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, interrupt)
    try:
        options.work.mkdir(parents=True, exist_ok=True)
        with (options.work / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            sys.exit(0 if compare(options) else 1)
    except (RuntimeError, OSError) as error:
        sys.exit(f"compare: {error}")


if __name__ == "__main__":
    main()
