/** What a client remembers of a wallet between two payments. */
/** @import { Coin, Wallet } from "./wallet.js" */
/** The maximum number of UTXOs that one transaction can spend. */
export const INPUTS_MAX: 512;
/**
 * The largest UTXOs that a wallet can spend, and the chain that they are on. It may be out of date.
 * Then the node refuses its payment, and a new purse is filled.
 */
export class Purse {
    /**
     * @param {{ id: string, fee_min: number }} chain
     * @param {{ coins: Coin[], immature: number }} account the node's answer, with the largest spendable UTXOs
     */
    constructor(chain: {
        id: string;
        fee_min: number;
    }, account: {
        coins: Coin[];
        immature: number;
    });
    /** Whether the next payment may use it without asking the node. */
    isUsable(): boolean;
    /**
     * Signs with the fewest UTXOs that suffice, and keeps the change in their place.
     * @param {Wallet} wallet
     * @param {[string, bigint][]} recipients
     * @param {bigint} [fee]
     */
    pay(wallet: Wallet, recipients: [string, bigint][], fee?: bigint): import("./wallet.js").Payment;
    #private;
}
import type { Wallet } from "./wallet.js";
import type { Coin } from "./wallet.js";
