/** Local networks for tests and demonstrations, run by the program `synod`. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { Node } from "./node.js";
import { Wallet } from "./wallet.js";

/**
 * The first line that `synod up` prints, or an error, which has several lines.
 * @param {import("node:child_process").ChildProcess} child
 * @returns {Promise<any>}
 */
function readStart(child) {
  return new Promise((resolve, reject) => {
    let text = "";
    let isStarted = false;
    child.once("error", reject);
    child.stdout?.on("data", (part) => {
      if (isStarted) return; // The program must be able to write what follows.
      text += part;
      if (!text.startsWith("{\n") && text.includes("\n")) {
        isStarted = true;
        resolve(JSON.parse(text.slice(0, text.indexOf("\n"))));
      }
    });
    child.once("close", () => {
      const reason = text.startsWith("{\n") ? JSON.parse(text).error.message : "the program has ended";
      reject(new Error(`the network did not start: ${reason}`));
    });
  });
}

/** The program: `SYNOD` in the environment, or `synod` in `PATH`. */
const PROGRAM = process.env.SYNOD ?? "synod";

/** A network in a temporary folder. If this process is killed, the nodes end too, but the folder stays. */
export class Network {
  /** @type {import("node:child_process").ChildProcess | undefined} */
  #process;
  #folder;

  constructor(/** @type {string} */ folder, /** @type {number} */ seed) {
    this.#folder = folder;
    this.dir = join(folder, "net");
    this.seed = seed;
    /** @type {Node[]} */
    this.nodes = [];
  }

  /**
   * Starts a network. `seed` determines all keys, and so the ids of payments and blocks. Further options are those of
   * `synod up`, such as `{ consensus: "pbft" }`.
   * @param {Record<string, string | number>} [options]
   */
  static async start(options = {}) {
    const all = { nodes: 1, seed: 1, mine: "on-demand", ...options };
    const network = new Network(await mkdtemp(join(tmpdir(), "synod-")), Number(all.seed));
    try {
      const words = Object.entries(all).flatMap(([name, value]) => [`--${name.replaceAll("_", "-")}`, String(value)]);
      const command = ["up", "--dir", network.dir, "--json", "--with-parent", ...words];
      network.#process = spawn(PROGRAM, command, { stdio: ["ignore", "pipe", "inherit"] });
      const answer = await readStart(network.#process);
      network.nodes = answer.peers.map((/** @type {{ api: string }} */ peer) => new Node(peer.api));
      return network;
    } catch (error) {
      await network.close();
      throw error;
    }
  }

  /**
   * Starts a network for one test of Node's test runner, and ends it with the test. The test's name is the seed.
   * @param {import("node:test").TestContext} context
   * @param {Record<string, string | number>} [options]
   */
  static async forTest(context, options = {}) {
    const seed = [...context.name].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 2 ** 32, 7);
    const network = await Network.start({ seed, ...options });
    context.after(() => network.close());
    return network;
  }

  /**
   * Starts a network for all tests of a file, and ends it after the last. Await it before the file's first test.
   * @param {Record<string, string | number>} [options]
   */
  static async forFile(options = {}) {
    const network = await Network.start(options);
    after(() => network.close());
    return network;
  }

  /** The first node. */
  get node() {
    return this.nodes[0];
  }

  /**
   * A test wallet with coins: alice, bob, carol, dave or erin.
   * @param {string} name
   */
  wallet(name) {
    return Wallet.seeded(this.seed, name);
  }

  /**
   * Runs a command of `synod` on this network, such as `"snapshot", "save", "paid"`, and returns its result.
   * @param {...(string | number)} words
   * @returns {Promise<any>}
   */
  synod(...words) {
    return new Promise((resolve, reject) => {
      execFile(PROGRAM, [...words.map(String), "--dir", this.dir, "--json"], (error, output) => {
        if (!output) return reject(error);
        const answer = JSON.parse(output);
        if (error) reject(new Error(answer.error.message));
        else resolve(answer);
      });
    });
  }

  /** Stops all nodes and removes the folder. */
  async close() {
    const child = this.#process;
    if (child?.pid && child.exitCode === null && child.signalCode === null) {
      const ended = once(child, "exit");
      child.kill();
      await ended;
    }
    await rm(this.#folder, { recursive: true, force: true });
  }
}
