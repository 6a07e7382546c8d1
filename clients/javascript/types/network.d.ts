/** A network in a temporary folder. If this process is killed, the nodes end; the folder stays. */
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
     * Runs a command of `synod` on this network, such as `"snapshot", "save", "paid"`, and returns
     * its result.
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
import { Node } from "./node.js";
import { Wallet } from "./wallet.js";
