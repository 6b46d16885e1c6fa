"""Queries of several words, and whether the first results show a line with all of them."""

import csv
import html
import re
from collections.abc import Iterable
from functools import cached_property
from itertools import groupby
from pathlib import Path
from urllib.parse import urlencode

from organisation_corpus import Organisation, Pattern, escaped
from servers import Deployment

LISTS = Path(__file__).resolve().parent.parent / "organisation"
FIRST_RESULTS = 5
# A page shows no more of a line.
LINE_BYTES = 400


def read_list(name: str) -> list[dict[str, str]]:
    with (LISTS / name).open(newline="") as file:
        return list(csv.DictReader(file, delimiter="\t", quoting=csv.QUOTE_NONE))


class Words:
    def __init__(self, query: str, organisation: Organisation, ripgrep: str) -> None:
        self.query = query
        self.organisation = organisation
        self.ripgrep = ripgrep
        self.patterns = [re.compile(rf"(?i)\b{re.escape(word)}\b") for word in query.split()]

    def lines_with_all(self, lines: Iterable[str]) -> frozenset[str]:
        return frozenset(line.strip() for line in lines if all(pattern.search(line) for pattern in self.patterns))

    @cached_property
    def places(self) -> int:
        """The number of first results that could show such a line. Files with the same name and lines count once."""
        longest = escaped(max(self.query.split(), key=len))
        matches = self.organisation.scan(self.ripgrep, Pattern(f"(?i)^.*{longest}.*", is_regex=True))
        files = set()
        for name, found in groupby(sorted(one for one in matches if one[2] <= LINE_BYTES), key=lambda one: one[0]):
            text = (self.organisation.tree / name).read_bytes()
            if lines := self.lines_with_all(text[offset : offset + length].decode(errors="replace") for _, offset, length in found):
                files.add((Path(name).name, lines))
        return min(len(files), FIRST_RESULTS)

    def shown(self, server: Deployment) -> int:
        page = server.fetch("/search?" + urlencode({"q": self.query})).decode()
        count = 0
        for result in page.split("<article")[1 : 1 + FIRST_RESULTS]:
            lines = re.findall(r'<code>(.*?)(?: <span class="kind">[^<]*</span>)?</code>', result.partition("</article>")[0])
            count += bool(self.lines_with_all(html.unescape(re.sub(r"<[^>]*>", "", line)) for line in lines))
        return min(count, self.places)
