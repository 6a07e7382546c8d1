"""Tests of the client against real nodes, and of the formats in docs/how-to/write-a-wallet.md."""

import json
import os
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from synod_client import ApiError, Coin, Network, ProgramError, Wallet, coins
from synod_client.wallet import decode_address, encode_address

DOCUMENT = Path(__file__).parents[3] / "docs" / "how-to" / "write-a-wallet.md"
# `scripts/test-long clients` raises it.
REPEATS = int(os.environ.get("SYNOD_REPEATS", "2"))


def test_the_example_of_the_manual_is_reproduced():
    example = json.loads(re.search(r"```json\n(.*?)```", DOCUMENT.read_text(), re.DOTALL).group(1))
    wallet = Wallet(bytes.fromhex(example["secret"]))
    assert (wallet.public.hex(), wallet.address) == (example["public"], example["address"])
    coin = Coin(example["coin"]["tx"], example["coin"]["index"], example["coin"]["amount"])
    payment = wallet.pay(example["chain"], [coin], example["to"], example["amount"], example["fee"])
    assert (payment.id, payment.transaction) == (example["id"], example["transaction"])


def test_a_mistyped_address_is_refused():
    address = Wallet.seeded(1, "alice").address
    assert encode_address(decode_address(address)) == address
    assert decode_address(address.upper()) == decode_address(address)
    for wrong in (address.capitalize(), encode_address(bytes(19)), encode_address(bytes(21))):
        with pytest.raises(ValueError, match="is not an address"):
            decode_address(wrong)
    for place in range(len(address)):
        wrong = address[:place] + ("q" if address[place] != "q" else "p") + address[place + 1 :]
        with pytest.raises(ValueError, match="is not an address"):
            decode_address(wrong)


@pytest.mark.parametrize("number", range(10 * REPEATS))
def test_a_payment_survives_a_reorganisation(synod_network, number):
    node, alice, shop = (
        synod_network.node,
        synod_network.wallet("alice"),
        Wallet.seeded(number, "shop"),
    )
    payment = node.pay(alice, shop.address, coins("1.5"))
    assert node.transaction(payment)["confirmations"] == 0
    (block,) = node.mine()
    assert node.transaction(payment)["block"] == block.id
    node.reorganise(1)
    assert node.transaction(payment)["confirmations"] == 0
    node.mine()
    assert node.balance(shop.address) == coins("1.5")
    print(payment, block.id)


def four_nodes(consensus):
    return pytest.param(consensus, marks=pytest.mark.synod(nodes=4, consensus=consensus))


@pytest.mark.parametrize("number", range(REPEATS))
@pytest.mark.parametrize("consensus", [four_nodes("pow"), four_nodes("pos"), four_nodes("pbft")])
def test_four_nodes_confirm_a_payment(synod_network, consensus, number):
    first, shop = synod_network.node, Wallet.seeded(number, "shop")
    assert (len(synod_network.nodes), first.status()["chain"]["engine"]) == (4, consensus)
    payment = first.pay(synod_network.wallet("alice"), shop.address, coins(2))
    first.mine()
    if consensus != "pbft":
        synod_network.synod("reorg", "--depth", 1)
        assert first.balance(shop.address) == 0
        first.mine()
    for node in synod_network.nodes:
        node.wait(payment)
        assert node.balance(shop.address) == coins(2)


def test_equal_payments_at_the_same_time_are_all_made(synod_network):
    node, alice, shop = synod_network.node, synod_network.wallet("alice"), Wallet.seeded(1, "shop")
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda _: node.pay(alice, shop.address, 77), range(8)))
    node.mine()
    assert node.balance(shop.address) == 8 * 77


def test_events_name_the_blocks_of_an_address(synod_network):
    node, alice, bob = (
        synod_network.node,
        synod_network.wallet("alice"),
        synod_network.wallet("bob"),
    )
    events = node.events(address=bob.address)
    payment = node.pay(alice, bob.address, 5)
    node.mine(2)
    first, second = next(events), next(events)
    assert (first["event"], first["transactions"]) == ("connected", [payment])
    assert (second["event"], second["transactions"]) == ("connected", [])
    entry = next(node.history(bob.address))
    assert (entry["id"], entry["amount"], entry["others"]) == (payment, 5, [alice.address])


def test_refusals_have_a_code(synod_network):
    node, alice = synod_network.node, synod_network.wallet("alice")
    chain = node.status()["chain"]
    payment = alice.pay(chain["id"], [Coin("00" * 32, 0, 1_000)], alice.address, 1, 999)
    assert node.check(payment)["reason"]["code"] == "tx_missing_coin"
    with pytest.raises(ApiError, match="does not exist") as error:
        node.submit(payment)
    assert error.value.code == "tx_missing_coin"
    with pytest.raises(ValueError, match="can spend"):
        node.pay(alice, alice.address, coins(1_000_000))


def test_the_reason_why_a_network_does_not_start_is_told():
    with pytest.raises(ProgramError, match=r"did not start: .*validators") as raised:
        Network(nodes=2, consensus="pbft")
    assert (raised.value.code, raised.value.exit_code) == ("setting", 3)


def test_a_transaction_that_is_submitted_again_is_known(synod_network):
    node, alice = synod_network.node, synod_network.wallet("alice")
    chain = node.status()["chain"]
    spent = node.coins(alice.address)[:1]
    payment = alice.pay(chain["id"], spent, alice.address, 1, chain["fee_min"])
    assert node.submit_with_receipt(payment) == {"id": payment.id, "known": False}
    node.mine()
    assert node.submit_with_receipt(payment) == {"id": payment.id, "known": True}
