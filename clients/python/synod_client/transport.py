"""HTTP requests to a node: the token, time limits, and which requests are sent again.

Requests go straight to the node. Proxies of the environment and redirects are not followed.
"""

from __future__ import annotations

import http.client
import json
import math
import os
import re
import socket
import ssl
import threading
import time
import weakref
from collections.abc import Callable, Generator
from contextlib import closing, suppress
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from typing import Any
from urllib.parse import urlsplit

CONNECTION_ERRORS = (OSError, http.client.HTTPException)
"""The errors of a connection that is refused, breaks, or stays silent."""


class ApiError(Exception):
    """A refusal. `code` does not change between releases."""

    retry_after: float | None = None
    """The seconds in the header `Retry-After`."""

    def __init__(self, status: int, code: str, message: str, hint: str | None = None) -> None:
        super().__init__(f"{message}; {hint}" if hint else message)
        self.status = status
        self.code = code
        self.hint = hint


@dataclass
class Request:
    """A request, and what has become of it."""

    method: str
    path: str
    body: str | None = None
    is_idempotent: bool = False
    """Whether it may be sent again although it may have taken effect."""
    is_in_doubt: bool = False
    """Whether an attempt has failed and may have taken effect. `Transport.call` sets it."""


class Transport:
    """The connections to a node, one for each thread of each process.

    A child of `fork` inherits its parent's sockets. It closes its copies without using them,
    because it would read the parent's answers.
    """

    def __init__(self, address: str, timeout: float | None, token: str | None) -> None:
        self.timeout = math.inf if timeout is None else timeout
        self._url = urlsplit(address if "://" in address else f"http://{address}")
        self._headers = _authorization(token)
        self._local = threading.local()

    def call(self, request: Request, timeout: float = math.inf) -> Any:
        """Returns the parsed answer. Asks again where that is safe, until the time is over."""
        deadline = time.monotonic() + min(timeout, self.timeout)
        refusal: ApiError | None = None
        pause = PAUSE_MIN
        breaks = 0
        while True:
            try:
                return self._attempt(request, deadline)
            except ApiError as error:
                request.is_in_doubt |= error.code == "unknown_result" or error.status in (502, 504)
                is_safe = request.is_idempotent or _was_not_examined(error)
                pause = max(pause, error.retry_after or 0)
                if not (is_temporary(error) and is_safe) or time.monotonic() + pause >= deadline:
                    raise
                refusal = error
            except CONNECTION_ERRORS as error:
                was_sent = not isinstance(error, ConnectionRefusedError)
                request.is_in_doubt |= was_sent
                if was_sent and not request.is_idempotent:
                    raise
                if time.monotonic() + pause >= deadline:
                    if refusal:
                        raise refusal from error
                    raise
                # A node that has asked for patience, or may have a transaction, is given the time
                # to restart. Otherwise, a node that is not there is reported at once.
                breaks += 1
                is_awaited = refusal or (request.is_in_doubt and request.method != "GET")
                if not is_awaited and (not was_sent or breaks >= BREAKS_MAX):
                    raise
            time.sleep(pause)
            pause = min(2 * pause, PAUSE_MAX)

    def stream(self, path: str, time_left: Callable[[], float]) -> Generator[bytes, None, None]:
        """Yields the bytes of an event stream. Fails if the connection stays silent, or when the
        caller has no `time_left`, which is asked before each read."""
        silence_max = min(self.timeout, SILENCE_MAX)
        deadline = time.monotonic() + min(silence_max, time_left())
        pid = os.getpid()
        with closing(self._connect(deadline)) as connection:
            sock = connection.sock
            with self._send(connection, Request("GET", path)) as response:
                kind = response.getheader("content-type", "text/event-stream")
                if response.status != 200 or not kind.startswith("text/event-stream"):
                    _read_answer(response, sock, deadline)
                    raise _foreign(response.status)
                while not response.isclosed():
                    seconds = min(silence_max, time_left())
                    if seconds <= 0:
                        raise TimeoutError("timed out")
                    sock.settimeout(seconds)
                    part = response.read1(PART_BYTES)
                    if not part:
                        return
                    yield part
                    if os.getpid() != pid:
                        raise ConnectionAbortedError("the stream belongs to the parent process")

    def _attempt(self, request: Request, deadline: float) -> Any:
        idle: _Idle | None = vars(self._local).pop("idle", None)
        connection = (idle and idle.take()) or self._connect(deadline)
        try:
            sock = connection.sock
            sock.settimeout(_time_left(deadline))
            with self._send(connection, request) as response:
                answer = _read_answer(response, sock, deadline)
        except BaseException as error:
            # After a refusal, the connection is still in step with the node.
            if isinstance(error, ApiError):
                self._local.idle = _Idle(connection)
            else:
                connection.close()
            raise
        self._local.idle = _Idle(connection)
        return answer

    def _connect(self, deadline: float) -> http.client.HTTPConnection:
        is_secure = self._url.scheme == "https"
        kind = http.client.HTTPSConnection if is_secure else http.client.HTTPConnection
        connection = kind(self._url.netloc, timeout=_time_left(deadline))
        connection.connect()
        return connection

    def _send(
        self, connection: http.client.HTTPConnection, request: Request
    ) -> http.client.HTTPResponse:
        headers = self._headers | ({"content-type": "application/json"} if request.body else {})
        path = self._url.path.rstrip("/") + request.path
        connection.request(request.method, path, request.body, headers)
        return connection.getresponse()


def is_temporary(error: ApiError) -> bool:
    """Whether a refusal means "ask again". 502 and 504 come from proxies before a node."""
    if error.status == 429:
        return error.retry_after is not None
    return error.status in (502, 503, 504) and error.code not in ("halted", "undecided")


def _was_not_examined(error: ApiError) -> bool:
    return error.status == 429 or error.code in ("indexing", "unsettled")


class _Idle:
    """A connection between two requests. It is closed with this object, unless it was taken."""

    def __init__(self, connection: http.client.HTTPConnection) -> None:
        self._connection = connection
        self._pid = os.getpid()
        self._since = time.monotonic()
        self._close = weakref.finalize(self, connection.close)

    def take(self) -> http.client.HTTPConnection | None:
        """The connection, unless it is old, another process opened it, or the node closed it."""
        sock = self._connection.sock
        if not sock or self._pid != os.getpid() or time.monotonic() - self._since > IDLE_MAX:
            return None
        # Only an open connection has nothing to read. `select` could tell that too, but it takes
        # no file descriptors above 1,023.
        sock.setblocking(False)
        try:
            sock.recv(1)
        except (BlockingIOError, ssl.SSLWantReadError):
            self._close.detach()
            return self._connection
        except OSError:
            pass
        return None


def _authorization(token: str | None) -> dict[str, str]:
    token = (os.environ.get("SYNOD_API_TOKEN", "") if token is None else token).strip()
    # The error of `http.client` for such a header would quote the token.
    if not re.fullmatch(r"[ -~]*", token):
        raise ValueError("the token has characters that cannot be sent; copy it from api.token")
    return {"authorization": f"Bearer {token}"} if token else {}


def _time_left(deadline: float) -> float | None:
    return None if deadline == math.inf else max(deadline - time.monotonic(), 0.001)


def _read_answer(response: http.client.HTTPResponse, sock: socket.socket, deadline: float) -> Any:
    content = bytearray()
    while not response.isclosed() and response.length != 0:
        if time.monotonic() > deadline:
            raise TimeoutError("timed out")
        sock.settimeout(_time_left(deadline))
        content += response.read1(PART_BYTES)
    # `http.client` takes the end of a connection for the end of the headers or the body.
    has_no_length = response.length is None and not response.chunked
    if response.length or (has_no_length and not content):
        raise http.client.IncompleteRead(bytes(content), response.length)
    if response.status < 300:
        return json.loads(content) if content else None
    try:
        detail = json.loads(content)["error"]
        error = ApiError(response.status, detail["code"], detail["message"], detail.get("hint"))
    except (KeyError, TypeError, ValueError):
        error = _foreign(response.status)
    error.retry_after = _retry_after(response.getheader("retry-after", ""))
    raise error


def _foreign(status: int) -> ApiError:
    message = f"the answer with status {status} is not one of synod's API"
    return ApiError(status, "foreign_answer", message, "check the address, and any proxy")


def _retry_after(header: str) -> float | None:
    """Reads seconds or a date (RFC 9110, section 10.2.3)."""
    if header.strip().isdecimal():
        return float(header)
    with suppress(ValueError):
        return max(parsedate_to_datetime(header).timestamp() - time.time(), 0)
    return None


PAUSE_MIN = 0.02
PAUSE_MAX = 1.0
"""The seconds between two attempts, which double from the first to the second."""
BREAKS_MAX = 3
"""The number of broken connections at which a `GET` fails."""
IDLE_MAX = 4.0
"""The seconds for which an unused connection is trusted, as in Node.js. A node allows 30."""
SILENCE_MAX = 25.0
"""The seconds after which a silent stream is half-open. A node sends a comment every ten."""
PART_BYTES = 1 << 16
