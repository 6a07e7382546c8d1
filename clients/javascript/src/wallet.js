/** Keys, addresses and signed transactions. Amounts are BigInts, because some have more digits than a number can hold. */
import { createHash, createPrivateKey, createPublicKey, randomBytes, sign } from "node:crypto";

/** The base units of one coin. */
export const COIN = 100_000_000n;

/** @typedef {{ tx: string, index: number, amount: bigint }} Coin An unspent output (UTXO). */
/** @typedef {{ id: string, transaction: string }} Payment A signed transaction: its id, and its encoding in hexadecimal. */

/**
 * Converts coins, such as "12.5", to base units.
 * @param {string | number} amount
 */
export function coins(amount) {
  const match = /^(\d+)(?:\.(\d{1,8}))?$/.exec(String(amount));
  if (!match) throw new RangeError(`${amount} is not a number of coins with up to 8 decimal places`);
  return BigInt(match[1]) * COIN + BigInt((match[2] ?? "").padEnd(8, "0"));
}

/** A secret key, its public key and its address. */
export class Wallet {
  #key;

  /** @param {Uint8Array} secret the 32 bytes of the key; a new key by default */
  constructor(secret = randomBytes(32)) {
    // The beginning of every Ed25519 key in PKCS #8 (RFC 8410).
    const der = Buffer.concat([Buffer.from("302e020100300506032b657004220420", "hex"), secret]);
    this.#key = createPrivateKey({ key: der, format: "der", type: "pkcs8" });
    this.secret = Buffer.from(secret);
    this.public = createPublicKey(this.#key).export({ format: "der", type: "spki" }).subarray(-32);
    this.address = encodeAddress(digest("address", bytes(this.public)).subarray(0, 20));
  }

  /**
   * The test wallet of this name in a network that was created with `synod up --seed`.
   * @param {number | bigint} seed
   * @param {string} name
   */
  static seeded(seed, name) {
    return new Wallet(digest("play key", Buffer.concat([number(BigInt(seed)), bytes(Buffer.from(name))])));
  }

  /**
   * Signs a transaction that spends `spent`. What is left returns to this wallet.
   * @param {string} chain
   * @param {Coin[]} spent
   * @param {string} to
   * @param {bigint} amount
   * @param {bigint} fee
   * @returns {Payment}
   */
  pay(chain, spent, to, amount, fee) {
    return this.payMany(chain, spent, [[to, amount]], fee);
  }

  /**
   * Like `pay`, for several pairs of an address and an amount.
   * @param {string} chain
   * @param {Coin[]} spent
   * @param {[string, bigint][]} recipients
   * @param {bigint} fee
   * @returns {Payment}
   */
  payMany(chain, spent, recipients, fee) {
    const amount = recipients.reduce((total, [, value]) => total + value, 0n);
    const change = sum(spent) - amount - fee;
    if (amount <= 0n || recipients.some(([, value]) => value <= 0n) || change < 0n) {
      throw new RangeError(`${amount} and the fee of ${fee} cannot be paid with these UTXOs`);
    }
    /** @type {[bigint, string][]} */
    const outputs = recipients.map(([to, value]) => [value, to]);
    if (change) outputs.push([change, this.address]);
    const head = bytes(Buffer.from(chain, "hex"));
    const points = spent.map((coin) =>
      Buffer.concat([bytes(Buffer.from(coin.tx, "hex")), number(BigInt(coin.index)), bytes(this.public)]),
    );
    // The last number is the kind of the output: 0 is an ordinary output.
    const tail = list(outputs.map(([value, owner]) => [number(value), bytes(decodeAddress(owner)), number(0n)]));
    const id = digest("payment", Buffer.concat([head, list(points.map((point) => [point])), tail]));
    const signature = bytes(sign(null, id, this.#key));
    const signed = list(points.map((point) => [point, signature]));
    return { id: id.toString("hex"), transaction: Buffer.concat([head, signed, tail]).toString("hex") };
  }
}

const sum = (/** @type {Coin[]} */ list) => list.reduce((total, coin) => total + coin.amount, 0n);

function number(/** @type {bigint} */ value) {
  if (value < 251n) return Buffer.from([Number(value)]);
  const [mark, size] = value < 1n << 16n ? [251, 2] : value < 1n << 32n ? [252, 4] : [253, 8];
  const all = Buffer.alloc(8);
  all.writeBigUInt64LE(value);
  return Buffer.concat([Buffer.from([mark]), all.subarray(0, size)]);
}

const bytes = (/** @type {Uint8Array} */ value) => Buffer.concat([number(BigInt(value.length)), value]);

const list = (/** @type {Uint8Array[][]} */ items) => Buffer.concat([number(BigInt(items.length)), ...items.flat()]);

/** @type {(domain: string, value: Uint8Array) => Buffer} */
const digest = (domain, value) => createHash("sha256").update(bytes(Buffer.from(domain))).update(value).digest();

const CHARACTERS = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
const PREFIX = "syn";
const BECH32M = 0x2bc830a3;

/**
 * Writes the 20 bytes of an address as bech32m text (BIP 350).
 * @param {Uint8Array} payload
 */
export function encodeAddress(payload) {
  const digits = regroup([...payload], 8, 5);
  const check = checksum([...digits, 0, 0, 0, 0, 0, 0]) ^ BECH32M;
  for (let place = 5; place >= 0; place--) digits.push((check >> (5 * place)) & 31);
  return `${PREFIX}1${digits.map((digit) => CHARACTERS[digit]).join("")}`;
}

/**
 * Reads the 20 bytes of an address, and refuses mistyped ones.
 * @param {string} address
 */
export function decodeAddress(address) {
  const text = /^[A-Z0-9]+$/.test(address) ? address.toLowerCase() : address;
  const digits = [...text.slice(PREFIX.length + 1)].map((character) => CHARACTERS.indexOf(character));
  if (!text.startsWith(`${PREFIX}1`) || text.length !== 42 || digits.includes(-1) || checksum(digits) !== BECH32M) {
    throw new RangeError(`${JSON.stringify(address)} is not an address; check for typing errors`);
  }
  return Buffer.from(regroup(digits.slice(0, -6), 5, 8));
}

/** Regroups bits. The last group is filled with zeros if groups become smaller. */
function regroup(/** @type {number[]} */ values, /** @type {number} */ size, /** @type {number} */ newSize) {
  let bits = values.map((value) => value.toString(2).padStart(size, "0")).join("");
  if (newSize < size) bits = bits.padEnd(Math.ceil(bits.length / newSize) * newSize, "0");
  const groups = [];
  for (let at = 0; at + newSize <= bits.length; at += newSize) groups.push(parseInt(bits.slice(at, at + newSize), 2));
  return groups;
}

function checksum(/** @type {number[]} */ digits) {
  const letters = [...PREFIX].map((letter) => letter.charCodeAt(0));
  let check = 1;
  for (const digit of [...letters.map((code) => code >> 5), 0, ...letters.map((code) => code & 31), ...digits]) {
    const top = check >>> 25;
    check = ((check & 0x1ffffff) << 5) ^ digit;
    [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3].forEach((factor, place) => {
      if ((top >> place) & 1) check ^= factor;
    });
  }
  return check;
}
