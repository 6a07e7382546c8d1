"""One HTTP/1.1 connection (RFC 9112).

`http.client` takes longer to read the headers of an answer than a node takes to answer. This module
raises its exceptions, which programs catch.
"""

from __future__ import annotations

import re
import socket
import ssl
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from http.client import (
    BadStatusLine,
    HTTPException,
    IncompleteRead,
    InvalidURL,
    LineTooLong,
    RemoteDisconnected,
)
from urllib.parse import SplitResult

Timeout = Callable[[], float | None]
"""Returns the seconds that the next read or write may take. `None` is no limit."""


@dataclass(frozen=True)
class Response:
    """An answer whose body has yet to be read. The names of the headers are in lower case."""

    status: int
    headers: dict[str, str]
    body: Iterator[bytes]


class Connection:
    """Sends one request at a time. Read each body to its end before the next."""

    def __init__(self, url: SplitResult, timeout: float | None) -> None:
        is_secure = url.scheme == "https"
        address = url.hostname or "", url.port or (443 if is_secure else 80)
        self.sock = socket.create_connection(address, timeout)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)
        if is_secure:
            self.sock = ssl.create_default_context().wrap_socket(
                self.sock, server_hostname=url.hostname
            )
        self._host = url.netloc.rpartition("@")[2].encode("idna").decode()
        self._received = b""
        self._will_close = False

    def request(
        self, method: str, path: str, headers: Mapping[str, str], body: bytes, timeout: Timeout
    ) -> Response:
        line = f"{method} {path} HTTP/1.1"
        if not REQUEST_LINE.fullmatch(line):
            raise InvalidURL(f"{method!r} and {path!r} must be ASCII without spaces")
        fields = {"host": self._host, "accept-encoding": "identity", "content-length": len(body)}
        head = "".join(f"{name}: {value}\r\n" for name, value in {**fields, **headers}.items())
        self.sock.settimeout(timeout())
        self.sock.sendall(f"{line}\r\n{head}\r\n".encode() + body)
        while (response := self._read_response(method, timeout)).status < 200:
            pass
        return response

    def is_reusable(self) -> bool:
        """Whether the node still keeps the connection open, and has sent nothing unasked."""
        if self._will_close or self._received:
            return False
        # `select` could tell that too, but it takes no file descriptors above 1,023.
        self.sock.setblocking(False)
        try:
            self.sock.recv(1)
        except OSError as error:
            return isinstance(error, BlockingIOError | ssl.SSLWantReadError)
        return False

    def close(self) -> None:
        self.sock.close()

    def _read_response(self, method: str, timeout: Timeout) -> Response:
        line = self._read_line(timeout)
        found = STATUS_LINE.match(line)
        if not found:
            raise BadStatusLine(line)
        status = int(found["status"])
        headers = self._read_fields(timeout)
        self._will_close = found["minor"] == "0" or "close" in headers.get("connection", "").lower()
        body: Iterator[bytes]
        if method == "HEAD" or status < 200 or status in (204, 304):
            body = iter(())
        elif headers.get("transfer-encoding", "").lower() == "chunked":
            body = self._read_chunks(timeout)
        elif headers.get("content-length", "").isdecimal():
            body = self._read_exactly(int(headers["content-length"]), timeout)
        else:
            body = self._read_to_end(timeout)
        return Response(status, headers, body)

    def _read_fields(self, timeout: Timeout) -> dict[str, str]:
        fields: dict[str, str] = {}
        for _count in range(FIELDS_MAX):
            name, _, value = self._read_line(timeout).partition(":")
            if not name:
                return fields
            fields[name.lower()] = value.strip()
        raise HTTPException(f"got more than {FIELDS_MAX} headers")

    def _read_chunks(self, timeout: Timeout) -> Iterator[bytes]:
        while found := CHUNK_SIZE.match(self._read_line(timeout)):
            size = int(found[0], 16)
            yield from self._read_exactly(size, timeout)
            # An empty line ends each chunk. In the last one, fields may come before it.
            self._read_fields(timeout)
            if size == 0:
                return
        raise IncompleteRead(b"")

    def _read_to_end(self, timeout: Timeout) -> Iterator[bytes]:
        # Without a length, an empty body may have been cut off.
        yield from self._read_exactly(1, timeout)
        while part := self._read_some(PART_BYTES, timeout):
            yield part

    def _read_exactly(self, size: int, timeout: Timeout) -> Iterator[bytes]:
        while size:
            part = self._read_some(size, timeout)
            if not part:
                raise IncompleteRead(b"", size)
            size -= len(part)
            yield part

    def _read_some(self, size_max: int, timeout: Timeout) -> bytes:
        """Returns no bytes once the node has closed the connection."""
        received = self._received or self._receive(timeout)
        self._received = received[size_max:]
        return received[:size_max]

    def _read_line(self, timeout: Timeout) -> str:
        while b"\n" not in self._received:
            if len(self._received) > PART_BYTES:
                raise LineTooLong("a line")
            part = self._receive(timeout)
            if not part:
                raise RemoteDisconnected("the node has closed the connection")
            self._received += part
        line, _, self._received = self._received.partition(b"\n")
        return line.decode("latin-1").removesuffix("\r")

    def _receive(self, timeout: Timeout) -> bytes:
        self.sock.settimeout(timeout())
        return self.sock.recv(PART_BYTES)


REQUEST_LINE = re.compile(r"[!-~]+ [!-~]+ HTTP/1\.1")
STATUS_LINE = re.compile(r"HTTP/1\.(?P<minor>[01]) (?P<status>[1-9][0-9][0-9])\b")
CHUNK_SIZE = re.compile(r"[0-9a-fA-F]+")
FIELDS_MAX = 100
PART_BYTES = 1 << 16
"""The size of one read, and the limit of a line."""
