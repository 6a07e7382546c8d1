// Pairs the records of sending and receiving into messages. Messages have no ids, so equal ones are paired in order.

import { entry, Timeline } from "./timeline.js";

/** A send counts as lost if it is this much older than the link's shortest delay suggests, and a later one waits. */
const LOST = { factor: 4, ms: 250 };
/** A block's spread has ended if no message about it has arrived for this long. */
const SPREAD_GAP_MS = 5000;

export class Messages {
  /** By their arrival. @type {Timeline<Message>} */
  all = new Timeline(400_000);
  /** The first send and the last arrival of the messages about an id. @type {Map<string, [number, number]>} */
  spreads = new Map();
  /** The times of sends that have not arrived. @type {Map<string, number[]>} */
  #underWay = new Map();
  /** When a node handed an item to gossipsub, or else got it. @type {Map<string, { time_ms: number }>} */
  #held = new Map();
  /** @type {Map<string, number>} */
  #shortestDelays = new Map();

  /** @param {Send} send */
  send({ node, to, kind, about, time_ms }) {
    if (to.length === 0) entry(this.#held, `${node} ${kind} ${about}`, () => ({ time_ms })).time_ms = time_ms;
    for (const other of to) entry(this.#underWay, `${node} ${other} ${kind} ${about}`, () => []).push(time_ms);
  }

  /** @param {Receive} receive @param {number} connected When the link came up; nothing was sent on it before. */
  receive({ from, node, kind, about, bytes, text, sent_ms, time_ms }, connected) {
    const [link, key] = [`${from} ${node}`, `${from} ${node} ${kind} ${about}`];
    const [sends, shortest] = [this.#underWay.get(key) ?? [], this.#shortestDelays.get(link) ?? Infinity];
    while (sends.length > 1 && time_ms - sends[0] > LOST.factor * shortest + LOST.ms) sends.shift();
    const known = sent_ms ?? sends.shift() ?? this.#held.get(`${from} ${kind} ${about}`)?.time_ms;
    const sent = Math.min(Math.max(known ?? time_ms, connected), time_ms);
    if (sends.length === 0) this.#underWay.delete(key);
    if (known !== undefined) this.#shortestDelays.set(link, Math.min(shortest, time_ms - sent));
    this.all.insert(time_ms, { from, to: node, sent, arrived: time_ms, kind, about, bytes, text });
    if (about === undefined) return;
    entry(this.#held, `${node} ${kind} ${about}`, () => ({ time_ms }));
    const spread = entry(this.spreads, about, () => /** @type {[number, number]} */ ([sent, time_ms]));
    if (time_ms - spread[1] < SPREAD_GAP_MS)
      spread.splice(0, 2, Math.min(spread[0], sent), Math.max(spread[1], time_ms));
  }

  /** The message, the one about the same thing that its sender got last before it, and so on. @param {Message} message */
  causes(message) {
    const chain = [message];
    for (const other of this.all.between(message.sent - SPREAD_GAP_MS, message.sent).reverse()) {
      const last = chain[chain.length - 1];
      if (other.to === last.from && other.arrived <= last.sent && other.about === last.about) chain.push(other);
    }
    return message.about === undefined ? chain.slice(0, 2) : chain;
  }
}
