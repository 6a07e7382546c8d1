"""The count of all published points, and the README's figures.

Both are read from the manual's tables, so they agree with them whichever parts were measured. A
published point is a row of a table that has the column "Verdict".
"""

import re
from dataclasses import dataclass

from . import page
from .markdown import paragraph, read_rows, table
from .part import ROOT, PartError, Section

README = ROOT / "README.md"
# The pages with published points, by their addresses as seen from the results.
PAGES = {"": page.RESULTS, "concepts/accuracy.md": ROOT / "docs" / "concepts" / "accuracy.md"}
AWS_PARTS = ["bullshark-aws", "jolteon-aws", "mysticeti-aws"]
VERDICT = re.compile(r"(met|missed|undecided|not measured)(?: \((fitted|derived|at the edge)\))?")


@dataclass
class Count:
    """Published points by their verdicts. Those that are neither met nor missed are undecided."""

    points: int = 0
    met: int = 0
    met_by_fitting: int = 0
    missed: int = 0

    def entries(self) -> list[str]:
        return [str(value) for value in (self.points, self.met, self.met_by_fitting, self.missed)]


def write() -> None:
    texts = {address: path.read_text(encoding="utf-8") for address, path in PAGES.items()}
    total = count("\n".join(texts.values()))
    rows = [row for address, text in texts.items() for row in section_rows(address, text)]
    header = ["Comparison", "Points", "Met", "Of these, fitted", "Missed"]
    page.write("summary", Section([table(header, [*rows, ["all", *total.entries()]])]))
    page.write("summary", Section([accuracy(total), headline_figures()]), README)


def count(text: str) -> Count:
    counted = Count()
    for row in read_rows(text):
        if "Verdict" not in row:
            continue
        found = VERDICT.fullmatch(row["Verdict"])
        if found is None:
            raise PartError(f"unknown verdict `{row['Verdict']}`; expected {VERDICT.pattern}")
        verdict, remark = found.groups()
        if remark == "derived":
            continue
        counted.points += 1
        if verdict == "met":
            counted.met += 1
            if remark == "fitted":
                counted.met_by_fitting += 1
        elif verdict == "missed":
            counted.missed += 1
    return counted


def section_rows(address: str, text: str) -> list[list[str]]:
    """A row for each section of a page that has published points."""
    rows = []
    for section in re.split(r"^##+ ", text, flags=re.MULTILINE)[1:]:
        title, _, body = section.partition("\n")
        counted = count(body)
        if counted.points:
            anchor = re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
            rows.append([f"[{title}]({address}#{anchor})", *counted.entries()])
    return rows


def accuracy(total: Count) -> str:
    aws = count("\n".join(page.read(name) for name in AWS_PARTS))
    return paragraph(
        f"""Of [all {total.points} published points](docs/results.md#published-points) that we
        compare it with, the simulator meets {total.met} ({total.met_by_fitting} of them by fitting)
        and misses {total.missed}. They include {aws.points} points of Bullshark, Jolteon and
        Mysticeti on AWS, of which it misses {aws.missed}."""
    )


def headline_figures() -> str:
    loads = read_rows(page.read("load"))
    node = {row["Work"]: row["Figure"] for row in read_rows(page.read("node"))}
    scenarios = {row["Scenario"]: row for row in read_rows(page.read("simulator"))}
    simulation = scenarios["`pow-speed`"]
    rows = [
        [
            "throughput of four real nodes with 1,000 payers, across engines with instant finality",
            span([row["Throughput"] for row in loads]),
        ],
        ["memory of an idle node", node["memory when idle"]],
        ["memory of a node under that load", span([row["Largest node"] for row in loads])],
        [
            "simulating 10,000 nodes that agree on 100 empty blocks",
            f"{simulation['Time']}, and {simulation['Peak memory']}",
        ],
    ]
    return table(["Measured", "Result"], rows)


def span(figures: list[str]) -> str:
    """The lowest and the highest of figures that have the same unit."""
    ordered = sorted(figures, key=lambda figure: float(figure.split()[0].replace(",", "")))
    return f"{ordered[0].split()[0]} to {ordered[-1]}"
