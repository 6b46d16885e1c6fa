"""A stand-in for Gitea with one repository and its open pull requests."""

import gzip
import json
import os
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from urllib.parse import parse_qs

OWNER = "corpus"
NAME = f"{OWNER}/project"


@contextmanager
def forge(git_dir: Path, pull_requests: Sequence[object]) -> Iterator[str]:
    """Serves on a free port, and yields the URL of the repository's owner."""
    answers: dict[str, object] = {}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            path, _, query = self.path.partition("?")
            if path.endswith("/info/refs"):
                refs = b"001e# service=git-upload-pack\n0000" + self.upload_pack(b"", "--advertise-refs")
                self.answer(200, "x-git-upload-pack-advertisement", refs)
            elif parse_qs(query).get("page", ["1"]) != ["1"]:
                self.answer(200, "json", b"[]")
            else:
                self.answer(200 if path in answers else 404, "json", json.dumps(answers.get(path, {})).encode())

        def do_POST(self) -> None:
            body = self.body()
            if self.headers["Content-Encoding"] == "gzip":
                body = gzip.decompress(body)
            self.answer(200, "x-git-upload-pack-result", self.upload_pack(body))

        def body(self) -> bytes:
            if length := self.headers["Content-Length"]:
                return self.rfile.read(int(length))
            body = b""
            while chunk := self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]:
                body += chunk
            return body

        def upload_pack(self, body: bytes, *options: str) -> bytes:
            command = ["git", "upload-pack", "--stateless-rpc", *options, str(git_dir)]
            environment = os.environ | {"GIT_PROTOCOL": self.headers.get("Git-Protocol", "")}
            return subprocess.run(command, input=body, env=environment, stdout=subprocess.PIPE, check=True).stdout

        def answer(self, status: int, kind: str, body: bytes) -> None:
            self.send_response_only(status)
            self.send_header("Content-Type", f"application/{kind}")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        url = f"http://127.0.0.1:{server.server_port}"
        repository = {"id": 1, "full_name": NAME, "clone_url": f"{url}/{NAME}.git", "private": False}
        answers[f"/api/v1/users/{OWNER}"] = {"id": 1}
        answers["/api/v1/repos/search"] = {"data": [repository]}
        answers["/api/v1/repositories/1"] = repository
        answers[f"/api/v1/repos/{NAME}/pulls"] = pull_requests
        Thread(target=server.serve_forever).start()
        try:
            yield f"{url}/{OWNER}"
        finally:
            server.shutdown()
