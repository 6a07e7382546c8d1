"""Blocks of Markdown, and numbers as the manual writes them."""

import math
import re
import textwrap
from collections.abc import Iterable

COLUMNS_MAX = 100
MISSING = "\N{EN DASH}"


def paragraph(text: str) -> str:
    # A no-break space keeps a code span, or a number and its unit, in one line.
    joined = " ".join(text.split())
    joined = re.sub(r"`[^`]*`|\d %", lambda found: found[0].replace(" ", "\xa0"), joined)
    lines = textwrap.fill(joined, COLUMNS_MAX, break_long_words=False, break_on_hyphens=False)
    return lines.replace("\xa0", " ")


def commands(*lines: str) -> str:
    return "\n".join(["```sh", *lines, "```"])


def table(header: list[str], rows: Iterable[list[str]]) -> str:
    def line(entries: list[str]) -> str:
        return "| " + " | ".join(entry.replace("|", "\\|") for entry in entries) + " |"

    return "\n".join([line(header), "|---" * len(header) + "|", *map(line, rows)])


def read_rows(text: str) -> list[dict[str, str]]:
    """The rows of all tables in a text, each with its entries by the titles of their columns."""

    def entries(line: str) -> list[str]:
        return [entry.strip() for entry in re.split(r"(?<!\\)\|", line)[1:-1]]

    rows = []
    for lines in re.findall(r"(?:^\|.*\n){2,}", text + "\n", re.MULTILINE):
        header, _, *body = map(entries, lines.splitlines())
        rows += [dict(zip(header, row, strict=True)) for row in body]
    return rows


def number(value: float | None, unit: str = "", digits: int = 3) -> str:
    """A value with this many significant digits."""
    if value is None:
        return MISSING
    rounded = float(f"{value:.{digits}g}")
    decimals = digits - 1 - math.floor(math.log10(abs(rounded))) if rounded else 0
    return f"{rounded:,.{max(decimals, 0)}f} {unit}".rstrip()


def seconds(value: float | None) -> str:
    if value is not None and value < 1:
        return number(value * 1e3, "ms")
    return number(value, "s")


def megabytes(size_bytes: float) -> str:
    return number(size_bytes / 1e6, "MB")
