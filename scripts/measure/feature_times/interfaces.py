"""The ways to call synod. Each method returns the milliseconds of one call."""

import http.client
import json
import shlex
import subprocess
import sys
from functools import cache
from pathlib import Path
from typing import Any

from synod_client.program import find_program

from .timings import clock, median


def command(line: str, folder: Path) -> float:
    """Runs a command in `folder`, whose network is `net`. The process's start does not count."""
    return max(clock(lambda: _run(f"--dir net {line}", folder)) - _start_ms(), 0)


@cache
def _start_ms() -> float:
    return median(lambda: clock(lambda: _run("--version", Path.cwd())))


def _run(line: str, folder: Path) -> None:
    words = [find_program(), *shlex.split(line)]
    result = subprocess.run(words, cwd=folder, capture_output=True, check=False)
    if result.returncode:
        sys.exit(f"`synod {line}` failed: {result.stderr.decode()}")


class Http:
    """One connection to a node."""

    def __init__(self, address: str) -> None:
        self._connection = http.client.HTTPConnection(address)

    def call(self, path: str, body: Any = None) -> float:
        """Sends a `GET`, or a `POST` if there is a body. The answer is not parsed."""
        return clock(lambda: self.send(path, body))

    def send(self, path: str, body: Any = None) -> bytes:
        if body is None:
            self._connection.request("GET", path)
        else:
            headers = {"content-type": "application/json"}
            self._connection.request("POST", path, json.dumps(body), headers)
        response = self._connection.getresponse()
        answer = response.read()
        if response.status == 503 and json.loads(answer)["error"]["code"] == "indexing":
            return self.send(path, body)
        if response.status >= 300:
            sys.exit(f"{path} failed: {answer.decode()}")
        return answer

    def reconnect(self) -> None:
        """Lets the next request connect again, because a node closes idle connections."""
        self._connection.close()


class JavaScript:
    """A process of Node.js in which `node` is a client, and `wallet(name)` a test wallet."""

    def __init__(self, address: str, seed: int) -> None:
        words = ["node", str(Path(__file__).with_name("client.mjs")), address, str(seed)]
        pipe = subprocess.PIPE
        self._process = subprocess.Popen(words, stdin=pipe, stdout=pipe, text=True)

    def call(self, statements: str) -> float:
        assert self._process.stdin
        assert self._process.stdout
        print(statements, file=self._process.stdin, flush=True)
        return float(self._process.stdout.readline() or sys.exit(f"`{statements}` failed"))

    def close(self) -> None:
        self._process.communicate()
