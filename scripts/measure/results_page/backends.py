"""The part that runs the same experiment on real nodes and in the simulator."""

import os
import signal
import subprocess

from .markdown import commands, paragraph, read_rows
from .part import ROOT, Json, PartError
from .program import STORE, Program
from .timed import Timing

SCRIPT = "scripts/measure/hosts"
# Six engines, with and without crashes.
ROWS = 12


def measure(program: Program) -> Json:
    folder = STORE / "backends"
    with subprocess.Popen(
        [ROOT / SCRIPT, folder],
        env=os.environ | {"SYNOD": str(program.path)},
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as process:
        try:
            output, _ = process.communicate()
        finally:
            # The script has several runs in the background.
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGTERM)
    # It also fails if a figure does not agree, which the page must show.
    rows = read_rows(output)
    if len(rows) != ROWS:
        raise PartError(f"{SCRIPT} printed {len(rows)} of {ROWS} rows; see its logs in {folder}")
    return {"table": output.strip()}


def blocks(measured: Json) -> list[str]:
    setting = """One file, `lab/experiment/hosts.toml`, runs on real nodes and in the simulator.
        It has ten nodes with the delays of five regions of AWS, which get 20 tx/s. Nothing is
        fitted: the simulator knows the links, and no processor or disk times."""
    method = """The latency is the client's median in milliseconds, until the transaction is final
        or has three confirmations. Messages are counted for each transaction. Figures agree if they
        differ by at most 15 %. Where blocks come at random, overlapping intervals (95 %) of at most
        ±20 % also count."""
    return [commands(SCRIPT), paragraph(setting), paragraph(method), measured["table"]]


PART = Timing("backends", measure, blocks, minutes=33).part()
