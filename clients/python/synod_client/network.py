"""Local networks for tests and demonstrations, run by the program `synod`."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
import threading
from pathlib import Path
from types import TracebackType
from typing import Any

from .node import Node
from .wallet import Wallet


class Network:
    """A network in a temporary folder. It ends with the `with` block, and also if this process is killed.

    `seed` determines all keys, and so the ids of payments and blocks. Further arguments are options of `synod up`,
    such as `consensus="pbft"`. The program is `synod` in `PATH`, or `SYNOD` in the environment.
    """

    def __init__(self, nodes: int = 1, seed: int = 1, mine: str = "on-demand", **options: str | int) -> None:
        self.seed = seed
        self._program = os.environ.get("SYNOD", "synod")
        self._folder = Path(tempfile.mkdtemp(prefix="synod-"))
        self.dir = self._folder / "net"
        arguments = {"nodes": nodes, "seed": seed, "mine": mine, **options}
        command = [self._program, "up", "--dir", str(self.dir), "--json", "--with-parent"]
        for name, value in arguments.items():
            command += [f"--{name.replace('_', '-')}", str(value)]
        self._errors = self._folder / "errors"
        try:
            with self._errors.open("wb") as errors:
                self._process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors)
            self.nodes = [Node(peer["api"]) for peer in self._read_start()["peers"]]
        except BaseException:
            self.close()
            raise

    @property
    def node(self) -> Node:
        """The first node."""
        return self.nodes[0]

    def wallet(self, name: str) -> Wallet:
        """A test wallet with coins: alice, bob, carol, dave or erin."""
        return Wallet.seeded(self.seed, name)

    def synod(self, *arguments: str | int) -> Any:
        """Runs a command of `synod` on this network, such as `"snapshot", "save", "paid"`, and returns its result."""
        command = [self._program, *map(str, arguments), "--dir", str(self.dir), "--json"]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        answer = json.loads(result.stdout)
        if result.returncode:
            raise RuntimeError(answer["error"]["message"])
        return answer

    def close(self) -> None:
        """Stops all nodes and removes the folder."""
        process: subprocess.Popen[bytes] | None = getattr(self, "_process", None)
        if process:
            process.terminate()
            process.wait()
        shutil.rmtree(self._folder, ignore_errors=True)

    def __enter__(self) -> Network:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _read_start(self) -> dict[str, Any]:
        output = self._process.stdout
        assert output is not None
        line = output.readline()
        try:
            answer: dict[str, Any] = json.loads(line)
        except json.JSONDecodeError:  # An error has several lines.
            text = line + output.read()
            message = json.loads(text)["error"]["message"] if text else self._errors.read_text()
            raise RuntimeError(f"the network did not start: {message}") from None
        # What follows is not needed, but the program must be able to write it.
        threading.Thread(target=output.read, daemon=True).start()
        return answer
