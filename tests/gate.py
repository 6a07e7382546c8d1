"""Tests scripts/gate in a small repository, whose long tests do what the variable DO says."""

# These rules ask for pytest, which the gate does not need.
# ruff: noqa: PT009, PT027

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SCRIPTS = {
    "test-long": """
        if [[ $1 == --steps ]]; then exec echo bugs/one bugs/two clients protocols; fi
        echo "$1" >>../ran
        eval "$DO"
    """,
    "suites/oldest-rust": "exit 2",
}
HOLD = "echo >../started; read -r <../release"


class GateTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        self.tree = self.folder / "tree"
        shutil.copytree(ROOT / "scripts", self.tree / "scripts")
        shutil.copy(ROOT / ".gitignore", self.tree)
        for name, text in SCRIPTS.items():
            (self.tree / "scripts" / name).write_text(f"#!/usr/bin/env bash\n{text}\n")
        os.mkfifo(self.folder / "started")
        os.mkfifo(self.folder / "release")
        (self.folder / "ran").touch()
        self.git("init -b main")
        self.git("add .")
        self.first = self.commit()

    def git(self, arguments):
        settings = "-c user.name=test -c user.email=test@example.org -c commit.gpgsign=false"
        command = f"git {settings} {arguments}".split()
        return subprocess.check_output(command, cwd=self.tree, text=True)

    def commit(self):
        self.git("commit --allow-empty -m next")
        return self.git("rev-parse HEAD")[:8]

    def start(self, arguments, do="", **variables):
        gate = subprocess.Popen(
            [sys.executable, self.tree / "scripts/gate", *arguments.split()],
            env={**os.environ, "GATE_DIR": "", "DO": do, **variables},
            cwd=self.folder,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.addCleanup(gate.terminate)
        return gate

    def finish(self, gate, code):
        output, _ = gate.communicate()
        self.assertEqual(gate.returncode, code, output)
        return output

    def gate(self, arguments, code, do="", **variables):
        return self.finish(self.start(arguments, do, **variables), code)

    def assert_ran(self, steps):
        self.assertEqual((self.folder / "ran").read_text().split(), steps.split())

    def test_only_a_failed_step_is_repeated_and_its_log_stays(self):
        self.gate("bugs", 1, "echo why; [[ $1 == bugs/two ]]")
        self.assertRegex(self.gate("bugs", 0), f"passed +{self.first} .* bugs/one")
        self.assert_ran("bugs/one bugs/two bugs/one")
        logs = sorted(self.tree.glob("target/gate/logs/bugs.one-*"))
        self.assertEqual([log.read_text() for log in logs], ["why\n", ""])

    def test_a_failure_replaces_a_pass(self):
        self.gate("bugs/one", 0)
        self.assertIn("1 FAILED", self.gate("--again bugs/one", 1, "false"))

    def test_an_earlier_commit_counts_only_on_request(self):
        self.gate("bugs/one", 0)
        self.commit()
        self.assertIn(f"passed earlier {self.first}", self.gate("--list bugs/one", 1))
        self.gate(f"--since {self.first} bugs", 0)
        self.gate("bugs", 0)
        self.assert_ran("bugs/one bugs/two bugs/one")

    def test_a_changed_tree_or_commit_is_not_recorded(self):
        self.commit()
        self.assertIn("commit has changed", self.gate("bugs", 2, "git checkout HEAD~"))
        self.assertIn("?? new", self.gate("bugs", 2, "touch new"))
        self.gate("bugs", 2)
        self.assert_ran("bugs/one bugs/one")
        self.assertIn("2 to run", self.gate("--list bugs", 1))

    def test_a_part_that_cannot_run_is_listed_with_the_reason(self):
        self.assertRegex(self.gate("oldest-rust bugs", 3), "not run +oldest-rust: needs")

    def test_an_unknown_part_or_commit_is_refused(self):
        self.assertIn("unknown part `bug`", self.gate("bugs bug", 2))
        self.gate("--since nothing bugs", 2)
        self.assert_ran("")

    def test_a_variable_or_an_option_moves_the_list(self):
        self.gate("bugs", 0, GATE_DIR="elsewhere")
        self.gate("--list bugs --dir elsewhere", 0)
        self.gate("--list bugs", 1)

    def test_no_other_program_is_tested(self):
        self.gate("bugs", 0, "[[ -z $SYNOD ]]", SYNOD="other")

    def test_ctrl_c_lets_a_step_clean_up_and_ends_its_detached_processes(self):
        detach = "setsid sh -c 'echo $$ >../started; exec cat ../release' & wait"
        gate = self.start("bugs", f"[[ $1 == */one ]] && exit; trap '>../clean' EXIT; {detach}")
        detached = int((self.folder / "started").read_text())
        gate.send_signal(signal.SIGINT)
        self.finish(gate, 130)
        self.assertTrue((self.folder / "clean").exists())
        self.assertRaises(ProcessLookupError, os.kill, detached, 0)
        self.assertIn("1 passed, 1 to run", self.gate("--list bugs", 1))

    def test_two_runs_share_the_steps_and_take_turns_at_shared_files(self):
        first = self.start("clients", HOLD)
        (self.folder / "started").read_text()
        second = self.start("clients protocols bugs")
        self.assertTrue(any("waiting" in line for line in second.stdout))
        self.assert_ran("clients bugs/one bugs/two")
        (self.folder / "release").write_text("\n")
        self.finish(first, 0)
        self.finish(second, 0)
        self.assert_ran("clients bugs/one bugs/two protocols")


if __name__ == "__main__":
    unittest.main()
