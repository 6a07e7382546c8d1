"""Local networks for tests and demonstrations, run by the program `synod`."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import IO, Any

from .node import Block, Node
from .program import Option, ProgramError, find_program, option_words
from .wallet import Payment, Wallet


class Network:
    """A network in a temporary folder. It ends with the `with` block, or if this process is killed.

    By default it has one node and the seed 1, and makes blocks on demand. The seed determines all
    keys, and so the ids of transactions and blocks. Further arguments are options of `synod up`,
    such as `consensus="pbft"`. With `copy_of`, the folder of a network or a snapshot, the settings
    are those of the original. `find_program` says which program runs it.

    A command that fails, also the one that starts the network, raises `ProgramError`.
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
        command += _words(arguments)
        self._errors = self._folder / "errors"
        try:
            with self._errors.open("wb") as errors:
                # A buffer has a lock, which a child of `fork` would inherit while it is held.
                self._process = subprocess.Popen(
                    command, bufsize=0, stdout=subprocess.PIPE, stderr=errors
                )
            started = self._read_start()
            self._by_name: dict[str, Node] = {}
            self._apis: dict[str, str] = {}
            self._take_nodes(started, self._read_manifest())
            self._seed = _read_seed(self._manifest)
            got = {"consensus": started["consensus"], "nodes": len(self.nodes), "seed": self._seed}
            for name, value in inherited.items():
                if str(value) != str(got[name]):
                    raise RuntimeError(f"the original does not have {name}={value}; leave it out")
        except BaseException:
            self.close()
            raise

    @property
    def node(self) -> Node:
        """The first of the present nodes."""
        return self.nodes[0]

    @property
    def names(self) -> list[str]:
        """The names of `nodes`, in the same order. That of a removed node is never used again."""
        return list(self._by_name)

    def named(self, name: str) -> Node:
        """The node with a name such as `peer2`."""
        if name not in self._by_name:
            raise ValueError(f"the network has no node {name}; it has {', '.join(self.names)}")
        return self._by_name[name]

    @property
    def seed(self) -> int:
        """The seed of all keys."""
        if self._seed is None:
            raise RuntimeError("the original has no seed; `wallet` reads its keys")
        return self._seed

    def wallet(self, name: str) -> Wallet:
        """A test wallet with coins: alice, bob, carol, dave or erin."""
        if self._seed is None:
            exported = self.synod("wallet", "export", "--secret", "--", name)
            return Wallet(bytes.fromhex(exported["secret_key"]))
        return Wallet.seeded(self._seed, name)

    def mine(
        self,
        blocks: int = 1,
        to: str | None = None,
        *,
        peer: Node | str | None = None,
        transactions: Iterable[Payment | str | os.PathLike[str]] | None = None,
    ) -> list[Block]:
        """Makes blocks with the transactions that are pending at any node, and returns them when
        all nodes have them.

        `to`, an address or a wallet's name, gets the rewards. `peer` makes the blocks, for its side
        of a partition. `transactions` are mined instead of the pending ones: each is a `Payment`, a
        signed transaction in hexadecimal, or a file. An empty list makes empty blocks.
        """
        options: dict[str, Option] = {"to": to}
        if peer is not None:
            options["peer"] = self._word(peer)
        if transactions is not None:
            options["tx"] = [
                tx.transaction if isinstance(tx, Payment) else os.fspath(tx) for tx in transactions
            ]
            options["empty"] = not options["tx"]
        result = self.synod("mine", *_words(options), "--", blocks)
        return [Block(block["id"], block["height"]) for block in result["blocks"]]

    def fault(
        self, kind: str, *arguments: Node | str | float | Sequence[Node | str], **options: Option
    ) -> dict[str, Any]:
        """Runs `synod fault`, as in `fault("delay", "all", "50ms", jitter="10ms")`, and returns its
        report. Where the command takes nodes, an argument may be a `Node` or a list."""
        words = map(self._word, arguments)
        report: dict[str, Any] = self.synod("fault", kind, *_words(options), "--", *words)
        return report

    def save(self, name: str) -> dict[str, Any]:
        """Saves the state and the faults of all nodes as a snapshot, and returns its `name`,
        `height` and `tip`."""
        snapshot: dict[str, Any] = self.synod("snapshot", "save", "--", name)
        return snapshot

    def revert(self, name: str) -> dict[str, Any]:
        """Restarts all nodes from a snapshot, which can be used again. Returns the report, with the
        ids of the `dropped` transactions."""
        report: dict[str, Any] = self.synod("snapshot", "revert", "--", name)
        return report

    def add_node(self, **options: Option) -> Node:
        """Adds a node, and returns it when it has caught up. The arguments are options of
        `synod node add`, such as `miner="alice"`."""
        return self.add_nodes(1, **options)[0]

    def add_nodes(self, count: int, **options: Option) -> list[Node]:
        """Like `add_node`, for several nodes."""
        result = self.synod("node", "add", f"--count={count}", *_words(options))
        return [self.named(node["name"]) for node in result["added"]]

    def set_node(self, node: Node | str, **options: Option) -> None:
        """Changes a node with the options of `synod node set`, such as `miner="alice"`."""
        self.synod("node", "set", self._name_of(node), *_words(options))

    def remove_node(self, node: Node | str, **options: Option) -> None:
        """Removes a node, which first hands on what only it has. The arguments are options of
        `synod node remove`."""
        self.synod("node", "remove", self._name_of(node), *_words(options))

    def switch(self, engine: str | None = None, **options: Option) -> dict[str, Any]:
        """Begins a new era of the same chain, by default with the same engine, and returns the
        report. Further arguments are options of `synod switch`, such as `validators=4`."""
        engines = [] if engine is None else [engine]
        report: dict[str, Any] = self.synod("switch", *engines, *_words(options))
        return report

    def reset(self) -> None:
        """Deletes the chain, and begins one with another id. Nodes and wallets stay."""
        self.synod("reset", "--yes")

    def refresh(self) -> None:
        """Updates `nodes` after another program has added or removed some."""
        manifest = self._read_manifest()
        if manifest != self._manifest:
            self._take_nodes(self._run("status"), manifest)

    def synod(self, *arguments: str | int | os.PathLike[str]) -> Any:
        """Runs a command of `synod` on this network, such as `"fund", "bob", 100`, and returns its
        result."""
        for node in self.nodes:
            node.forget_coins()
        result = self._run(*arguments)
        self.refresh()
        return result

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

    def _run(self, *arguments: str | int | os.PathLike[str]) -> Any:
        # The options come first, because the arguments may contain `--`.
        command = [self._program, "--dir", str(self.dir), "--json", *map(str, arguments)]
        result = subprocess.run(command, capture_output=True, check=False)
        if result.returncode:
            raise _failure(result.returncode, result.stdout, result.stderr)
        return json.loads(result.stdout)

    def _read_manifest(self) -> bytes:
        return (self.dir / "net.toml").read_bytes()

    def _take_nodes(self, status: dict[str, Any], manifest: bytes) -> None:
        """Lists the nodes of a status. Those that stay at their address keep their objects."""
        apis = {peer["name"]: peer["api"] for peer in status["peers"]}
        self._by_name = {
            name: self._by_name[name] if self._apis.get(name) == api else Node(api)
            for name, api in apis.items()
        }
        self._apis = apis
        self.nodes: list[Node] = list(self._by_name.values())
        self._manifest: bytes = manifest

    def _name_of(self, node: Node | str) -> str:
        self.refresh()
        wanted = self.named(node) if isinstance(node, str) else node
        for name, own in self._by_name.items():
            if own is wanted:
                return name
        raise ValueError("this node is not one of the network's `nodes`")

    def _word(self, argument: Node | str | float | Sequence[Node | str]) -> str:
        """An argument as a command takes it: a node by its name, and a list with commas."""
        if isinstance(argument, list | tuple):
            return ",".join(map(self._word, argument))
        return self._name_of(argument) if isinstance(argument, Node) else str(argument)

    def _read_start(self) -> dict[str, Any]:
        output = self._process.stdout
        assert output is not None
        line = output.readline()
        try:
            answer: dict[str, Any] = json.loads(line)
        except json.JSONDecodeError:  # An error has several lines.
            with output:
                printed = line + output.read()
            exit_code = self._process.wait()
            errors = self._errors.read_bytes()
            raise _failure(exit_code, printed, errors, "the network did not start: ") from None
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


def _words(options: Mapping[str, Option]) -> list[str]:
    return [word for name, value in options.items() for word in option_words(_option(name), value)]


def _drain(output: IO[bytes]) -> None:
    with output:
        while output.read(1 << 16):
            pass


def _read_seed(manifest: bytes) -> int | None:
    found = re.search(rb"^seed = (\d+)$", manifest, re.MULTILINE)
    return int(found[1]) if found else None


def _failure(exit_code: int, output: bytes, errors: bytes, prefix: str = "") -> ProgramError:
    """The error of a failed command. One that was killed, for example, has printed no JSON."""
    try:
        error = json.loads(output)["error"]
    except (KeyError, TypeError, ValueError):
        message = (errors or output).decode(errors="replace").strip() or "the program has ended"
        return ProgramError(prefix + message, exit_code)
    return ProgramError(prefix + error["message"], exit_code, error["code"], error.get("hint"))
