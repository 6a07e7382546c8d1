"""Tests that a child of `fork` neither uses nor ends what belongs to its parent."""

import os
import signal
import sys
import traceback
from collections.abc import Callable

from synod_client import Network


def in_child(work: Callable[[], bool]) -> bool:
    """Whether `work` returns true in a child process, within a minute."""
    if pid := os.fork():
        return os.waitpid(pid, 0)[1] == 0
    try:
        signal.alarm(60)
        os._exit(0 if work() else 1)
    except BaseException:
        traceback.print_exc(file=sys.stderr)
        os._exit(2)


def test_a_child_opens_its_own_connection(synod_network: Network) -> None:
    node = synod_network.node

    def port() -> int:
        node.status()
        return node._transport._local.kept.connection.sock.getsockname()[1]

    parents = port()
    assert in_child(lambda: port() != parents)
    assert node.height() == 0


def test_parent_and_child_both_get_all_events(synod_network: Network) -> None:
    node = synod_network.node
    node.mine()
    events = node.events(after=0)
    assert next(events)["height"] == 1
    node.mine()
    assert in_child(lambda: next(events)["height"] == 2)
    node.mine()
    assert next(events)["height"] == 2
    assert next(events)["height"] == 3


def test_a_child_that_closes_a_network_leaves_it_to_its_parent(synod_network: Network) -> None:
    assert in_child(lambda: synod_network.close() is None)
    assert synod_network.dir.exists()
    assert synod_network.node.mine()[0].height == 1
