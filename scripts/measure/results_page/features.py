"""The part on the most used features, through each interface."""

import json
import os
import subprocess
import sys

from .markdown import commands, number, paragraph, table
from .part import ROOT, Json, PartError
from .program import Program
from .timed import Timing

SCRIPT = "scripts/measure/features"
OPTIONS = ["--group", "ledger"]
INTERFACES = {"command": "Command", "HTTP": "HTTP", "Python": "Python", "JavaScript": "JavaScript"}
# The page's name for each feature of the script.
FEATURES = {
    "status": "status",
    "balance": "a balance",
    "50 payments from many UTXOs": "50 payments",
    "submit a batch": "submit n transactions",
    "50 lookups of transactions": "look up 50 transactions",
    "wait for a confirmed transaction": "wait for a confirmed one",
    "history of a payer": "a history of n rows",
    "mine 1000": "mine 1,000 blocks",
    "snapshot save start": "save a snapshot",
    "snapshot revert start": "revert to it",
}


def measure(program: Program) -> Json:
    # A gap, for which the script exits with 1, does not spoil the times.
    result = subprocess.run(
        [sys.executable, ROOT / SCRIPT, *OPTIONS, "--json"],
        env=os.environ | {"SYNOD": str(program.path)},
        stdout=subprocess.PIPE,
        check=False,
    )
    if not result.stdout:
        raise PartError(f"{SCRIPT} has failed; its first lines say what it needs")
    measured: Json = json.loads(result.stdout)
    return measured


def blocks(measured: Json) -> list[str]:
    times = {(row["feature"], row["interface"]): row["ms"] for row in measured["times"]}

    def entry(feature: str, interface: str) -> str:
        sizes = times.get((feature, interface), [])
        return " / ".join("<1" if ms < 1 else number(ms, digits=2) for ms in sizes)

    rows = [
        [name, *(entry(feature, interface) for interface in INTERFACES)]
        for feature, name in FEATURES.items()
    ]
    method = """One node makes blocks on demand. A wallet has n UTXOs, the chain about n
        transactions, and n more are pending. Times are in milliseconds, for n = 500 and for 50,000,
        without the start of a process. Reads are the median of three calls."""
    return [
        commands(" ".join([SCRIPT, *OPTIONS])),
        paragraph(method),
        table(["Feature", *INTERFACES.values()], rows),
    ]


PART = Timing("features", measure, blocks, minutes=2).part()
