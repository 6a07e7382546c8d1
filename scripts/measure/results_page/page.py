"""Replaces what stands between a part's marks in docs/results.md."""

from pathlib import Path

from .part import ROOT, Failure, Section

PAGE = ROOT / "docs" / "results.md"


def check_marks(name: str) -> None:
    split(name)


def write(name: str, section: Section) -> None:
    pictures = {picture: source.read_bytes() for picture, source in section.pictures.items()}
    before, after = split(name)
    replace(PAGE, "\n\n".join([before, *section.blocks, after]).encode())
    for picture, content in pictures.items():
        replace(PAGE.with_name(picture), content)


def split(name: str) -> tuple[str, str]:
    """The page up to and with the part's first mark, and from its second mark on."""
    text = PAGE.read_text(encoding="utf-8")
    first = f"<!-- scripts/results writes the part `{name}` from here. -->"
    second = f"<!-- End of the part `{name}`. -->"
    if text.count(first) != 1 or text.count(second) != 1 or text.find(second) < text.find(first):
        raise Failure(f"{PAGE} must have these two lines, once each:\n{first}\n{second}")
    return text[: text.find(first) + len(first)], text[text.find(second) :]


def replace(path: Path, content: bytes) -> None:
    """Writes a file so that an interruption leaves the old or the new one."""
    draft = path.with_name(f".{path.name}.new")
    try:
        draft.write_bytes(content)
        draft.replace(path)
    finally:
        draft.unlink(missing_ok=True)
