"""Runs synod, and keeps the results in target/results."""

import json
import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any

from .part import ROOT, PartError

STORE = ROOT / "target" / "results"
# The exit code of a check that has failed, such as the bound of a benchmark.
CHECK_FAILED = 5


def build() -> Path:
    if subprocess.run(["cargo", "build", "--release", "-p", "synod"], cwd=ROOT).returncode != 0:
        raise PartError("the program could not be built")
    return ROOT / "target" / "release" / "synod"


class Program:
    """A build of synod."""

    def __init__(self, path: Path, *, may_resume: bool, may_reuse: bool) -> None:
        if not path.is_file():
            raise PartError(f"there is no program {path}")
        self.path = path.resolve()
        self.may_resume = may_resume
        self.may_reuse = may_reuse
        STORE.mkdir(parents=True, exist_ok=True)

    @cached_property
    def commit(self) -> str:
        """The commit of the sources, or `unknown` in a debug build."""
        return str(self.run("sim run pow-speed --set peers=10 --set stop.blocks=1")["commit"])

    def accepts(self, commit: str) -> bool:
        """Whether stored results of this commit may stand in for a new run."""
        return self.may_reuse or (self.may_resume and commit == self.commit)

    def require_release(self) -> None:
        if self.commit == "unknown":
            raise PartError(f"{self.path} does not know its commit; use a release build")

    def run(self, command: str, tolerated_code: int = 0) -> Any:
        """Runs a command to its end, and returns its JSON."""
        with self.started(command) as process:
            output, _ = process.communicate()
        if process.returncode not in (0, tolerated_code):
            raise PartError(f"`synod {command}` exited with {process.returncode}: {reason(output)}")
        return json.loads(output)

    @contextmanager
    def started(self, command: str) -> Iterator["subprocess.Popen[str]"]:
        """Starts a command in the store's folder, and stops it at the end of the block."""
        print(f"   synod {command}", file=sys.stderr)
        arguments = [str(self.path), *shlex.split(command), "--json"]
        # In a session of its own it gets one signal, from us. A second one would end it at once.
        with subprocess.Popen(
            arguments, cwd=STORE, stdout=subprocess.PIPE, text=True, start_new_session=True
        ) as process:
            try:
                yield process
            finally:
                if process.poll() is None:
                    process.terminate()
                    process.communicate()


def reason(output: str) -> str:
    """The error in the JSON of a command that has failed."""
    try:
        return str(json.loads(output)["error"]["message"])
    except (ValueError, LookupError, TypeError):
        return f"see its results in {STORE}"
