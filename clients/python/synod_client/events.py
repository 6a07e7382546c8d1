"""Follows a node's chain through server-sent events (HTML standard, section 9.2.6)."""

from __future__ import annotations

import codecs
import json
import math
import re
import time
from collections.abc import Generator, Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

from .transport import CONNECTION_ERRORS, ApiError, Request, Transport, is_temporary
from .wallet import Address


class Events(Iterator[dict[str, Any]]):
    """The events after the block `last`. Unlike a generator, it goes on after a `TimeoutError`."""

    def __init__(
        self, transport: Transport, last: str, address: Address | None, timeout: float | None
    ) -> None:
        self._timeout = math.inf if timeout is None else timeout
        self._events = _follow(transport, last, address, self._timeout)

    def __next__(self) -> dict[str, Any]:
        event = next(self._events)
        if event is None:
            raise TimeoutError(f"no event has arrived within {self._timeout} s")
        return event

    def close(self) -> None:
        """Closes the connection, and ends the events."""
        self._events.close()


def _follow(
    transport: Transport, last: str, address: Address | None, timeout: float
) -> Generator[dict[str, Any] | None, None, None]:
    """Yields the events after the block `last`, and connects again whenever the stream ends.

    Yields `None` whenever the caller has waited for `timeout` seconds.
    """
    deadline = time.monotonic() + timeout

    def time_left() -> float:
        return deadline - time.monotonic()

    while True:
        pause = RECONNECT_PAUSE
        try:
            last = _block_id(transport, last, time_left())
            query = {"after": last} | ({"address": address} if address else {})
            with closing(transport.stream(f"/v1/events?{urlencode(query)}", time_left)) as parts:
                for event in parse(parts):
                    last = event.id or last
                    if event.data:
                        yield json.loads(event.data)
                        deadline = time.monotonic() + timeout
        except ApiError as error:
            if not is_temporary(error):
                raise
            pause = max(pause, min(error.retry_after or 0, transport.timeout))
        except CONNECTION_ERRORS:
            pass
        time.sleep(max(min(pause, time_left()), 0))
        if time_left() <= 0:
            yield None
            deadline = time.monotonic() + timeout


@dataclass(frozen=True)
class Event:
    """A complete event. Fields that it lacks are empty."""

    id: str
    data: str


def parse(parts: Iterable[bytes]) -> Iterator[Event]:
    """Yields each event at the empty line that ends it. An unfinished one is dropped."""
    id = ""
    data: list[str] = []
    for line in _lines(parts):
        name, _, value = line.partition(":")
        if name == "id":
            id = value.removeprefix(" ")
        elif name == "data":
            data.append(value.removeprefix(" "))
        elif not line and (id or data):
            yield Event(id, "\n".join(data))
            id = ""
            data = []


def _lines(parts: Iterable[bytes]) -> Iterator[str]:
    rest = ""
    follows_cr = False
    for text in codecs.iterdecode(parts, "utf-8-sig", "replace"):
        # CR LF ends one line, even if it arrives in two parts.
        lines = re.split(r"\r\n|\r|\n", text.removeprefix("\n") if follows_cr else text)
        follows_cr = text.endswith("\r")
        lines[0] = rest + lines[0]
        rest = lines.pop()
        yield from lines


def _block_id(transport: Transport, block: str, timeout: float) -> str:
    """Turns a height into an id: after an interruption, the height may name another block."""
    if not re.fullmatch(r"[1-9][0-9]{0,19}", block):
        return block
    request = Request("GET", f"/v1/blocks/{block}", is_idempotent=True)
    try:
        return str(transport.call(request, timeout)["id"])
    except ApiError as error:
        if is_temporary(error):
            raise
        # The stream can begin after a pruned block, and reports every other refusal itself.
        return block


RECONNECT_PAUSE = 0.1
"""The seconds between the end of a stream and the next request."""
