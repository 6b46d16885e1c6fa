"""Cuts source files into pairs of a comment and the code that it describes, and chooses the vocabulary.

`engine/index/src/search/question/embedding/words.rs` must find the same words in a text, and split unknown words alike.
"""

import collections
import itertools
import random
import re

import numpy as np
import sources
from scipy import sparse

WORD = re.compile(r"[A-Z]{2,}(?![a-z])|[A-Z][a-z]+|[a-z]{2,}")
MAX_LETTERS = 12
MIN_PART = 3

SLASH_COMMENT = re.compile(r"^[ \t]*+(?:/\*(?s:.*?)\*/|//.*+(?:\n[ \t]*+//.*+)*+)", re.MULTILINE)
PYTHON_COMMENT = re.compile(r'^[ \t]*+(?:r?"""(?s:.*?)"""|#.*+(?:\n[ \t]*+#.*+)*+)', re.MULTILINE)
END_OF_SUMMARY = re.compile(r"\n[ \t/*#!]*(?:\n|@|:param)|<p>")
MARKUP = re.compile(r"\{@\w+|</?\w+>|https?://\S+")
NO_DESCRIPTION = re.compile(r"copyright|licen[sc]e|todo|fixme|eslint|[;{}]\s*$", re.IGNORECASE)

# Length of the beginning of a file that is read, in characters.
FILE_LENGTH = 32_000
# Limits in words.
MIN_SUMMARY, MAX_SUMMARY = 4, 28
MIN_CODE, MAX_CODE = 5, 100
SIGNATURE = 12
MAX_PAIRS_OF_PACKAGE = 14_000
# Number of occurrences that a word of a file's path counts for.
PATH_COUNT = 4
ROWS = 16_000


def words(text):
    return [word[:MAX_LETTERS].lower() for word in WORD.findall(text)]


def stem(word):
    """Returns the name of a word's vector, which its other forms share."""
    if len(word) > 4 and word.endswith(("ies", "ied")):
        word = word[:-3] + "y"
    elif len(word) > 3 and word[-1] == "s" and word[-2] not in "su":
        word = word[:-1]
    for ending in ("ing", "ed"):
        if len(word) > len(ending) + 2 and word.endswith(ending):
            word = word[: -len(ending)]
            return word[:-1] if len(word) > 3 and word[-1] == word[-2] and word[-1] in "bgmnprt" else word
    return word[:-1] if len(word) > 4 and word[-1] == "e" else word


def split(word, vocabulary):
    """Returns the rows of a word: that of its longest known prefix, and so on for the rest."""
    if word in vocabulary:
        return [vocabulary[word]]
    for length in range(len(word) - 1, MIN_PART - 1, -1):
        if word[:length] in vocabulary:
            rest = split(word[length:], vocabulary) if len(word) - length >= MIN_PART else []
            return [vocabulary[word[:length]], *rest]
    return []


class Corpus:
    """Counts of words as sparse matrices, with one column for each vector.

    `summaries`, `comments` and `code` have a row for each pair, and `files` has one for each file. `file_of` and
    `package_of` give the origin of each pair. `vocabulary` maps words to columns.
    """

    def __init__(self, cache):
        self._numbers = collections.defaultdict(itertools.count().__next__)
        self._seen = set()
        self._texts: dict[str, list] = {name: [] for name in ("summaries", "comments", "code", "files")}
        self.file_of: list[int] = []
        self.package_of: list[int] = []
        for number, package in enumerate(sources.packages()):
            files = sorted(sources.files(sources.archive(package, cache)))
            random.Random(0).shuffle(files)
            first = len(self.file_of)
            for path, text in files:
                if len(self.file_of) - first < MAX_PAIRS_OF_PACKAGE:
                    self._add_file(path, text[:FILE_LENGTH])
            self.package_of += [number] * (len(self.file_of) - first)
            print(f"{package['package']}: {len(self.file_of) - first} pairs", flush=True)
        self.file_of, self.package_of = np.array(self.file_of), np.array(self.package_of)
        self._count()

    def _encode(self, text):
        return np.fromiter(map(self._numbers.__getitem__, WORD.findall(text)), np.int32)

    def _add_file(self, path, text):
        is_python = path.endswith(".py")
        pattern = PYTHON_COMMENT if is_python else SLASH_COMMENT
        comments, code = pattern.findall(text), [self._encode(part) for part in pattern.split(text)]
        encoded = [self._encode(comment) for comment in comments]
        name = self._encode(" ".join(path.rsplit(".", 1)[0].split("/")[-2:]))
        pairs = len(self.file_of)
        for comment, whole, before, after in zip(comments, encoded, code, code[1:]):
            summary = END_OF_SUMMARY.split(comment.strip(' \t\n/*#!"'), 1)[0]
            summary = MARKUP.sub(" ", re.sub(r"\{@\w+ ([^}]*)\}", r"\1", summary))
            if path.endswith(".go"):
                # Go's comments begin with the name that they describe, which a question would not know.
                summary = re.sub(r"^\w+[A-Z]\w*", "", summary)
            asked = self._encode(summary)[:MAX_SUMMARY]
            if len(asked) < MIN_SUMMARY or len(after) < MIN_CODE or NO_DESCRIPTION.search(summary):
                continue
            if asked.tobytes() in self._seen:
                continue
            self._seen.add(asked.tobytes())
            signature = before[-SIGNATURE:] if is_python and comment.endswith('"""') else before[:0]
            self._texts["summaries"].append(asked)
            self._texts["comments"].append(whole)
            self._texts["code"].append(np.concatenate([name, signature, after[:MAX_CODE]]))
            self.file_of.append(len(self._texts["files"]))
        if len(self.file_of) > pairs:
            self._texts["files"].append(np.concatenate([name] * PATH_COUNT + code + encoded))

    def _count(self):
        written = [word[:MAX_LETTERS].lower() for word in self._numbers]
        counts = {name: matrix(texts, len(written)) for name, texts in self._texts.items()}
        self._choose_vocabulary(written, counts["files"])
        columns = matrix([split(word, self.vocabulary) for word in written], ROWS)
        self.summaries, self.comments, self.code, self.files = (one @ columns for one in counts.values())
        del self._numbers, self._seen, self._texts

    def _choose_vocabulary(self, written, files):
        """Prefers stems that many packages use. The names of a single project would be of no use elsewhere."""
        stems = sorted({stem(word) for word in written})
        numbers = {one: number for number, one in enumerate(stems)}
        of_stems = (files @ matrix([[numbers[stem(word)]] for word in written], len(stems))).sign()
        packages = [np.unique(self.file_of[self.package_of == one]) for one in np.unique(self.package_of)]
        spread = (matrix(packages, files.shape[0]) @ of_stems).sqrt()
        merit = np.asarray(spread.sum(0)).ravel() * np.sqrt(spread.getnnz(0))
        rows = {stems[number]: row for row, number in enumerate(np.argsort(-merit, kind="stable")[:ROWS])}
        self.vocabulary = {word: rows[stem(word)] for word in written if stem(word) in rows}


def matrix(rows, width):
    """Returns how often each row has each number."""
    ends = np.cumsum([0, *map(len, rows)])
    columns = np.concatenate([np.asarray(row, np.int32) for row in rows])
    counts = sparse.csr_matrix((np.ones(len(columns), np.float32), columns, ends), shape=(len(rows), width))
    counts.sum_duplicates()
    return counts
