"""Local networks for tests and demonstrations, run by the program `synod`."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Mapping
from pathlib import Path
from types import TracebackType
from typing import IO, Any

from .node import Node
from .program import Option, find_program, option_words
from .wallet import Wallet


class Network:
    """A network in a temporary folder. It ends with the `with` block, or if this process is killed.

    By default it has one node and the seed 1, and makes blocks on demand. The seed determines all
    keys, and so the ids of transactions and blocks. Further arguments are options of `synod up`,
    such as `consensus="pbft"`. With `copy_of`, the folder of a network or a snapshot, the settings
    are those of the original. `find_program` says which program runs it.
    """

    def __init__(
        self,
        nodes: int | None = None,
        seed: int | None = None,
        mine: str | None = None,
        **options: Option,
    ) -> None:
        given = {"nodes": nodes, "seed": seed, "mine": mine, **options}
        arguments = {_option(name): value for name, value in given.items() if value is not None}
        inherited = {}
        if is_copy(given):
            inherited = {name: arguments.pop(name) for name in INHERITED if name in arguments}
        else:
            arguments = {"nodes": 1, "seed": 1, "mine": "on-demand", **arguments}
        self._pid = os.getpid()
        self._program = find_program()
        self._folder = Path(tempfile.mkdtemp(prefix="synod-"))
        self.dir = self._folder / "net"
        command = [self._program, "up", "--dir", str(self.dir), "--json", "--with-parent"]
        for name, value in arguments.items():
            command += option_words(name, value)
        self._errors = self._folder / "errors"
        try:
            with self._errors.open("wb") as errors:
                # A buffer has a lock, which a child of `fork` would inherit while it is held.
                self._process = subprocess.Popen(
                    command, bufsize=0, stdout=subprocess.PIPE, stderr=errors
                )
            started = self._read_start()
            self.nodes = [Node(peer["api"]) for peer in started["peers"]]
            self._seed = _read_seed(self.dir)
            got = {"consensus": started["consensus"], "nodes": len(self.nodes), "seed": self._seed}
            for name, value in inherited.items():
                if str(value) != str(got[name]):
                    raise RuntimeError(f"the original does not have {name}={value}; leave it out")
        except BaseException:
            self.close()
            raise

    @property
    def node(self) -> Node:
        """The first node."""
        return self.nodes[0]

    @property
    def seed(self) -> int:
        """The seed of all keys."""
        if self._seed is None:
            raise RuntimeError("the original has no seed; `wallet` reads its keys")
        return self._seed

    def wallet(self, name: str) -> Wallet:
        """A test wallet with coins: alice, bob, carol, dave or erin."""
        if self._seed is None:
            exported = self.synod("wallet", "export", name, "--secret")
            return Wallet(bytes.fromhex(exported["secret_key"]))
        return Wallet.seeded(self._seed, name)

    def synod(self, *arguments: str | int | os.PathLike[str]) -> Any:
        """Runs a command of `synod` on this network, such as `"snapshot", "save", "paid"`, and
        returns its result."""
        command = [self._program, *map(str, arguments), "--dir", str(self.dir), "--json"]
        result = subprocess.run(command, capture_output=True, check=False)
        if result.returncode:
            raise RuntimeError(_reason(result.stdout, result.stderr))
        return json.loads(result.stdout)

    def close(self) -> None:
        """Stops all nodes and removes the folder. In a child of `fork`, it does nothing."""
        if os.getpid() != self._pid:
            return
        process: subprocess.Popen[bytes] | None = getattr(self, "_process", None)
        if process:
            process.terminate()
            process.wait()
        shutil.rmtree(self._folder, ignore_errors=True)

    def __enter__(self) -> Network:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()

    def _read_start(self) -> dict[str, Any]:
        output = self._process.stdout
        assert output is not None
        line = output.readline()
        try:
            answer: dict[str, Any] = json.loads(line)
        except json.JSONDecodeError:  # An error has several lines.
            with output:
                message = _reason(line + output.read(), self._errors.read_bytes())
            raise RuntimeError(f"the network did not start: {message}") from None
        # What follows is not needed, but the program must be able to write it.
        threading.Thread(target=_drain, args=(output,), daemon=True).start()
        return answer


def is_copy(options: Mapping[str, Option]) -> bool:
    """Whether these arguments of `Network` name an original."""
    return any(_option(name) == "copy-of" and value is not None for name, value in options.items())


INHERITED = ("consensus", "nodes", "seed")
"""The options that `synod up` refuses for a copy. They are compared with the original instead."""


def _option(argument: str) -> str:
    """The option for an argument. `from` is the other name of `copy-of`, and a keyword."""
    name = argument.rstrip("_").replace("_", "-")
    return "copy-of" if name == "from" else name


def _drain(output: IO[bytes]) -> None:
    with output:
        while output.read(1 << 16):
            pass


def _read_seed(folder: Path) -> int | None:
    found = re.search(rb"^seed = (\d+)$", (folder / "net.toml").read_bytes(), re.MULTILINE)
    return int(found[1]) if found else None


def _reason(output: bytes, errors: bytes) -> str:
    """Why a command has failed. One that was killed, for example, has printed no JSON."""
    try:
        error = json.loads(output)["error"]
    except (KeyError, TypeError, ValueError):
        return (errors or output).decode(errors="replace").strip() or "the program has ended"
    return "; ".join(error[part] for part in ("message", "hint") if part in error)
