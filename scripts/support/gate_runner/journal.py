"""The folder with the results, the logs and the locks, which several runs may share."""

import contextlib
import fcntl
import json
from dataclasses import asdict, dataclass
from pathlib import Path

from .steps import Step


@dataclass(frozen=True)
class Result:
    commit: str
    has_passed: bool
    seconds: int
    log: str


class Journal:
    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def path(self, kind: str, name: str) -> Path:
        (self.folder / kind).mkdir(parents=True, exist_ok=True)
        return self.folder / kind / name.replace("/", ".")

    def read(self, step: Step) -> Result | None:
        """The last result of a step, or None."""
        path = self.path("results", f"{step.name}.json")
        return Result(**json.loads(path.read_text())) if path.exists() else None

    def write(self, step: Step, result: Result) -> None:
        draft = self.path("results", f"{step.name}.draft")
        draft.write_text(json.dumps(asdict(result)) + "\n")
        draft.replace(draft.with_suffix(".json"))

    def claim(self, step: Step) -> contextlib.ExitStack | None:
        """Returns a context that holds the step's locks, or None if another run has one."""
        modes = dict.fromkeys(step.locks, fcntl.LOCK_EX)
        modes["processor"] = fcntl.LOCK_EX if step.needs_idle_machine else fcntl.LOCK_SH
        with contextlib.ExitStack() as held:
            for name, mode in modes.items():
                file = held.enter_context(self.path("locks", name).open("w"))
                try:
                    fcntl.flock(file, mode | fcntl.LOCK_NB)
                except BlockingIOError:
                    return None
            return held.pop_all()
