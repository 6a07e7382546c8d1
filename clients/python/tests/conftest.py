"""A server that plays a script in the place of a node."""

import json
import socketserver
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from http.client import HTTPMessage, parse_headers
from typing import Any

import pytest


@dataclass
class Received:
    line: str
    headers: HTTPMessage
    body: bytes


class Mock(socketserver.ThreadingTCPServer):
    """Answers each request with the next bytes of its script, and repeats the last ones.

    It then closes the connection, unless the bytes end with `SILENCE`.
    """

    SILENCE = b"<silence>"
    STREAM = b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n"
    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.play()

    def play(self, *script: bytes) -> None:
        self.script = list(script)
        self.received: list[Received] = []

    @property
    def lines(self) -> list[str]:
        return [request.line for request in self.received]

    @staticmethod
    def answer(value: Any, status: int = 200, headers: str = "") -> bytes:
        body = value if isinstance(value, str) else json.dumps(value)
        head = f"HTTP/1.1 {status} X\r\n{headers}connection: close\r\ncontent-length: {len(body)}"
        return f"{head}\r\n\r\n{body}".encode()

    @staticmethod
    def refusal(status: int, code: str, headers: str = "") -> bytes:
        return Mock.answer({"error": {"code": code, "message": code}}, status, headers)


class Handler(socketserver.StreamRequestHandler):
    server: Mock

    def handle(self) -> None:
        line = self.rfile.readline().decode().rpartition(" ")[0]
        headers = parse_headers(self.rfile)
        body = self.rfile.read(int(headers.get("content-length", 0)))
        self.server.received.append(Received(line, headers, body))
        script = self.server.script
        answer = script.pop(0) if len(script) > 1 else script[0]
        self.wfile.write(answer.removesuffix(Mock.SILENCE))
        if answer.endswith(Mock.SILENCE):
            self.rfile.read()


@pytest.fixture
def mock() -> Iterator[Mock]:
    with Mock() as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()
