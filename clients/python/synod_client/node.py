"""The HTTP API of a node."""

from __future__ import annotations

import json
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote, urlencode

from .events import Events
from .purse import Purse
from .transport import CONNECTION_ERRORS, Request, Transport, is_temporary
from .transport import ApiError as ApiError
from .wallet import INPUTS_MAX, Address, Coin, Payment, Wallet

PAGE = 10_000
"""The maximum number of UTXOs that one answer lists."""
ATTEMPTS = 100
"""How often `pay` chooses UTXOs. Simultaneous calls choose the same, and only one gets them."""
ACKNOWLEDGED_MAX = 10_000
"""How many submitted transactions a `Node` remembers, to tell lost ones from late ones."""
POLL_INTERVAL = 0.02
"""The seconds between two lookups of `wait`."""
LOOKUP_TIME_MIN = 1.0
"""The seconds that a lookup of `wait` may take, however little time is left."""
DROPPED_AFTER = 2.0
"""The seconds for which a transaction must be gone until `wait` gives it up."""
OFFERED_WITHIN = 20.0
"""The seconds in which a restarted node gets transactions again. Peers offer them every 15 s."""


class NotArrivedError(ApiError, TimeoutError):
    """The time of `wait` is over, and the node has never had the transaction."""


@dataclass(frozen=True)
class Block:
    """A block that was made on demand."""

    id: str
    height: int


class Node:
    """A node, at an address such as `127.0.0.1:8001`. Threads and forks may share it.

    `timeout` is the limit in seconds for a request with all its attempts. `token` is that
    of the node's API, by default `SYNOD_API_TOKEN`.
    """

    def __init__(self, address: str, timeout: float = 30, *, token: str | None = None) -> None:
        self._transport = Transport(address, timeout, token)
        self._acknowledged: deque[str] = deque(maxlen=ACKNOWLEDGED_MAX)
        self._purses: dict[Address, Purse] = {}

    def get(self, path: str, **query: Any) -> Any:
        """Sends a `GET` request to any route, and returns the parsed answer."""
        query = {name: value for name, value in query.items() if value is not None}
        if query:
            path += ("&" if "?" in path else "?") + urlencode(query)
        return self._transport.call(Request("GET", path, is_idempotent=True))

    def send(self, method: str, path: str, body: Any) -> Any:
        """Sends `body` as JSON to any route, and returns the parsed answer."""
        is_idempotent = method in ("GET", "PUT")
        return self._transport.call(Request(method, path, json.dumps(body), is_idempotent))

    def status(self) -> dict[str, Any]:
        """The chain, its height and tip, and the state of the node."""
        answer: dict[str, Any] = self.get("/v1/status")
        return answer

    def height(self) -> int:
        """The height of the last block."""
        return int(self.status()["height"])

    def era(self) -> int:
        """The number of the current era: 1, and one more after each switch."""
        status = self.status()
        return int(status["era"]["number"]) if "era" in status else 1

    def eras(self) -> list[dict[str, Any]]:
        """All eras, oldest first, each with its `engine`, `validators` and first `height`."""
        answer: list[dict[str, Any]] = self.get("/v1/eras")
        return answer

    def balance(self, address: Address) -> int:
        """The confirmed balance in base units."""
        return int(self.get(f"/v1/addresses/{_segment(address)}", coins=0)["balance"])

    def coins(self, address: Address) -> list[Coin]:
        """The UTXOs that can be spent now, with those of pending transactions."""
        path = f"/v1/addresses/{_segment(address)}"
        page = self.get(path, coins=PAGE)["coins"]
        listed = list(page)
        while len(page) == PAGE:
            page = self.get(path, coins=PAGE, skip=len(listed))["coins"]
            listed += page
        usable = [coin for coin in listed if coin["mature"] and not coin["spent_by_pending"]]
        # A transaction between two pages can move a UTXO from one to the next.
        return list(dict.fromkeys(Coin(one["tx"], one["index"], one["amount"]) for one in usable))

    def pay(self, wallet: Wallet, to: Address, amount: int, fee: int | None = None) -> str:
        """Pays `amount` base units, and returns the transaction's id. It then waits for a block.

        If an error has the attribute `payment`, the node may have that transaction: `submit` it
        again, because another `pay` could pay twice.
        """
        return self.pay_many(wallet, [(to, amount)], fee)

    def pay_many(
        self, wallet: Wallet, recipients: Sequence[tuple[Address, int]], fee: int | None = None
    ) -> str:
        """Like `pay`, with one transaction for several pairs of an address and an amount."""
        # While the purse is out, other threads fill their own. So no lock is needed.
        remembered = self._purses.pop(wallet.address, None)
        for to, _ in recipients:
            self._purses.pop(to, None)
        for attempt in range(ATTEMPTS):
            if remembered and attempt == 0 and remembered.is_usable():
                purse = remembered
            else:
                purse = self._fill_purse(wallet.address)
            request = None
            try:
                payment = purse.pay(wallet, recipients, fee)
                request = _payment_request("/v1/transactions?if_unspent=true", payment)
                # A known transaction is somebody else's, unless an earlier attempt arrived.
                if not self._submit(request)["known"] or request.is_in_doubt:
                    self._purses[wallet.address] = purse
                    return payment.id
            except Exception as error:
                if request and request.is_in_doubt:
                    vars(error)["payment"] = payment
                    raise
                is_refused = request is None or isinstance(error, ApiError)
                if not (is_refused and _may_be_outdated(error, purse is remembered)):
                    raise
        raise ApiError(
            409, "tx_conflict", f"other transactions spent the chosen UTXOs {ATTEMPTS} times"
        )

    def _fill_purse(self, address: Address) -> Purse:
        path = f"/v1/addresses/{_segment(address)}"
        return Purse(self.status()["chain"], self.get(path, coins=INPUTS_MAX, spendable="true"))

    def forget_coins(self) -> None:
        """Makes the next `pay` of each wallet read its UTXOs, and so choose as a new client would.

        A payment is right without this, but may have other inputs, and thus another id.
        """
        self._purses.clear()

    def submit(self, payment: Payment) -> str:
        """Submits a transaction and returns its id. The node has it on its disk then."""
        return str(self.submit_with_receipt(payment)["id"])

    def submit_with_receipt(self, payment: Payment) -> dict[str, Any]:
        """Like `submit`, but returns the `id` and whether the node had the transaction already
        (`known`), pending or confirmed. Then nothing more is paid."""
        self.forget_coins()
        answer: dict[str, Any] = self._submit(_payment_request("/v1/transactions", payment))
        return answer

    def _submit(self, request: Request) -> Any:
        answer = self._transport.call(request)
        self._acknowledged.append(answer["id"])
        return answer

    def check(self, payment: Payment) -> dict[str, Any]:
        """Whether the node would accept a transaction (`accepted`), and why not (`reason`)."""
        request = _payment_request("/v1/transactions/check", payment)
        answer: dict[str, Any] = self._transport.call(request)
        return answer

    def transaction(self, id: str) -> dict[str, Any]:
        """The status, the confirmations and the content of a transaction."""
        answer: dict[str, Any] = self.get(f"/v1/transactions/{_segment(id)}")
        return answer

    def history(self, address: Address, *, partial: bool = False) -> Iterator[dict[str, Any]]:
        """The transactions of an address, newest first.

        If the node has pruned blocks, the list ends with the `ApiError` `pruned`, unless a
        `partial` one is enough.
        """
        before = None
        while True:
            page = self.get(f"/v1/addresses/{_segment(address)}/transactions", before=before)
            yield from page["transactions"]
            before = page.get("next")
            if before is None:
                break
        if "pruned_up_to" in page and not partial:
            message = f"the list lacks the blocks up to {page['pruned_up_to']}, which are pruned"
            hint = "ask a node that runs without `prune`, or pass partial=True"
            raise ApiError(410, "pruned", message, hint)

    def wait(self, id: str, confirmations: int = 1, timeout: float = 60) -> dict[str, Any]:
        """Waits until a transaction has its confirmations or is final, and returns it.

        If another transaction replaces it and pays the same, waits for that one and returns it.

        The transaction may still be on its way, and the node may restart. Raises `ApiError` if the
        transaction is lost: `tx_conflict` if another one spends its UTXOs, and
        `unknown_transaction` if the node has dropped it. Raises `TimeoutError` after `timeout`
        seconds.
        """
        path = f"/v1/transactions/{_segment(id)}/progress?confirmations={max(confirmations, 0)}"
        request = Request("GET", path, is_idempotent=True)
        is_acknowledged = id in self._acknowledged
        deadline = time.monotonic() + timeout
        seen_at = time.monotonic() if is_acknowledged else None
        failure: Exception
        while True:
            try:
                time_left = max(deadline - time.monotonic(), LOOKUP_TIME_MIN)
                progress = self._transport.call(request, time_left)
            except ApiError as error:
                failure = error
                if error.code == "unknown_transaction" and seen_at is not None:
                    message = f"the node had the transaction {id}, but has dropped it"
                    hint = "another transaction may have replaced it, or a snapshot was restored"
                    failure = ApiError(error.status, error.code, message, hint)
                    if self._stays_dropped(time.monotonic() - seen_at, is_acknowledged):
                        raise failure from None
                elif error.code in ("unknown_transaction", "unread"):
                    message = f"{id} has 0 of {confirmations} confirmations: {error}"
                    failure = NotArrivedError(error.status, error.code, message)
                elif not is_temporary(error):
                    raise
            except CONNECTION_ERRORS as error:
                failure = error
            else:
                info: dict[str, Any] = progress["transaction"]
                if progress["state"] == "done":
                    return info
                if progress["state"] == "lost":
                    raise ApiError(
                        409, "tx_conflict", f"another transaction spends an input of {id}"
                    )
                if info["id"] != id.lower():
                    # After a restart, the node may know only the replacement.
                    time_left = max(deadline - time.monotonic(), 0)
                    return self.wait(info["id"], confirmations, time_left)
                seen_at = time.monotonic()
                message = f"{id} has {info['confirmations']} of {confirmations} confirmations"
                failure = TimeoutError(message)
            if time.monotonic() >= deadline:
                raise failure
            time.sleep(POLL_INTERVAL)

    def wait_height(self, height: int, timeout: float = 60) -> dict[str, Any]:
        """Waits until the node has a height, and returns its status.

        The node may restart meanwhile. Raises `TimeoutError` after `timeout` seconds.
        """
        return self._wait_for("height", lambda status: status["height"], height, timeout)

    def wait_final(self, height: int, timeout: float = 60) -> dict[str, Any]:
        """Like `wait_height`, until the block of that height is final.

        Raises `ValueError` if the node's engine makes no block final.
        """
        return self._wait_for("final height", _final_height, height, timeout)

    def _wait_for(
        self, what: str, height_of: Callable[[dict[str, Any]], int], goal: int, timeout: float
    ) -> dict[str, Any]:
        request = Request("GET", "/v1/status", is_idempotent=True)
        deadline = time.monotonic() + timeout
        failure: Exception
        while True:
            try:
                time_left = max(deadline - time.monotonic(), LOOKUP_TIME_MIN)
                status: dict[str, Any] = self._transport.call(request, time_left)
            except ApiError as error:
                if not is_temporary(error):
                    raise
                failure = error
            except CONNECTION_ERRORS as error:
                failure = error
            else:
                if height_of(status) >= goal:
                    return status
                failure = TimeoutError(f"the node has the {what} {height_of(status)} of {goal}")
            if time.monotonic() >= deadline:
                raise failure
            time.sleep(POLL_INTERVAL)

    def _stays_dropped(self, gone_for: float, is_acknowledged: bool) -> bool:
        """Whether a transaction that the node had `gone_for` seconds ago will not come back."""
        if gone_for < DROPPED_AFTER:
            return False
        if is_acknowledged:
            return True
        # A restart loses the transactions of other nodes, until these offer them again.
        try:
            request = Request("GET", "/v1/status", is_idempotent=True)
            uptime: float = self._transport.call(request, LOOKUP_TIME_MIN)["uptime_ms"] / 1000
        except (ApiError, *CONNECTION_ERRORS):
            return False
        return uptime > min(gone_for, OFFERED_WITHIN)

    def events(
        self,
        after: str | int | None = None,
        address: Address | None = None,
        timeout: float | None = None,
    ) -> Events:
        """The blocks that join (`connected`) and leave (`disconnected`) the chain since the block
        `after`, and then the new ones. Goes on after interruptions, without gaps.

        Raises `TimeoutError` if the next event takes more than `timeout` seconds. The iterator can
        then be asked again.
        """
        last = self.status()["tip"] if after is None else str(after)
        return Events(self._transport, last, address, timeout)

    def mine(self, blocks: int = 1, to: Address | None = None) -> list[Block]:
        """Makes blocks at once, on a network with blocks on demand. Unlike `Network.mine`, it does
        not wait for the transactions of other nodes."""
        if to:
            self._purses.pop(to, None)
        request: dict[str, Any] = {"blocks": blocks} | ({"to": to} if to else {})
        return _blocks(self.send("POST", "/v1/mine", request))

    def reorganise(self, depth: int, payment: Payment | None = None) -> list[Block]:
        """Replaces the last `depth` blocks by a longer branch. Their transactions wait for a block
        again, unless `payment` spends the same UTXOs. With proof of stake, call a node that has
        made none of these blocks."""
        self.forget_coins()
        parent = self.get(f"/v1/blocks/{self.height() - depth}")["id"]
        payments = [payment.transaction] if payment else []
        request = {"blocks": depth + 1, "parent": parent, "payments": payments}
        return _blocks(self.send("POST", "/v1/mine", request))


def _blocks(answer: dict[str, Any]) -> list[Block]:
    return [Block(block["id"], block["height"]) for block in answer["blocks"]]


def _may_be_outdated(error: Exception, is_remembered: bool) -> bool:
    """Whether a payment that has failed may succeed with the UTXOs that the node lists now."""
    if not isinstance(error, ApiError):
        return is_remembered and isinstance(error, ValueError)
    is_spent = error.code in ("tx_conflict", "tx_missing_coin")
    return is_spent or (is_remembered and error.status in (409, 422))


def _payment_request(path: str, payment: Payment) -> Request:
    body = json.dumps({"transaction": payment.transaction})
    return Request("POST", path, body, is_idempotent=True)


def _final_height(status: dict[str, Any]) -> int:
    if not status["chain"].get("has_finality", "final" in status):
        raise ValueError("the node's engine makes no block final; use `wait_height`")
    height: int = status["final"]["height"]
    return height


def _segment(text: str) -> str:
    """Keeps a caller's text inside one segment of a path."""
    return quote(str(text), safe="")
