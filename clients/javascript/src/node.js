/** The HTTP API of a node. */
import { setTimeout as sleep } from "node:timers/promises";
import { follow, readTip } from "./events.js";
import { INPUTS_MAX, Purse } from "./purse.js";
import { ApiError, Transport, isConnectionError, isTemporary, timeoutError } from "./transport.js";

export { ApiError };

/** @import { Request } from "./transport.js" */
/** @import { Coin, Payment, Wallet } from "./wallet.js" */
/** @typedef {{ id: string, height: number }} Block A block that was made on demand. */

/** The maximum number of UTXOs that one answer lists. */
const PAGE = 10_000;
/** How often `pay` chooses UTXOs. Simultaneous calls choose the same, and only one gets them. */
const ATTEMPTS = 100;
/** How many submitted transactions a `Node` remembers, to tell lost ones from late ones. */
const ACKNOWLEDGED_MAX = 10_000;
/** The time between two lookups of `wait`. */
const POLL_INTERVAL_MS = 20;
/** The time that a lookup of `wait` may take, however little is left. */
const LOOKUP_MS_MIN = 1000;
/** How long a transaction must be gone until `wait` gives it up. */
const DROPPED_AFTER_MS = 2000;
/** The time in which a restarted node gets transactions again. Peers offer them every 15 s. */
const OFFERED_WITHIN_MS = 20_000;

/** A node, at an address such as `127.0.0.1:8001`. */
export class Node {
  #transport;
  /** @type {string[]} */
  #acknowledged = [];
  /** @type {Map<string, Purse>} */
  #purses = new Map();

  /**
   * `timeoutMs` is the limit for a request with all its attempts, 30 s by default. `token` is that
   * of the node's API, by default `SYNOD_API_TOKEN`.
   * @param {string} address
   * @param {{ timeoutMs?: number, token?: string }} [options]
   */
  constructor(address, options = {}) {
    this.#transport = new Transport(address, options);
  }

  /** The URL to which every route is appended. */
  get url() {
    return this.#transport.url;
  }

  set url(url) {
    this.#transport.url = url;
  }

  /**
   * Sends a request to any route, and returns the parsed answer.
   * @param {string} method
   * @param {string} path
   * @param {object} [body]
   * @returns {Promise<any>}
   */
  async send(method, path, body) {
    const isIdempotent = ["GET", "PUT"].includes(method);
    return this.#transport.call({ method, path, body, isIdempotent });
  }

  /** The chain, its height and tip, and the state of the node. */
  status() {
    return this.send("GET", "/v1/status");
  }

  /**
   * The number of the current era: 1, and one more after each switch.
   * @returns {Promise<number>}
   */
  async era() {
    return (await this.status()).era?.number ?? 1;
  }

  /**
   * All eras, oldest first, each with its `engine`, `validators` and first `height`.
   * @returns {Promise<any[]>}
   */
  eras() {
    return this.send("GET", "/v1/eras");
  }

  /**
   * The confirmed balance in base units.
   * @param {string} address
   */
  async balance(address) {
    return BigInt((await this.#address(address, "coins=0")).balance);
  }

  /**
   * The UTXOs that can be spent now, with those of pending transactions.
   * @param {string} address
   * @returns {Promise<Coin[]>}
   */
  async coins(address) {
    // A transaction between two pages can move a UTXO from one to the next.
    const usable = new Map();
    for (let skip = 0; ; skip += PAGE) {
      const { coins } = await this.#address(address, `coins=${PAGE}${skip ? `&skip=${skip}` : ""}`);
      for (const { tx, index, amount, mature, spent_by_pending: isSpent } of coins) {
        if (mature && !isSpent) usable.set(`${tx}:${index}`, { tx, index, amount: BigInt(amount) });
      }
      if (coins.length < PAGE) return [...usable.values()];
    }
  }

  /**
   * Reads an address with its amounts as text, because a number rounds them above 2^53.
   * @type {(address: string, query: string) => Promise<any>}
   */
  #address(address, query) {
    return this.#transport.call({
      ...getRequest(`/v1/addresses/${encodeURIComponent(address)}?${query}`),
      parse: (text) => JSON.parse(text.replace(/"(amount|balance)":\s*(\d+)/g, '"$1":"$2"')),
    });
  }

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
  async pay(wallet, to, amount, fee) {
    return this.payMany(wallet, [[to, amount]], fee);
  }

  /**
   * Like `pay`, with one transaction for several pairs of an address and an amount.
   * @param {Wallet} wallet
   * @param {[string, bigint][]} recipients
   * @param {bigint} [fee]
   */
  async payMany(wallet, recipients, fee) {
    // While the purse is out, other calls fill their own.
    const remembered = this.#purses.get(wallet.address);
    this.#purses.delete(wallet.address);
    for (const [to] of recipients) this.#purses.delete(to);
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const purse = attempt === 0 && remembered?.isUsable() ? remembered : await this.#fillPurse(wallet.address);
      let payment, request;
      try {
        payment = purse.pay(wallet, recipients, fee);
        request = paymentRequest("/v1/transactions?if_unspent=true", payment);
        // A known transaction is somebody else's, unless an earlier attempt arrived.
        if (!(await this.#submit(request)).known || request.isInDoubt) {
          this.#purses.set(wallet.address, purse);
          return payment.id;
        }
      } catch (error) {
        if (request?.isInDoubt) throw Object.assign(/** @type {Error} */ (error), { payment });
        if (!mayBeOutdated(error, purse === remembered)) throw error;
      }
    }
    throw new ApiError(409, {
      code: "tx_conflict",
      message: `other transactions spent the chosen UTXOs ${ATTEMPTS} times`,
    });
  }

  async #fillPurse(/** @type {string} */ address) {
    return new Purse((await this.status()).chain, await this.#address(address, `coins=${INPUTS_MAX}&spendable=true`));
  }

  /**
   * Makes the next `pay` of each wallet read its UTXOs, and so choose as a new client would. A
   * payment is right without this, but may have other inputs, and thus another id.
   */
  forgetCoins() {
    this.#purses.clear();
  }

  /**
   * Submits a transaction and returns its id. The node has it on its disk then.
   * @param {Payment} payment
   * @returns {Promise<string>}
   */
  async submit(payment) {
    return (await this.submitWithReceipt(payment)).id;
  }

  /**
   * Like `submit`, but also tells whether the node had the transaction already, pending or
   * confirmed. Then nothing more is paid.
   * @param {Payment} payment
   * @returns {Promise<{ id: string, known: boolean }>}
   */
  submitWithReceipt(payment) {
    this.forgetCoins();
    return this.#submit(paymentRequest("/v1/transactions", payment));
  }

  async #submit(/** @type {Request} */ request) {
    const answer = await this.#transport.call(request);
    if (this.#acknowledged.push(answer.id) > ACKNOWLEDGED_MAX) this.#acknowledged.shift();
    return answer;
  }

  /**
   * Whether the node would accept a transaction (`accepted`), and why not (`reason`).
   * @param {Payment} payment
   */
  check(payment) {
    return this.#transport.call(paymentRequest("/v1/transactions/check", payment));
  }

  /**
   * The status, the confirmations and the content of a transaction.
   * @param {string} id
   */
  transaction(id) {
    return this.send("GET", `/v1/transactions/${encodeURIComponent(id)}`);
  }

  /**
   * The transactions of an address, newest first.
   *
   * If the node has pruned blocks, the list ends with the `ApiError` `pruned`, unless a `partial`
   * one is enough.
   * @param {string} address
   * @param {{ partial?: boolean }} [options]
   */
  async *history(address, { partial = false } = {}) {
    const path = `/v1/addresses/${encodeURIComponent(address)}/transactions`;
    let page;
    do {
      const query = page ? `?${new URLSearchParams({ before: page.next })}` : "";
      page = await this.send("GET", path + query);
      yield* page.transactions;
    } while (page.next);
    if ("pruned_up_to" in page && !partial) {
      const message = `the list lacks the blocks up to ${page.pruned_up_to}, which are pruned`;
      const hint = "ask a node that runs without `prune`, or pass { partial: true }";
      throw new ApiError(410, { code: "pruned", message, hint });
    }
  }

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
  async wait(id, confirmations = 1, timeoutMs = 60_000) {
    const query = `confirmations=${Math.max(confirmations, 0)}`;
    const request = getRequest(`/v1/transactions/${encodeURIComponent(id)}/progress?${query}`);
    const isAcknowledged = this.#acknowledged.includes(id);
    const deadline = performance.now() + timeoutMs;
    let seenAt = isAcknowledged ? performance.now() : undefined;
    for (; ; await sleep(POLL_INTERVAL_MS)) {
      let failure;
      try {
        const leftMs = Math.max(deadline - performance.now(), LOOKUP_MS_MIN);
        const { state, transaction: info } = await this.#transport.call(request, { timeoutMs: leftMs });
        if (state === "done") return info;
        if (state === "lost") {
          const message = `another transaction spends an input of ${id}`;
          throw new ApiError(409, { code: "tx_conflict", message });
        }
        if (info.id !== id.toLowerCase()) {
          // After a restart, the node may know only the replacement.
          return this.wait(info.id, confirmations, Math.max(deadline - performance.now(), 0));
        }
        seenAt = performance.now();
        failure = timeoutError(`${id} has ${info.confirmations} of ${confirmations} confirmations`);
      } catch (error) {
        failure = error;
        if (!(error instanceof ApiError)) {
          if (!isConnectionError(error)) throw error;
        } else if (error.code === "unknown_transaction" && seenAt !== undefined) {
          const message = `the node had the transaction ${id}, but has dropped it`;
          const hint = "another transaction may have replaced it, or a snapshot was restored";
          failure = new ApiError(error.status, { code: error.code, message, hint });
          if (await this.#staysDropped(performance.now() - seenAt, isAcknowledged)) throw failure;
        } else if (["unknown_transaction", "unread"].includes(error.code)) {
          const message = `${id} has 0 of ${confirmations} confirmations: ${error.message}`;
          failure = new ApiError(error.status, { code: error.code, message });
          failure.name = "TimeoutError";
        } else if (!isTemporary(error)) {
          throw error;
        }
      }
      if (performance.now() >= deadline) throw failure;
    }
  }

  /**
   * Waits until the node has a height, and returns its status. The node may restart meanwhile.
   * Throws an error with the name `TimeoutError` after `timeoutMs`.
   * @param {number} height
   * @returns {Promise<any>}
   */
  waitHeight(height, timeoutMs = 60_000) {
    return this.#waitFor("height", (status) => status.height, height, timeoutMs);
  }

  /**
   * Like `waitHeight`, until the block of that height is final. Throws a `RangeError` if the node's
   * engine makes no block final.
   * @param {number} height
   * @returns {Promise<any>}
   */
  waitFinal(height, timeoutMs = 60_000) {
    /** @param {any} status */
    const finalHeight = (status) => {
      if (status.chain.has_finality ?? status.final) return status.final.height;
      throw new RangeError("the node's engine makes no block final; use `waitHeight`");
    };
    return this.#waitFor("final height", finalHeight, height, timeoutMs);
  }

  /**
   * @param {string} what
   * @param {(status: any) => number} heightOf
   * @param {number} goal
   * @param {number} timeoutMs
   */
  async #waitFor(what, heightOf, goal, timeoutMs) {
    const deadline = performance.now() + timeoutMs;
    for (; ; await sleep(POLL_INTERVAL_MS)) {
      let failure;
      try {
        const leftMs = Math.max(deadline - performance.now(), LOOKUP_MS_MIN);
        const status = await this.#transport.call(getRequest("/v1/status"), { timeoutMs: leftMs });
        if (heightOf(status) >= goal) return status;
        failure = timeoutError(`the node has the ${what} ${heightOf(status)} of ${goal}`);
      } catch (error) {
        if (!(error instanceof ApiError ? isTemporary(error) : isConnectionError(error))) throw error;
        failure = error;
      }
      if (performance.now() >= deadline) throw failure;
    }
  }

  /**
   * Whether a transaction that the node had `goneMs` ago will not come back.
   * @type {(goneMs: number, isAcknowledged: boolean) => Promise<boolean>}
   */
  async #staysDropped(goneMs, isAcknowledged) {
    if (goneMs < DROPPED_AFTER_MS) return false;
    if (isAcknowledged) return true;
    // A restart loses the transactions of other nodes, until these offer them again.
    return this.#transport.call(getRequest("/v1/status"), { timeoutMs: LOOKUP_MS_MIN }).then(
      (status) => status.uptime_ms > Math.min(goneMs, OFFERED_WITHIN_MS),
      () => false,
    );
  }

  /**
   * The blocks that join (`connected`) and leave (`disconnected`) the chain since the block
   * `after`, and then the new ones. Goes on after interruptions, without gaps. Ends with `signal`.
   * Without `after`, blocks until it has the tip.
   * @param {{ after?: string | number, address?: string, signal?: AbortSignal }} [options]
   */
  events({ after, address, signal } = {}) {
    return follow(this.#transport, String(after ?? readTip(this.#transport)), { address, signal });
  }

  /**
   * Makes blocks at once, on a network with blocks on demand. Unlike `Network.mine`, it does not
   * wait for the transactions of other nodes.
   * @param {string} [to] who gets the rewards
   * @returns {Promise<Block[]>}
   */
  async mine(blocks = 1, to) {
    if (to) this.#purses.delete(to);
    return (await this.send("POST", "/v1/mine", { blocks, ...(to && { to }) })).blocks;
  }

  /**
   * Replaces the last `depth` blocks by a longer branch. Their transactions wait for a block again,
   * unless `payment` spends the same UTXOs. With proof of stake, call a node that has made none of
   * these blocks.
   * @param {number} depth
   * @param {Payment} [payment]
   * @returns {Promise<Block[]>}
   */
  async reorganise(depth, payment) {
    this.forgetCoins();
    const { height } = await this.status();
    const { id: parent } = await this.send("GET", `/v1/blocks/${height - depth}`);
    const payments = payment ? [payment.transaction] : [];
    return (await this.send("POST", "/v1/mine", { blocks: depth + 1, parent, payments })).blocks;
  }
}

/** @type {(path: string) => Request} */
const getRequest = (path) => ({ method: "GET", path, isIdempotent: true });

/** @type {(path: string, payment: Payment) => Request} */
function paymentRequest(path, { transaction }) {
  return { method: "POST", path, body: { transaction }, isIdempotent: true };
}

/**
 * Whether a payment that has failed may succeed with the UTXOs that the node lists now.
 * @type {(error: unknown, isRemembered: boolean) => boolean}
 */
function mayBeOutdated(error, isRemembered) {
  if (!(error instanceof ApiError)) return isRemembered && error instanceof RangeError;
  const isSpent = ["tx_conflict", "tx_missing_coin"].includes(error.code);
  return isSpent || (isRemembered && [409, 422].includes(error.status));
}
