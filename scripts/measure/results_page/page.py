"""Reads and replaces what stands between a part's marks in a page."""

import re
from pathlib import Path

from .part import ROOT, PartError, Section

RESULTS = ROOT / "docs" / "results.md"


def read(name: str, page: Path = RESULTS) -> str:
    return split(name, page)[1]


def commit(name: str) -> str | None:
    """The commit at which the page says that a part was measured."""
    found = re.search(r"(?:Measured|Simulated)\s+at\s+commit\s+([^\s,.]+)", read(name))
    return found[1] if found else None


def write(name: str, section: Section, page: Path = RESULTS) -> None:
    pictures = {picture: source.read_bytes() for picture, source in section.pictures.items()}
    before, _, after = split(name, page)
    # The text comes last, because its commit marks the part as done.
    for picture, content in pictures.items():
        replace(page.with_name(picture), content)
    replace(page, "\n\n".join([before, *section.blocks, after]).encode())


def split(name: str, page: Path) -> tuple[str, str, str]:
    """The page up to and with the part's first mark, the part, and the rest."""
    text = page.read_text(encoding="utf-8")
    first = f"<!-- scripts/results writes the part `{name}` from here. -->"
    second = f"<!-- End of the part `{name}`. -->"
    if text.count(first) != 1 or text.count(second) != 1 or text.find(second) < text.find(first):
        raise PartError(f"{page} must have these two lines, once each:\n{first}\n{second}")
    start = text.find(first) + len(first)
    end = text.find(second)
    return text[:start], text[start:end], text[end:]


def replace(path: Path, content: bytes) -> None:
    """Writes a file so that an interruption leaves the old or the new one."""
    draft = path.with_name(f".{path.name}.new")
    try:
        draft.write_bytes(content)
        draft.replace(path)
    finally:
        draft.unlink(missing_ok=True)
