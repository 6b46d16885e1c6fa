"""The work of each row, and the checks of its answers."""

import gzip
import json
import re
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import cycle, islice
from pathlib import Path
from urllib.parse import quote, urlencode

from servers import Deployment, request, require
from setups import RESTORED_CLUSTER, RESTORED_REPOSITORIES, Setups

# Servers log and free memory after the last byte of an answer.
TRAILING_SECONDS = 0.002
BROWSER = {
    "Accept": "text/html,application/xhtml+xml,*/*;q=0.8",
    "Accept-Encoding": "gzip, deflate, br, zstd",
    "Sec-Fetch-Mode": "navigate",
    "Sec-Fetch-Site": "same-origin",
}

# Processor seconds per operation, and the answers.
Turn = tuple[float, list[bytes]]
Work = Callable[[Deployment], Iterator[Turn]]


@dataclass(frozen=True)
class Row:
    # Without a set-up, each turn starts its own server, and takes seconds.
    setup: Callable[[Deployment], None] | None
    work: Work
    # Checks an answer, and returns the part that must be equal for both programs.
    content: Callable[[bytes], object]
    rounds: int
    warm_up_turns: int = 0
    runs_commands: bool = False
    is_parallel: bool = False
    needs_s3: bool = False


def timed(deployment: Deployment, operations: Iterator[bytes]) -> Turn:
    before = deployment.seconds()
    answers = list(operations)
    time.sleep(TRAILING_SECONDS)
    return (deployment.seconds() - before) / len(answers), answers


def pages(paths: Sequence[str], per_turn: int, headers: dict[str, str], bodies: Sequence[object] = (None,)) -> Work:
    def work(deployment: Deployment) -> Iterator[Turn]:
        sent = headers | (deployment.new_caller() if deployment.administrator else {})
        connection = deployment.connect()
        answers = (request(connection, path, sent, body) for path, body in zip(cycle(paths), cycle(bodies)))
        while True:
            yield timed(deployment, islice(answers, per_turn))

    return work


def clients(paths: Sequence[str], count: int) -> Work:
    def work(deployment: Deployment) -> Iterator[Turn]:
        connections, remaining = [deployment.connect() for _ in range(count)], cycle(paths)

        def client(number: int, batch: list[str]) -> list[bytes]:
            return [request(connections[number], path, {}) for path in batch]

        def burst() -> Iterator[bytes]:
            for answers in pool.map(client, range(count), [list(islice(remaining, 2)) for _ in connections]):
                yield from answers

        with ThreadPoolExecutor(count) as pool:
            while True:
                yield timed(deployment, burst())

    return work


def commands(lines: Sequence[Sequence[str]], per_turn: int) -> Work:
    def work(deployment: Deployment) -> Iterator[Turn]:
        outputs = (deployment.command(*line) for line in cycle(lines))
        while True:
            yield timed(deployment, islice(outputs, per_turn))

    return work


def new_callers(deployment: Deployment) -> Iterator[Turn]:
    # Without `count:all`, the order depends on how many false candidates an index has.
    path = api_path("case:yes content:alloc count:all")
    while True:
        callers = [deployment.new_caller()]
        time.sleep(TRAILING_SECONDS)
        yield timed(deployment, (request(deployment.connect(), path, caller) for caller in callers))


def indexing(setups: Setups) -> Work:
    repositories = setups.corpus.repositories(1, step=3)

    def work(deployment: Deployment) -> Iterator[Turn]:
        while True:
            setups.empty(deployment)
            before = deployment.seconds()
            deployment.index(repositories)
            yield deployment.seconds() - before, [deployment.fetch(api_path("sym:alloc"))]

    return work


def start(setups: Setups) -> Work:
    def work(deployment: Deployment) -> Iterator[Turn]:
        while True:
            setups.lost_shards(deployment)
            before = deployment.seconds()
            deployment.start_cluster(**RESTORED_CLUSTER)
            seconds = deployment.seconds() - before
            deployment.kill()
            yield seconds, []

    return work


def restore(lose_shards: Callable[[Deployment], None]) -> Work:
    def work(deployment: Deployment) -> Iterator[Turn]:
        def is_restored() -> bool:
            metric = f'code_search_mirrors_restored_total{{source="bundle"}} {RESTORED_REPOSITORIES}'
            return deployment.is_green() and metric.encode() in deployment.fetch("/metrics")

        while True:
            lose_shards(deployment)
            deployment.start_cluster(**RESTORED_CLUSTER)
            before = deployment.seconds()
            deployment.settle("the restore", is_restored)
            yield deployment.seconds() - before, [deployment.fetch(api_path("sym:alloc"))]

    return work


def api_path(query: str) -> str:
    return "/api/v1/search?" + urlencode({"q": query, "context": 1})


def results(answer: bytes, has_matches: bool = True) -> object:
    page = json.loads(answer)
    require(page["complete"], f"incomplete answer: {page['skipped']}")
    found = page["results"] + page.get("related", [])
    require(bool(found) == has_matches, f"unexpected number of results: {answer[:300]!r}")
    return [(one["repository"], one["path"], one.get("chunks")) for one in found]


def no_results(answer: bytes) -> object:
    return results(answer, has_matches=False)


def web_content(answer: bytes) -> object:
    page = gzip.decompress(answer)
    require(b'class="note warn"' not in page, "a web page warns of missing results")
    found = re.search(rb'<article class="hit".*</article>|<div id="sheet".*</div>', page, re.DOTALL)
    require(found, "a web page has neither results nor a file")
    return found and found[0]


def zoekt_files(answer: bytes) -> object:
    result = json.loads(answer)["Result"]
    require(result["Files"] and not result.get("Crashes"), f"incomplete answer: {answer[:300]!r}")
    return [(file["FileName"], file["ChunkMatches"]) for file in result["Files"]]


def sorted_lines(output: bytes) -> object:
    return sorted(output.splitlines())


def all_rows(setups: Setups) -> dict[str, Row]:
    corpus = setups.corpus
    paths = [api_path(f"case:yes content:{query}") for query in corpus.queries]
    api = pages(paths, 5, {})
    no_match = pages([api_path(f"case:yes content:{name}qzj") for name in corpus.names], 10, {})
    web = pages(["/search?" + urlencode({"q": query}) for query in corpus.queries[:30]], 3, BROWSER)
    files = pages([f"/r/corpus/part-0/-/file/{quote(file)}" for file, _ in corpus.samples[:12]], 2, BROWSER)
    sentences = (Path(__file__).parent.parent / "questions/linux.txt").read_text().splitlines()[1:9]
    questions = pages([api_path(f"patterntype:question {sentence}") for sentence in sentences], 1, {})
    options = {"ChunkMatches": True, "MaxDocDisplayCount": 50}
    zoekt = pages(["/api/search"], 3, {}, [{"Q": f"case:yes {name}", "Opts": options} for name in corpus.names[:30]])
    pipes = commands([("search", "-s", query) for query in corpus.queries[:20]], 2)
    long_pipe = commands([("search", "-s", "unsigned")], 1)
    grep = commands([("grep", "-n", pattern, str(corpus.tree)) for pattern in corpus.patterns[:20]], 2)
    return {
        "api": Row(setups.single, api, results, 48, 12),
        "no-match": Row(setups.single, no_match, no_results, 48, 6),
        "web": Row(setups.single, web, web_content, 25, 10),
        "clients": Row(setups.single, clients(paths, 16), results, 15, 2, is_parallel=True),
        "pipe": Row(setups.single, pipes, sorted_lines, 20, 10, runs_commands=True),
        "long-pipe": Row(setups.single, long_pipe, sorted_lines, 8, 1, runs_commands=True),
        "file": Row(setups.single, files, web_content, 18, 6),
        "question": Row(setups.single, questions, results, 20, 8),
        "zoekt": Row(setups.single, zoekt, zoekt_files, 20, 10),
        "token": Row(setups.guarded, api, results, 36, 12),
        "cluster-api": Row(setups.cluster, api, results, 24, 12),
        "cluster-no-match": Row(setups.cluster, no_match, no_results, 18, 6),
        "cluster-web": Row(setups.cluster, web, web_content, 15, 10),
        "visible": Row(setups.catalog, new_callers, results, 25, 2),
        "visible-owners": Row(setups.catalog_by_owner, new_callers, results, 25, 2),
        "visible-names": Row(setups.catalog_by_name, new_callers, results, 6, 1),
        "grep": Row(setups.local, grep, sorted_lines, 20, 10, runs_commands=True, is_parallel=True),
        "indexing": Row(None, indexing(setups), results, 4),
        "start": Row(None, start(setups), results, 8),
        "restore": Row(None, restore(setups.lost_shards), results, 8),
        "restore-s3": Row(None, restore(setups.lost_shards_in_s3), results, 8, needs_s3=True),
    }
