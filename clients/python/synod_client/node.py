"""The HTTP API of a node."""

from __future__ import annotations

import http.client
import json
import select
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode, urlsplit

from .wallet import Address, Coin, Payment, Wallet, choose

PAGE = 10_000
"""The most coins that one answer lists."""
ATTEMPTS = 100
"""How often `pay` chooses coins. Payments at the same time choose the same ones, and only one gets them."""


class ApiError(Exception):
    """A refusal. `code` does not change between releases."""

    def __init__(self, status: int, code: str, message: str, hint: str | None = None) -> None:
        super().__init__(f"{message}; {hint}" if hint else message)
        self.status, self.code, self.hint = status, code, hint


@dataclass(frozen=True)
class Block:
    """A block that was made on demand."""

    id: str
    height: int


class Node:
    """A node, at an address such as `127.0.0.1:8001`. Threads may share it."""

    def __init__(self, address: str, timeout: float = 30) -> None:
        self._host = urlsplit(address).netloc if "://" in address else address
        self._timeout = timeout
        self._local = threading.local()

    def get(self, path: str, **query: Any) -> Any:
        """Sends a `GET` request to any route, and returns the parsed answer."""
        query = {name: value for name, value in query.items() if value is not None}
        return self._call("GET", path + (f"?{urlencode(query)}" if query else ""))

    def send(self, method: str, path: str, body: Any) -> Any:
        """Sends `body` as JSON to any route, and returns the parsed answer."""
        return self._call(method, path, json.dumps(body))

    def _call(self, method: str, path: str, body: str | None = None) -> Any:
        headers = {"content-type": "application/json"} if body else {}
        connection: http.client.HTTPConnection | None = getattr(self._local, "connection", None)
        # A connection that can be read without a request was closed by the node, which may have restarted.
        if connection is None or connection.sock is None or select.select([connection.sock], [], [], 0)[0]:
            connection = http.client.HTTPConnection(self._host, timeout=self._timeout)
            self._local.connection = connection
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return _parse(response.status, response.read())
        except (http.client.HTTPException, OSError):
            connection.close()
            raise

    def status(self) -> dict[str, Any]:
        """The chain, its height and tip, and the state of the node."""
        answer: dict[str, Any] = self.get("/v1/status")
        return answer

    def height(self) -> int:
        """The height of the last block."""
        return int(self.status()["height"])

    def balance(self, address: Address) -> int:
        """The confirmed balance in base units."""
        return int(self.get(f"/v1/addresses/{address}", coins=0)["balance"])

    def coins(self, address: Address) -> list[Coin]:
        """The coins that can be spent now, with those of pending payments."""
        page = self.get(f"/v1/addresses/{address}", coins=PAGE)["coins"]
        usable = [coin for coin in page if coin["mature"] and not coin["spent_by_pending"]]
        return [Coin(coin["tx"], coin["index"], coin["amount"]) for coin in usable]

    def pay(self, wallet: Wallet, to: Address, amount: int, fee: int | None = None) -> str:
        """Pays `amount` base units, and returns the payment's id. The payment then waits for a block."""
        chain = self.status()["chain"]
        fee = chain["fee_min"] if fee is None else fee
        for _ in range(ATTEMPTS):
            payment = wallet.pay(chain["id"], choose(self.coins(wallet.address), amount + fee), to, amount, fee)
            try:
                if not self.send("POST", "/v1/transactions", {"transaction": payment.transaction})["known"]:
                    return payment.id
            except ApiError as error:
                if error.code not in ("tx_conflict", "tx_missing_coin"):
                    raise
        raise ApiError(409, "tx_conflict", f"other payments took the chosen coins {ATTEMPTS} times")

    def submit(self, payment: Payment) -> str:
        """Submits a payment and returns its id. The node has it on its disk then."""
        return str(self.send("POST", "/v1/transactions", {"transaction": payment.transaction})["id"])

    def check(self, payment: Payment) -> dict[str, Any]:
        """Whether the node would accept a payment (`accepted`), and why not (`reason`)."""
        answer: dict[str, Any] = self.send("POST", "/v1/transactions/check", {"transaction": payment.transaction})
        return answer

    def transaction(self, id: str) -> dict[str, Any]:
        """The status, the confirmations and the content of a transaction."""
        answer: dict[str, Any] = self.get(f"/v1/transactions/{id}")
        return answer

    def history(self, address: Address) -> Iterator[dict[str, Any]]:
        """The transactions of an address, newest first."""
        before = None
        while True:
            page = self.get(f"/v1/addresses/{address}/transactions", before=before)
            yield from page["transactions"]
            before = page.get("next")
            if before is None:
                return

    def wait(self, id: str, confirmations: int = 1, timeout: float = 60) -> dict[str, Any]:
        """Waits for the confirmations of a payment, and returns the transaction."""
        deadline = time.monotonic() + timeout
        while True:
            info = self.transaction(id)
            if info["confirmations"] >= confirmations:
                return info
            if time.monotonic() > deadline:
                raise TimeoutError(f"{id} has {info['confirmations']} of {confirmations} confirmations")
            time.sleep(0.02)

    def events(self, after: str | int | None = None, address: Address | None = None) -> Iterator[dict[str, Any]]:
        """The blocks that join (`connected`) and leave (`disconnected`) the chain since the block `after`, and then
        the new ones. Goes on after interruptions, without gaps."""
        return self._events(self.status()["tip"] if after is None else after, address)

    def _events(self, last: str | int, address: Address | None) -> Iterator[dict[str, Any]]:
        while True:
            query = {"after": last} | ({"address": address} if address else {})
            connection = http.client.HTTPConnection(self._host, timeout=None)
            try:
                connection.request("GET", f"/v1/events?{urlencode(query)}")
                response = connection.getresponse()
                if response.status != 200:
                    _parse(response.status, response.read())
                for line in response:
                    name, _, value = line.decode().strip().partition(":")
                    if name == "id":
                        last = value.strip()
                    elif name == "data":
                        yield json.loads(value)
            except (http.client.HTTPException, OSError):
                time.sleep(0.1)
            finally:
                connection.close()

    def mine(self, blocks: int = 1, to: Address | None = None) -> list[Block]:
        """Makes blocks at once, on a network that was created with `--mine`."""
        request: dict[str, Any] = {"blocks": blocks} | ({"to": to} if to else {})
        return [Block(block["id"], block["height"]) for block in self.send("POST", "/v1/mine", request)["blocks"]]

    def reorganise(self, depth: int, payment: Payment | None = None) -> list[Block]:
        """Replaces the last `depth` blocks by a longer branch. Their payments wait for a block again, unless `payment`
        spends the same coins. With proof of stake, call a node that has made none of these blocks."""
        parent = self.get(f"/v1/blocks/{self.height() - depth}")["id"]
        payments = [payment.transaction] if payment else []
        request = {"blocks": depth + 1, "parent": parent, "payments": payments}
        return [Block(block["id"], block["height"]) for block in self.send("POST", "/v1/mine", request)["blocks"]]


def _parse(status: int, content: bytes) -> Any:
    answer = json.loads(content)
    if status >= 400:
        error = answer["error"]
        raise ApiError(status, error["code"], error["message"], error.get("hint"))
    return answer
