/** What a client remembers of a wallet between two payments. */

/** @import { Coin, Wallet } from "./wallet.js" */

/** The maximum number of UTXOs that one transaction can spend. */
export const INPUTS_MAX = 512;
/**
 * How long an unused purse is trusted. If another program has made the same payment meanwhile, and
 * the node's answer is lost, the two cannot be told apart.
 */
const KEPT_FOR_MS = 1000;

/**
 * The largest UTXOs that a wallet can spend, and the chain that they are on. It may be out of date.
 * Then the node refuses its payment, and a new purse is filled.
 */
export class Purse {
  #chain;
  #coins;
  /** The wallet may have further UTXOs up to this amount, which go before smaller change. */
  #unlistedMax;
  #willGrow;
  #usedAt = performance.now();

  /**
   * @param {{ id: string, fee_min: number }} chain
   * @param {{ coins: Coin[], immature: number }} account the node's answer, with the largest spendable UTXOs
   */
  constructor(chain, account) {
    this.#chain = chain;
    this.#coins = account.coins.map(({ tx, index, amount }) => ({ tx, index, amount: BigInt(amount) }));
    this.#willGrow = account.immature > 0;
    this.#unlistedMax = this.#coins[INPUTS_MAX - 1]?.amount ?? 0n;
  }

  /** Whether the next payment may use it without asking the node. */
  isUsable() {
    return !this.#willGrow && performance.now() - this.#usedAt < KEPT_FOR_MS;
  }

  /**
   * Signs with the fewest UTXOs that suffice, and keeps the change in their place.
   * @param {Wallet} wallet
   * @param {[string, bigint][]} recipients
   * @param {bigint} [fee]
   */
  pay(wallet, recipients, fee) {
    fee ??= BigInt(this.#chain.fee_min);
    const needed = recipients.reduce((sum, [, amount]) => sum + amount, fee);
    let count = 0;
    let total = 0n;
    while (total < needed && count < Math.min(this.#coins.length, INPUTS_MAX)) total += this.#coins[count++].amount;
    if (total < needed) {
      const remedy = count === INPUTS_MAX ? `; it takes at most ${INPUTS_MAX} UTXOs at once, so combine them first` : "";
      throw new RangeError(`the wallet can spend ${total}, but ${needed} are needed${remedy}`);
    }
    const payment = wallet.payMany(this.#chain.id, this.#coins.splice(0, count), recipients, fee);
    /** @type {[string, bigint][]} */
    const outputs = [...recipients, [wallet.address, total - needed]];
    outputs.forEach(([to, amount], index) => {
      if (to === wallet.address && amount > this.#unlistedMax) this.#keep({ tx: payment.id, index, amount });
    });
    this.#usedAt = performance.now();
    return payment;
  }

  #keep(/** @type {Coin} */ coin) {
    const before = this.#coins.findLastIndex((other) => largestFirst(other, coin) < 0);
    this.#coins.splice(before + 1, 0, coin);
  }
}

/** @type {(left: Coin, right: Coin) => number} */
function largestFirst(left, right) {
  if (left.amount !== right.amount) return left.amount > right.amount ? -1 : 1;
  if (left.tx !== right.tx) return left.tx < right.tx ? -1 : 1;
  return left.index - right.index;
}
