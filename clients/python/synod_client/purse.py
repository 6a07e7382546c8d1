"""What a client remembers of a wallet between two payments."""

from __future__ import annotations

import time
from bisect import insort
from collections.abc import Sequence
from typing import Any

from .wallet import INPUTS_MAX, Address, Coin, Payment, Wallet

KEPT_FOR = 1.0
"""The seconds for which an unused purse is trusted. If another program has made the same payment
meanwhile, and the node's answer is lost, the two cannot be told apart."""


class Purse:
    """The largest UTXOs that a wallet can spend, and the chain that they are on.

    It may be out of date. Then the node refuses its payment, and a new purse is filled.
    """

    def __init__(self, chain: dict[str, Any], account: dict[str, Any]) -> None:
        """`account` is the node's answer about the address, with its largest spendable UTXOs."""
        self._chain: str = chain["id"]
        self._fee_min: int = chain["fee_min"]
        self._coins = [Coin(it["tx"], it["index"], it["amount"]) for it in account["coins"]]
        self._will_grow = bool(account["immature"])
        self._used_at = time.monotonic()
        # The wallet may have further UTXOs up to this amount, which go before smaller change.
        self._unlisted_max = self._coins[-1].amount if len(self._coins) == INPUTS_MAX else 0

    def is_usable(self) -> bool:
        """Whether the next payment may use it without asking the node."""
        return not self._will_grow and time.monotonic() - self._used_at < KEPT_FOR

    def pay(
        self, wallet: Wallet, recipients: Sequence[tuple[Address, int]], fee: int | None
    ) -> Payment:
        """Signs with the fewest UTXOs that suffice, and keeps the change in their place."""
        fee = self._fee_min if fee is None else fee
        needed = sum(amount for _, amount in recipients) + fee
        count = total = 0
        while total < needed and count < min(len(self._coins), INPUTS_MAX):
            total += self._coins[count].amount
            count += 1
        if total < needed:
            problem = f"the wallet can spend {total}, but {needed} are needed"
            remedy = f"; it takes at most {INPUTS_MAX} UTXOs at once, so combine them first"
            raise ValueError(problem + remedy if count == INPUTS_MAX else problem)
        payment = wallet.pay_many(self._chain, self._coins[:count], recipients, fee)
        del self._coins[:count]
        self._used_at = time.monotonic()
        outputs = [*recipients, (wallet.address, total - needed)]
        for index, (to, amount) in enumerate(outputs):
            if to == wallet.address and amount > self._unlisted_max:
                insort(self._coins, Coin(payment.id, index, amount), key=_largest_first)
        return payment


def _largest_first(coin: Coin) -> tuple[int, str, int]:
    return -coin.amount, coin.tx, coin.index
