"""Fixtures for pytest: a network for each test, or one for the whole run."""

from __future__ import annotations

from collections.abc import Iterator
from zlib import crc32

import pytest

from .network import Network, is_copy


@pytest.fixture
def synod_network(request: pytest.FixtureRequest) -> Iterator[Network]:
    """A network for one test. A marker sets its options: `@pytest.mark.synod(nodes=4)`.

    The test's name is the seed, so that a test sees the same ids in every run.
    """
    marker = request.node.get_closest_marker("synod")
    options = dict(marker.kwargs) if marker else {}
    if not is_copy(options):
        options.setdefault("seed", crc32(request.node.nodeid.encode()))
    with Network(**options) as network:
        yield network


@pytest.fixture(scope="session")
def synod_shared_network() -> Iterator[Network]:
    """A network for all tests of a run."""
    with Network() as network:
        yield network


def pytest_configure(config: pytest.Config) -> None:
    """Registers the marker."""
    marker = "synod(**options): options of the test's network, as for `synod up`"
    config.addinivalue_line("markers", marker)
