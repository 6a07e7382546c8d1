export { Network, ProgramError } from "./network.js";
export { ApiError, Node } from "./node.js";
export { COIN, Wallet, coins, decodeAddress, encodeAddress } from "./wallet.js";
