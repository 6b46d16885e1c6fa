"""Pastes real bug reports, and looks for the functions that their fixes changed; see benches/README.md."""

import argparse
import html
import json
import os
import re
import signal
import statistics
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from corpus import git, init_repository, kept, write_repository
from organisation import FAILURES
from organisation_corpus import regular_files
from organisation_servers import copy_data
from servers import Deployment, require

LISTING = Path(__file__).parent.parent / "organisation/reports.tsv"
# Public copies of the reports, by the extension of their project's code.
ARCHIVES = {
    ".java": ("coinse/libro", "645473dbc9a8d4194d815e9be87ae7bdbeb4d968"),
    ".py": ("PyRepair/maniple", "3e00b240c6b64107fd2957d80092991c1b3bd21e"),
    ".rs": ("zaniebot/unmaintain-rendered", "6cc16f3c960005c82d1919c3672071126afa1b07"),
}
COLUMNS = ("function first", "function in 5 results", "file first", "file in 5 results", "file in 5 files", "file anywhere")


@dataclass(frozen=True)
class Function:
    path: str
    lines: range


@dataclass(frozen=True)
class Report:
    half: str
    repository: str
    # The name of the report in its archive.
    key: str
    commit: str
    changed: list[Function]

    @property
    def indexed_name(self) -> str:
        return f"{self.commit[:8]}/{self.repository.split('/')[1]}"

    @property
    def extension(self) -> str:
        return Path(self.changed[0].path).suffix


def listed() -> Iterator[Report]:
    for line in LISTING.read_text().splitlines():
        half, repository, key, _fix, commit, places = line.split("\t")
        changed = [Function(path, range(int(first), int(last) + 1)) for path, first, last in re.findall(r"(\S+):(\d+)-(\d+)", places)]
        yield Report(half, repository, key, commit, changed)


def markdown(page: str) -> str:
    page = re.sub(r"""\s[\w-]+=("[^"]*"|'[^']*')(?=[\s/>])""", "", page)
    for tag, mark in (("<pre>(<code>)?|(</code>)?</pre>", "\n```\n"), ("</?code>", "`"), (r"<h\d>", "### "), ("<[^>]*>", "")):
        page = re.sub(tag, mark, page)
    return html.unescape(page)


@dataclass(frozen=True)
class Sources:
    clones: Path | None
    work: Path

    def clone(self, name: str, commit: str) -> Path:
        def fill(git_dir: Path) -> None:
            print(f"fetching {name}", file=sys.stderr)
            init_repository(git_dir)
            git(git_dir, "fetch", "-q", "--no-tags", "--depth=1", f"https://github.com/{name}", f"{commit}:refs/heads/main")

        return self.clones / f"{name}.git" if self.clones else kept(self.work / "clones" / commit, fill)

    def text(self, report: Report) -> str:
        """Returns the title and the description, without the comments."""

        def read(path: str) -> str:
            name, commit = ARCHIVES[report.extension]
            found = git(self.clone(name, commit), "cat-file", "--batch", "--follow-symlinks", stdin=f"{commit}:{path}\n".encode())
            header, _, text = found.decode().partition("\n")
            require(" blob " in header, f"{name} lacks {path}")
            return text

        if report.extension == ".java":
            issue = json.loads(read(f"data/Defects4J/bug_report/{report.key}.json"))
            title, body = markdown(issue["title"]), markdown(issue["description"])
        elif report.extension == ".py":
            (issue,) = json.loads(read(f"experiment-initialization-resources/bug-data/{report.key}/external-facts.json")).values()
            title, body = issue["github_issue_title"][0], issue["github_issue_description"][0]
        else:
            head, post = read(f"{report.repository}/issues/{report.key}.md").split("\n---\n\n_")[:2]
            title, body = head.partition("\n# ")[2], post.partition("\n")[2]
        return f"{title.strip()}\n{body.strip()}"

    @contextmanager
    def serve(self, program: Path, indexer: Path) -> Iterator[Deployment]:
        def start(server: Deployment) -> None:
            server.environment["AETERNA_HISTORY_MAX_COMMITS"] = "0"
            server.start_single()

        def head(report: Report) -> Path:
            def write(git_dir: Path) -> None:
                write_repository(git_dir, regular_files(self.clone(report.repository, report.commit), report.commit))

            return kept(self.work / "heads" / report.commit, write)

        def fill(folder: Path) -> None:
            with Deployment(indexer, folder) as server:
                start(server)
                server.index({report.indexed_name: head(report) for report in listed()})

        data = kept(self.work / "data" / sha256(indexer.read_bytes() + LISTING.read_bytes()).hexdigest()[:12], fill)
        with TemporaryDirectory(prefix="running-", dir=self.work) as folder, Deployment(program, Path(folder)) as server:
            copy_data(data, server.folder)
            start(server)
            server.settle("an idle server", server.is_indexed)
            yield server


def judged(report: Report, results: list[Any]) -> tuple[bool, ...]:
    """Returns a value for each of COLUMNS. A result stands for the function of its first marked line."""

    def is_changed(result: Any) -> bool:
        lines = [mark["start"]["line"] for chunk in result["chunks"] for mark in chunk["ranges"]]
        return any(one.path == result["path"] and line in one.lines for one in report.changed for line in lines[:1])

    paths = [result["path"] for result in results]
    selections = (paths[:1], paths[:5], list(dict.fromkeys(paths))[:5], paths)
    files = (any(one.path in selected for one in report.changed) for selected in selections)
    return (any(map(is_changed, results[:1])), any(map(is_changed, results[:5])), *files)


def measure(name: str, server: Deployment, sources: Sources, half: str) -> None:
    rows: dict[str, list[tuple[bool, ...]]] = {}
    times: dict[str, list[float]] = {}
    for report in (one for one in listed() if one.half == half):
        query, before = f"repo:{report.indexed_name} {sources.text(report)}", server.seconds()
        answer = server.api("search", {"q": query})
        milliseconds = 1000 * (server.seconds() - before)
        for alert in answer["alerts"]:
            if alert["code"] in ("related-failed", "related-incomplete"):
                print(f"{report.repository} {report.key}: {alert['message']}", file=sys.stderr)
        for group in (report.extension, "all"):
            rows.setdefault(group, []).append(judged(report, answer.get("related", [])))
            times.setdefault(group, []).append(milliseconds)
    for group, values in sorted(rows.items()):
        counts = " | ".join(f"{sum(column)} ({sum(column) / len(values):.0%})" for column in zip(*values, strict=True))
        print(f"| {name}, {group} | {len(values)} | {counts} | {statistics.median(times[group]):.0f} |")


def main() -> None:
    def path(text: str) -> Path:
        return Path(text).resolve()

    work = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "aeterna/bench/reports").resolve()
    parser = argparse.ArgumentParser(prog="cargo xtask bench reports", description=__doc__, allow_abbrev=False)
    add = parser.add_argument
    add("--aeterna", type=path, required=True, metavar="FILE", help="program to measure; without it, xtask builds the release binary")
    add("--baseline", type=path, metavar="FILE", help="earlier program to compare with; both search its index")
    add("--half", choices=("tuning", "held-out"), default="tuning", help="reports to paste; default: %(default)s")
    add("--repositories", type=path, metavar="DIR", help="existing clones, as OWNER/NAME.git; default: fetch them")
    add("--work", type=path, default=work, metavar="DIR", help="folder for data that later runs reuse; default: %(default)s")
    options = parser.parse_args()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    sources = Sources(options.repositories, options.work)
    print(f"| program | reports | {' | '.join(COLUMNS)} | processor p50, ms |\n{'|---' * (len(COLUMNS) + 3)}|")
    try:
        for name, program in (("baseline", options.baseline), ("aeterna", options.aeterna)):
            if program:
                with sources.serve(program, options.baseline or program) as server:
                    measure(name, server, sources, options.half)
    except FAILURES as error:
        sys.exit(f"reports: {error}")


if __name__ == "__main__":
    main()
