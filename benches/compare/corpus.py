"""Git repositories and seeded patterns from a folder of source code."""

import random
import re
import shutil
import subprocess
from collections.abc import Callable, Iterable
from functools import cached_property
from pathlib import Path

SEED = 61
PATTERNS = 60


def kept(folder: Path, fill: Callable[[Path], None]) -> Path:
    """Fills the folder unless an earlier run has completed it."""
    if not folder.exists():
        partial = folder.with_suffix(".partial")
        shutil.rmtree(partial, ignore_errors=True)
        partial.mkdir(parents=True)
        fill(partial)
        partial.rename(folder)
    return folder


def git(git_dir: Path, *arguments: str, stdin: bytes = b"") -> bytes:
    return subprocess.run(["git", "--git-dir", str(git_dir), *arguments], input=stdin, stdout=subprocess.PIPE, check=True).stdout


def init_repository(git_dir: Path) -> None:
    subprocess.run(["git", "init", "-q", "--bare", "--template=", "-b", "main", git_dir], check=True)


def write_repository(git_dir: Path, files: Iterable[tuple[str, bytes]]) -> None:
    stream = [b"commit refs/heads/main\ncommitter Ann <ann@example.com> 1767225600 +0000\ndata 6\nImport\n"]
    stream += [b"M 100644 inline %b\ndata %d\n%b\n" % (path.encode(), len(text), text) for path, text in files]
    init_repository(git_dir)
    settings = ["-c", "pack.compression=1", "-c", "fastimport.unpackLimit=0"]
    git(git_dir, *settings, "fast-import", "--quiet", "--depth=0", stdin=b"".join(stream))


class Corpus:
    def __init__(self, tree: Path, work: Path) -> None:
        self.tree = tree
        self.work = work

    @cached_property
    def files(self) -> list[str]:
        regular = (path for path in self.tree.rglob("*") if path.is_file() and not path.is_symlink())
        names = (str(path.relative_to(self.tree)) for path in regular)
        return sorted(name for name in names if "/." not in f"/{name}")

    def repositories(self, count: int, step: int = 1) -> list[Path]:
        """Splits every `step`th file into `count` repositories of neighbouring files."""

        def fill(folder: Path) -> None:
            files = self.files[::step]
            for number in range(count):
                part = files[len(files) * number // count : len(files) * (number + 1) // count]
                texts = ((name, (self.tree / name).read_bytes()) for name in part)
                write_repository(folder / f"part-{number}.git", texts)

        return sorted(kept(self.work / f"git/{count}-of-every-{step}", fill).iterdir())

    @cached_property
    def samples(self) -> list[tuple[str, str]]:
        """Pairs of a file and one of its names."""
        generator, found = random.Random(SEED), []
        for file in generator.sample(self.files, len(self.files)):
            names = re.findall(rb"\b[A-Za-z]\w{5,40}\b", (self.tree / file).read_bytes())
            if len(names) >= 100:
                found.append((file, generator.choice(sorted(set(names))).decode()))
            if len(found) == PATTERNS:
                return found
        raise RuntimeError(f"{self.tree} has fewer than {PATTERNS} source files; choose a larger corpus")

    @cached_property
    def names(self) -> list[str]:
        return [name for _, name in self.samples]

    @cached_property
    def patterns(self) -> list[str]:
        """The names, with every fifth turned into a regular expression."""
        patterns = list(self.names)
        for place in range(4, PATTERNS, 5):
            name, other = patterns[place], patterns[place - 1]
            forms = (rf"{name[:4]}\w*{name[-2:]}", rf"\b({name}|{other})\b", rf"{name}\s*[^a-z]")
            patterns[place] = forms[place % len(forms)]
        return patterns

    @cached_property
    def queries(self) -> list[str]:
        return [text if text.isidentifier() else f"/{text}/" for text in self.patterns]
