"""The steps of the gate, and what each needs from the machine."""

import functools
import shutil
import subprocess
from dataclasses import dataclass


@dataclass(frozen=True)
class Step:
    name: str
    command: str

    @property
    def part(self) -> str:
        return self.name.split("/")[0]

    @property
    def needs_idle_machine(self) -> bool:
        return self.part in ("bench", "calibration")

    @property
    def locks(self) -> list[str]:
        """Two steps with a lock in common do not run at once."""
        return [self.name] + [f"{name} files" for name in SHARED if self.part in SHARED[name]]

    def is_selected_by(self, name: str) -> bool:
        return name in (self.name, self.part) or self.part.startswith(f"{name}-")


# The parts that write to the same files.
SHARED = {
    "book": ["aarch64", "book", "dist"],
    "clients": ["ci", "clients", "libp2p", "protocols"],
    "planted": ["planted-chain", "planted-votes", "specification"],
    "release": ["builds", "month"],
    "view": ["book", "ci"],
}


def all_steps() -> list[Step]:
    """The steps in the order of a run. `ci` makes the build that most long tests use."""
    long = subprocess.check_output(["scripts/test-long", "--steps"], text=True).split()
    return [
        Step("shellcheck", "scripts/suites/shellcheck"),
        Step("actionlint", "actionlint"),
        Step("deny", "cargo deny --locked check bans licenses sources"),
        Step("advisories", "cargo deny --locked check --disable-fetch advisories"),
        Step("gate", "python3 tests/gate.py"),
        Step("ci", ".ci/run"),
        Step("oldest-rust", "scripts/suites/oldest-rust"),
        *(Step(name, f"scripts/test-long {name}") for name in long),
        Step("bench", "cargo run --locked --release --bin synod -- bench all"),
    ]


@functools.cache
def obstacle(part: str) -> str | None:
    """Why this machine cannot run a part, or None."""
    for program, parts in PROGRAMS.items():
        if part in parts and not shutil.which(program):
            return f"needs {program} on PATH"
    for need in NEEDS:
        if part in need.parts:
            probe = subprocess.run(need.probe, shell=True, capture_output=True)
            if probe.returncode != 0:
                return f"needs {need.what}"
    return None


PROGRAMS = {
    "actionlint": ["actionlint"],
    "aarch64-linux-gnu-strip": ["aarch64"],
    "c++": ["fuzz"],
    "cargo-deny": ["advisories", "deny"],
    "node": ["book", "ci", "gate", "protocols"],
    "npm": ["book", "ci", "libp2p"],
    "qemu-aarch64": ["aarch64"],
    "readelf": ["aarch64", "dist"],
    "shellcheck": ["shellcheck"],
}


@dataclass(frozen=True)
class Need:
    what: str
    parts: list[str]
    probe: str


# As root on Debian, the scripts install what they lack.
CAN_INSTALL = '{ [ "$(id -u)" = 0 ] && grep ^ID=debian /etc/os-release; }'
NEEDS = [
    Need(
        "a copy of RustSec's advisories: cargo deny fetch db",
        ["advisories"],
        'ls -d "${CARGO_HOME:-$HOME/.cargo}"/advisory-dbs/*/crates',
    ),
    Need("Chromium", ["book", "ci", "reports"], f"{CAN_INSTALL} || scripts/support/chromium"),
    Need(
        "Python 3.11",
        ["libp2p", "specification"],
        "python3 -c 'import sys; sys.exit(sys.version_info < (3, 11))'",
    ),
    Need(
        "root, with the right to make namespaces",
        ["machines", "slurm"],
        "unshare --net --mount --uts --pid --kill-child --mount-proc true",
    ),
    Need(
        "Slurm, MUNGE and OpenSSH's server",
        ["machines", "slurm"],
        f"{CAN_INSTALL} || bash -c 'type slurmd munged sshd'",
    ),
    Need(
        "glibc for aarch64, as Debian's libc6-arm64-cross has it",
        ["aarch64"],
        "test -e ${QEMU_LD_PREFIX:-/usr/aarch64-linux-gnu}/lib/ld-linux-aarch64.so.1",
    ),
    Need("Linux 6.7, with user namespaces", ["aarch64"], "scripts/support/emulate-aarch64 true"),
    Need(
        "rustup or micromamba",
        ["aarch64", "macos"],
        "command -v rustup || command -v micromamba",
    ),
    Need(
        "the history: git fetch --unshallow",
        ["dist"],
        "git rev-parse --is-shallow-repository | grep false",
    ),
    Need(
        "the `rust-version` of Cargo.toml, in rustup or in OLDEST_RUST",
        ["oldest-rust"],
        "scripts/suites/oldest-rust --find",
    ),
]
