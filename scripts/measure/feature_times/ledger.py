"""The features of the ledger, on one node with blocks on demand."""

import json
import random
from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import Any

from synod_client import Coin, Network, Payment

from .interfaces import Http, JavaScript, command
from .timings import Timings, clock, median

# The transactions of a wallet, which are also its UTXOs and the pending transactions of another.
SIZES = [500, 50_000]
BATCH = 1_000
# The calls in one timing of a feature that programs call in a loop.
CALLS = 50


def measure(timings: Timings, seed: int) -> None:
    for size in SIZES:
        with Network(seed=seed) as network:
            api = network.synod("status")["peers"][0]["api"]
            with closing(JavaScript(api, seed)) as javascript:
                ledger = Ledger(timings, network, Http(api), javascript, size)
                ledger.fill()
                ledger.time_wallets()
                ledger.time_chain()
                ledger.time_changes()


class Ledger:
    """A chain on which dave has paid erin `size` times, and carol's payments are pending."""

    def __init__(
        self, timings: Timings, network: Network, http: Http, javascript: JavaScript, size: int
    ) -> None:
        self.timings, self.network, self.size = timings, network, size
        self.node, self.http, self.javascript = network.node, http, javascript
        self.random = random.Random(network.seed)
        self.wallets = {name: network.wallet(name) for name in ("bob", "carol", "dave", "erin")}
        self.confirmed: list[Payment] = []
        self.pending: list[Payment] = []

    def fill(self) -> None:
        self.confirmed, self.pending = self.sign("dave", "erin"), self.sign("carol", "bob")
        for _ in range(10):
            self.node.mine(self.size // 100)
        self.submit(self.confirmed, "submit a batch")
        ms = clock(self.mine_all)
        self.timings.record("mine the pending transactions", "Python", ms, self.size)
        self.submit(self.pending, "submit a batch on a long chain")

    def sign(self, payer: str, payee: str) -> list[Payment]:
        """Gives the payer `size` UTXOs, and signs a payment of each."""
        wallet, to = self.wallets[payer], self.wallets[payee].address
        coins = []
        for _ in range(0, self.size, BATCH):
            amounts = [self.random.randint(10**5, 10**6) for _ in range(min(self.size, BATCH))]
            tx = self.node.pay_many(wallet, [(wallet.address, amount) for amount in amounts])
            coins += [Coin(tx, index, amount) for index, amount in enumerate(amounts)]
        self.mine_all()
        chain = self.node.status()["chain"]
        fee = chain["fee_min"]
        return [wallet.pay(chain["id"], [coin], to, coin.amount - fee, fee) for coin in coins]

    def submit(self, payments: list[Payment], feature: str) -> None:
        self.http.reconnect()
        ms = 0.0
        for first in range(0, len(payments), BATCH):
            batch = [payment.transaction for payment in payments[first : first + BATCH]]
            ms += self.http.call("/v1/transactions/batch", {"transactions": batch})
        self.timings.record(feature, "HTTP", ms, self.size)

    def mine_all(self) -> None:
        while self.node.status()["mempool"]["payments"]:
            self.node.mine()

    def time_wallets(self) -> None:
        node, size = self.node, self.size
        bob, dave, erin = (self.wallets[name] for name in ("bob", "dave", "erin"))
        self.time(
            "balance",
            size,
            cli="wallet balance erin",
            http=f"/v1/addresses/{erin.address}?coins=0",
            python=lambda: node.balance(erin.address),
            js=f"await node.balance('{erin.address}')",
        )
        self.time("balance beside pending transactions", http=f"/v1/addresses/{dave.address}")
        self.time(
            "list all UTXOs",
            size,
            cli=f"wallet utxos erin --limit {2 * size}",
            python=lambda: node.coins(erin.address),
            js=f"await node.coins('{erin.address}')",
        )
        ms = clock(partial(self.http.send, f"/v1/addresses/{dave.address}/transactions"))
        self.timings.record("build the index of histories", "HTTP", ms, size)
        self.time(
            "history of a payer",
            size,
            cli="wallet history dave --csv -",
            http=partial(self.read_history, dave.address),
            python=lambda: list(node.history(dave.address)),
            js=f"for await (const _ of node.history('{dave.address}'));",
        )
        self.time("history as a table", size, cli="wallet history dave")
        self.time("history as JSON", size, cli="wallet history dave --json")
        self.time("latest transactions of a wallet", cli="tx list --wallet erin")
        self.time(
            f"{CALLS} payments from many UTXOs",
            python=lambda: [node.pay(erin, bob.address, 1) for _ in range(CALLS)],
            js=f"const erin = wallet('erin'); for (let at = 0; at < {CALLS}; at++) "
            f"await node.pay(erin, '{bob.address}', 1n)",
        )
        self.time("a payment from many UTXOs", size, cli="tx send --from erin --to bob --amount 1")

    def read_history(self, address: str) -> None:
        query = "limit=1000"
        path = f"/v1/addresses/{address}/transactions"
        while place := json.loads(self.http.send(f"{path}?{query}")).get("next"):
            query = f"limit=1000&before={place}"

    def time_chain(self) -> None:
        ids = [payment.id for payment in self.confirmed[-CALLS:]]
        tx, pending = ids[0], self.random.choice(self.pending)
        height = self.node.transaction(tx)["height"]
        block = len(json.loads(self.http.send(f"/v1/blocks/{height}"))["transactions"])
        self.time(
            f"{CALLS} lookups of transactions",
            http=lambda: [self.http.send(f"/v1/transactions/{id}") for id in ids],
            python=lambda: [self.node.transaction(id) for id in ids],
            js=f"for (const id of {json.dumps(ids)}) await node.transaction(id)",
        )
        self.time(
            "wait for a confirmed transaction",
            cli=f"wait tx {tx}",
            http=f"/v1/transactions/{tx}/progress",
            python=lambda: self.node.wait(tx),
            js=f"await node.wait('{tx}')",
        )
        self.time("find by the start of an id", cli=f"tx show {tx[:10]}", http=f"/v1/ids/{tx[:10]}")
        for route in "raw", "spenders":
            self.time(f"a transaction's {route}", http=f"/v1/transactions/{tx}/{route}")
        body = {"transaction": pending.transaction}
        for route in "check", "status":
            send = partial(self.http.send, f"/v1/transactions/{route}", body)
            self.time(f"{route} of a signed transaction", http=send)
        self.time("a block", block, cli=f"block show {height}", http=f"/v1/blocks/{height}")
        self.time("a block's ids", block, http=f"/v1/blocks/{height}/ids")
        self.time("latest blocks", self.size, cli="chain", http="/v1/chain")
        self.time("latest transactions", cli="tx list")
        self.time("tree of blocks", cli="chain --tree", http="/v1/tree")
        self.time("mempool", cli="mempool", http="/v1/mempool")
        self.time("status", cli="status", http="/v1/status", python=self.node.status)
        for route in "/metrics", "/v1/conflicted", "/v1/eras", "/v1/headers/1":
            self.time(route, http=route)

    def time_changes(self) -> None:
        # Each of these leaves another state, so it is timed once.
        for line, job in [
            ("snapshot save start", self.size),
            ("snapshot revert start", self.size),
            ("fault restart peer1", self.size),
            ("reorg --depth 1", self.size),
            ("mine 1000", self.size),
            ("fund bob 1", self.size),
            ("time forward 1h", 1),
            ("node add", self.size),
            ("switch pos", self.size),
        ]:
            self.timings.record(line, "command", command(line, self.network.dir.parent), job)

    def time(
        self,
        feature: str,
        job: float = 1,
        *,
        cli: str | None = None,
        http: str | Callable[[], Any] | None = None,
        python: Callable[[], Any] | None = None,
        js: str | None = None,
    ) -> None:
        request = partial(self.http.send, http) if isinstance(http, str) else http
        ways = {
            "command": partial(command, cli, self.network.dir.parent) if cli else None,
            "HTTP": partial(clock, request) if request else None,
            "Python": partial(clock, python) if python else None,
            "JavaScript": partial(self.javascript.call, js) if js else None,
        }
        for interface, way in ways.items():
            if way:
                self.http.reconnect()
                self.timings.record(feature, interface, median(way), job)
