"""Collects the times of features, and finds the gaps among them."""

import statistics
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field

GAP_MS_MIN = 50
# A feature may cost so many times what its job or its cheapest interface explains.
FACTOR_MAX = 3
REPEATS = 3
NOISE_MS = 1
# What takes longer is timed once.
SLOW_MS = 1_000


@dataclass
class Row:
    """One feature through one interface."""

    feature: str
    interface: str
    # At the usual size, and then at the large one.
    jobs: list[float] = field(default_factory=list)
    ms: list[float] = field(default_factory=list)


class Timings:
    def __init__(self) -> None:
        self.rows: list[Row] = []

    def record(self, feature: str, interface: str, ms: float, job: float = 1) -> None:
        """`job` is the amount of work that the answer needs, in any unit."""
        rows = (row for row in self.rows if (row.feature, row.interface) == (feature, interface))
        row = next(rows, None)
        if row is None:
            row = Row(feature, interface)
            self.rows.append(row)
        row.jobs.append(job)
        row.ms.append(round(ms, 1))
        print(f"{ms:10.1f} ms  {feature} ({interface})", file=sys.stderr)

    def gaps(self) -> list[str]:
        """The gaps, the largest first."""
        found = []
        for row in self.rows:
            ms, name = row.ms[-1], f"{row.feature} ({row.interface})"
            scaled = max(row.ms[0], NOISE_MS) * row.jobs[-1] / row.jobs[0]
            cheapest = min(other.ms[-1] for other in self.rows if other.feature == row.feature)
            for fair, reason in (scaled, "its job explains"), (cheapest, "another interface takes"):
                if ms > FACTOR_MAX * fair and ms - fair > GAP_MS_MIN:
                    found.append((ms - fair, f"{name} takes {ms:,.0f} ms; {reason} {fair:,.0f}"))
        return [text for _, text in sorted(found, reverse=True)]

    def table(self) -> str:
        lines = [
            "| Feature | Through | Usual, ms | Large, ms | Job grows |",
            "|---|---|--:|--:|--:|",
        ]
        for row in self.rows:
            large = f"{row.ms[1]:,.1f} | {row.jobs[1] / row.jobs[0]:.0f}" if row.ms[1:] else " | "
            lines.append(f"| {row.feature} | {row.interface} | {row.ms[0]:,.1f} | {large} |")
        return "\n".join(lines)


def clock(work: Callable[[], object]) -> float:
    """The milliseconds of one call."""
    start = time.perf_counter()
    work()
    return (time.perf_counter() - start) * 1_000


def median(measure: Callable[[], float]) -> float:
    first = measure()
    if first > SLOW_MS:
        return first
    return statistics.median([first, *(measure() for _ in range(REPEATS - 1))])
