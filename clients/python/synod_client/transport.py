"""HTTP requests to a node: the token, time limits, and which requests are sent again.

Requests go straight to the node. Proxies of the environment and redirects are not followed.
"""

from __future__ import annotations

import http.client
import json
import math
import os
import re
import threading
import time
import weakref
from collections.abc import Callable, Generator
from contextlib import closing, suppress
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from typing import Any
from urllib.parse import urlsplit

from .connection import Connection, Response, Timeout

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

        def timeout() -> float | None:
            return _as_timeout(min(silence_max, time_left()))

        pid = os.getpid()
        with closing(Connection(self._url, timeout())) as connection:
            response = self._send(connection, Request("GET", path), timeout)
            kind = response.headers.get("content-type", "text/event-stream")
            if response.status != 200 or not kind.startswith("text/event-stream"):
                _read_answer(response)
                raise _foreign(response.status)
            for part in response.body:
                yield part
                if os.getpid() != pid:
                    raise ConnectionAbortedError("the stream belongs to the parent process")

    def _attempt(self, request: Request, deadline: float) -> Any:
        def timeout() -> float | None:
            return _as_timeout(deadline - time.monotonic())

        kept: _Kept | None = vars(self._local).pop("kept", None)
        if not (kept and kept.is_usable()):
            kept = _Kept(Connection(self._url, timeout()))
        try:
            return _read_answer(self._send(kept.connection, request, timeout))
        except BaseException as error:
            # After a refusal, the connection is still in step with the node.
            if not isinstance(error, ApiError):
                kept.close()
            raise
        finally:
            kept.used_at = time.monotonic()
            self._local.kept = kept

    def _send(self, connection: Connection, request: Request, timeout: Timeout) -> Response:
        headers = self._headers | ({"content-type": "application/json"} if request.body else {})
        path = self._url.path.rstrip("/") + request.path
        body = (request.body or "").encode()
        return connection.request(request.method, path, headers, body, timeout)


def is_temporary(error: ApiError) -> bool:
    """Whether a refusal means "ask again". 502 and 504 come from proxies before a node."""
    if error.status == 429:
        return error.retry_after is not None
    return error.status in (502, 503, 504) and error.code not in ("halted", "undecided")


def _was_not_examined(error: ApiError) -> bool:
    return error.status == 429 or error.code in ("indexing", "unsettled")


class _Kept:
    """A connection that is kept between requests. It is closed with this object."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.close = weakref.finalize(self, connection.close)
        self.used_at = time.monotonic()
        self._pid = os.getpid()

    def is_usable(self) -> bool:
        """False if it is closed or old, or if another process has opened it."""
        is_own = self.close.alive and self._pid == os.getpid()
        is_recent = time.monotonic() - self.used_at <= IDLE_MAX
        return is_own and is_recent and self.connection.is_reusable()


def _authorization(token: str | None) -> dict[str, str]:
    token = (os.environ.get("SYNOD_API_TOKEN", "") if token is None else token).strip()
    if not re.fullmatch(r"[ -~]*", token):
        raise ValueError("the token has characters that cannot be sent; copy it from api.token")
    return {"authorization": f"Bearer {token}"} if token else {}


def _as_timeout(seconds_left: float) -> float | None:
    if seconds_left <= 0:
        raise TimeoutError("timed out")
    return None if seconds_left == math.inf else seconds_left


def _read_answer(response: Response) -> Any:
    content = b"".join(response.body)
    if response.status < 300:
        return json.loads(content) if content else None
    try:
        detail = json.loads(content)["error"]
        error = ApiError(response.status, detail["code"], detail["message"], detail.get("hint"))
    except (KeyError, TypeError, ValueError):
        error = _foreign(response.status)
    error.retry_after = _retry_after(response.headers.get("retry-after", ""))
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
