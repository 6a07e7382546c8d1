/** The HTTP API of a node. */
import { spawnSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { choose } from "./wallet.js";

/** @import { Coin, Payment, Wallet } from "./wallet.js" */
/** @typedef {{ id: string, height: number }} Block A block that was made on demand. */

/** How often `pay` chooses coins. Payments at the same time choose the same ones, and only one gets them. */
const ATTEMPTS = 100;

/** A refusal. `code` does not change between releases. */
export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {{ code: string, message: string, hint?: string }} error
   */
  constructor(status, { code, message, hint }) {
    super(hint ? `${message}; ${hint}` : message);
    this.status = status;
    this.code = code;
  }
}

/** A node, at an address such as `127.0.0.1:8001`. */
export class Node {
  /** @param {string} address */
  constructor(address) {
    this.url = address.includes("://") ? address : `http://${address}`;
  }

  /**
   * Sends a request to any route, and returns the parsed answer.
   * @param {string} method
   * @param {string} path
   * @param {object} [body]
   * @returns {Promise<any>}
   */
  async send(method, path, body) {
    const headers = { "content-type": "application/json" };
    const response = await fetch(this.url + path, { method, ...(body && { headers, body: JSON.stringify(body) }) });
    const answer = await response.json();
    if (!response.ok) throw new ApiError(response.status, answer.error);
    return answer;
  }

  /** The chain, its height and tip, and the state of the node. */
  status() {
    return this.send("GET", "/v1/status");
  }

  /**
   * The confirmed balance in base units.
   * @param {string} address
   */
  async balance(address) {
    return BigInt((await this.send("GET", `/v1/addresses/${address}?coins=0`)).balance);
  }

  /**
   * The coins that can be spent now, with those of pending payments.
   * @param {string} address
   * @returns {Promise<Coin[]>}
   */
  async coins(address) {
    const all = /** @type {any[]} */ ((await this.send("GET", `/v1/addresses/${address}?coins=10000`)).coins);
    const free = all.filter((coin) => coin.mature && !coin.spent_by_pending);
    return free.map(({ tx, index, amount }) => ({ tx, index, amount: BigInt(amount) }));
  }

  /**
   * Pays `amount` base units, and returns the payment's id. The payment then waits for a block.
   * @param {Wallet} wallet
   * @param {string} to
   * @param {bigint} amount
   * @param {bigint} [fee]
   */
  async pay(wallet, to, amount, fee) {
    const { chain } = await this.status();
    fee ??= BigInt(chain.fee_min);
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const coins = choose(await this.coins(wallet.address), amount + fee);
      const { id, transaction } = wallet.pay(chain.id, coins, to, amount, fee);
      try {
        if (!(await this.send("POST", "/v1/transactions", { transaction })).known) return id;
      } catch (error) {
        if (!(error instanceof ApiError && ["tx_conflict", "tx_missing_coin"].includes(error.code))) throw error;
      }
    }
    throw new ApiError(409, { code: "tx_conflict", message: `other payments took the chosen coins ${ATTEMPTS} times` });
  }

  /**
   * Submits a payment and returns its id. The node has it on its disk then.
   * @param {Payment} payment
   * @returns {Promise<string>}
   */
  async submit({ transaction }) {
    return (await this.send("POST", "/v1/transactions", { transaction })).id;
  }

  /**
   * Whether the node would accept a payment (`accepted`), and why not (`reason`).
   * @param {Payment} payment
   */
  check({ transaction }) {
    return this.send("POST", "/v1/transactions/check", { transaction });
  }

  /**
   * The status, the confirmations and the content of a transaction.
   * @param {string} id
   */
  transaction(id) {
    return this.send("GET", `/v1/transactions/${id}`);
  }

  /**
   * The transactions of an address, newest first.
   * @param {string} address
   */
  async *history(address) {
    for (let next = ""; next !== undefined; ) {
      const page = await this.send("GET", `/v1/addresses/${address}/transactions${next && `?before=${next}`}`);
      yield* page.transactions;
      next = page.next;
    }
  }

  /**
   * Waits for the confirmations of a payment, and returns the transaction.
   * @param {string} id
   */
  async wait(id, confirmations = 1, timeoutMs = 60_000) {
    for (const deadline = Date.now() + timeoutMs; ; await sleep(20)) {
      const info = await this.transaction(id);
      if (info.confirmations >= confirmations) return info;
      if (Date.now() > deadline) throw new Error(`${id} has ${info.confirmations} of ${confirmations} confirmations`);
    }
  }

  /**
   * The blocks that join (`connected`) and leave (`disconnected`) the chain since the block `after`, and then the new
   * ones. Goes on after interruptions, without gaps. Ends with `signal`. Without `after`, blocks until it has the tip.
   * @param {{ after?: string | number, address?: string, signal?: AbortSignal }} [options]
   */
  events({ after, address, signal } = {}) {
    return this.#follow(after ?? readTip(this.url), address, signal);
  }

  /** @type {(last: string | number, address?: string, signal?: AbortSignal) => AsyncGenerator<any, void>} */
  async *#follow(last, address, signal) {
    while (!signal?.aborted) {
      const query = new URLSearchParams({ after: String(last), ...(address && { address }) });
      try {
        const response = await fetch(`${this.url}/v1/events?${query}`, { signal });
        if (!response.ok) throw new ApiError(response.status, /** @type {any} */ (await response.json()).error);
        let text = "";
        for await (const part of /** @type {any} */ (response.body).pipeThrough(new TextDecoderStream())) {
          const lines = (text + part).split("\n");
          text = lines.pop() ?? "";
          for (const line of lines) {
            if (line.startsWith("id:")) last = line.slice(3).trim();
            if (line.startsWith("data:")) yield JSON.parse(line.slice(5));
          }
        }
      } catch (error) {
        if (error instanceof ApiError) throw error;
      }
      await sleep(100);
    }
  }

  /**
   * Makes blocks at once, on a network that was created with `--mine`.
   * @param {string} [to] who gets the rewards
   * @returns {Promise<Block[]>}
   */
  async mine(blocks = 1, to) {
    return (await this.send("POST", "/v1/mine", { blocks, ...(to && { to }) })).blocks;
  }

  /**
   * Replaces the last `depth` blocks by a longer branch. Their payments wait for a block again, unless `payment` spends
   * the same coins. With proof of stake, call a node that has made none of these blocks.
   * @param {number} depth
   * @param {Payment} [payment]
   * @returns {Promise<Block[]>}
   */
  async reorganise(depth, payment) {
    const { height } = await this.status();
    const { id: parent } = await this.send("GET", `/v1/blocks/${height - depth}`);
    const payments = payment ? [payment.transaction] : [];
    return (await this.send("POST", "/v1/mine", { blocks: depth + 1, parent, payments })).blocks;
  }
}

/** Reads the tip synchronously, in a child process: the caller's next block could overtake a `fetch` in this one. */
function readTip(/** @type {string} */ url) {
  const script = "fetch(process.argv[1]).then(async (got) => console.log(`[${got.status}, ${await got.text()}]`))";
  const child = spawnSync(process.execPath, ["-e", script, `${url}/v1/status`], { encoding: "utf8", timeout: 60_000 });
  if (!child.stdout) throw new Error(`the node at ${url} did not answer`, { cause: child.error ?? child.stderr });
  const [status, answer] = JSON.parse(child.stdout);
  if (status !== 200) throw new ApiError(status, answer.error);
  return answer.tip;
}
