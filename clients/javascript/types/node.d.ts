export { ApiError };
/** A node, at an address such as `127.0.0.1:8001`. */
export class Node {
    /**
     * `timeoutMs` is the limit for a request with all its attempts, 30 s by default. `token` is that
     * of the node's API, by default `SYNOD_API_TOKEN`.
     * @param {string} address
     * @param {{ timeoutMs?: number, token?: string }} [options]
     */
    constructor(address: string, options?: {
        timeoutMs?: number;
        token?: string;
    });
    set url(url: string);
    /** The URL to which every route is appended. */
    get url(): string;
    /**
     * Sends a request to any route, and returns the parsed answer.
     * @param {string} method
     * @param {string} path
     * @param {object} [body]
     * @returns {Promise<any>}
     */
    send(method: string, path: string, body?: object): Promise<any>;
    /** The chain, its height and tip, and the state of the node. */
    status(): Promise<any>;
    /**
     * The number of the current era: 1, and one more after each switch.
     * @returns {Promise<number>}
     */
    era(): Promise<number>;
    /**
     * All eras, oldest first, each with its `engine`, `validators` and first `height`.
     * @returns {Promise<any[]>}
     */
    eras(): Promise<any[]>;
    /**
     * The confirmed balance in base units.
     * @param {string} address
     */
    balance(address: string): Promise<bigint>;
    /**
     * The UTXOs that can be spent now, with those of pending transactions.
     * @param {string} address
     * @returns {Promise<Coin[]>}
     */
    coins(address: string): Promise<Coin[]>;
    /**
     * Pays `amount` base units, and returns the transaction's id. It then waits for a block.
     *
     * If an error has the property `payment`, the node may have that transaction: `submit` it again,
     * because another `pay` could pay twice.
     * @param {Wallet} wallet
     * @param {string} to
     * @param {bigint} amount
     * @param {bigint} [fee]
     */
    pay(wallet: Wallet, to: string, amount: bigint, fee?: bigint): Promise<string>;
    /**
     * Like `pay`, with one transaction for several pairs of an address and an amount.
     * @param {Wallet} wallet
     * @param {[string, bigint][]} recipients
     * @param {bigint} [fee]
     */
    payMany(wallet: Wallet, recipients: [string, bigint][], fee?: bigint): Promise<string>;
    /**
     * Makes the next `pay` of each wallet read its UTXOs, and so choose as a new client would. A
     * payment is right without this, but may have other inputs, and thus another id.
     */
    forgetCoins(): void;
    /**
     * Submits a transaction and returns its id. The node has it on its disk then.
     * @param {Payment} payment
     * @returns {Promise<string>}
     */
    submit(payment: Payment): Promise<string>;
    /**
     * Like `submit`, but also tells whether the node had the transaction already, pending or
     * confirmed. Then nothing more is paid.
     * @param {Payment} payment
     * @returns {Promise<{ id: string, known: boolean }>}
     */
    submitWithReceipt(payment: Payment): Promise<{
        id: string;
        known: boolean;
    }>;
    /**
     * Whether the node would accept a transaction (`accepted`), and why not (`reason`).
     * @param {Payment} payment
     */
    check(payment: Payment): Promise<any>;
    /**
     * The status, the confirmations and the content of a transaction.
     * @param {string} id
     */
    transaction(id: string): Promise<any>;
    /**
     * The transactions of an address, newest first.
     *
     * If the node has pruned blocks, the list ends with the `ApiError` `pruned`, unless a `partial`
     * one is enough.
     * @param {string} address
     * @param {{ partial?: boolean }} [options]
     */
    history(address: string, { partial }?: {
        partial?: boolean;
    }): AsyncGenerator<any, void, any>;
    /**
     * Waits until a transaction has its confirmations or is final, and returns it. If another
     * transaction replaces it and pays the same, waits for that one and returns it.
     *
     * The transaction may still be on its way, and the node may restart. Throws an `ApiError` if the
     * transaction is lost: `tx_conflict` if another one spends its UTXOs, and `unknown_transaction`
     * if the node has dropped it. Throws an error with the name `TimeoutError` after `timeoutMs`.
     * @param {string} id
     * @returns {Promise<any>}
     */
    wait(id: string, confirmations?: number, timeoutMs?: number): Promise<any>;
    /**
     * Waits until the node has a height, and returns its status. The node may restart meanwhile.
     * Throws an error with the name `TimeoutError` after `timeoutMs`.
     * @param {number} height
     * @returns {Promise<any>}
     */
    waitHeight(height: number, timeoutMs?: number): Promise<any>;
    /**
     * Like `waitHeight`, until the block of that height is final. Throws a `RangeError` if the node's
     * engine makes no block final.
     * @param {number} height
     * @returns {Promise<any>}
     */
    waitFinal(height: number, timeoutMs?: number): Promise<any>;
    /**
     * The blocks that join (`connected`) and leave (`disconnected`) the chain since the block
     * `after`, and then the new ones. Goes on after interruptions, without gaps. Ends with `signal`.
     * Without `after`, blocks until it has the tip.
     * @param {{ after?: string | number, address?: string, signal?: AbortSignal }} [options]
     */
    events({ after, address, signal }?: {
        after?: string | number;
        address?: string;
        signal?: AbortSignal;
    }): AsyncGenerator<any, void, any>;
    /**
     * Makes blocks at once, on a network with blocks on demand. Unlike `Network.mine`, it does not
     * wait for the transactions of other nodes.
     * @param {string} [to] who gets the rewards
     * @returns {Promise<Block[]>}
     */
    mine(blocks?: number, to?: string): Promise<Block[]>;
    /**
     * Replaces the last `depth` blocks by a longer branch. Their transactions wait for a block again,
     * unless `payment` spends the same UTXOs. With proof of stake, call a node that has made none of
     * these blocks.
     * @param {number} depth
     * @param {Payment} [payment]
     * @returns {Promise<Block[]>}
     */
    reorganise(depth: number, payment?: Payment): Promise<Block[]>;
    #private;
}
/**
 * A block that was made on demand.
 */
export type Block = {
    id: string;
    height: number;
};
import { ApiError } from "./transport.js";
import type { Coin } from "./wallet.js";
import type { Wallet } from "./wallet.js";
import type { Payment } from "./wallet.js";
