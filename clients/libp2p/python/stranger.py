"""Joins a synod network with py-libp2p, pays one coin, and prints blocks until one contains the transaction.

The formats are those of docs/reference/libp2p.md. Usage: WALLET_SECRET=HEX python stranger.py API RECEIVER
"""

import hashlib
import os
import sys
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeVar

import trio
from libp2p import new_host
from libp2p.peer.peerinfo import info_from_p2p_addr
from libp2p.pubsub.gossipsub import PROTOCOL_ID_V11, PROTOCOL_ID_V12, GossipSub
from libp2p.pubsub.pb.rpc_pb2 import Message
from libp2p.pubsub.pubsub import Pubsub
from libp2p.tools.anyio_service import background_trio_service
from multiaddr import Multiaddr  # type: ignore[import-untyped]
from synod_client import COIN, Node, Wallet

RPC_BYTES_MAX = (4 << 20) + (128 << 10)  # The longest block, and room for gossipsub's envelope.
GENESIS, WORK, STAKE, AGREED, OTHER = 0, 1, 3, 4, 5  # Kinds of seals. Only the simulator uses kind 2.
T = TypeVar("T")


def digest(purpose: str, value: bytes) -> bytes:
    return hashlib.sha256(bytes([len(purpose)]) + purpose.encode() + value).digest()


def message_id(message: Message) -> bytes:
    topic = message.topicIDs[0].encode()
    return hashlib.sha256(len(topic).to_bytes(8, "little") + topic + message.data).digest()


@dataclass
class Reader:
    """Reads the pieces of an encoding in order."""

    data: bytes
    at: int = 0

    def take(self, size: int) -> bytes:
        self.at += size
        if self.at > len(self.data):
            raise ValueError("the block ends too early")
        return self.data[self.at - size : self.at]

    def number(self) -> int:
        first = self.take(1)[0]
        return first if first < 251 else int.from_bytes(self.take(1 << first - 250), "little")

    def blob(self) -> bytes:
        return self.take(self.number())

    def items(self, read_item: Callable[[], T]) -> list[T]:
        return [read_item() for _ in range(self.number())]

    def span(self, read: Callable[[], object]) -> bytes:
        """Returns the bytes that `read` consumes."""
        start = self.at
        read()
        return self.data[start : self.at]


@dataclass
class Header:
    id: str
    height: int
    root: bytes


def read_header(reader: Reader) -> Header:
    start = reader.at
    chain, parent, height = reader.blob(), reader.blob(), reader.number()
    _time, root, seal = reader.number(), reader.blob(), reader.number()
    if seal == WORK:
        _target = reader.number()
    elif seal == STAKE:
        _key, _difficulty, _signature = reader.blob(), reader.number(), reader.blob()
    elif seal == OTHER:
        _engine_data = reader.blob()
    elif seal not in (GENESIS, AGREED):
        raise ValueError(f"unexpected seal {seal}")
    core = digest("header", reader.data[start : reader.at])
    nonce = reader.number() if seal == WORK else 0
    if seal in (AGREED, OTHER):
        _view, _votes = reader.number(), reader.items(lambda: (reader.take(1), reader.blob()))
    return Header(hashlib.sha256(core + parent + chain + nonce.to_bytes(8, "little")).hexdigest(), height, root)


def decode_block(data: bytes) -> tuple[Header, list[bytes]]:
    """Returns the header and the encoded transactions."""
    reader = Reader(data)

    def inputs() -> object:
        return reader.items(lambda: (reader.blob(), reader.number(), reader.blob(), reader.blob()))

    def outputs() -> object:
        return reader.items(lambda: (reader.number(), reader.blob(), reader.number()))

    header = read_header(reader)
    coinbase = reader.span(lambda: (reader.blob(), reader.number(), reader.number(), outputs()))
    payments = reader.items(lambda: reader.span(lambda: (reader.blob(), inputs(), outputs())))
    evidence = reader.items(lambda: reader.span(lambda: (read_header(reader), read_header(reader))))
    leaves = [digest("coinbase leaf", coinbase)]
    leaves += [digest("payment leaf", payment) for payment in payments]
    leaves += [digest("evidence leaf", headers) for headers in evidence]
    if reader.at != len(data) or merkle_root(leaves) != header.root:
        raise ValueError("the block's content does not match its header")
    return header, payments


def merkle_root(leaves: list[bytes]) -> bytes:
    level = leaves
    while len(level) > 1:
        pairs = [level[at : at + 2] for at in range(0, len(level), 2)]
        level = [digest("merkle node", b"".join(pair)) if len(pair) == 2 else pair[0] for pair in pairs]
    return digest("merkle root", len(leaves).to_bytes(8, "little") + level[0])


async def main(node: Node, wallet: Wallet, receiver: str) -> None:
    status = node.status()
    chain = status["chain"]
    blocks_topic, tx_topic = f"/synod/{chain['id']}/blocks", f"/synod/{chain['id']}/tx"
    peer = info_from_p2p_addr(Multiaddr(next(address for address in status["listen"] if "/tcp/" in address)))

    host = new_host()
    protocols = [PROTOCOL_ID_V12, PROTOCOL_ID_V11]
    # By default, the router sends at most ten messages a second on a topic, and its heartbeat is two minutes.
    router = GossipSub(protocols, 6, 4, 12, heartbeat_interval=1, spam_protection_enabled=False)
    pubsub = Pubsub(host, router, msg_id_constructor=message_id, max_inbound_rpc_size=RPC_BYTES_MAX)
    async with host.run(listen_addrs=[]), background_trio_service(pubsub), background_trio_service(router):
        await pubsub.wait_until_ready()
        blocks = await pubsub.subscribe(blocks_topic)
        await pubsub.subscribe(tx_topic)  # Not read here, so py-libp2p warns when its queue is full.
        await host.connect(peer)
        for topic in (blocks_topic, tx_topic):
            await pubsub.wait_for_mesh(peer.peer_id, topic, timeout=30)

        largest_coin = node.coins(wallet.address)[:1]
        payment = wallet.pay(chain["id"], largest_coin, receiver, COIN, chain["fee_min"])
        encoded = bytes.fromhex(payment.transaction)
        if chain["engine"] in ("pbft", "raft"):  # With pBFT and Raft, nodes ignore gossiped transactions.
            node.submit(payment)
        else:
            await pubsub.publish(tx_topic, encoded)
        print("payment", payment.id, flush=True)

        payments: list[bytes] = []
        while encoded not in payments:
            header, payments = decode_block((await blocks.get()).data)
            print("block", header.id, header.height, flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 3 or "WALLET_SECRET" not in os.environ:
        sys.exit("usage: WALLET_SECRET=HEX python stranger.py API RECEIVER")
    trio.run(main, Node(sys.argv[1]), Wallet(bytes.fromhex(os.environ["WALLET_SECRET"])), sys.argv[2])
