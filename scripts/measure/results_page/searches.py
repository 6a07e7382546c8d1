"""The parts on searches: messages against nodes, simulated and real."""

from collections.abc import Callable

from .markdown import commands, number, paragraph, table
from .part import Json
from .program import Program
from .seeded import Comparison, labels, mean
from .timed import Timing

REAL = "compare search --real --only nodes=10,20 --repetitions 1"
OVERLAYS = {
    "chord": "Chord",
    "kademlia": "our Kademlia",
    "flood": "flood",
    "superpeer": "superpeers",
    "index": "central index",
}


def against_nodes(summary: Json, entry: Callable[[Json, str], str]) -> list[str]:
    """Each overlay's messages for a search at each size, and its hops at the largest."""
    cells = {}
    for cell in summary["cells"]:
        axes = labels(summary, cell["values"])
        cells[axes["mode"], int(axes["peers"])] = cell
    sizes = sorted({size for _, size in cells})
    rows = [
        [
            name,
            *(entry(cells[mode, size], "messages_per_question") for size in sizes),
            entry(cells[mode, sizes[-1]], "hops"),
        ]
        for mode, name in OVERLAYS.items()
    ]
    header = ["Messages of a search", *(f"{size:,} nodes" for size in sizes)]
    return [table([*header, f"Hops, {sizes[-1]:,} nodes"], rows)]


def figure(cell: Json, metric: str) -> str:
    return number(mean(cell, metric))


def with_simulated(cell: Json, metric: str) -> str:
    return f"{figure(cell, metric)} ({figure(cell, metric + '_simulated')})"


def measure_real(program: Program) -> Json:
    summary: Json = program.run(f"{REAL} --results .")["summary"]
    return summary


def real_blocks(summary: Json) -> list[str]:
    method = """The same searches run once on real nodes. The figures in brackets are from the
        simulation of the same run."""
    return [commands(f"synod {REAL}"), paragraph(method), *against_nodes(summary, with_simulated)]


SIMULATED_PART = Comparison(
    "search",
    """All overlays have the same links and items, and answer the same 500 searches in a simulated
    hour. Requests and answers both count as messages. A figure is the mean of {runs}.""",
    lambda summary: against_nodes(summary, figure),
    minutes=3,
    options="--only nodes=10,20,40,100,1000",
).part()
REAL_PART = Timing("search-real", measure_real, real_blocks, minutes=7).part()
