"""Tests of chains whose consensus is switched."""

import pytest

from synod_client import ApiError, Network, Wallet


def test_a_pending_transaction_and_the_events_cross_a_switch(synod_network: Network) -> None:
    node, alice, guest = synod_network.node, synod_network.wallet("alice"), Wallet.create()
    events = node.events()
    node.mine()
    assert (node.era(), next(events)["height"]) == (1, 1)
    payment = node.pay(alice, guest.address, 5)

    assert synod_network.switch("raft", validators=1)["era"] == node.era() == 2
    node.mine()
    assert node.wait(payment)["is_final"]
    assert [next(events)["height"] for _ in range(2)] == [2, 3]
    eras = [(era["engine"], era["height"], era["validators"]) for era in node.eras()]
    assert eras == [("pow", 0, []), ("raft", 2, ["peer1"])]


def test_no_reorganisation_undoes_a_switch(synod_network: Network) -> None:
    node = synod_network.node
    synod_network.switch()
    node.mine()
    with pytest.raises(ApiError) as refusal:
        node.reorganise(2)
    assert refusal.value.code == "past_era"
    assert node.reorganise(1)[-1].height == 3
