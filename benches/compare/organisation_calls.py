"""Seeded calls from one repository of the organisation into another, found without Aeterna.

A call counts if its file imports the name, or its qualifier, from a package that exactly one other repository declares, and if that
package has a definition of the name. The last condition leaves out names that the library has since removed.
"""

import ast
import json
import random
import re
import tomllib
import warnings
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any
from urllib.parse import urlencode

from organisation_corpus import MAX_DRAWS, Organisation, TextFile

LANGUAGES = {".go": "Go", ".java": "Java", ".py": "Python", ".rs": "Rust"} | dict.fromkeys((".js", ".mjs", ".ts", ".tsx"), "JavaScript")
COPIES = re.compile(r"(^|/)(_?vendor|node_modules|third_party|fixtures|testdata)/")
TESTS = re.compile(r"(^|/)(tests?|testing|examples?|docs?|bench\w*)/")
COMMENTS_AND_STRINGS = re.compile(r"""//.*|/\*(?s:.*?)\*/|r#"(?s:.*?)"#|"(?:[^"\\]|\\(?s:.))*"|'(?:[^'\\\n]|\\.)*'|`[^`]*`""")
DEFINITIONS = {
    "Go": r"(?m)^(?:func|type) NAME\b",
    "Java": r"class NAME\b|static [^=;(]* NAME\(",
    "JavaScript": r"(?:function|class|const) NAME\b",
    "Python": r"(?:def|class) NAME\b",
    "Rust": r"(?:fn|struct|macro_rules!) NAME\b",
}

# The imported package, the called name, and its line and column from 1.
Uses = Iterator[tuple[str, str, int, int]]


@dataclass(frozen=True)
class Call:
    language: str
    file: TextFile
    line: int
    column: int
    name: str
    library: str

    @property
    def request(self) -> str:
        return "definitions?" + urlencode({"repo": self.file.repository, "path": self.file.path, "line": self.line, "column": self.column})

    def destination(self, answer: Any) -> str:
        """The repository of the first sure or likely definition, after those in the caller's own vendored copy."""
        for place in answer["results"]:
            is_own_copy = place["repository"] == self.file.repository and re.search(r"(^|/)_?vendor/", place["path"])
            if place["confidence"] in ("sure", "likely") and not is_own_copy:
                return str(place["repository"])
        return "nothing"


def calls_of(text: str, imported: dict[str, str], pattern: str) -> Uses:
    """The first group of `pattern` is an imported name, and the last one that matched is the called name."""
    code = COMMENTS_AND_STRINGS.sub(lambda found: re.sub(r".", " ", found[0]), text)
    for found in re.finditer(pattern, code):
        if found[1] in imported and found.lastindex:
            at = found.start(found.lastindex)
            yield imported[found[1]], found[found.lastindex], code.count("\n", 0, at) + 1, at - code.rfind("\n", 0, at)


def go_uses(text: str) -> Uses:
    imports = re.findall(r'(?m)^(?:import |\t)(?:(\w+) )?"([\w./-]+)"$', text)
    imported = {alias or re.sub(r"/v\d+$", "", path).rpartition("/")[2]: path for alias, path in imports}
    return calls_of(text, imported, r"(?<![\w.])(\w+)\.([A-Z]\w*)\(")


def java_uses(text: str) -> Uses:
    imports = re.findall(r"(?m)^import (?:static )?(([a-z0-9_.]+\.[A-Z]\w*)[\w.]*);", text)
    return calls_of(text, {path.rpartition(".")[2]: owner for path, owner in imports}, r"(?<![\w.@])(\w+)(?:\.(\w+))?\(")


def javascript_uses(text: str) -> Uses:
    imports = re.findall(r"""(?m)^(?:import|const|let|var) ([\w\s{},*]+?)(?: from |= require\()['"]((?:@[\w-]+/)?[\w.-]+)""", text)
    imported = {name: package for names, package in imports for name in re.findall(r"(\w+)\s*(?:[,}]|$)", names)}
    return calls_of(text, imported, r"(?<![\w.$])(\w+)(?:\.(\w+))?\(")


def rust_uses(text: str) -> Uses:
    imported = {name: name for name in re.findall(r"(?<![\w:])([a-z]\w*)::", text) if f"mod {name}" not in text}
    for crate, names in re.findall(r"(?m)^use (\w+)::([^;]+;)", text):
        imported |= dict.fromkeys(set(re.findall(r"(\w+)\s*[,};]", names)) - {"self"}, crate)
    return calls_of(text, imported, r"(?<![\w.:$\[])(?<!fn )(\w+)(?:::(\w+))*!?\(")


def python_uses(text: str) -> Uses:
    nodes: list[ast.AST] = []
    with suppress(SyntaxError, ValueError), warnings.catch_warnings(action="ignore"):
        nodes = list(ast.walk(ast.parse(text)))
    imported: dict[str, str] = {}
    for node in nodes:
        if isinstance(node, ast.Import):
            imported |= {one.asname or one.name.partition(".")[0]: one.name for one in node.names}
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            imported |= {one.asname or one.name: node.module for one in node.names}
    for callee in (node.func for node in nodes if isinstance(node, ast.Call)):
        parts = ast.unparse(callee).split(".")
        if parts[0] in imported and all(map(str.isidentifier, parts)) and callee.end_lineno and callee.end_col_offset:
            yield imported[parts[0]].partition(".")[0], parts[-1], callee.end_lineno, callee.end_col_offset - len(parts[-1]) + 1


USES: dict[str, Callable[[str], Uses]] = {
    "Go": go_uses,
    "Java": java_uses,
    "JavaScript": javascript_uses,
    "Python": python_uses,
    "Rust": rust_uses,
}


class Calls:
    def __init__(self, organisation: Organisation) -> None:
        self.tree = organisation.tree
        files = [file for file in organisation.files if not file.is_asset and not COPIES.search(file.path)]
        self.names = {file.name for file in files}
        self.declared: dict[tuple[str, PurePosixPath], str] = {}
        for file in files:
            with suppress(ValueError, LookupError, TypeError):
                self.read_manifest(file)
        self.sources: dict[str, dict[str, list[TextFile]]] = {language: {} for language in USES}
        self.packages: dict[tuple[str, str], list[TextFile]] = {}
        for file in files:
            if language := LANGUAGES.get(PurePosixPath(file.path).suffix):
                self.sources[language].setdefault(file.repository, []).append(file)
                if not TESTS.search(file.path) and (package := self.package_of(language, PurePosixPath(file.name))):
                    self.packages.setdefault((language, package), []).append(file)

    def text(self, file: TextFile) -> str:
        return (self.tree / file.name).read_text(errors="replace")

    def read_manifest(self, file: TextFile) -> None:
        path = PurePosixPath(file.name)
        if path.name == "go.mod":
            self.declared["Go", path.parent] = re.findall(r"(?m)^module (\S+)", self.text(file))[0]
        elif path.name == "package.json":
            self.declared["JavaScript", path.parent] = json.loads(self.text(file))["name"]
        elif path.name == "Cargo.toml":
            self.declared["Rust", path.parent] = tomllib.loads(self.text(file))["package"]["name"].replace("-", "_")

    def package_of(self, language: str, path: PurePosixPath) -> str | None:
        """For Java, this is the full name of the file's class."""
        if language == "Java":
            return str(path.with_suffix("")).partition("/src/main/java/")[2].replace("/", ".")
        if language == "Python":
            top = path.parts[: 4 if path.parts[2] == "src" else 3]
            return top[-1] if "/".join((*top, "__init__.py")) in self.names else None
        for folder in path.parents:
            if name := self.declared.get((language, folder)):
                return str(name / path.parent.relative_to(folder)) if language == "Go" else name
        return None

    def draw(self, language: str, generator: random.Random) -> Call | None:
        file = generator.choice(generator.choice(list(self.sources[language].values())))
        calls = []
        for package, name, line, column in USES[language](self.text(file)):
            members = self.packages.get((language, package), [])
            libraries = {member.repository for member in members}
            if len(libraries) == 1 and file.repository not in libraries:
                calls.append((Call(language, file, line, column, name, libraries.pop()), members))
        if not calls:
            return None
        call, members = generator.choice(calls)
        # A package of npm or Cargo may pass on the definitions of its neighbours.
        if language in ("JavaScript", "Rust"):
            members = [member for member in self.sources[language][call.library] if not TESTS.search(member.path)]
        definition = re.compile(DEFINITIONS[language].replace("NAME", call.name))
        return call if any(call.name in text and definition.search(text) for text in map(self.text, members)) else None

    def sample(self, seed: int, count: int) -> list[Call]:
        """Later languages make up for one with too few calls. No repository calls the same name of a library twice."""
        sample: list[Call] = []
        for done, (language, sources) in enumerate(self.sources.items()):
            each = (count - len(sample)) // (len(self.sources) - done)
            generator = random.Random(seed)
            found: dict[tuple[str, str, str], Call] = {}
            for _ in range(MAX_DRAWS // 20 if sources else 0):
                if call := self.draw(language, generator):
                    found.setdefault((call.file.repository, call.library, call.name), call)
                if len(found) == each:
                    break
            sample += found.values()
        return sample
