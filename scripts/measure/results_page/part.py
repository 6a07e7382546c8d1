"""What the parts of the page have in common."""

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .program import Program

ROOT = Path(__file__).resolve().parents[3]

Json = dict[str, Any]


class PartError(Exception):
    """A part cannot be measured or written. The text says why."""


@dataclass(frozen=True)
class Section:
    """What a part puts between its marks."""

    # Paragraphs, tables and code blocks, in Markdown.
    blocks: list[str]
    # The file to copy for each picture, by the picture's name in docs/.
    pictures: dict[str, Path] = field(default_factory=dict)


@dataclass(frozen=True)
class Part:
    """A measurement that is run and written as a whole."""

    name: str
    section: Callable[["Program"], Section]
    # An estimate for two slow cores: of the time on the clock if the part needs an idle machine,
    # and otherwise of its processor time.
    minutes: int
    needs_idle_machine: bool
