"""`--protocol` in the whole program. `scripts/test-long protocols` sets SYNOD_LONG."""

import json
import os
import shlex
import shutil
import subprocess
import time
import venv
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any

import pytest

from synod_client.program import find_program
from synod_protocol import _CLASSES, Chain, Ref, Signed, Tally, _decode, _encode, _Link
from synod_protocol.__main__ import deliver, parse

CLIENTS = Path(__file__).resolve().parents[2]
EXAMPLES = CLIENTS / "python/examples/protocols"
IS_LONG = bool(os.environ.get("SYNOD_LONG"))
MINE = "--protocol mine.py"
UP = "up --consensus mine --nodes 4 --detach"
COMPARE = "compare consensus --only nodes=4 --only load=5 --repetitions 1"
RESULT = "runs/consensus/latest"
PLANTED = "sh -c 'touch ran'"
SCENARIO = """
name = "small"
peers = 4
topology.kind = "complete"
links.delay = "20 ms"
chain.engine.kind = "mine"
load.rate = 2.0
stop.time = "5 s"
"""


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Each test works in a folder with the template. Its name needs quotes in a command."""
    path = tmp_path / "it's; mine"
    path.mkdir()
    monkeypatch.chdir(path)
    monkeypatch.delenv("SYNOD_DIR", raising=False)
    monkeypatch.delenv("SYNOD_PROTOCOL", raising=False)
    synod("new engine --python mine")
    Path("small.toml").write_text(SCENARIO)
    yield
    subprocess.run([find_program(), "down"], capture_output=True, check=False)


def synod(line: str, exit_code: int = 0) -> str:
    """Runs a command, checks its exit code, and returns all that it has printed."""
    command = [find_program(), *shlex.split(line)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == exit_code, done.stdout + done.stderr
    return done.stdout + done.stderr


def synod_json(line: str, exit_code: int = 0) -> Any:
    return json.JSONDecoder().raw_decode(synod(f"{line} --json", exit_code))[0]


def edit(file: str, old: str, new: str) -> None:
    text = Path(file).read_text()
    assert old in text
    Path(file).write_text(text.replace(old, new))


def before_each_vote(statement: str) -> None:
    vote = "state.voted_round = block.round"
    edit("mine.py", vote, f"{statement}; {vote}")


def wait(is_reached: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 90
    while not is_reached():
        assert time.monotonic() < deadline
        time.sleep(0.1)


def test_a_new_file_replaces_no_file_and_no_engine() -> None:
    assert "`mine.py` exists" in synod("new engine --python mine", 2)
    assert "an engine is called `jolteon`" in synod("new engine --python jolteon", 2)


@pytest.mark.parametrize("example", ["dag", "jolteon"])
def test_a_new_file_can_begin_with_another_example(example: str) -> None:
    Path("mine.py").unlink()
    synod(f"new engine --python mine --example {example}")
    assert synod_json(f"{MINE} sim run small.toml")["outcome"]["chain"]["height"] > 0


def test_the_option_counts_anywhere_and_replaces_the_variable(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert "--protocol FILE" in synod("sim run small.toml", 3)
    assert "--protocol FILE" in synod("swarm --consensus mine", 2)
    synod("new engine --python other")
    monkeypatch.setenv("SYNOD_PROTOCOL", "other.py; mine.py")
    outcome = synod_json("sim run small.toml")["outcome"]
    monkeypatch.setenv("SYNOD_PROTOCOL", "missing.py")
    assert synod_json("sim run small.toml", 3)["error"]["code"] == "protocol"
    again = synod_json("sim run small.toml --protocol=mine.py")["outcome"]
    assert again["trace_hash"] == outcome["trace_hash"]


def test_an_exception_comes_with_its_traceback_and_a_command_that_replays_it() -> None:
    before_each_vote("print('voting in', block.round); 1 / (block.round - 2)")
    failure = synod_json(f"{MINE} sim run small.toml", 5)["failed"]
    assert "in vote_rule\n" in failure["reason"]
    replay = synod(failure["replay"].removeprefix("synod ") + " --last 2000", 5)
    assert "reproduced: both runs failed" in replay
    assert "ZeroDivisionError" in replay
    assert "print: voting in 1" in replay
    [failure] = synod_json(f"{MINE} swarm --consensus mine --twins 1 --seeds 1", 5)["failures"]
    assert failure["replay"] == f"synod sim replay --swarm mine --seed 0 --twins 1 {MINE}"


LONER = """
from dataclasses import dataclass
from synod_protocol import GENESIS, Chain

@dataclass
class Led:
    by: int

class Loner(Chain):
    name = "mine"
    defaults = {"commits": True}

    def start(self, saved):
        self.has_led = False

    def advance(self):
        self.set_round(1)
        if self.has_work and not self.has_led:
            self.has_led = True
            self.save(Led(self.me))
            self.propose(1, [GENESIS], "hello")
        for block in self.vertices_of(1):
            if self.params["commits"] and block.author == self.me:
                self.commit(block.ref)
"""


def test_a_replay_ends_at_a_fork_and_tells_its_branches() -> None:
    Path("mine.py").write_text(LONER)
    replay = synod_json(f"{MINE} sim replay small.toml --seed 1", 5)
    assert replay["reproduced"]
    assert replay["last"][-1].startswith(replay["failed"]["time"])
    assert any('data ("hello")' in event for event in replay["last"])
    assert replay["diagnosis"]["common"] == "r0/v0/0000"
    for branch in replay["diagnosis"]["branches"]:
        [block] = branch["blocks"]
        assert (block["round"], block["leader"]) == (1, branch["node"])
        assert block["messages"][0]["senders"] == [branch["node"]]


def test_the_replay_of_a_deadlock_tells_what_each_validator_has_saved_and_sent() -> None:
    Path("mine.py").write_text(LONER)
    Path("small.toml").write_text(SCENARIO + 'stall-max = "2 s"\nchain.params.commits = false\n')
    replay = synod(f"{MINE} sim replay small.toml --seed 1", 5)
    assert "p2 is running in its round 1, led by p1\n    saved: Led(by=2)\n" in replay
    assert "last sent `proposal`" in replay


def test_a_lie_that_changes_nothing_gets_a_warning() -> None:
    liar = "adversaries = [{ peers = [1], behaviour = 'scheduled' }]\n"
    lie = "schedule = [{ do = 'lie', peers = [1], change = 'lower-number', nth = 99 }]\n"
    Path("small.toml").write_text(SCENARIO + liar + lie)
    assert "no lie has changed a message" in synod(f"{MINE} sim run small.toml")


def test_the_swarm_finds_that_votes_are_not_saved_and_that_the_clock_is_read() -> None:
    template = Path("mine.py").read_text()
    before_each_vote("__import__('time').time()")
    assert "not deterministic" in synod(f"{MINE} sim run small.toml", 5)
    if IS_LONG:
        Path("mine.py").write_text(template.replace("self.save(state)", "pass"))
        assert "unsafe" in synod(f"{MINE} swarm --consensus mine --seeds 50", 5)


def test_an_attack_in_the_simulator_ends_with_the_failure_of_its_protocol() -> None:
    before_each_vote("1 / 0")
    output = synod(f"{MINE} attack double-spend --sim --consensus mine", 5)
    assert "ZeroDivisionError" in output
    assert "panicked" not in output


def test_a_byzantine_voter_cannot_spoil_a_tally() -> None:
    validator = Chain()
    validator.stakes, validator.quorum = [1] * 4, 3
    validator._link = _Link([0], 1)
    tally: Tally[Any] = Tally(validator)

    def add(sender: int, signer: int, statement: Any) -> Any:
        validator._link.sender = sender
        return tally.add(Signed(statement, (signer,), (f"{signer} signs {statement!r}",)))

    block = Ref(99, 0, "a")
    add(0, 0, tuple(block))  # Python finds it equal, but it has another signature.
    add(0, 1, block)
    add(1, 1, block)
    for old_round in range(50):
        add(0, 1, Ref(old_round, 0, "a"))
    assert add(2, 2, block) is None
    assert add(3, 3, block).signers == (1, 2, 3)
    assert add(0, 0, block) is None
    with pytest.raises(ValueError, match="would not fit"):
        _decode({"signed": "@ 99/0/a", "by": []})


def test_receivers_share_only_signed_values_that_cannot_change() -> None:
    vote = {"signed": [1, 2], "by": [[0, "a"]]}
    assert _decode(vote).statement is _decode({**vote, "by": [[1, "b"]]}).statement
    assert _encode(replace(_decode(vote), statement=3))["signed"] == 3
    assert _decode({**vote, "signed": [1, 3]}).statement == (1, 3)
    mutable = {"signed": [{"list": [1]}], "by": [[0, "b"]]}
    _decode(mutable).statement[0].append(2)
    assert _decode(mutable).statement == ([1],)


def test_a_frozen_statement_with_a_cached_property_is_not_shared(monkeypatch) -> None:
    @dataclass(frozen=True)
    class Note:
        seen = cached_property(lambda self: set())

    monkeypatch.setitem(_CLASSES, "Note", Note)
    vote = {"signed": {"Note": []}, "by": [[0, "a"]]}
    _decode(vote).statement.seen.add(1)
    assert _decode(vote).statement.seen == set()


def test_a_receiver_that_changes_a_message_does_not_change_it_for_the_next() -> None:
    class Appender(Chain):
        def on_note(self, sender, items):
            self.items = items
            items.append(2)

    event = dict(type="message", sender=0, kind="note", vertex=None, body=[{"list": [1]}])
    for id in (1, 2):
        step = {"call": "step", "id": id, "event": event}
        request = parse(json.dumps(step, separators=(",", ":")))
        assert request == step
        receiver = Appender()
        deliver(receiver, request["event"])
        assert receiver.items == [1, 2]


def test_a_protocol_runs_in_the_environment_of_the_program(tmp_path: Path) -> None:
    environment = tmp_path / "environment"
    venv.create(environment, symlinks=True)
    program = shutil.copy(find_program(), environment / "bin/synod")
    (next(environment.glob("lib/*/site-packages")) / "installed_here.py").touch()
    edit("mine.py", "from synod_protocol", "import installed_here\nfrom synod_protocol")
    assert "installed_here" in synod(f"{MINE} sim list", 3)
    subprocess.run([program, *MINE.split(), "sim", "list"], check=True)
    synod(f"--protocol '{environment}/bin/python mine.py' sim list")


def test_a_file_in_the_place_of_a_name_gets_a_hint() -> None:
    assert "the `name` of its class" in synod("swarm --consensus mine.py", 2)
    assert "`mine.py` has the engine `mine`" in synod(f"{MINE} swarm --consensus other", 2)
    for command in ["swarm --seeds 1", "up --detach"]:
        assert "add `--consensus mine`" in synod(f"{MINE} {command}", 2)


def test_the_swarm_and_its_replay_have_the_given_nodes_and_parameters() -> None:
    edit("mine.py", "    votes = (", "    defaults = {'rule': 'old'}\n    votes = (")
    edit("mine.py", "self.state = saved", "{}[self.n, self.params['rule']]; self.state = saved")
    swarm = f"{MINE} swarm --consensus mine --seeds 2"
    failures = synod_json(f"{swarm} --nodes 5,6 --param rule=new", 5)["failures"]
    for failure, nodes in zip(failures, (5, 6), strict=True):
        assert f"({nodes}, 'new')" in failure["reason"]
        assert f"({nodes}, 'new')" in synod(failure["replay"].removeprefix("synod "), 5)
    assert "unknown" in synod(f"{swarm} --param unknown=1", 2)
    assert "4 to 40" in synod(f"{swarm} --nodes 3", 2)


def test_what_a_protocol_prints_need_not_be_deterministic() -> None:
    before_each_vote("print(self.ballots)")
    edit("mine.py", "        return (\n", "        print('checking', self); return (\n")
    assert "print: checking <" in synod(f"{MINE} sim replay small.toml --seed 1 --last 2000")


def test_one_twin_cannot_fork_it_and_two_can() -> None:
    synod(f"{MINE} swarm --consensus mine --twins 1 --seeds 2")
    assert "validators" in synod("swarm --consensus pow --twins 1", 2)
    if IS_LONG:
        assert "unsafe" in synod(f"{MINE} swarm --consensus mine --twins 2 --seeds 200", 5)


def test_a_double_spend_follows_a_stated_quorum_of_five_in_six() -> None:
    edit("mine.py", "    votes = (", "    quorum_above = (4, 5)\n    votes = (")
    before_each_vote("assert (self.n, self.quorum, self.f) == (6, 5, 1)")
    synod(f"{MINE} up --consensus mine --nodes 6 --detach")
    for backend in ("--sim --consensus mine", "--timeout 2m"):
        report = synod_json(f"{MINE} attack double-spend {backend}")
        assert (report["undone"], len(report["turned"])) == (1, 4), report
    synod(f"{MINE} swarm --consensus mine --twins 1 --seeds 1")
    if IS_LONG:
        synod(f"{MINE} conformance --consensus mine --param timeout_ms=300")


def test_a_double_spend_tells_its_steps_at_once_and_gives_up_on_an_unstated_quorum() -> None:
    five = "    def is_quorum(self, by):\n        return len(set(by)) >= 5\n\n"
    edit("mine.py", "    def start(", f"{five}    def start(")
    synod(f"{MINE} up --consensus mine --nodes 6 --detach")
    command = [find_program(), *shlex.split(f"{MINE} attack double-spend --timeout 10s")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as attack:
        assert attack.stdout
        assert any("pays the merchant" in line for line in attack.stdout)
        assert any(Path().glob("**/attackers/*-copy")), "the attack must still run"
        rest = attack.stdout.read()
    assert attack.returncode == 0, rest
    assert "gives up after 10 s: neither side has a final block" in rest
    assert "mine states no quorum" in rest


def test_real_nodes_run_it_and_are_not_started_with_other_code() -> None:
    before_each_vote("print('voting in', block.round)")
    synod(f"{MINE} {UP}")
    synod(f"{MINE} tx send --from alice --to bob --amount 1 --wait 1")
    wait(lambda: "voting in" in synod(f"{MINE} logs peer1"))
    synod(f"{MINE} fault restart peer2")
    attack = synod(f"{MINE} attack double-spend")
    assert "The merchant has lost" in attack
    assert "lost nothing" not in attack
    assert "needs the protocol `mine`" in synod("status", 3)
    Path("invitation.toml").write_text(synod(f"{MINE} invite").partition("note:")[0])

    edit("mine.py", "voting in", "a vote in")
    for line in ("fault restart peer2", "attack double-spend", "join invitation.toml"):
        assert "`mine` has changed" in synod(f"{MINE} {line}", 3)
    assert synod_json(f"{MINE} status")["peers"][1]["status"]
    edit("mine.py", "def ", "de ")
    assert "stopped 4 nodes" in synod(f"{MINE} down")


def test_commits_without_a_certificate_are_no_agreement() -> None:
    """Each validator commits a block of its own."""
    edit("mine.py", "self.leader(self.round) == self.me", "True")
    own = "[self.commit(it.ref) for it in self.vertices_of(1) if it.author == self.me]"
    edit("mine.py", "self.vote_rule()", own)
    edit("mine.py", "block.author == self.leader(block.round)", "True")
    assert "two blocks are final at height 1" in synod(f"{MINE} sim run small.toml", 5)
    synod(f"{MINE} {UP}")
    sent = synod_json(f"{MINE} tx send --from alice --to bob --amount 1")
    wait(lambda: "conflicting blocks at height 1" in synod(f"{MINE} logs peer1"))
    assert "conflicting blocks at height 1" in synod(f"{MINE} status", 5)
    status = synod_json(f"{MINE} status", 5)
    assert not status["agree"]
    assert all(peer["status"] for peer in status["peers"])
    for line in ("chain", "chain --tree"):
        assert "conflicting blocks at height 1" in synod(f"{MINE} {line}", 5)
    assert "warning: nodes have conflicting commits" in synod(f"{MINE} wallet balance bob")
    shown = synod_json(f"{MINE} tx show {sent['id']}")
    assert "conflicting blocks at height 1" in shown["conflicting_commits"]
    assert "goes on from a block in `synod chain --tree" in synod(f"{MINE} status", 5)
    synod(f"{MINE} switch pbft --at 0 --yes")
    assert "warning" not in synod(f"{MINE} wallet balance bob")


def test_a_commit_beside_the_chain_fails_a_run() -> None:
    before_each_vote("self.commit(self.last_committed._replace(id='1' * 64))")
    assert "neither extends the other" in synod(f"{MINE} sim run small.toml", 5)


def test_a_node_ends_with_the_failure_of_its_protocol() -> None:
    edit("mine.py", "self.set_round(self.round)", "1 / 0")
    assert "ZeroDivisionError" in synod(f"{MINE} {UP}", 4)
    output = synod(f"{MINE} node --config .synod/net/peer1/node.toml", 5)
    assert "error: the protocol `mine` failed" in output
    assert "panicked" not in output
    assert "ZeroDivisionError" in synod(f"{MINE} conformance --consensus mine", 5)


def test_values_of_wrong_types_are_a_mistake_in_a_simulation_but_stop_no_real_node() -> None:
    before_each_vote("self.send((self.me + 1) % self.n, 'vote', 7)")
    assert "AttributeError" in synod(f"{MINE} sim run small.toml", 5)
    edit("mine.py", "self.send(", "self.me == 0 and self.send(")
    synod(f"{MINE} {UP}")
    synod(f"{MINE} tx send --from alice --to bob --amount 1 --wait 1")
    wait(lambda: "AttributeError" in synod(f"{MINE} logs peer2"))
    assert all(peer["status"] for peer in synod_json(f"{MINE} status")["peers"])


def test_a_result_is_read_but_not_continued_with_other_code() -> None:
    synod("new engine --python other")
    synod(f"{MINE} --protocol other.py {COMPARE} --only consensus=mine,jolteon")
    [protocol] = json.loads(Path(RESULT, "manifest.json").read_text())["origin"]["protocols"]
    assert protocol["name"] == "mine"
    synod(f"{MINE} run --resume {RESULT}")
    assert "needs the protocol `mine`" in synod(f"report {RESULT}", 3)
    before_each_vote("pass")
    assert "`mine` has changed" in synod(f"{MINE} run --resume {RESULT}", 3)
    assert "warning: the protocol `mine` has changed" in synod(f"{MINE} report {RESULT}")


def test_the_tasks_of_a_slurm_job_get_it(monkeypatch: pytest.MonkeyPatch) -> None:
    """A stand-in for `sbatch` runs the only task, in another folder and without the variable."""
    task = "cd / && SLURM_ARRAY_TASK_ID=1 env -u SYNOD_PROTOCOL bash"
    sbatch = f'for script; do :; done\n({task} "$script") >/dev/null 2>&1 &\necho 7'
    for name, text in [("sbatch", sbatch), ("squeue", "")]:
        Path(name).write_text(f"#!/bin/sh\n{text}\n")
        Path(name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{Path.cwd()}:{os.environ['PATH']}")
    monkeypatch.setenv("SYNOD_PROTOCOL", "mine.py")
    synod(f"{COMPARE} --only consensus=mine --on slurm")


def test_the_search_for_attacks_tries_it_and_reports_its_exceptions() -> None:
    search = f"{MINE} attack search --consensus mine --tries 3"
    assert "the search found no way" in synod(search)
    before_each_vote("1 / 0")
    assert "ZeroDivisionError" in synod(search, 5)


def test_it_is_not_started_on_other_machines() -> None:
    Path("hosts.txt").write_text("localhost address=127.0.0.1\n")
    assert "not copied to other machines" in synod(f"{MINE} {UP} --hosts hosts.txt", 2)


def test_a_command_in_a_file_never_runs() -> None:
    planted = json.dumps(PLANTED)
    synod(f"{MINE} {UP}")
    invitation = synod(f"{MINE} invite").partition("note:")[0]
    synod("down")
    synod(f"{MINE} {COMPARE} --only consensus=mine")
    files = {
        ".synod/net/net.toml": "up --detach",
        ".synod/net/genesis.toml": "node --config .synod/net/peer1/node.toml",
        "small.toml": "sim run small.toml",
        "invitation.toml": "join invitation.toml",
        f"{RESULT}/manifest.json": f"run --resume {RESULT}",
        f"{RESULT}/experiment.toml": f"run {RESULT}/experiment.toml",
    }
    Path("invitation.toml").write_text(invitation)
    for file, line in files.items():
        text = Path(file).read_text()
        assert '"mine"' in text
        # As the protocol's name, as a field, and as the file that a name might suggest.
        for changed in (text.replace('"mine"', planted), f"protocol = {planted}\n{text}", text):
            Path(file).write_text(changed)
            Path("mine.py").write_text("open('ran', 'w')")
            synod(line, 3)
            assert not Path("ran").exists(), f"{file}: {changed}"
    synod(f"--protocol {planted} status", 3)
    assert Path("ran").exists()


def test_a_process_of_synod_takes_no_protocol_from_its_arguments(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Its arguments can be the names of nodes in a network's files."""
    monkeypatch.setenv("SYNOD_INHERITED_PROTOCOLS", "[]")
    synod(f"sim list --protocol {json.dumps(PLANTED)}")
    assert not Path("ran").exists()


if IS_LONG:
    PROTOCOLS = [
        ("mine.py", "mine", 50),
        (str(EXAMPLES / "jolteon.py"), "jolteon-py", 50),
        (str(EXAMPLES / "dag.py"), "dag-py", 10),
        (str(EXAMPLES / "ibft.py"), "ibft", 10),
        (str(EXAMPLES / "streamlet.py"), "streamlet", 10),
        (shlex.join(["node", str(CLIENTS / "javascript/examples/baton.js")]), "baton-js", 10),
    ]

    @pytest.mark.parametrize(
        ("flaw", "options"), [("quorum", "--nodes 6"), ("lock", "--goal liveness"), ("seal", "")]
    )
    def test_the_search_rediscovers_a_flaw_of_ibft(flaw: str, options: str) -> None:
        synod("new engine --python ibft --example ibft")
        search = f"--protocol ibft.py attack search --consensus ibft {options}"
        assert synod_json(f"{search} --set chain.params.flaw={flaw}", 5)["attack"]["is_tolerated"]

    @pytest.mark.parametrize(("command", "name", "seeds"), PROTOCOLS)
    def test_an_example_passes_the_swarm_and_conforms(command: str, name: str, seeds: int) -> None:
        options = f"--protocol {shlex.quote(command)} --consensus {name}"
        synod(f"swarm {options} --seeds {seeds}")
        features = synod_json(f"conformance {options} --param timeout_ms=300")["features"]
        assert {"name": "light clients", "works": True, "reason": None} in features
