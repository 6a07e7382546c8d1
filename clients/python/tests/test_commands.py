"""Tests of blocks, faults and snapshots through `Network`, and of its errors."""

import pytest

from synod_client import Network, ProgramError, Wallet


@pytest.mark.synod(nodes=3)
def test_blocks_are_mined_across_slow_links_and_partitions(synod_network: Network) -> None:
    network, miner = synod_network, Wallet.create()
    first, second, third = network.nodes
    slow = network.fault("delay", [first, "peer3"], "200ms", jitter="10ms")
    assert slow == {"fault": "delay", "peers": ["peer1", "peer3"]}
    payment = third.pay(network.wallet("alice"), network.wallet("bob").address, 5)
    (block,) = network.mine(to=miner.address)
    assert [node.transaction(payment)["block"] for node in network.nodes] == [block.id] * 3
    assert first.get(f"/v1/addresses/{miner.address}")["coins_total"] == 1

    network.fault("heal")
    assert network.fault("partition", third)["sides"] == [["peer3"], ["peer1", "peer2"]]
    assert [block.height for block in network.mine(2, peer=third)] == [2, 3]
    network.mine(peer="peer2")
    assert [first.height(), second.height(), third.height()] == [2, 2, 3]
    network.fault("heal")
    first.wait_height(3)


def test_only_the_chosen_transactions_are_mined(synod_network: Network) -> None:
    network, node, shop = synod_network, synod_network.node, Wallet.create()
    chain = node.status()["chain"]
    pending = node.pay(network.wallet("alice"), shop.address, 1)
    network.mine(transactions=[])
    assert (node.height(), node.balance(shop.address)) == (1, 0)

    bobs, carols = (
        payer.pay(chain["id"], node.coins(payer.address)[:1], shop.address, 10, chain["fee_min"])
        for payer in map(network.wallet, ["bob", "carol"])
    )
    network.mine(transactions=[bobs, carols.transaction])
    assert node.balance(shop.address) == 20
    assert node.transaction(pending)["confirmations"] == 0


def test_a_snapshot_is_restored_and_failures_have_a_code(synod_network: Network) -> None:
    network = synod_network
    assert network.save("-start")["height"] == 0
    payment = network.synod("fund", "bob", 1)["id"]
    assert network.revert("-start")["dropped"] == [payment]
    assert network.node.height() == 0

    with pytest.raises(RuntimeError, match="no snapshot called --help") as raised:
        network.revert("--help")
    error = raised.value
    assert isinstance(error, ProgramError)
    assert (error.code, error.exit_code) == ("unknown_snapshot", 2)
    with pytest.raises(ProgramError, match="--help") as refused:
        network.fault("pause", "--help")
    assert refused.value.code == "fault_spec"
    with pytest.raises(ProgramError, match="flood") as refused:
        network.fault("flood")
    assert "synod help" in refused.value.hint
    assert str(refused.value) == f"{refused.value.message}; {refused.value.hint}"


def test_a_program_that_prints_no_json_has_no_code(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SYNOD", "false")
    with pytest.raises(ProgramError, match="the program has ended") as raised:
        Network()
    assert (raised.value.code, raised.value.hint, raised.value.exit_code) == (None, None, 1)
