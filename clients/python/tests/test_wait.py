"""Tests that `wait` tells late payments from lost ones."""

import pytest
from conftest import Mock

from synod_client import ApiError, Network, Node, coins
from synod_client import node as node_module

UNKNOWN = Mock.refusal(404, "unknown_transaction")
PENDING = Mock.answer({"state": "waiting", "transaction": {"id": "aa", "confirmations": 0}})
CONFIRMED = Mock.answer({"state": "done", "transaction": {"id": "aa", "confirmations": 1}})


def test_a_late_payment_is_awaited(mock: Mock) -> None:
    unread = Mock.refusal(404, "unread")
    mock.play(UNKNOWN, unread, PENDING, b"", b"", b"", Mock.refusal(503, "unsettled"), CONFIRMED)
    assert Node(mock.address).wait("aa")["confirmations"] == 1


def test_the_time_ends(mock: Mock) -> None:
    node = Node(mock.address, timeout=3600)
    for answer in (PENDING, Mock.SILENCE, UNKNOWN):
        mock.play(answer)
        with pytest.raises(TimeoutError) as error:
            node.wait("aa", timeout=0)
    assert isinstance(error.value, ApiError)
    assert error.value.code == "unknown_transaction"


def test_a_dropped_payment_is_awaited_only_after_a_restart(
    mock: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(node_module, "DROPPED_AFTER", 0)
    mock.play(PENDING, UNKNOWN, Mock.answer({"uptime_ms": 1}), CONFIRMED)
    assert Node(mock.address).wait("aa")["confirmations"] == 1
    mock.play(PENDING, UNKNOWN, Mock.answer({"uptime_ms": 60_000}), CONFIRMED)
    with pytest.raises(ApiError, match="has dropped it"):
        Node(mock.address).wait("aa")


@pytest.mark.synod(nodes=2, mine="payments")
def test_a_payment_is_awaited_at_another_peer_until_it_is_replaced(synod_network: Network) -> None:
    first, second = synod_network.nodes
    synod_network.fault("delay", "all", "200ms")
    payment = first.pay(synod_network.wallet("alice"), synod_network.wallet("bob").address, 5)
    second.wait(payment)
    synod_network.synod("reorg", "--depth", 1, "--replace", payment)
    for node in (first, second):
        with pytest.raises(ApiError) as error:
            node.wait(payment, timeout=3600)
        assert error.value.code == "tx_conflict"


def test_a_payment_that_a_snapshot_lacks_is_lost(synod_network: Network) -> None:
    node, alice = synod_network.node, synod_network.wallet("alice")
    synod_network.save("start")
    payment = node.pay(alice, alice.address, coins(1))
    synod_network.revert("start")
    with pytest.raises(ApiError, match="has dropped it"):
        node.wait(payment, timeout=3600)


def test_a_height_is_awaited_through_a_restart(mock: Mock) -> None:
    low, high = (Mock.answer({"height": height}) for height in (1, 3))
    mock.play(low, b"", b"", b"", Mock.refusal(503, "unsettled"), high)
    assert Node(mock.address).wait_height(2) == {"height": 3}
    mock.play(low)
    with pytest.raises(TimeoutError, match="height 1 of 2"):
        Node(mock.address).wait_height(2, timeout=0)


@pytest.mark.synod(nodes=4, consensus="pbft")
def test_finality_is_awaited_only_where_blocks_become_final(synod_network: Network) -> None:
    node, alice = synod_network.node, synod_network.wallet("alice")
    with pytest.raises(TimeoutError, match="final height 0 of 1"):
        node.wait_final(1, timeout=0)
    payment = synod_network.synod("fund", alice.address, 1)["id"]
    assert node.wait(payment, confirmations=6)["outcome"] == "final"
    assert node.wait_final(1)["height"] == 1
    synod_network.synod("switch", "pow")
    with pytest.raises(ValueError, match="makes no block final"):
        node.wait_final(9)


def test_a_payment_to_several_is_awaited_through_a_bump() -> None:
    with Network(replace_by_fee=True) as network:
        node = network.node
        bob, carol = (network.wallet(name).address for name in ("bob", "carol"))
        payment = node.pay_many(network.wallet("alice"), [(bob, 2), (carol, 3)])
        bump = network.synod("tx", "bump", payment)
        node.mine()
        assert node.wait(payment)["id"] == bump["id"]
        assert [paid["amount"] for paid in bump["recipients"]] == [2, 3]
