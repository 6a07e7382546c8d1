"""A shop that waits for two confirmations, refunds, and notices a reorganisation."""

from dataclasses import dataclass

from synod_client import Network, Node, Wallet, coins

CONFIRMATIONS = 2


@dataclass
class Order:
    """An order has an address of its own, so that payments cannot be mistaken."""

    wallet: Wallet
    price: int


class Shop:
    """The orders of a shop."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.orders: dict[str, Order] = {}

    def order(self, name: str, price: int) -> str:
        """Takes an order, and returns the address to pay."""
        self.orders[name] = Order(Wallet.create(), price)
        return self.orders[name].wallet.address

    def state(self, name: str) -> str:
        """The state of an order: `open`, `seen` in a block or the mempool, or `paid`."""
        order = self.orders[name]
        height = self.node.height()
        payments = [
            entry for entry in self.node.history(order.wallet.address) if entry["amount"] > 0
        ]
        settled = [
            entry
            for entry in payments
            if height - entry.get("height", height + 1) + 1 >= CONFIRMATIONS
        ]
        if sum(entry["amount"] for entry in settled) >= order.price:
            return "paid"
        return "seen" if sum(entry["amount"] for entry in payments) >= order.price else "open"

    def refund(self, name: str, to: str) -> str:
        """Pays an order back, less the fee."""
        order = self.orders[name]
        fee = self.node.status()["chain"]["fee_min"]
        return self.node.pay(order.wallet, to, order.price - fee, fee)


def main() -> None:
    """Plays the story."""
    with Network() as network:
        node, shop, alice = network.node, Shop(network.node), network.wallet("alice")

        print("Alice orders a book and pays.")
        book = node.pay(alice, shop.order("book", coins(20)), coins(20))
        assert shop.state("book") == "seen"
        network.mine()
        assert shop.state("book") == "seen", "one confirmation is not enough"
        network.mine()
        assert shop.state("book") == "paid"
        print(f"  the shop delivers after {CONFIRMATIONS} confirmations of {book}")

        print("She sends it back, and gets her money.")
        before = node.balance(alice.address)
        shop.refund("book", alice.address)
        network.mine()
        print(f"  {node.balance(alice.address) - before} base units")

        print("She orders a lamp and pays, but the chain reorganises.")
        lamp = node.pay(alice, shop.order("lamp", coins(50)), coins(50))
        network.mine(2)
        assert shop.state("lamp") == "paid"
        network.synod("reorg", "--depth", 2, "--replace", lamp)
        assert shop.state("lamp") == "open"
        print("  the payment was replaced by a double spend: two confirmations were too few")


if __name__ == "__main__":
    main()
