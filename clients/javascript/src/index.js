/** Wallets, transactions and devnets for synod. The formats are those of docs/reference/transaction-format.md. */
export { Network, ProgramError } from "./network.js";
export { ApiError, Node } from "./node.js";
export { COIN, Wallet, coins, decodeAddress, encodeAddress } from "./wallet.js";
