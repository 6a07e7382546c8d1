"""Runs a command, and leaves none of its processes behind."""

import contextlib
import ctypes
import os
import signal
import subprocess
import time
from typing import TextIO

PR_SET_CHILD_SUBREAPER = 36
# The time that an interrupted command gets to remove its networks and folders.
CLEANUP_SECONDS = 20


def run(command: str, log: TextIO) -> bool:
    """Returns whether the command has succeeded."""
    # Detached nodes leave the process group. This makes them our children when their parent ends.
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    # These would select another program than the commit's, or fewer cases.
    variables = {name: value for name, value in os.environ.items() if not name.startswith("SYNOD")}
    child = subprocess.Popen(
        command.split(),
        env=variables,
        stdin=subprocess.DEVNULL,
        stdout=log,
        stderr=log,
        start_new_session=True,
    )
    try:
        while True:
            pid, status = os.wait()
            if pid == child.pid:
                return status == 0
    except KeyboardInterrupt:
        interrupt(child.pid)
        raise
    finally:
        kill_children()


def interrupt(group: int) -> None:
    deadline = time.monotonic() + CLEANUP_SECONDS
    with contextlib.suppress(ChildProcessError, ProcessLookupError):
        os.killpg(group, signal.SIGINT)
        while time.monotonic() < deadline:
            os.waitpid(-1, os.WNOHANG)
            os.killpg(group, 0)  # Fails when the group is empty.
            time.sleep(0.01)


def kill_children() -> None:
    listing = ["pgrep", "-P", str(os.getpid())]
    while children := subprocess.run(listing, capture_output=True).stdout.split():
        for pid in map(int, children):
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
