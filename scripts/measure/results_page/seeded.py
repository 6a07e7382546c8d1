"""The parts that seeds determine: built-in comparisons in the simulator."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from .markdown import MISSING, commands, number, paragraph, seconds, table
from .part import Json, Part, Section
from .program import STORE, Program

# What Gervais et al. 2016 found in their simulation of Bitcoin's network, by block time.
GERVAIS_STALE_PERCENT = {"10 s": 4.77, "1 min": 2.15, "10 min": 1.51}
GERVAIS_DELAY_SECONDS = {"10 s": 1.0, "1 min": 2.08, "10 min": 14.7}


@dataclass(frozen=True)
class Comparison:
    """A run of `synod compare` that is shown on the page."""

    name: str
    # How it is measured. `{runs}` stands for the number of runs of a cell.
    method: str
    # Makes the tables from the experiment's summary.
    tables: Callable[[Json], list[str]]
    minutes: int
    options: str = ""
    # The name in docs/ of the report's first figure. By default, that of the comparison.
    picture: str = ""

    def part(self) -> Part:
        return Part(self.name, self.section, self.minutes, needs_idle_machine=False)

    def section(self, program: Program) -> Section:
        folder = STORE / self.name / "latest"
        summary = self.stored(program, folder)
        if summary is None:
            summary = self.measure(program)
        answer = summary["answer"]
        picture = self.picture or f"{self.name}.svg"
        method = self.method.format(runs=runs(summary))
        blocks = [
            paragraph(" ".join(answer["opening"]["sentences"])),
            f"![{answer['question']}]({picture})",
            *self.tables(summary),
            paragraph(f"{method} Simulated at commit {manifest(folder)['commit']}, by:"),
            commands(f"synod {self.command()}"),
        ]
        return Section(blocks, {picture: folder / "plots" / "figure-1.svg"})

    def command(self) -> str:
        return f"compare {self.name} {self.options}".rstrip()

    def measure(self, program: Program) -> Json:
        program.require_release()
        summary: Json = program.run(f"{self.command()} --results .")["summary"]
        return summary

    def stored(self, program: Program, folder: Path) -> Json | None:
        """The summary of the last run, or `None` if it has to be run anew."""
        if not folder.exists() or not program.accepts(manifest(folder)["commit"]):
            return None
        if manifest(folder)["origin"]["command"] != f"synod {self.command()}":
            return None
        summary: Json
        if manifest(folder)["commit"] == program.commit:
            summary = program.run(f"run --resume {self.name}/latest")["summary"]
            return summary
        # Another build must not add runs, because the page names one commit.
        if not any(folder.glob("cells/*.json")):
            return None
        summary = program.run(f"report {self.name}/latest")[0]["summary"]
        is_complete = all(cell["runs"] >= summary["repetitions"] for cell in summary["cells"])
        return summary if is_complete else None


def manifest(folder: Path) -> Json:
    content: Json = json.loads((folder / "manifest.json").read_text(encoding="utf-8"))
    return content


def labels(summary: Json, values: list[str]) -> dict[str, str]:
    """A cell's value on each axis."""
    return {axis["name"]: value for axis, value in zip(summary["axes"], values, strict=True)}


def mean(cell: Json, metric: str) -> float | None:
    figure = cell["figures"].get(metric)
    return None if figure is None else float(figure["mean"])


def costs(summary: Json) -> list[str]:
    """Three measured figures and the cost of a year, with the setting and the prices."""
    opening = summary["answer"]["opening"]
    measured = ["Engine", "Median client latency", "Bytes per node and second", "Chain per day"]
    year = ["Resources used", "Interest forgone on stake"]
    rows = zip(columns(opening["table"], measured), columns(opening["year"], year), strict=True)
    header = [*measured, *(f"{title}, a year" for title in year)]
    prices = opening["year"]["notes"][0]
    return [
        table(header, (left + right for left, right in rows)),
        *map(paragraph, [opening["conditions"], prices]),
    ]


def real_chains(summary: Json) -> list[str]:
    """What was simulated, and all published points."""
    answer = summary["answer"]
    header = ["Chain", "Time to finality", "Sent by a node", "At a load of", "Our nodes"]
    header += ["Real size"]
    rows = [
        [
            point["cell"][0],
            f"`{group['metric']}`",
            number(point["published"]),
            number(point["ours"]),
            verdict(group, point),
        ]
        for group in answer["published"]
        for point in group["points"]
    ]
    return [
        table(header, columns(answer["opening"]["table"], header)),
        paragraph(answer["opening"]["conditions"]),
        paragraph("These are the published and derived points, with times in seconds:"),
        table(["Chain", "Metric", "Published", "Simulated", "Verdict"], rows),
    ]


def columns(source: Json, titles: list[str]) -> list[list[str]]:
    """The rows of a report's table, with only these columns."""
    known = [column["title"].lower() for column in source["columns"]]
    places = [known.index(title.lower()) for title in titles]
    return [[row["entries"][place]["text"] for place in places] for row in source["rows"]]


def capacities(summary: Json) -> list[str]:
    limits = dict(columns(summary["answer"]["opening"]["table"], ["Engine", "Limited by"]))

    def row(cell: Json) -> list[str]:
        engine, knee = labels(summary, cell["values"])["engine"], cell["figures"].get("knee")
        return [
            f"`{engine}`",
            f"{number(knee['low'])} to {number(knee['high'], 'tx/s')}" if knee else MISSING,
            seconds(mean(cell, "client_latency_p50")),
            limits[engine],
        ]

    header = ["Engine", "Capacity", "Median latency", "Limited by"]
    return [table(header, map(row, summary["cells"]))]


def gossip_costs(summary: Json) -> list[str]:
    """What each protocol costs without faults, and how it does among silent nodes."""
    cells = {}
    for cell in summary["cells"]:
        setting = labels(summary, cell["values"])
        cells[setting["gossip"], setting["faults"]] = cell

    def row(gossip: str) -> list[str]:
        healthy = cells[gossip, "none"]
        silent = cells[gossip, "silent-30"]
        return [
            f"`{gossip}`",
            number(mean(healthy, "payment_messages")),
            number(mean(healthy, "bytes_per_peer_second"), "B/s"),
            seconds(mean(healthy, "block_delay_p99")),
            seconds(mean(silent, "block_delay_p99")),
            number(100 * silent["figures"]["gossip_reach"]["mean"], "%"),
        ]

    header = ["Gossip", "Messages a transaction", "Traffic of a node", "Block delay"]
    header += ["Delay, 30 % silent", "Reach, 30 % silent"]
    return [table(header, [row(gossip) for gossip, faults in cells if faults == "none"])]


def published_points(summary: Json) -> list[str]:
    """Each published latency and saturation beside ours."""
    groups = summary["answer"]["published"]
    rows = [published_row(summary, group, point) for group in groups for point in group["points"]]
    header = ["Validators", "Crashed", "Figure", "Published", "Simulated", "Difference", "Verdict"]
    tolerances = " or ".join(sorted({f"{100 * group['tolerance']:.0f} %" for group in groups}))
    sources = "; ".join(dict.fromkeys(group["source"] for group in groups))
    note = f"""A point is met within {tolerances}, or within a published range. The published
        figures are from {sources}."""
    return [table(header, rows), paragraph(note)]


def published_row(summary: Json, group: Json, point: Json) -> list[str]:
    def quantity(value: float | None) -> str:
        return number(value, "tx/s") if group["saturation"] else seconds(value)

    cell = labels(summary, point["cell"])
    figure = "saturation" if group["saturation"] else f"latency at {int(cell['rate']):,} tx/s"
    published = quantity(point["published"])
    if point["range"]:
        published += " ({} to {})".format(*map(quantity, point["range"]))
    difference = MISSING
    if point["difference"] is not None:
        difference = f"{round(100 * point['difference']):+d} %".replace("-", "\N{MINUS SIGN}")
    ours = quantity(point["ours"])
    setting = [cell["peers"], cell["crashed"], figure]
    return [*setting, published, ours, difference, verdict(group, point)]


def verdict(group: Json, point: Json) -> str:
    text: str = point["verdict"].replace("-", " ")
    if group.get("derived"):
        return f"{text} (derived)"
    return f"{text} (fitted)" if group["fitted"] else text


def bitcoin_points(summary: Json) -> list[str]:
    cells = {labels(summary, cell["values"])["block-time"]: cell for cell in summary["cells"]}

    def row(title: str, block_time: str, published: float, ours: Json, unit: str) -> list[str]:
        scale = 100 if unit == "%" else 1
        low = scale * ours["low"]
        high = scale * ours["high"]
        interval = f"{number(low)} to {number(high, unit)}"
        outcome = "met" if low <= published <= high else "missed"
        return [title, block_time, f"{published} {unit}", interval, outcome]

    rows = [
        row("stale blocks", block_time, percent, cells[block_time]["figures"]["stale_rate"], "%")
        for block_time, percent in GERVAIS_STALE_PERCENT.items()
    ]
    for block_time, delay in GERVAIS_DELAY_SECONDS.items():
        ours = cells[block_time]["figures"]["block_delay_p50"]
        rows.append(row("median block delay", block_time, delay, ours, "s"))
    return [table(["Figure", "Block time", "Published", "Simulated", "Verdict"], rows)]


def runs(summary: Json) -> str:
    count = summary["repetitions"]
    return "one run" if count == 1 else f"{count} runs"


THROUGHPUT = Comparison(
    name="throughput",
    minutes=15,
    method="""Ten validators are in five regions of AWS, on machines with 32 cores and 10 Gbit/s.
        Transactions have 512 bytes, and nothing checks or executes them. A search finds the
        capacity, the highest rate that an engine sustains, to within a fifth. The latency is
        measured at 70 % of its lower end. The largest window of a connection and a worker's speed
        are fitted to published runs. Each figure is from {runs}.""",
    tables=capacities,
)
CONSENSUS = Comparison(
    name="consensus",
    minutes=1,
    method="""All engines get the same transactions over the same links. The report has further
        columns, and `synod compare scaling` other loads and sizes.""",
    tables=costs,
)
CHAINS = Comparison(
    name="chains",
    minutes=2,
    method="Nothing is fitted. The report has each chain's assumptions, and the sources.",
    tables=real_chains,
)
GOSSIP = Comparison(
    name="gossip",
    minutes=1,
    options="--only nodes=64 --only faults=none,silent-30",
    method="""64 nodes with 15 links each spread a transaction every second, and a block every 10 s.
        Links have a median delay of 50 ms. The block delay is the time until 99 % of the nodes have
        a block. Silent nodes pass nothing on. The reach is the share of the honest nodes that get a
        block by gossip; the others download it. Each figure is the mean of {runs}.""",
    tables=gossip_costs,
)
BULLSHARK = Comparison(
    name="bullshark-aws",
    minutes=10,
    method="""The validators are in five regions. A latency is the mean time until the first of them
        commits, and is from {runs}.""",
    tables=published_points,
    picture="published.svg",
)
JOLTEON = Comparison(
    name="jolteon-aws",
    minutes=6,
    method="""The validators are in five regions. A latency is the mean time until the first of them
        commits, and is from {runs}.""",
    tables=published_points,
)
MYSTICETI = Comparison(
    name="mysticeti-aws",
    minutes=15,
    method="""The validators are in six regions. A latency is the mean time until the client's own
        validator commits, and is from {runs}.""",
    tables=published_points,
)
DISSEMINATION = Comparison(
    name="dissemination",
    minutes=5,
    method="""This is the experiment of the Narwhal paper (Danezis et al. 2022), with ten validators
        in five regions of AWS. It has the authors' settings for batches and connections, and not
        those of the table above. The capacity is the highest rate at which transactions wait less
        than 8 s, to within a tenth. The latency is measured at 70 % of its lower end. Each
        figure is from {runs}.""",
    tables=capacities,
)
BITCOIN = Comparison(
    name="bitcoin",
    minutes=18,
    options="--only 'block-time=10 s,1 min,10 min'",
    method="""Gervais et al. 2016 simulated Bitcoin's network with 6,000 nodes and sixteen mining
        pools. Ours has regions and announcements of blocks, which have 535 kB for every ten
        minutes. A point is met if it lies in the 95 % interval of {runs} of 100 blocks.""",
    tables=bitcoin_points,
)

COMPARISONS = [
    THROUGHPUT,
    DISSEMINATION,
    CONSENSUS,
    CHAINS,
    GOSSIP,
    BULLSHARK,
    JOLTEON,
    MYSTICETI,
    BITCOIN,
]
PARTS = [comparison.part() for comparison in COMPARISONS]
