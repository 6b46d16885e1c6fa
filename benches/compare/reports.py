"""Pastes real bug reports, and looks for the functions that their fixes changed; see benches/README.md."""

import argparse
import html
import json
import re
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
from organisation_corpus import regular_files
from organisation_servers import copy_data
from servers import Deployment, require
from startup import absolute, new_parser, run

LISTING = Path(__file__).parent.parent / "organisation/reports.tsv"
# Public copies of the reports, by the extension of their project's code.
ARCHIVES = {
    ".java": ("coinse/libro", "645473dbc9a8d4194d815e9be87ae7bdbeb4d968"),
    ".py": ("PyRepair/maniple", "3e00b240c6b64107fd2957d80092991c1b3bd21e"),
    ".rs": ("zaniebot/unmaintain-rendered", "6cc16f3c960005c82d1919c3672071126afa1b07"),
}
COLUMNS = (
    "function first",
    "function in 5 passages",
    "function in 5 results",
    "function begins one of 5 results",
    "file first",
    "file in 5 passages",
    "file in 5 results",
    "file anywhere",
)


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


def passages(result: Any) -> list[tuple[str, int]]:
    """Returns the path and first marked line of each passage. A chunk without a definition continues one that is above it."""
    lines: list[int] = []
    for chunk in result["chunks"]:
        if not lines or chunk["symbols"] or chunk["start"]["line"] < lines[-1]:
            lines += [mark["start"]["line"] for mark in chunk["ranges"][:1]]
    return [(result["path"], line) for line in lines or [0]]


def judged(report: Report, results: list[Any]) -> tuple[bool, ...]:
    """Returns a value for each of COLUMNS."""

    def has_function(places: list[tuple[str, int]]) -> bool:
        return any(one.path == path and line in one.lines for one in report.changed for path, line in places)

    def has_file(places: list[tuple[str, int]]) -> bool:
        return any(one.path == path for one in report.changed for path, _ in places)

    firsts = [passages(result)[0] for result in results]
    shown = [place for result in results[:5] for place in passages(result)]
    selections = (shown[:1], shown[:5], shown)
    return (*map(has_function, (*selections, firsts[:5])), *map(has_file, (*selections, firsts)))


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


def measure_programs(options: argparse.Namespace) -> bool:
    sources = Sources(options.repositories, options.work)
    print(f"| program | reports | {' | '.join(COLUMNS)} | processor p50, ms |\n{'|---' * (len(COLUMNS) + 3)}|")
    for name, program in (("baseline", options.baseline), ("aeterna", options.aeterna)):
        if program:
            with sources.serve(program, options.baseline or program) as server:
                measure(name, server, sources, options.half)
    return True


def main() -> None:
    parser = new_parser("reports", __doc__, work="reports")
    add = parser.add_argument
    add("--baseline", type=absolute, metavar="FILE", help="earlier program to compare with; both search its index")
    add("--half", choices=("tuning", "held-out"), default="tuning", help="reports to paste; default: %(default)s")
    add("--repositories", type=absolute, metavar="DIR", help="existing clones, as OWNER/NAME.git; default: fetch them")
    run("reports", measure_programs, parser.parse_args())


if __name__ == "__main__":
    main()
