// A chained consensus protocol that speaks synod's lines of JSON itself, without a library:
//
//     synod --protocol "node baton.js" swarm --consensus baton-js --seeds 10
//
// It is the protocol of `synod new engine --python`. Leaders take turns, all send their votes to
// all, and certified blocks of two rounds in a row commit the first.
// docs/reference/protocol-lines.md explains the lines.

import { createInterface } from "node:readline";

const DESCRIPTION = {
  version: 1,
  name: "baton-js",
  summary: "Leaders take turns, and two certified blocks in a row commit",
  shape: "chain",
  kinds: ["complaint", "proposal", "vote"],
  votes: ["proposal", "vote"],
};
const GENESIS = `@0/0/${"0".repeat(64)}`;

// A vote signs the reference of a block, and a complaint the number of a round.
const roundOf = (ref) => Number(ref.slice(1).split("/")[0]);
const authorOf = (ref) => Number(ref.split("/")[1]);
const leaderOf = ({ leaders, leader_rounds }, round) =>
  leaders[Math.floor(round / leader_rounds) % leaders.length];
const certifiesBlock = (setup, { signed, by }) =>
  signed === GENESIS || (typeof signed === "string" && by.length >= setup.quorum);

function isValid(setup, { ref, parents, data }) {
  const isLeader = authorOf(ref) === leaderOf(setup, roundOf(ref));
  return isLeader && parents[0] === data?.signed && certifiesBlock(setup, data);
}

class Validator {
  blocks = new Map();
  // The signatures of each statement, by signer.
  tallies = new Map();

  constructor({ me, setup, saved }) {
    this.me = me;
    this.setup = setup;
    this.state = saved ?? {
      freshest: { signed: GENESIS, by: [] },
      failed: { signed: 0, by: [] },
      proposed: 0,
      voted: 0,
    };
  }

  get round() {
    return Math.max(roundOf(this.state.freshest.signed), this.state.failed.signed) + 1;
  }

  step({ view, vertices = [], event }) {
    this.actions = [];
    this.view = view ?? this.view;
    for (const block of vertices) this.blocks.set(block.ref, block);
    for (const ref of this.blocks.keys()) if (this.isDeleted(ref)) this.blocks.delete(ref);
    if (event?.type === "timer") this.complain();
    if (event?.type === "message") this.onMessage(event);
    this.advance();
    return { actions: this.actions };
  }

  onMessage({ kind, vertex, body }) {
    if (kind === "proposal") return this.note(vertex.data);
    this.count(body[0]);
    body.slice(1).forEach((certificate) => this.note(certificate));
  }

  count({ signed, by }) {
    const signatures = new Map([...(this.tallies.get(signed) ?? []), ...by]);
    this.tallies.set(signed, signatures);
    this.note({ signed, by: [...signatures] });
    for (const old of this.tallies.keys()) {
      const round = typeof old === "number" ? old : roundOf(old);
      if (round <= roundOf(this.state.freshest.signed)) this.tallies.delete(old);
    }
  }

  note(certificate) {
    const { state } = this;
    const { signed, by } = certificate;
    if (by.length < this.setup.quorum) return;
    if (typeof signed === "number") {
      if (signed > state.failed.signed) state.failed = certificate;
    } else if (roundOf(signed) > roundOf(state.freshest.signed)) {
      state.freshest = certificate;
    }
  }

  advance() {
    const leader = leaderOf(this.setup, this.round);
    this.actions.push({ round: { number: this.round, leader } });
    const freshest = this.state.freshest.signed;
    if (this.blocks.has(freshest) || this.isDeleted(freshest)) {
      this.commit(this.blocks.get(freshest));
      if (leader === this.me) this.propose(freshest);
    } else {
      this.actions.push({ fetch: freshest });
    }
    for (const block of this.blocks.values()) this.vote(block);
  }

  commit(certified) {
    if (!certified) return;
    const [parent] = certified.parents;
    this.actions.push({ certified: certified.ref });
    if (roundOf(parent) + 1 === roundOf(certified.ref)) this.actions.push({ commit: parent });
  }

  propose(parent) {
    const { state, round } = this;
    if (state.proposed >= round || !this.view.has_work) return;
    state.proposed = round;
    this.save();
    const proposal = { kind: "proposal", round, parents: [parent], data: state.freshest };
    this.actions.push({ propose: proposal });
  }

  vote({ ref, parents, data }) {
    const { state, round } = this;
    if (roundOf(ref) !== round || state.voted >= round || this.view.early.includes(ref)) return;
    if (roundOf(parents[0]) < roundOf(state.freshest.signed)) return;
    this.note(data);
    state.voted = round;
    this.save();
    this.actions.push({ report: { what: "vote", round, author: 0, choice: ref, common: false } });
    this.broadcast("vote", this.sign(ref));
  }

  complain() {
    this.save();
    this.broadcast("complaint", this.sign(this.round), this.state.freshest, this.state.failed);
  }

  isDeleted(ref) {
    return roundOf(ref) <= this.view.deleted[authorOf(ref)];
  }

  // synod puts the signature in the place of the null.
  sign(statement) {
    return { signed: statement, by: [[this.me, null]] };
  }

  save() {
    this.actions.push({ save: { ...this.state } });
  }

  broadcast(kind, ...body) {
    this.actions.push({ send: { kind, body } });
  }
}

const validators = new Map();

function answer(request) {
  if (request.call === "hello") return DESCRIPTION;
  if (request.call === "check") return { valid: isValid(request.setup, request.vertex) };
  if (request.start) {
    for (const id of request.start.stopped) validators.delete(id);
    validators.set(request.id, new Validator(request.start));
  }
  return validators.get(request.id).step(request);
}

createInterface({ input: process.stdin }).on("line", (line) => {
  try {
    console.log(JSON.stringify(answer(JSON.parse(line))));
  } catch (error) {
    console.log(JSON.stringify({ error: error.stack }));
  }
});
