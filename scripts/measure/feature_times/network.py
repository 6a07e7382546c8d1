"""The commands that concern all nodes of a network, and its overlays."""

import random
import tempfile
from pathlib import Path

from .interfaces import command
from .timings import Timings

SIZES = [5, 50]
# In this order. Each may take a time that grows with the nodes.
COMMANDS = [
    "status",
    "peers",
    "wallet balance bob --all",
    "tx send --from alice --to bob --amount 1",
    "mine",
    "tx send --from alice --to bob --amount 1 --trace",
    "wait agreement",
    "chain --tree",
    "logs",
    "put file --name notes",
    "find --name notes",
    "files",
    "overlay",
    "fault delay all 1ms",
    "fault partition peer1,peer2",
    "fault show",
    "fault heal",
    "fault restart peer2",
    "node add",
    "node remove peer3",
    "scenario export",
    "snapshot save start",
    "snapshot revert start",
    "switch pos",
    "reset --yes",
]


def measure(timings: Timings, seed: int) -> None:
    for nodes in SIZES:
        with tempfile.TemporaryDirectory(prefix="synod-features-") as name:
            folder = Path(name)
            (folder / "file").write_bytes(random.Random(seed).randbytes(2_000 * nodes))
            up = f"up --detach --nodes {nodes} --seed {seed} --mine on-demand --dht chord"
            timings.record("up", "command", command(up, folder), nodes)
            try:
                for line in COMMANDS:
                    timings.record(f"{line}, with n nodes", "command", command(line, folder), nodes)
            finally:
                timings.record("down", "command", command("down", folder), nodes)
