/** Local networks for tests and demonstrations, run by the program `synod`. */
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { Node } from "./node.js";
import { Wallet } from "./wallet.js";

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
  constructor(exitCode, { code, message, hint }) {
    super(hint ? `${message}; ${hint}` : message);
    /** The program's exit code, or `null` if a signal has killed it. */
    this.exitCode = exitCode;
    /** A stable name such as `unknown_snapshot`, if the program has printed an error as JSON. */
    this.code = code;
    this.hint = hint;
  }
}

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
    child.stdout?.setEncoding("utf8").on("data", (part) => {
      if (isStarted) return; // The program must be able to write what follows.
      text += part;
      if (!text.startsWith("{\n") && text.includes("\n")) {
        isStarted = true;
        resolve(JSON.parse(text.slice(0, text.indexOf("\n"))));
      }
    });
    child.once("close", (exitCode) => {
      const error = readError(text);
      const message = `the network did not start: ${error.message}`;
      reject(new ProgramError(exitCode, { ...error, message }));
    });
  });
}

/** The program: `SYNOD` in the environment, or `synod` in `PATH`. */
const PROGRAM = process.env.SYNOD ?? "synod";

/**
 * A network in a temporary folder. If this process is killed, the nodes end; the folder stays.
 *
 * A command that fails, also the one that starts the network, throws a `ProgramError`.
 */
export class Network {
  /** @type {import("node:child_process").ChildProcess | undefined} */
  #process;
  #folder;
  /** @type {Map<string, Node>} */
  #byName = new Map();
  /** @type {Map<string, string>} */
  #apis = new Map();
  /** The text of `net.toml` when the nodes were listed. */
  #manifest = "";

  constructor(/** @type {string} */ folder, /** @type {number} */ seed) {
    this.#folder = folder;
    this.dir = join(folder, "net");
    /** The seed of all keys, or `NaN` for a copy of a network without one. */
    this.seed = seed;
    /** @type {Node[]} */
    this.nodes = [];
  }

  /**
   * Starts a network. By default it has one node and the seed 1, and makes blocks on demand. The
   * seed determines all keys, and so the ids of transactions and blocks. Further options are those
   * of `synod up`, such as `{ consensus: "pbft" }`. With `copyOf`, the folder of a network or a
   * snapshot, the settings are those of the original.
   * @param {Options} [options]
   */
  static async start(options = {}) {
    const given = normalise(options);
    const isCopy = "copy-of" in given;
    const all = isCopy ? given : { nodes: 1, seed: 1, mine: "on-demand", ...given };
    const inherited = isCopy ? INHERITED.filter((name) => name in given) : [];
    const network = new Network(await mkdtemp(join(tmpdir(), "synod-")), NaN);
    try {
      const passed = Object.entries(all).filter(([name]) => !inherited.includes(name));
      const command = ["up", "--dir", network.dir, "--json", "--with-parent"];
      command.push(...wordsOf(Object.fromEntries(passed)));
      network.#process = spawn(PROGRAM, command, { stdio: ["ignore", "pipe", "inherit"] });
      const { consensus, peers } = await readStart(network.#process);
      network.#takeNodes(peers, await network.#readManifest());
      const seed = /^seed = (\d+)$/m.exec(network.#manifest);
      network.seed = Number(seed?.[1]);
      /** @type {Options} */
      const got = { consensus, nodes: peers.length, seed: seed?.[1] };
      const wrong = inherited.find((name) => String(given[name]) !== String(got[name]));
      if (wrong)
        throw new Error(`the original does not have ${wrong}=${given[wrong]}; leave it out`);
      return network;
    } catch (error) {
      await network.close();
      throw error;
    }
  }

  /**
   * Starts a network for one test of Node's test runner, and ends it with the test. The test's name
   * is the seed.
   * @param {import("node:test").TestContext} context
   * @param {Options} [options]
   */
  static async forTest(context, options = {}) {
    const seed = [...context.name].reduce(
      (sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 2 ** 32,
      7,
    );
    const isCopy = "copy-of" in normalise(options);
    const network = await Network.start(isCopy ? options : { seed, ...options });
    context.after(() => network.close());
    return network;
  }

  /**
   * Starts a network for all tests of a file, and ends it after the last. Await it before the
   * file's first test.
   * @param {Options} [options]
   */
  static async forFile(options = {}) {
    const network = await Network.start(options);
    after(() => network.close());
    return network;
  }

  /** The first of the present nodes. */
  get node() {
    return this.nodes[0];
  }

  /** The names of `nodes`, in the same order. That of a removed node is never used again. */
  get names() {
    return [...this.#byName.keys()];
  }

  /**
   * The node with a name such as `peer2`.
   * @param {string} name
   */
  named(name) {
    const node = this.#byName.get(name);
    if (node) return node;
    throw new RangeError(`the network has no node ${name}; it has ${this.names.join(", ")}`);
  }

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
  async mine(blocks = 1, { to, peer, transactions } = {}) {
    const options = {
      to,
      peer: peer === undefined ? undefined : await this.#word(peer),
      tx: transactions?.map((tx) => (typeof tx === "string" ? tx : tx.transaction)),
      empty: transactions?.length === 0,
    };
    return (await this.synod("mine", ...wordsOf(options), "--", blocks)).blocks;
  }

  /**
   * Runs `synod fault`, as in `fault("delay", "all", "50ms", { jitter: "10ms" })`, and returns
   * its report. Where the command takes nodes, an argument may be a `Node` or a list.
   * @param {string} kind
   * @param {Argument[] | [...Argument[], Options]} rest the arguments, and then any options
   * @returns {Promise<any>}
   */
  async fault(kind, ...rest) {
    const words = [];
    const options = [];
    for (const item of rest) {
      if (typeof item !== "object" || item instanceof Node || Array.isArray(item)) {
        words.push(await this.#word(item));
      } else {
        options.push(...wordsOf(item));
      }
    }
    return this.synod("fault", kind, ...options, "--", ...words);
  }

  /**
   * Saves the state and the faults of all nodes as a snapshot.
   * @param {string} name
   * @returns {Promise<{ name: string, height: number, tip: string }>}
   */
  save(name) {
    return this.synod("snapshot", "save", "--", name);
  }

  /**
   * Restarts all nodes from a snapshot, which can be used again. Returns the report, with the ids
   * of the `dropped` transactions.
   * @param {string} name
   * @returns {Promise<any>}
   */
  revert(name) {
    return this.synod("snapshot", "revert", "--", name);
  }

  /**
   * Adds a node, and returns it when it has caught up.
   * @param {Options} [options] those of `synod node add`, such as `{ miner: "alice" }`
   */
  async addNode(options = {}) {
    return (await this.addNodes(1, options))[0];
  }

  /**
   * Like `addNode`, for several nodes.
   * @param {number} count
   * @param {Options} [options]
   * @returns {Promise<Node[]>}
   */
  async addNodes(count, options = {}) {
    const { added } = await this.synod("node", "add", `--count=${count}`, ...wordsOf(options));
    return added.map((/** @type {{ name: string }} */ node) => this.named(node.name));
  }

  /**
   * Changes a node.
   * @param {Node | string} node
   * @param {Options} options those of `synod node set`, such as `{ miner: "alice" }`
   */
  async setNode(node, options) {
    await this.synod("node", "set", await this.#nameOf(node), ...wordsOf(options));
  }

  /**
   * Removes a node, which first hands on what only it has.
   * @param {Node | string} node
   * @param {Options} [options] those of `synod node remove`
   */
  async removeNode(node, options = {}) {
    await this.synod("node", "remove", await this.#nameOf(node), ...wordsOf(options));
  }

  /**
   * Begins a new era of the same chain, and returns the report.
   * @param {string} [engine] by default the same
   * @param {Options} [options] those of `synod switch`, such as `{ validators: 4 }`
   */
  switch(engine, options = {}) {
    return this.synod("switch", ...(engine === undefined ? [] : [engine]), ...wordsOf(options));
  }

  /** Deletes the chain, and begins one with another id. Nodes and wallets stay. */
  async reset() {
    await this.synod("reset", "--yes");
  }

  /** Updates `nodes` after another program has added or removed some. */
  async refresh() {
    // An answer may be out of date when it comes, if several changes run at once.
    for (;;) {
      const manifest = await this.#readManifest();
      if (manifest === this.#manifest) return;
      const { peers } = await this.#run(["status"]);
      if (manifest === (await this.#readManifest())) this.#takeNodes(peers, manifest);
    }
  }

  /**
   * A test wallet with coins: alice, bob, carol, dave or erin.
   * @param {string} name
   */
  wallet(name) {
    if (Number.isSafeInteger(this.seed)) return Wallet.seeded(this.seed, name);
    // There is no seed, or a number has rounded it.
    const command = ["--dir", this.dir, "--json", "wallet", "export", "--secret", "--", name];
    const { status, stdout, stderr } = spawnSync(PROGRAM, command, { encoding: "utf8" });
    if (status !== 0) throw new ProgramError(status, readError(stdout, stderr));
    return new Wallet(Buffer.from(JSON.parse(stdout).secret_key, "hex"));
  }

  /**
   * Runs a command of `synod` on this network, such as `"fund", "bob", 100`, and returns its
   * result.
   * @param {...(string | number)} words
   * @returns {Promise<any>}
   */
  async synod(...words) {
    for (const node of this.nodes) node.forgetCoins();
    const result = await this.#run(words);
    await this.refresh();
    return result;
  }

  async #run(/** @type {(string | number)[]} */ words) {
    // The options come first, because the words may contain `--`.
    const command = ["--dir", this.dir, "--json", ...words.map(String)];
    const output = await new Promise((resolve, reject) => {
      execFile(PROGRAM, command, { maxBuffer: Infinity }, (error, output, errors) => {
        if (!error) resolve(output);
        else if (typeof error.code === "string") reject(error); // The program did not start.
        else reject(new ProgramError(error.code ?? null, readError(output, errors)));
      });
    });
    return JSON.parse(output);
  }

  #readManifest() {
    return readFile(join(this.dir, "net.toml"), "utf8");
  }

  /**
   * Lists the nodes of a status. Those that stay keep their objects.
   * @param {{ name: string, api: string }[]} peers
   * @param {string} manifest
   */
  #takeNodes(peers, manifest) {
    const kept = peers.filter(({ name, api }) => this.#apis.get(name) === api);
    const known = new Map(kept.map(({ name }) => [name, this.#byName.get(name)]));
    this.#apis = new Map(peers.map(({ name, api }) => [name, api]));
    this.#byName = new Map(peers.map(({ name, api }) => [name, known.get(name) ?? new Node(api)]));
    this.nodes = [...this.#byName.values()];
    this.#manifest = manifest;
  }

  async #nameOf(/** @type {Node | string} */ node) {
    await this.refresh();
    const wanted = typeof node === "string" ? this.named(node) : node;
    const name = this.names.find((name) => this.#byName.get(name) === wanted);
    if (name) return name;
    throw new RangeError("this node is not one of the network's `nodes`");
  }

  /**
   * An argument as a command takes it: a node by its name, and a list with commas.
   * @param {Argument} argument
   * @returns {Promise<string>}
   */
  async #word(argument) {
    if (argument instanceof Node) return this.#nameOf(argument);
    if (!Array.isArray(argument)) return String(argument);
    return (await Promise.all(argument.map((item) => this.#word(item)))).join(",");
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

/** The options that `synod up` refuses for a copy. They are compared with the original instead. */
const INHERITED = ["consensus", "nodes", "seed"];

/**
 * Spells the names as `synod up` does. `from` is the other name of `copy-of`.
 * @type {(options: Options) => Options}
 */
function normalise(options) {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const spell = (/** @type {string} */ name) =>
    name === "from" ? "copy-of" : name.replace(/_|(?<=[a-z])(?=[A-Z])/g, "-").toLowerCase();
  return Object.fromEntries(given.map(([name, value]) => [spell(name), value]));
}

/** @type {(options: Options) => string[]} */
function wordsOf(options) {
  return Object.entries(normalise(options)).flatMap(([name, value]) => optionWords(name, value));
}

/** @type {(name: string, value: Options[string]) => string[]} */
function optionWords(name, value) {
  if (typeof value === "boolean") return value ? [`--${name}`] : [];
  return [value].flat().map((one) => `--${name}=${one}`);
}

/**
 * The error of a failed command. One that was killed, for example, has printed no JSON.
 * @param {string} output
 * @returns {{ code?: string, message: string, hint?: string }}
 */
function readError(output, errors = "") {
  try {
    const { code, message, hint } = JSON.parse(output).error;
    return { code, message, hint };
  } catch {
    return { message: (errors || output)?.trim() || "the program has ended" };
  }
}
