"""Simulations and experiments, run by the program `synod`."""

from __future__ import annotations

import importlib
import json
import math
import os
import re
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from .program import Option, ProgramError, option_words, run

CHECK_FAILED = 5
"""The exit code of a run that has failed a check."""


def simulate(
    scenario: Mapping[str, Any], *, seed: int | None = None, progress: bool = True
) -> dict[str, Any]:
    """Simulates a scenario, given with the fields of its file.

    Returns what `synod sim run --json` prints. Raises `ProgramError` if the scenario is wrong or
    fails a check.
    """
    if "outputs" in scenario:
        raise ValueError("`simulate` writes no files; remove `outputs`, or use `synod sim run`")
    named = {"name": "scenario", **scenario}
    with _as_file(named) as file, tempfile.TemporaryDirectory(prefix="synod-") as out:
        run(["sim", "run", file, f"--out={out}", *option_words("seed", seed)], progress)
        (outcome,) = Path(out).iterdir()
        result: dict[str, Any] = json.loads(outcome.read_bytes())
    del result["file"]
    return result


def run_experiment(
    experiment: str | os.PathLike[str] | Mapping[str, Any],
    *,
    only: Mapping[str, object] | None = None,
    results: str | os.PathLike[str] = "runs",
    progress: bool = True,
    **options: Option,
) -> Any:
    """Runs an experiment: a name of `synod compare`, a TOML file, or the fields of such a file.

    `only` gives axes other values, as in `{"peers": [4, 8], "engine": "pbft"}`. Further arguments
    are options of the command, such as `repetitions=3`. The report goes to a folder in `results`.

    Returns a row for each run, with its axes, seed and metrics: a `pandas.DataFrame`, or a list of
    dicts if pandas is not installed. Raises `ProgramError` if the experiment is wrong or a run
    fails.
    """
    words = option_words("results", results)
    for axis, values in (only or {}).items():
        words += option_words("only", f"{axis}={_listed(values)}")
    for name, value in options.items():
        words += option_words(name.replace("_", "-"), value)
    if isinstance(experiment, Mapping):
        with _as_file(experiment) as file:
            text = run(["run", file, *words], progress)
    else:
        is_name = isinstance(experiment, str) and re.fullmatch(r"[\w-]+", experiment)
        text = run(["compare" if is_name else "run", os.fspath(experiment), *words], progress)
    # Another process may have moved the link `latest`, so the folder is taken from the text.
    reports = re.findall(r"([^/\n]+/[^/\n]+)/report\.html$", text, re.MULTILINE)
    if not reports:
        raise ProgramError(f"the command has made no records:\n{text}", 0)
    folder = Path(results, reports[-1])
    if progress:
        print(f"report: {folder / 'report.html'}", file=sys.stderr)
    rows = [_row(json.loads(line)) for line in (folder / "records.jsonl").read_bytes().splitlines()]
    try:
        pandas = importlib.import_module("pandas")
    except ImportError:
        return rows
    # With `None`, a metric that no run has measured would not be a column of numbers.
    return pandas.DataFrame(
        [{name: math.nan if it is None else it for name, it in row.items()} for row in rows]
    )


def _row(record: Mapping[str, Any]) -> dict[str, Any]:
    unmeasured = dict.fromkeys(record["unmeasured"])
    metrics = dict(sorted({**unmeasured, **record["figures"]}.items()))
    return {**record["values"], "seed": record["seed"], **metrics}


def _listed(values: object) -> str:
    if isinstance(values, Iterable) and not isinstance(values, str):
        return ",".join(map(_listed, values))
    return str(values).lower() if isinstance(values, bool) else str(values)


@contextmanager
def _as_file(fields: Mapping[str, Any]) -> Iterator[str]:
    """A TOML file in the current folder, from which the paths of its data files are then read.

    It stays after a failed check, because the command that replays the run names it.
    """
    lines = _pairs(fields)
    folder = "." if os.access(".", os.W_OK) else None
    descriptor, file = tempfile.mkstemp(prefix="synod-", suffix=".toml", dir=folder)
    is_kept = False
    try:
        with open(descriptor, "w", encoding="utf-8") as opened:
            opened.writelines(f"{line}\n" for line in lines)
        yield os.path.relpath(file)
    except ProgramError as error:
        is_kept = error.exit_code == CHECK_FAILED and Path(file).name in str(error)
        # The caller has never seen the file, each of whose lines is one field.
        place = re.match(rf"\S*{Path(file).name}: (?:line (\d+), column (\d+): )?", str(error))
        if place:
            is_inside = place[2] not in (None, "1") and int(place[1]) <= len(lines)
            field = lines[int(place[1]) - 1].split('"')[1] if is_inside else None
            error.message = (f"in `{field}`: " if field else "") + str(error)[place.end() :]
            error.args = (error.message,)
        raise
    finally:
        if not is_kept:
            os.remove(file)


def _pairs(fields: Mapping[Any, Any]) -> list[str]:
    """A field that is `None` is left out, so it has its default."""
    return [f"{_toml(str(key))} = {_toml(it)}" for key, it in fields.items() if it is not None]


def _toml(value: Any) -> str:
    if hasattr(value, "tolist"):  # The numbers and arrays of NumPy.
        value = value.tolist()
    if isinstance(value, os.PathLike):
        value = os.fspath(value)
    if isinstance(value, str | bool):
        return json.dumps(value, ensure_ascii=False).replace("\x7f", r"\u007f")
    if isinstance(value, int | float):
        return str(value)
    if isinstance(value, Mapping):
        return "{" + ", ".join(_pairs(value)) + "}"
    if isinstance(value, list | tuple | range):
        return "[" + ", ".join(map(_toml, value)) + "]"
    raise TypeError(f"expected a text, number, bool, list or dict, but got {value!r}")
