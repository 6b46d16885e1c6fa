"""The options, signals and errors that the benchmarks on real repositories share."""

import argparse
import fcntl
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from http.client import HTTPException
from pathlib import Path
from typing import NoReturn

FAILURES = (RuntimeError, OSError, HTTPException, subprocess.CalledProcessError)
REPOSITORIES = Path(__file__).resolve().parent.parent / "organisation/repositories.tsv"


def absolute(text: str) -> Path:
    return Path(text).resolve()


def new_parser(name: str, description: str | None, work: str) -> argparse.ArgumentParser:
    """`work` is the name of the default folder in the cache."""
    folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "aeterna/bench", work).resolve()
    parser = argparse.ArgumentParser(prog=f"cargo xtask bench {name}", description=description, allow_abbrev=False)
    add = parser.add_argument
    add("--aeterna", type=absolute, required=True, metavar="FILE", help="program to measure; without it, xtask builds the release binary")
    add("--work", type=absolute, default=folder, metavar="DIR", help="folder for data that later runs reuse; default: %(default)s")
    return parser


def run(name: str, measure: Callable[[argparse.Namespace], bool], options: argparse.Namespace) -> NoReturn:
    """Locks the work folder and measures. A signal unwinds the stack, so that the servers stop."""
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    try:
        options.work.mkdir(parents=True, exist_ok=True)
        with (options.work / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            sys.exit(0 if measure(options) else 1)
    except BlockingIOError:
        sys.exit(f"{name}: another run uses {options.work}")
    except FAILURES as error:
        sys.exit(f"{name}: {error}")
