"""The commands of the simulator."""

import json
import subprocess
import tempfile
from pathlib import Path

from synod_client.program import find_program

from .interfaces import command
from .timings import Timings

# Each command with its usual size. The large size is ten times that.
COMMANDS = {
    "sim run pow-speed --seed {seed} --set peers={size}": 300,
    "sim run pow-speed --seed {seed} --set peers=100 --set stop.blocks={size}": 300,
    "sim run pow-speed --seed {seed} --set peers=30 --set stop.blocks={size} "
    "--trace {size}.json": 30,
    "swarm --consensus pow --first-seed {seed} --seeds {size}": 3,
    "swarm --consensus pbft --first-seed {seed} --seeds {size}": 3,
    "attack double-spend --sim --seed {seed} --runs {size} --runs-max {size}": 200,
}


def measure(timings: Timings, seed: int) -> None:
    with tempfile.TemporaryDirectory(prefix="synod-features-") as name:
        for line, usual in COMMANDS.items():
            for size in usual, 10 * usual:
                ms = command(line.format(seed=seed, size=size), Path(name))
                timings.record(line.format(seed="S", size="N"), "command", ms, size)
        listed = subprocess.check_output([find_program(), "classic", "--json"])
        for classic in json.loads(listed)["classics"]:
            line = f"classic {classic['name']}"
            ms = command(f"{line} --seed {seed} --seeds 1", Path(name))
            timings.record(line, "command", ms)


def compare(timings: Timings, _seed: int) -> None:
    """Runs each built-in comparison once, with the seeds of its file."""
    with tempfile.TemporaryDirectory(prefix="synod-features-") as name:
        for file in sorted(COMPARISONS.glob("*.toml")):
            if not file.stem.endswith("-real"):
                line = f"compare {file.stem}"
                timings.record(line, "command", command(line, Path(name)))


COMPARISONS = Path(__file__).resolve().parents[3] / "lab" / "experiment" / "presets"
