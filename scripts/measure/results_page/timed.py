"""The parts that depend on the machine: real nodes, and the speed of the simulator."""

import json
import os
import re
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from . import page
from .markdown import commands, megabytes, number, paragraph, seconds, table
from .part import Json, Part, PartError, Section
from .program import CHECK_FAILED, STORE, Program, reason

# The engines that make a block as soon as transactions wait. The others need minutes, in which
# their random or slow blocks even out.
ENGINES = [
    "pbft",
    "raft",
    "tendermint",
    "simplex",
    "jolteon",
    "hotstuff",
    "bullshark",
    "mysticeti",
    "snowman",
]
UP = "up --consensus {engine} --nodes 4"
LIGHT_LOAD = "load --rate 500 --duration 2s"
FULL_LOAD = "load --rate max --duration 8s"
FIVE_PAYERS = f"{FULL_LOAD} --payers 0"
LOTTERIES = {engine: f"bench load --consensus {engine}" for engine in ("pow", "pos")}
NODE_BENCHMARKS = [
    "bench grind --duration 1s",
    "bench connect",
    "bench decode",
    "bench sync --empty 900 --full-blocks 100",
    "bench idle --duration 5s",
]
LOOKUPS = "bench find --duration 3s"
SCENARIOS = {
    "pow-speed": "10,000 full replicas flood 100 empty blocks",
    "kademlia-10k": "10,000 nodes join Kademlia, and look up 10,000 keys",
    "flood-10k": "10,000 nodes flood 1,000 searches",
}
LARGE_SIMULATION = "sim run pow-speed --set peers=100000"
# A timing that is quick to take, and scatters, is the median of so many runs.
RUNS = 5
# If other programs use more cores than this, a section says so.
OTHER_CORES_MAX = 0.25


@dataclass(frozen=True)
class Timing:
    """A measurement on this machine that is shown on the page."""

    name: str
    measure: Callable[[Program], Json]
    # Makes the commands, the method and the table from what was measured.
    blocks: Callable[[Json], list[str]]
    minutes: int

    def part(self) -> Part:
        return Part(self.name, self.section, self.minutes, needs_idle_machine=True)

    def section(self, program: Program) -> Section:
        file = STORE / f"{self.name}.json"
        record = json.loads(file.read_text(encoding="utf-8")) if file.exists() else None
        if record is None or not program.accepts(record["commit"]):
            record = self.record(program)
            page.replace(file, json.dumps(record, indent=1).encode())
        origin = f"Measured at commit {record['commit']}, on {record['machine']}."
        if record["was_busy"]:
            origin += " Other programs were running."
        return Section([*self.blocks(record["measured"]), paragraph(origin)])

    def record(self, program: Program) -> Json:
        program.require_release()
        was_busy = busy_cores() > OTHER_CORES_MAX
        if was_busy:
            print("warning: the machine is not idle, so the figures will be poor", file=sys.stderr)
        return {
            "commit": program.commit,
            "machine": machine(),
            "was_busy": was_busy,
            "measured": self.measure(program),
        }


def busy_cores() -> float:
    """How many cores are in use during the next second."""

    def busy_ticks() -> int:
        _, user, nice, system, *_ = Path("/proc/stat").read_text().split()
        return int(user) + int(nice) + int(system)

    before = busy_ticks()
    time.sleep(1)
    return (busy_ticks() - before) / os.sysconf("SC_CLK_TCK")


def machine() -> str:
    processors = Path("/proc/cpuinfo").read_text()
    model = re.search(r"^model name\s*: (.*)", processors, re.MULTILINE)
    name = re.sub(r"\((R|TM)\)| Processor", "", model[1]) if model else os.uname().machine
    kind = "virtual cores" if " hypervisor" in processors else "cores"
    features = "SHA instructions and " if re.search(r" (sha_ni|sha2)\b", processors) else ""
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    cores = len(os.sched_getaffinity(0))
    return f"{cores} {kind} ({name}) with {features}{memory:.0f} GiB of memory"


def measure_loads(program: Program) -> Json:
    measured = {}
    for engine in ENGINES:
        with devnet(program, engine) as (directory, pids):
            measured[engine] = {
                "light": program.run(f"{LIGHT_LOAD} --dir {directory}"),
                "full": program.run(f"{FULL_LOAD} --dir {directory}"),
                "memory_bytes": max(map(peak_memory_bytes, pids)),
            }
        with devnet(program, engine) as (directory, _):
            measured[engine]["five"] = program.run(f"{FIVE_PAYERS} --dir {directory}")
    return measured


@contextmanager
def devnet(program: Program, engine: str) -> Iterator[tuple[str, list[int]]]:
    """Runs a new network. Yields its directory, relative to the store, and its nodes' pids."""
    with tempfile.TemporaryDirectory(prefix="devnet-", dir=STORE) as folder:
        directory = f"{Path(folder).name}/net"
        up = f"{UP.format(engine=engine)} --with-parent --dir {directory}"
        with program.started(up) as process:
            assert process.stdout is not None
            ready = process.stdout.readline()
            if '"peers"' not in ready:
                raise PartError(f"`synod {up}` failed: {reason(ready + process.stdout.read())}")
            yield directory, [peer["pid"] for peer in json.loads(ready)["peers"]]


def peak_memory_bytes(pid: int) -> int:
    peak = re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{pid}/status").read_text())
    if peak is None:
        raise PartError("a node has stopped under the load")
    return int(peak[1]) * 1024


def load_blocks(measured: Json) -> list[str]:
    rows = [
        [
            f"`{engine}`",
            number(loads["full"]["confirmed_rate"], "tx/s"),
            number(loads["five"]["confirmed_rate"], "tx/s"),
            number(loads["light"]["confirmation"]["p50_ms"], "ms", digits=2),
            megabytes(loads["memory_bytes"]),
        ]
        for engine, loads in measured.items()
    ]
    up = f"{UP.format(engine='pbft')} --detach"
    method = """Four node processes on loopback share the machine with the load. Each of them
        checks, executes and stores every transaction, which has about 200 bytes. The latency is the
        median time to a confirmation under the first load, and the throughput is that of the
        second. With `--payers 0`, five wallets pay, whose signatures are cheaper to check in
        batches. Each throughput is measured once, on a new network."""
    head = ["Engine", "Throughput", "With five payers", "Latency at a light load", "Largest node"]
    return [
        commands(*(f"synod {line}" for line in (up, LIGHT_LOAD, FULL_LOAD, "down"))),
        paragraph(method),
        table(head, rows),
    ]


def benchmarks(program: Program, lines: list[str]) -> Json:
    """The reports of these benchmarks by their names, also those beyond their bounds."""
    reports = [report for line in lines for report in program.run(line, CHECK_FAILED)["reports"]]
    return {report["name"]: report for report in reports}


def median_benchmarks(program: Program, lines: list[str]) -> Json:
    """Like `benchmarks`, with the median report of each name among several runs."""
    runs = [benchmarks(program, lines) for _ in range(RUNS)]
    return {name: median([run[name] for run in runs], "value") for name in runs[0]}


def median(reports: list[Json], field: str) -> Json:
    return sorted(reports, key=lambda report: report[field])[len(reports) // 2]


def measure_lotteries(program: Program) -> Json:
    return {engine: benchmarks(program, [line]) for engine, line in LOTTERIES.items()}


def lottery_blocks(measured: Json) -> list[str]:
    rows = [
        [
            f"`{engine}`",
            number(reports["load"]["value"], "tx/s"),
            number(reports["load-singles"]["value"], "tx/s"),
            number(reports["load-memory"]["value"], "MB"),
        ]
        for engine, reports in measured.items()
    ]
    method = """Four nodes share the machine with a load of 60 s from 1,000 payers, which runs
        once. Blocks have up to 4 MiB, and come every second, or every two with stake."""
    header = ["Engine", "Throughput", "With a request for each transaction", "Largest node"]
    return [
        commands(*(f"synod {line}" for line in LOTTERIES.values())),
        paragraph(method),
        table(header, rows),
    ]


def node_blocks(reports: Json) -> list[str]:
    def value(name: str, unit: str, scale: float = 1) -> str:
        return number(reports[name]["value"] * scale, unit)

    def share(name: str, reference: str) -> str:
        return f"{100 * reports[name]['ratio']:.0f} % of {reference}"

    rows = [
        ["mining", value("grind", "M hashes/s", 1e-6), share("grind", "a bare SHA-256 loop")],
        [
            "validating blocks",
            value("connect", "tx/s"),
            share("connect", "checking only the signatures"),
        ],
        ["decoding blocks", value("decode", "MB/s"), ""],
        [
            "catching up from a peer",
            value("sync", "tx/s"),
            share("sync", "validating the same blocks in memory"),
        ],
        ["memory when idle", value("idle-memory", "MB"), ""],
        ["processor when idle", number(100 * reports["idle-cpu"]["value"], "% of a core", 1), ""],
    ]
    method = f"""Each figure is the median of {RUNS} runs. The first three are for one core.
        Catching up is measured between two processes on loopback. The idle figures are the highest
        among five nodes that do not mine."""
    return [
        commands(*(f"synod {line}" for line in NODE_BENCHMARKS)),
        paragraph(method),
        table(["Work", "Figure", "Relative to its reference"], rows),
    ]


def lookup_blocks(reports: Json) -> list[str]:
    overlays = {"chord": "Chord", "kademlia": "libp2p's Kademlia", "kademlia-lab": "our Kademlia"}
    rows = [
        [
            title,
            number(reports[f"find-{name}"]["value"]),
            number(reports[f"find-{name}-p99"]["value"], "ms", digits=2),
        ]
        for name, title in overlays.items()
    ]
    method = f"""Twenty nodes on loopback together begin 240 searches a second. A latency counts
        from the time when its search was due. Each figure is the median of {RUNS} runs."""
    return [
        commands(f"synod {LOOKUPS}"),
        paragraph(method),
        table(["Overlay", "Successful searches a second", "99th percentile of latency"], rows),
    ]


def measure_simulations(program: Program) -> Json:
    def cost(name: str) -> Json:
        runs = [program.run(f"sim run {name}")["outcome"]["cost"] for _ in range(RUNS)]
        return median(runs, "wall_seconds")

    return {name: cost(name) for name in SCENARIOS}


def simulation_blocks(costs: Json) -> list[str]:
    rows = [
        [
            f"`{name}`",
            about,
            seconds(costs[name]["wall_seconds"]),
            number(costs[name]["events_per_second"] / 1e6, "M", digits=2),
            megabytes(costs[name]["memory_peak_bytes"]),
        ]
        for name, about in SCENARIOS.items()
    ]
    return [
        commands(*(f"synod sim run {name}" for name in SCENARIOS)),
        paragraph(f"The median of {RUNS} runs, on one core. A replica has a ledger and a disk."),
        table(["Scenario", "What happens", "Time", "Events a second", "Peak memory"], rows),
    ]


def measure_large_simulation(program: Program) -> Json:
    cost: Json = program.run(LARGE_SIMULATION)["outcome"]["cost"]
    return cost


def large_simulation_blocks(cost: Json) -> list[str]:
    memory = number(cost["memory_peak_bytes"] / 1e9, "GB", digits=2)
    result = f"With 100,000 replicas, one run takes {seconds(cost['wall_seconds'])} and {memory}."
    return [commands(f"synod {LARGE_SIMULATION}"), paragraph(result)]


TIMINGS = [
    Timing("load", measure_loads, load_blocks, minutes=5),
    Timing("load-lotteries", measure_lotteries, lottery_blocks, minutes=5),
    Timing("node", partial(median_benchmarks, lines=NODE_BENCHMARKS), node_blocks, minutes=8),
    Timing("lookups", partial(median_benchmarks, lines=[LOOKUPS]), lookup_blocks, minutes=4),
    Timing("simulator", measure_simulations, simulation_blocks, minutes=4),
    Timing("simulator-large", measure_large_simulation, large_simulation_blocks, minutes=6),
]
PARTS = [timing.part() for timing in TIMINGS]
