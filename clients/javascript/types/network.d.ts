/** A network in a temporary folder. If this process is killed, the nodes end too, but the folder stays. */
export class Network {
    /**
     * Starts a network. `seed` determines all keys, and so the ids of payments and blocks. Further options are those of
     * `synod up`, such as `{ consensus: "pbft" }`.
     * @param {Record<string, string | number>} [options]
     */
    static start(options?: Record<string, string | number>): Promise<Network>;
    /**
     * Starts a network for one test of Node's test runner, and ends it with the test. The test's name is the seed.
     * @param {import("node:test").TestContext} context
     * @param {Record<string, string | number>} [options]
     */
    static forTest(context: import("node:test").TestContext, options?: Record<string, string | number>): Promise<Network>;
    /**
     * Starts a network for all tests of a file, and ends it after the last. Await it before the file's first test.
     * @param {Record<string, string | number>} [options]
     */
    static forFile(options?: Record<string, string | number>): Promise<Network>;
    constructor(folder: string, seed: number);
    dir: string;
    seed: number;
    /** @type {Node[]} */
    nodes: Node[];
    /** The first node. */
    get node(): Node;
    /**
     * A test wallet with coins: alice, bob, carol, dave or erin.
     * @param {string} name
     */
    wallet(name: string): Wallet;
    /**
     * Runs a command of `synod` on this network, such as `"snapshot", "save", "paid"`, and returns its result.
     * @param {...(string | number)} words
     * @returns {Promise<any>}
     */
    synod(...words: (string | number)[]): Promise<any>;
    /** Stops all nodes and removes the folder. */
    close(): Promise<void>;
    #private;
}
import { Node } from "./node.js";
import { Wallet } from "./wallet.js";
