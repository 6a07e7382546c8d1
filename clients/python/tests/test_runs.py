"""Simulations and experiments, and how the program is found."""

import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import synod_client
from synod_client import ProgramError, find_program, run_experiment, simulate

SCENARIO: dict[str, Any] = {
    "about": 'Quotes ", a \\, a line\nand 🦀.',
    "peers": 4,
    "topology": {"kind": "complete"},
    "chain": {"block-time": "1 s"},
    "links": {"delay": "20 ms"},
    "stop": {"blocks": 5, "time": "1 min"},
    "seed": None,
}
EXPERIMENT: dict[str, Any] = {
    "name": "delays",
    "repetitions": 2,
    "duration": "20 s",
    "scenario": {"peers": 4, "topology": {"kind": "complete"}, "chain": {"block-time": "1 s"}},
    "axes": [{"name": "delay", "fields": ["links.delay"], "values": ["50 ms", "200 ms"]}],
}


@pytest.fixture(autouse=True)
def _in_an_empty_folder_without_pandas(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SYNOD", os.path.abspath(shutil.which(find_program()) or "synod"))
    monkeypatch.setitem(sys.modules, "pandas", None)
    monkeypatch.chdir(tmp_path)


def test_a_seed_determines_a_simulation_which_leaves_no_file(
    capsys: pytest.CaptureFixture[str],
) -> None:
    runs = [simulate(SCENARIO, seed=seed, progress=False)["outcome"] for seed in (3, 3, 4)]
    assert runs[0]["peers"] == 4
    assert runs[0]["trace_hash"] == runs[1]["trace_hash"] != runs[2]["trace_hash"]
    assert os.listdir() == []
    assert capsys.readouterr() == ("", "")


def test_wrong_input_raises_the_message_of_the_program() -> None:
    with pytest.raises(ProgramError, match=r"(?s)pears.*synod sim schema") as raised:
        simulate({**SCENARIO, "pears": 4})
    assert raised.value.exit_code == 3
    with pytest.raises(ProgramError, match=r"(?s)concensus.*consensus"):
        run_experiment("concensus")
    with pytest.raises(ProgramError, match=r"^in `stop`: missing field `time`"):
        simulate({**SCENARIO, "stop": {"blocks": 5}})
    with pytest.raises(TypeError, match="expected a text"):
        simulate({"peers": {4}})
    assert os.listdir() == []


def test_a_failed_check_keeps_the_file_that_replays_it() -> None:
    split = {"at": "0 s", "do": "partition", "sides": [["0-1"], ["2-3"]]}
    with pytest.raises(ProgramError, match="synod sim replay") as raised:
        simulate({**SCENARIO, "actions": [split]})
    (file,) = os.listdir()
    assert file in str(raised.value)


def test_a_dict_and_its_file_give_the_same_records() -> None:
    rows = run_experiment(EXPERIMENT, results="my results")
    assert [row["seed"] for row in rows] == [1, 2, 1, 2]
    assert rows[0]["block_delay_p50"] < rows[2]["block_delay_p50"]
    again = run_experiment(Path("my results/delays/latest/experiment.toml"), repetitions=1)
    assert [row["block_delay_p50"] for row in again] == [it["block_delay_p50"] for it in rows[::2]]


def test_a_preset_becomes_a_data_frame(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(sys.modules, "pandas")
    only = {"peers": 4, "engine": ["pbft", "raft"], "load": 1}
    frame = run_experiment("consensus", only=only, repetitions=1)
    assert list(frame["engine"]) == ["pbft", "raft"]
    assert (frame["latency_p50"] > 0).all()


@pytest.mark.parametrize(
    ("function", "fields"),
    [
        ("simulate", {**SCENARIO, "stop": {"time": "10000 h"}}),
        ("run_experiment", {**EXPERIMENT, "repetitions": 1000, "duration": "1 h"}),
    ],
)
def test_an_interrupt_during_the_progress_bar_stops_the_program(
    function: str, fields: dict[str, Any]
) -> None:
    script = f"""
import json, os, signal, sys, synod_client
signal.signal(signal.SIGINT, signal.default_int_handler)
try:
    synod_client.{function}(json.loads(sys.argv[1]))
except KeyboardInterrupt:
    try:
        os.waitpid(-1, os.WNOHANG)
    except ChildProcessError:
        print("no child is left")
"""
    command = [sys.executable, "-c", script, json.dumps(fields)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as python:
        assert python.stderr is not None
        shown = b""
        while "░".encode() not in shown:
            shown += (more := os.read(python.stderr.fileno(), 4096))
            assert more, shown
        python.send_signal(signal.SIGINT)
        output, errors = python.communicate()
    assert output == b"no child is left\n"
    assert (b"synod run --resume" in errors) == (function == "run_experiment")
    assert not list(Path().glob("*.toml"))


def test_the_program_of_the_wheel_comes_after_the_variable_and_before_path(tmp_path: Path) -> None:
    site, program = tmp_path / "lib" / "site-packages", tmp_path / "bin" / "synod"
    shutil.copytree(Path(synod_client.__file__).parent, site / "synod_client")
    (info := site / "synod_client-0.1.0.dist-info").mkdir()
    (info / "RECORD").write_text("../../bin/synod,,\n")

    def found(variable: str = "") -> str:
        script = "import synod_client; print(synod_client.find_program(), end='')"
        environment = {**os.environ, "SYNOD": variable, "PYTHONPATH": str(site)}
        return subprocess.check_output([sys.executable, "-c", script], env=environment, text=True)

    assert found() == "synod"
    program.parent.mkdir()
    program.touch()
    assert found() == str(program.resolve())
    assert found("mine") == "mine"
