"""Tests of `pay` with the UTXOs that it remembers, when these are out of date."""

import pytest

from synod_client import Network, Node, Wallet, coins


def other_program(network: Network) -> Node:
    """A client of the same node that the network does not know."""
    return Node(network.synod("status")["peers"][0]["api"])


def test_remembered_utxos_give_the_payments_of_a_new_client(synod_network: Network) -> None:
    network, alice, shop = synod_network, synod_network.wallet("alice"), Wallet.create()
    # More UTXOs than a client remembers, and larger than its change.
    network.node.pay_many(network.wallet("bob"), [(shop.address, coins(1))] * 600)
    network.mine()
    network.save("start")

    def pay_all(forgets: bool) -> list[str]:
        ids = []
        for count in [1, 250, 250, 20, 30, 1]:
            ids.append(network.node.pay(shop, alice.address, coins(count) - 500_000))
            if forgets:
                network.node.forget_coins()
        network.revert("start")
        return ids

    assert pay_all(forgets=False) == pay_all(forgets=True)


@pytest.mark.synod(replace_by_fee=True)
def test_the_payment_of_another_program_is_no_double_spend(synod_network: Network) -> None:
    network, alice, shop = synod_network, synod_network.wallet("alice"), Wallet.create()
    other = other_program(network)
    network.node.pay(alice, shop.address, 1)
    other.pay(alice, shop.address, 10)
    network.node.pay(alice, shop.address, 100, fee=coins(1))
    assert other.get("/v1/mempool")["conflicts"] == []
    other.pay(alice, shop.address, 1_000)
    other.mine()
    network.node.pay(alice, shop.address, 10_000)
    other.mine()
    assert other.balance(shop.address) == 11_111


def test_pay_is_right_after_a_revert_a_reorganisation_and_a_reset(synod_network: Network) -> None:
    network, alice = synod_network, synod_network.wallet("alice")
    node, payer, shop = other_program(network), Wallet.create(), Wallet.create()

    def pay(amount: int) -> int:
        node.pay(payer, shop.address, amount)
        node.mine()
        return node.balance(shop.address)

    node.pay(alice, payer.address, coins(1))
    network.mine()
    network.save("funded")
    assert pay(1) == 1
    network.revert("funded")
    chain, spent = node.status()["chain"], node.coins(payer.address)
    assert pay(10) == 10
    node.reorganise(1, payer.pay(chain["id"], spent, shop.address, 20, chain["fee_min"]))
    assert pay(100) == 120
    node.pay(alice, payer.address, coins(5))
    assert pay(coins(3)) == coins(3) + 120
    network.reset()
    node.pay(alice, payer.address, coins(1))
    assert pay(7) == 7
