"""Finds the program `synod`, and runs a long command of it with its progress bar."""

from __future__ import annotations

import codecs
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from importlib import metadata
from pathlib import Path

Option = str | int | float | os.PathLike[str] | Sequence[str] | None
"""The value of an option of `synod`. `True` sets a flag, and a list repeats the option."""

DRAW_INTERVAL = 0.2
"""The seconds between two pictures of the progress bar. A notebook may keep each of them."""
READ_INTERVAL = 0.02
"""The seconds between two reads while the program prints nothing."""


class ProgramError(RuntimeError):
    """A command of `synod` has failed.

    `code`, such as `unknown_snapshot`, does not change between releases. It is `None` if the
    program has printed no error as JSON. `exit_code` is negative if a signal has killed it.
    """

    def __init__(
        self, message: str, exit_code: int = 1, code: str | None = None, hint: str | None = None
    ) -> None:
        super().__init__(f"{message}; {hint}" if hint else message)
        self.message = message
        self.exit_code = exit_code
        self.code = code
        self.hint = hint


def find_program() -> str:
    """`SYNOD` in the environment, or else the program of this wheel, or else `synod` in `PATH`."""
    return os.environ.get("SYNOD") or _program_of_wheel() or "synod"


def _program_of_wheel() -> str | None:
    site = Path(__file__).parent.parent
    for package in metadata.distributions(name="synod-client", path=[str(site)]):
        recorded = [site / file for file in package.files or [] if file.name == "synod"]
        # `pip install --target` moves the program after it has recorded its place.
        for path in [site / "bin" / "synod", *recorded]:
            if path.is_file():
                return str(path.resolve())
    return None


def option_words(name: str, value: Option) -> list[str]:
    """An option as the words of a command."""
    if isinstance(value, bool):
        return [f"--{name}"] if value else []
    values = value if isinstance(value, list | tuple) else [value]
    return [f"--{name}={one}" for one in values if one is not None]


def run(arguments: Sequence[str], progress: bool) -> str:
    """Runs a command to its end, and returns the text that it has printed.

    The program draws its bar only on a terminal and without `--json`. Its standard error is
    therefore a pseudo-terminal, from which the bar is copied to `sys.stderr`.
    """
    command = [find_program(), *arguments, "--color=never"]
    environment = {**os.environ, "TERM": "xterm", "NO_COLOR": "1"}
    with _Terminal(progress) as terminal, tempfile.TemporaryFile() as output:
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=output, stderr=terminal.end, env=environment
        )
        try:
            terminal.follow(process)
        except BaseException:
            _stop(process, terminal)
            output.seek(0)
            for line in output.read().decode(errors="replace").splitlines():
                if "--resume" in line:
                    terminal.say(line)
            raise
        output.seek(0)
        text = output.read().decode(errors="replace")
    if process.returncode:
        # A failed check is no error of the program, but a part of its report.
        message = "\n".join(terminal.error).removeprefix("error: ") or text
        ended = f"the program has ended with {process.returncode}"
        raise ProgramError(message.strip() or ended, process.returncode)
    return text


def _stop(process: subprocess.Popen[bytes], terminal: _Terminal) -> None:
    """Lets the program stop its nodes and save its results. A second signal skips the report."""
    while process.poll() is None:
        try:
            process.terminate()
            terminal.follow(process)
        except KeyboardInterrupt:
            continue


class _Terminal:
    """The program's standard error. Passes on the bar and warnings, and keeps the error."""

    def __init__(self, shows_bar: bool) -> None:
        self._reader, self.end = os.openpty()
        # `select` fails in a process with many open files, and on macOS `poll` takes no terminal.
        os.set_blocking(self._reader, False)
        self.error: list[str] = []
        self._shows_bar = shows_bar
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")
        self._line = ""
        self._drawn = ""
        self._next_draw = 0.0

    def __enter__(self) -> _Terminal:
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._reader)
        os.close(self.end)
        self._draw("")

    def follow(self, process: subprocess.Popen[bytes]) -> None:
        """Reads until the process has ended."""
        while True:
            has_ended = process.poll() is not None
            try:
                piece = os.read(self._reader, 1 << 16)
            except BlockingIOError:
                piece = b""
            if piece:
                self._take(self._decoder.decode(piece))
            elif has_ended:
                return
            else:
                time.sleep(READ_INTERVAL)

    def say(self, line: str) -> None:
        """Prints a line in the place of the bar."""
        self._draw("")
        print(line, file=sys.stderr)

    def _take(self, text: str) -> None:
        *lines, rest = (self._line + text).split("\n")
        for line in map(_visible, lines):
            if self.error or line.startswith("error: "):
                self.error.append(line)
            elif line:
                self.say(line)
        self._line = rest[max(rest.rfind("\r", 0, -1), 0) :]
        bar = _visible(self._line)
        if self._shows_bar and bar.startswith(("█", "░")) and time.monotonic() >= self._next_draw:
            self._next_draw = time.monotonic() + DRAW_INTERVAL
            self._draw(bar)

    def _draw(self, bar: str) -> None:
        if bar != self._drawn:
            print(f"\r{bar:{len(self._drawn)}}\r", end="", file=sys.stderr, flush=True)
            self._drawn = bar


def _visible(line: str) -> str:
    """What a terminal shows of a line that was erased and written again."""
    return re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", line.rstrip("\r").rpartition("\r")[2]).rstrip()
