"""Replays the recorded calls of a coding agent, with the tools and with ripgrep and sed."""

import json
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

from servers import Deployment, require

TASKS = Path(__file__).parent.parent / "agents"
# Headings are ripgrep's shortest format with line numbers, and sorting makes the output of `head` repeatable.
RIPGREP = 'rg() { command "$RIPGREP" --no-config --no-ignore --sort=path --heading --line-number "$@"; }'


@dataclass
class Task:
    repository: str
    question: str
    tools: list[tuple[str, dict[str, object]]]
    grep: list[str]
    facts: list[str]

    def with_tools(self, server: Deployment) -> list[str]:
        def call(name: str, arguments: dict[str, object]) -> str:
            body = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}}
            return str(json.loads(server.fetch("/mcp", body))["result"]["content"][0]["text"])

        return [call(name, arguments) for name, arguments in self.tools]

    def with_ripgrep(self, ripgrep: str, tree: Path) -> list[str]:
        def run(command: str) -> str:
            shell, environment = ["sh", "-c", f"{RIPGREP}; {command}"], os.environ | {"RIPGREP": ripgrep}
            folder = tree / self.repository
            done = subprocess.run(shell, cwd=folder, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
            return (done.stdout + done.stderr).rstrip()

        outputs = [run(command) for command in self.grep]
        require(self.is_answered(outputs), f"ripgrep's output lacks a fact: {self.question}")
        return outputs

    def is_answered(self, outputs: list[str]) -> bool:
        return all(any(fact in output for output in outputs) for fact in self.facts)


def read_tasks(name: str) -> list[Task]:
    return [Task(**task) for task in json.loads((TASKS / name).read_text())]


def characters(outputs: list[str]) -> int:
    return sum(map(len, outputs))
