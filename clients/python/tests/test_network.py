"""Tests of the options of networks."""

import os
import subprocess
from pathlib import Path

import pytest

from synod_client import Network


@pytest.mark.synod(nodes=2, seed=7)
@pytest.mark.parametrize("name", ["copy_of", "from", "from_"])
def test_a_copy_has_the_state_and_the_wallets_of_a_snapshot(
    synod_network: Network, name: str
) -> None:
    synod_network.mine(2)
    synod_network.save("two")
    synod_network.mine()
    with Network(**{name: synod_network.dir / "snapshots" / "two"}) as copy:
        assert (len(copy.nodes), copy.seed, copy.node.height()) == (2, 7, 2)
        payment = copy.node.pay(copy.wallet("alice"), copy.wallet("bob").address, 5)
        copy.node.mine()
        copy.node.wait(payment)


@pytest.mark.synod(seed=7)
def test_options_of_a_copy_must_agree_with_the_original(synod_network: Network) -> None:
    Network(nodes=1, seed=7, consensus="pow", copy_of=synod_network.dir).close()
    with pytest.raises(RuntimeError, match="does not have seed=8"):
        Network(seed=8, copy_of=synod_network.dir)


def test_a_copy_of_a_network_without_a_seed_has_its_wallets(tmp_path: Path) -> None:
    synod = os.environ.get("SYNOD", "synod")
    subprocess.run(
        [synod, "up", "--dir", tmp_path / "net", "--nodes=1", "--mine=on-demand", "--detach"],
        check=True,
    )
    subprocess.run([synod, "down", "--dir", tmp_path / "net"], check=True)
    with Network(copy_of=tmp_path / "net") as copy:
        assert copy.node.balance(copy.wallet("alice").address) > 0


def test_an_option_may_be_a_flag() -> None:
    with Network(consensus="pos", no_slasher=True, open=False) as network:
        assert "slasher = false" in (network.dir / "net.toml").read_text()
