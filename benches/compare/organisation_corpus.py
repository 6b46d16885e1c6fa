"""The repositories of the organisation, and seeded patterns from their text."""

import base64
import json
import os
import random
import re
import shutil
import subprocess
import sys
import zlib
from collections.abc import Callable, Iterator
from dataclasses import astuple, dataclass
from functools import cached_property
from hashlib import sha256
from io import BytesIO
from itertools import cycle
from pathlib import Path

from corpus import git, init_repository, kept, write_repository
from servers import require

# The engine cuts longer lines.
UNIT_BYTES = 16 << 10
# A unit with more distinct trigrams counts as random data.
RANDOM_TRIGRAMS = 8 << 10
# As in git, a later NUL does not make a file binary.
BINARY_PROBE_BYTES = 8000
BASE64_FILES = 100
BASE64_FILE_BYTES = 2_000_000
MAX_DRAWS = 100_000
SOURCE_SUFFIXES = (".go", ".java", ".js", ".py", ".rs", ".ts")
# Bytes on each side of a position from which a pattern is made.
REACH = 40


@dataclass(frozen=True)
class Pattern:
    text: str
    is_regex: bool = False

    @property
    def quoted(self) -> str:
        return '"' + self.text.replace("\\", "\\\\").replace('"', '\\"') + '"'

    @property
    def query(self) -> str:
        return "case:yes content:" + ("/" + self.text.replace("/", r"\/") + "/" if self.is_regex else self.quoted)


@dataclass(frozen=True)
class TextFile:
    repository: str
    path: str
    size: int
    # Whether it has a long line or random data.
    is_asset: bool
    is_verbatim: bool

    @property
    def name(self) -> str:
        return f"{self.repository}/{self.path}"


def is_asset(text: bytes) -> bool:
    def is_random(unit: bytes) -> bool:
        # Compressing is much faster than counting, and rules out nearly all text.
        if len(unit) <= RANDOM_TRIGRAMS or len(zlib.compress(unit, 1)) < RANDOM_TRIGRAMS * 3 // 4:
            return False
        return len({unit[at : at + 3] for at in range(len(unit))}) > RANDOM_TRIGRAMS

    # Small files, such as certificates, fill a unit together.
    if len(text) <= UNIT_BYTES and sum(map(len, re.findall(rb"\b[A-Za-z0-9+/]{60,}", text))) > len(text) / 2:
        return True
    units = (text[at : at + UNIT_BYTES].lower() for at in range(0, len(text), UNIT_BYTES))
    return max(map(len, text.split(b"\n"))) > UNIT_BYTES or any(map(is_random, units))


def is_verbatim(path: str, text: bytes) -> bool:
    """Whether Aeterna and ripgrep see the same bytes. Aeterna decodes notebooks and other encodings; ripgrep stops at a NUL."""
    return not path.endswith(".ipynb") and b"\0" not in text and text.decode("utf-8-sig", "replace").encode() == text


def regular_files(git_dir: Path, commit: str) -> Iterator[tuple[str, bytes]]:
    listed = git(git_dir, "ls-tree", "-rz", commit).split(b"\0")
    entries = [entry.split(b"\t", 1) for entry in listed if entry.startswith(b"100")]
    blobs = BytesIO(git(git_dir, "cat-file", "--batch", stdin=b"".join(about.split()[2] + b"\n" for about, _ in entries)))
    for _, name in entries:
        path, size = name.decode(errors="replace"), blobs.readline().split()[-1]
        require(size.isdigit(), f"{git_dir} lacks the content of {path}")
        require(not {"", ".."} & set(path.split("/")), f"{git_dir} has an invalid path: {path}")
        yield path, blobs.read(int(size) + 1)[:-1]


def link_or_copy(source: str, target: str) -> None:
    try:
        os.link(source, target)
    except OSError:
        shutil.copy2(source, target)


class Organisation:
    """Each variant of the corpus is a map from names to bare repositories."""

    def __init__(self, listing: Path, clones: Path | None, work: Path) -> None:
        self.clones = clones
        self.sources: dict[str, tuple[str, str]] = {}
        for line in listing.read_text().splitlines():
            found = re.fullmatch(r"(\w+://\S*/(\w[\w.-]*/\w[\w.-]*))\s+([0-9a-f]{40})", line)
            if not found:
                raise RuntimeError(f"{listing}: expected a URL that ends with OWNER/NAME, and a commit: {line}")
            self.sources[found[2]] = (found[1], found[3])
        require(self.sources, f"{listing} is empty")
        self.work = work / sha256(listing.read_bytes()).hexdigest()[:8]

    def clone(self, name: str, has_history: bool) -> Path:
        if self.clones:
            places = (self.clones / f"{name}.git", self.clones / name / ".git")
            require(any(map(Path.is_dir, places)), f"{self.clones} has no clone {name}.git or {name}")
            return next(filter(Path.is_dir, places))

        def fill(git_dir: Path) -> None:
            url, commit = self.sources[name]
            print(f"fetching {url}", file=sys.stderr)
            init_repository(git_dir)
            git(git_dir, "fetch", "-q", "--no-tags", *([] if has_history else ["--depth=1"]), url, f"{commit}:refs/heads/main")

        return kept(self.work / ("clones" if has_history else "shallow-clones") / f"{name}.git", fill)

    @cached_property
    def unpacked(self) -> Path:
        def unpack(name: str, commit: str, folder: Path) -> list[TextFile]:
            contents, texts = dict(regular_files(self.clone(name, has_history=False), commit)), []
            write_repository(folder / f"heads/{name}.git", contents.items())
            for path, text in contents.items():
                if b"\0" not in text[:BINARY_PROBE_BYTES]:
                    texts.append(TextFile(name, path, len(text), is_asset(text), is_verbatim(path, text)))
                    file = folder / "tree" / name / path
                    file.parent.mkdir(parents=True, exist_ok=True)
                    file.write_bytes(text)
            if assets := {file.path for file in texts if file.is_asset}:
                write_repository(folder / f"plain/{name}.git", (one for one in contents.items() if one[0] not in assets))
            return texts

        def fill(folder: Path) -> None:
            print("unpacking the repositories", file=sys.stderr)
            files = [astuple(file) for name, (_, commit) in self.sources.items() for file in unpack(name, commit, folder)]
            (folder / "files.json").write_text(json.dumps(files))

        return kept(self.work / "corpus", fill)

    @property
    def tree(self) -> Path:
        return self.unpacked / "tree"

    @cached_property
    def files(self) -> list[TextFile]:
        return [TextFile(*fields) for fields in json.loads((self.unpacked / "files.json").read_text())]

    def heads(self) -> dict[str, Path]:
        return {name: self.unpacked / f"heads/{name}.git" for name in self.sources}

    def without_assets(self) -> dict[str, Path]:
        changed = {file.repository for file in self.files if file.is_asset}
        return self.heads() | {name: self.unpacked / f"plain/{name}.git" for name in changed}

    def histories(self) -> dict[str, Path]:
        def fill(folder: Path) -> None:
            # The branches of a given clone may have moved on.
            for name, (_, commit) in self.sources.items():
                clone, git_dir = self.clone(name, has_history=True), folder / f"{name}.git"
                require(not (clone / "shallow").exists(), f"{clone} is shallow, and --history needs all commits")
                init_repository(git_dir)
                shutil.copytree(clone / "objects", git_dir / "objects", copy_function=link_or_copy, dirs_exist_ok=True)
                git(git_dir, "update-ref", "refs/heads/main", commit)

        return {name: kept(self.work / "histories", fill) / f"{name}.git" for name in self.sources}

    def pictures(self) -> dict[str, Path]:
        """Half of the files have one line of base64, and the others lines of 76 characters."""
        generator = random.Random(0)

        def picture(number: int) -> tuple[str, bytes]:
            data = generator.randbytes(BASE64_FILE_BYTES * 3 // 4)
            text = base64.encodebytes(data) if number % 2 else base64.b64encode(data)
            return f"{number}.svg", b'<svg><image href="data:image/png;base64,%b"/></svg>\n' % text

        git_dir = kept(self.work / "pictures.git", lambda to: write_repository(to, map(picture, range(BASE64_FILES))))
        return {"generated/pictures": git_dir}

    def scan(self, ripgrep: str, pattern: Pattern) -> set[tuple[str, int, int]]:
        """Returns the file, offset and length of each of ripgrep's matches."""

        def fill(folder: Path) -> None:
            command = [ripgrep, "--no-config", "--no-ignore", "--hidden", "--null", "--only-matching", "--byte-offset"]
            command += [*([] if pattern.is_regex else ["--fixed-strings"]), "-e", pattern.text, "."]
            with (folder / "matches").open("wb") as output:
                status = subprocess.run(command, cwd=self.tree, stdout=output, check=False).returncode
            require(status in (0, 1), f"ripgrep failed for {pattern.text}")

        output = kept(self.work / "ripgrep" / sha256(pattern.query.encode()).hexdigest()[:16], fill) / "matches"
        matches = re.findall(rb"(?m)^\./([^\0\n]+)\0(\d+):(.*)\n", output.read_bytes())
        return {(name.decode(), int(offset), len(text)) for name, offset, text in matches}


def escaped(text: str) -> str:
    return "".join(one if one.isalnum() else f"\\x{ord(one):02x}" for one in text)


class Samples:
    def __init__(self, organisation: Organisation, seed: int, count: int) -> None:
        self.organisation = organisation
        self.seed = seed
        self.count = count

    def distinct(self, files: list[TextFile], count: int, draw: Callable[[random.Random, bytes], str | None]) -> list[str]:
        """Each repository is equally likely, so that vendored libraries do not supply most patterns."""
        groups: dict[str, list[TextFile]] = {}
        for file in files:
            groups.setdefault(file.repository, []).append(file)
        generator = random.Random(self.seed)
        found: list[str] = []
        for _ in range(MAX_DRAWS if files else 0):
            file = generator.choice(generator.choice(list(groups.values())))
            text = draw(generator, (self.organisation.tree / file.name).read_bytes())
            if text and text not in found:
                found.append(text)
            if len(found) == count:
                return found
        raise RuntimeError(f"the corpus has too little suitable text for {count} patterns")

    @cached_property
    def names(self) -> list[str]:
        """Identifiers of several words."""

        def draw(generator: random.Random, text: bytes) -> str | None:
            words = sorted(set(re.findall(rb"\b[A-Za-z]\w{7,39}\b", text)))
            names = [word.decode() for word in words if re.search(rb"[a-z]{2}[A-Z][a-z]|[A-Za-z]_[A-Za-z]", word)]
            return generator.choice(names) if names else None

        sources = [file for file in self.organisation.files if file.path.endswith(SOURCE_SUFFIXES) and not file.is_asset]
        return self.distinct(sources, self.count, draw)

    @cached_property
    def mistyped(self) -> list[str]:
        """The names with a letter dropped, doubled, or swapped with the next."""
        generator = random.Random(self.seed)

        def mistype(name: str) -> str:
            at = generator.randrange(1, len(name) - 2)
            one, other = name[at], name[at + 1]
            return name[:at] + generator.choice([other, one + one + other, other + one]) + name[at + 2 :]

        return list(map(mistype, self.names))

    @cached_property
    def regexes(self) -> list[Pattern]:
        """One for every three names. None matches a line feed."""
        patterns = []
        for number, (name, other) in enumerate(zip(self.names[::3], self.names[1::3], strict=False)):
            forms = (
                rf"{name[:5]}\w*{name[-3:]}",
                rf"\b({name}|{other})\b",
                rf"{name} *[(=:,]",
                rf"(?i){name}",
                rf"{name[:4]}.*{name[-4:]}",
            )
            patterns.append(Pattern(forms[number % len(forms)], is_regex=True))
        return patterns

    def of_long_lines(self, count: int, at_cuts: bool) -> list[Pattern]:
        """With `at_cuts`, each pattern matches across a multiple of 16 KiB from the start of its line or its file."""

        def draw(generator: random.Random, text: bytes) -> str | None:
            at = generator.randrange(len(text))
            start, end = text.rfind(b"\n", 0, at) + 1, (text + b"\n").find(b"\n", at)
            if at_cuts:
                at -= (at - generator.choice([start, start, 0])) % UNIT_BYTES
            around = text[at - REACH : at + REACH]
            is_inside = end - start > UNIT_BYTES and start + REACH <= at <= end - REACH
            return around.decode() if is_inside and re.fullmatch(rb"[ -~]+", around) else None

        assets = [file for file in self.organisation.files if file.is_asset and file.is_verbatim]
        generator, patterns = random.Random(self.seed), []
        for text, form in zip(self.distinct(assets, count, draw), cycle(range(6))):
            start = REACH - generator.randrange(1, 16)
            short, head, tail = text[start : start + 16], escaped(text[:10]), escaped(text[-10:])
            forms = (
                Pattern(short),
                Pattern(f"{head}.{{50,70}}{tail}", is_regex=True),
                Pattern(text),
                Pattern(f"{head}.*?{tail}", is_regex=True),
                Pattern(f"(?i){escaped(short)}", is_regex=True),
                Pattern(f"{escaped(short[:8])}.{escaped(short[9:])}", is_regex=True),
            )
            patterns.append(forms[form])
        return patterns
