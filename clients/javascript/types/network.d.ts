/** @import { Block } from "./node.js" */
/** @import { Payment } from "./wallet.js" */
/**
 * @typedef {Record<string, string | number | bigint | boolean | string[] | undefined>} Options
 * Options of a command of `synod`. `true` sets a flag, and a list repeats the option.
 */
/** @typedef {Node | string | number | (Node | string)[]} Argument An argument of a fault. */
/** A command of `synod` has failed. */
export class ProgramError extends Error {
    /**
     * @param {number | null} exitCode
     * @param {{ code?: string, message: string, hint?: string }} error
     */
    constructor(exitCode: number | null, { code, message, hint }: {
        code?: string;
        message: string;
        hint?: string;
    });
    /** The program's exit code, or `null` if a signal has killed it. */
    exitCode: number | null;
    /** A stable name such as `unknown_snapshot`, if the program has printed an error as JSON. */
    code: string | undefined;
    hint: string | undefined;
}
/**
 * A network in a temporary folder. If this process is killed, the nodes end; the folder stays.
 *
 * A command that fails, also the one that starts the network, throws a `ProgramError`.
 */
export class Network {
    /**
     * Starts a network. By default it has one node and the seed 1, and makes blocks on demand. The
     * seed determines all keys, and so the ids of transactions and blocks. Further options are those
     * of `synod up`, such as `{ consensus: "pbft" }`. With `copyOf`, the folder of a network or a
     * snapshot, the settings are those of the original.
     * @param {Options} [options]
     */
    static start(options?: Options): Promise<Network>;
    /**
     * Starts a network for one test of Node's test runner, and ends it with the test. The test's name
     * is the seed.
     * @param {import("node:test").TestContext} context
     * @param {Options} [options]
     */
    static forTest(context: import("node:test").TestContext, options?: Options): Promise<Network>;
    /**
     * Starts a network for all tests of a file, and ends it after the last. Await it before the
     * file's first test.
     * @param {Options} [options]
     */
    static forFile(options?: Options): Promise<Network>;
    constructor(folder: string, seed: number);
    dir: string;
    /** The seed of all keys, or `NaN` for a copy of a network without one. */
    seed: number;
    /** @type {Node[]} */
    nodes: Node[];
    /** The first of the present nodes. */
    get node(): Node;
    /** The names of `nodes`, in the same order. That of a removed node is never used again. */
    get names(): string[];
    /**
     * The node with a name such as `peer2`.
     * @param {string} name
     */
    named(name: string): Node;
    /**
     * Makes blocks with the transactions that are pending at any node, and returns them when all
     * nodes have them.
     *
     * `to`, an address or a wallet's name, gets the rewards. `peer` makes the blocks, for its side
     * of a partition. `transactions` are mined instead of the pending ones: each is a `Payment`, a
     * signed transaction in hexadecimal, or a file. An empty list makes empty blocks.
     * @param {number} [blocks]
     * @param {{ to?: string, peer?: Node | string, transactions?: (Payment | string)[] }} [options]
     * @returns {Promise<Block[]>}
     */
    mine(blocks?: number, { to, peer, transactions }?: {
        to?: string;
        peer?: Node | string;
        transactions?: (Payment | string)[];
    }): Promise<Block[]>;
    /**
     * Runs `synod fault`, as in `fault("delay", "all", "50ms", { jitter: "10ms" })`, and returns
     * its report. Where the command takes nodes, an argument may be a `Node` or a list.
     * @param {string} kind
     * @param {Argument[] | [...Argument[], Options]} rest the arguments, and then any options
     * @returns {Promise<any>}
     */
    fault(kind: string, ...rest: Argument[] | [...Argument[], Options]): Promise<any>;
    /**
     * Saves the state and the faults of all nodes as a snapshot.
     * @param {string} name
     * @returns {Promise<{ name: string, height: number, tip: string }>}
     */
    save(name: string): Promise<{
        name: string;
        height: number;
        tip: string;
    }>;
    /**
     * Restarts all nodes from a snapshot, which can be used again. Returns the report, with the ids
     * of the `dropped` transactions.
     * @param {string} name
     * @returns {Promise<any>}
     */
    revert(name: string): Promise<any>;
    /**
     * Adds a node, and returns it when it has caught up.
     * @param {Options} [options] those of `synod node add`, such as `{ miner: "alice" }`
     */
    addNode(options?: Options): Promise<Node>;
    /**
     * Like `addNode`, for several nodes.
     * @param {number} count
     * @param {Options} [options]
     * @returns {Promise<Node[]>}
     */
    addNodes(count: number, options?: Options): Promise<Node[]>;
    /**
     * Changes a node.
     * @param {Node | string} node
     * @param {Options} options those of `synod node set`, such as `{ miner: "alice" }`
     */
    setNode(node: Node | string, options: Options): Promise<void>;
    /**
     * Removes a node, which first hands on what only it has.
     * @param {Node | string} node
     * @param {Options} [options] those of `synod node remove`
     */
    removeNode(node: Node | string, options?: Options): Promise<void>;
    /**
     * Begins a new era of the same chain, and returns the report.
     * @param {string} [engine] by default the same
     * @param {Options} [options] those of `synod switch`, such as `{ validators: 4 }`
     */
    switch(engine?: string, options?: Options): Promise<any>;
    /** Deletes the chain, and begins one with another id. Nodes and wallets stay. */
    reset(): Promise<void>;
    /** Updates `nodes` after another program has added or removed some. */
    refresh(): Promise<void>;
    /**
     * A test wallet with coins: alice, bob, carol, dave or erin.
     * @param {string} name
     */
    wallet(name: string): Wallet;
    /**
     * Runs a command of `synod` on this network, such as `"fund", "bob", 100`, and returns its
     * result.
     * @param {...(string | number)} words
     * @returns {Promise<any>}
     */
    synod(...words: (string | number)[]): Promise<any>;
    /** Stops all nodes and removes the folder. */
    close(): Promise<void>;
    #private;
}
/**
 * Options of a command of `synod`. `true` sets a flag, and a list repeats the option.
 */
export type Options = Record<string, string | number | bigint | boolean | string[] | undefined>;
/**
 * An argument of a fault.
 */
export type Argument = Node | string | number | (Node | string)[];
import { Node } from "./node.js";
import type { Payment } from "./wallet.js";
import type { Block } from "./node.js";
import { Wallet } from "./wallet.js";
