"""Wallets, transactions, devnets, simulations and experiments for synod.

The formats are those of docs/reference/transaction-format.md.
"""

from .network import Network
from .node import ApiError, Block, Node
from .program import ProgramError, find_program
from .runs import run_experiment, simulate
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
    "ProgramError",
    "Wallet",
    "coins",
    "find_program",
    "run_experiment",
    "simulate",
]
