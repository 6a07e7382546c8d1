/**
 * Joins a synod network with js-libp2p, pays one coin, and prints blocks until one contains the transaction.
 * The formats are those of docs/reference/libp2p.md.
 *
 * Usage: WALLET_SECRET=HEX npm start -- API RECEIVER
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { on } from "node:events";
import { noise } from "@chainsafe/libp2p-noise";
import { yamux } from "@chainsafe/libp2p-yamux";
import { gossipsub } from "@libp2p/gossipsub";
import { identify } from "@libp2p/identify";
import { ping } from "@libp2p/ping";
import { tcp } from "@libp2p/tcp";
import { multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";
import { COIN, Node, Wallet } from "synod-client";

/** The longest block, and room for gossipsub's envelope. */
const RPC_BYTES_MAX = (4 << 20) + (128 << 10);
/** Kinds of seals. Only the simulator uses kind 2. */
const [GENESIS, WORK, STAKE, AGREED, OTHER] = [0, 1, 3, 4, 5];

/** @param {Uint8Array[]} parts */
const sha256 = (...parts) => createHash("sha256").update(Buffer.concat(parts)).digest();

/** @type {(purpose: string, ...parts: Uint8Array[]) => Buffer} */
const digest = (purpose, ...parts) => sha256(Buffer.of(purpose.length), Buffer.from(purpose), ...parts);

/** @param {number | bigint} value */
function eightBytes(value) {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt(value));
  return bytes;
}

/** @param {{ topic: string, data: Uint8Array }} message */
const messageId = ({ topic, data }) => sha256(eightBytes(topic.length), Buffer.from(topic), data);

/** Reads the pieces of an encoding in order. */
class Reader {
  at = 0;

  /** @param {Uint8Array} data */
  constructor(data) {
    this.data = Buffer.from(data);
  }

  /** @param {number} size */
  take(size) {
    assert(this.at + size <= this.data.length, "the block ends too early");
    return this.data.subarray(this.at, (this.at += size));
  }

  number() {
    const [first] = this.take(1);
    if (first < 251) return BigInt(first);
    return this.take(2 ** (first - 250)).reduceRight((value, byte) => (value << 8n) | BigInt(byte), 0n);
  }

  bytes() {
    return this.take(Number(this.number()));
  }

  /** @type {<T>(readItem: () => T) => T[]} */
  list(readItem) {
    const items = [];
    for (let left = this.number(); left > 0; left--) items.push(readItem());
    return items;
  }

  /** @type {(read: () => unknown) => Buffer} Returns the bytes that `read` consumes. */
  span(read) {
    const start = this.at;
    read();
    return this.data.subarray(start, this.at);
  }
}

/** @param {Reader} reader */
function readHeader(reader) {
  const start = reader.at;
  const [chain, parent, height] = [reader.bytes(), reader.bytes(), reader.number()];
  const [_time, root, seal] = [reader.number(), reader.bytes(), Number(reader.number())];
  assert([GENESIS, WORK, STAKE, AGREED, OTHER].includes(seal), `unexpected seal ${seal}`);
  if (seal === WORK) reader.number(); // target
  if (seal === STAKE) [reader.bytes(), reader.number(), reader.bytes()]; // key, difficulty, signature
  if (seal === OTHER) reader.bytes(); // the engine's data
  const core = digest("header", reader.data.subarray(start, reader.at));
  const nonce = seal === WORK ? reader.number() : 0;
  if (seal === AGREED || seal === OTHER) {
    reader.number(); // view
    reader.list(() => [reader.take(1), reader.bytes()]); // votes
  }
  return { id: sha256(core, parent, chain, eightBytes(nonce)).toString("hex"), height, root };
}

/** @param {Uint8Array} data */
function decodeBlock(data) {
  const reader = new Reader(data);
  const input = () => [reader.bytes(), reader.number(), reader.bytes(), reader.bytes()];
  const output = () => [reader.number(), reader.bytes(), reader.number()];
  const header = readHeader(reader);
  const coinbase = reader.span(() => [reader.bytes(), reader.number(), reader.number(), reader.list(output)]);
  const payments = reader.list(() => reader.span(() => [reader.bytes(), reader.list(input), reader.list(output)]));
  const evidence = reader.list(() => reader.span(() => [readHeader(reader), readHeader(reader)]));
  assert(reader.at === data.length, "bytes follow the block");
  const root = merkleRoot([
    digest("coinbase leaf", coinbase),
    ...payments.map((payment) => digest("payment leaf", payment)),
    ...evidence.map((headers) => digest("evidence leaf", headers)),
  ]);
  assert(root.equals(header.root), "the Merkle root does not match the content");
  return { ...header, payments };
}

/** @param {Buffer[]} leaves */
function merkleRoot(leaves) {
  let level = leaves;
  while (level.length > 1) {
    const pairs = Array.from({ length: Math.ceil(level.length / 2) }, (_, at) => level.slice(2 * at, 2 * at + 2));
    level = pairs.map(([left, right]) => (right ? digest("merkle node", left, right) : left));
  }
  return digest("merkle root", eightBytes(leaves.length), level[0]);
}

const [api, receiver] = process.argv.slice(2);
assert(receiver && process.env.WALLET_SECRET, "usage: WALLET_SECRET=HEX npm start -- API RECEIVER");
const [node, wallet] = [new Node(api), new Wallet(Buffer.from(process.env.WALLET_SECRET, "hex"))];
const { chain, listen } = await node.status();
const [blocksTopic, txTopic] = [`/synod/${chain.id}/blocks`, `/synod/${chain.id}/tx`];

const host = await createLibp2p({
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  services: {
    identify: identify(),
    // A node answers pings only if its own are answered, and js-libp2p closes a connection whose pings time out.
    ping: ping(),
    pubsub: gossipsub({ msgIdFn: messageId, maxInboundDataLength: RPC_BYTES_MAX }),
  },
});
const { pubsub } = host.services;
const [grafts, messages] = [on(pubsub, "gossipsub:graft"), on(pubsub, "message")];
const waiting = new Set([blocksTopic, txTopic]);
for (const topic of waiting) pubsub.subscribe(topic);
await host.dial(multiaddr(listen.find((/** @type {string} */ address) => address.includes("/tcp/"))));
for await (const [{ detail }] of grafts) if (waiting.delete(detail.topic) && waiting.size === 0) break;

const largestCoin = (await node.coins(wallet.address)).slice(0, 1);
const payment = wallet.pay(chain.id, largestCoin, receiver, COIN, BigInt(chain.fee_min));
const encoded = Buffer.from(payment.transaction, "hex");
// With pBFT and Raft, nodes ignore gossiped transactions.
await (["pbft", "raft"].includes(chain.engine) ? node.submit(payment) : pubsub.publish(txTopic, encoded));
console.log(`payment ${payment.id}`);

for await (const [{ detail }] of messages) {
  if (detail.topic !== blocksTopic) continue;
  const block = decodeBlock(detail.data);
  console.log(`block ${block.id} ${block.height}`);
  if (block.payments.some((other) => other.equals(encoded))) break;
}
await host.stop();
