"""Tests of networks whose nodes come and go."""

import pytest

from synod_client import Network, Wallet


def test_an_added_node_takes_the_place_of_the_first(synod_network: Network) -> None:
    first, alice, guest = synod_network.node, synod_network.wallet("alice"), Wallet.create()
    first.mine(2)
    added = synod_network.add_node()
    assert (synod_network.nodes, added.height()) == ([first, added], 2)

    payment = first.pay(alice, guest.address, 5)
    synod_network.remove_node(first)
    assert (synod_network.names, synod_network.node) == (["peer2"], added)
    miner = Wallet.create()
    synod_network.set_node("peer2", miner=miner.address)
    added.mine()
    added.wait(payment)
    assert added.get(f"/v1/addresses/{miner.address}")["coins_total"] == 1

    with pytest.raises(ValueError, match="no node peer1; it has peer2"):
        synod_network.remove_node("peer1")
    with pytest.raises(RuntimeError):
        synod_network.remove_node(added)
    synod_network.synod("node", "add")
    assert synod_network.named("peer3").height() == 3


def test_nodes_and_wallets_work_after_a_reset(synod_network: Network) -> None:
    node, alice, guest = synod_network.node, synod_network.wallet("alice"), Wallet.create()
    node.pay(alice, guest.address, 5)
    node.mine(2)
    synod_network.reset()
    node.pay(alice, guest.address, 7)
    node.mine()
    assert (node.height(), node.balance(guest.address)) == (1, 7)
