"""Wallets, transactions and devnets for synod, on the HTTP API of a node.

The formats are those of docs/how-to/write-a-wallet.md.
"""

from .network import Network
from .node import ApiError, Block, Node
from .wallet import COIN, Address, Coin, Payment, Wallet, coins

__all__ = [
    "COIN",
    "Address",
    "ApiError",
    "Block",
    "Coin",
    "Network",
    "Node",
    "Payment",
    "Wallet",
    "coins",
]
