// The vertices that engines describe, which form a chain or a DAG, and what nodes have concluded about them.

import { entry, Timeline } from "./timeline.js";

export class Graph {
  /** In the order in which the first node had them. @type {Timeline<Vertex>} */
  vertices = new Timeline();
  /** @type {Map<string, Vertex>} */
  byId = new Map();
  /** By vertex and label: the mark of the first node that gave it. @type {Map<string, Map<string, At & Mark>>} */
  #marks = new Map();
  /** @type {Timeline<At & Mark>} */
  commits = new Timeline();
  /** Whether a vertex has several parents. */
  isDag = false;
  /** The vertex that each node is locked on. @type {Map<number, Timeline<string>>} */
  #locks = new Map();

  /** @param {EngineState} state */
  add({ time_ms, node, vertices = [], marks = [] }) {
    for (const vertex of vertices) {
      this.isDag ||= vertex.parents.length > 1;
      if (entry(this.byId, vertex.id, () => vertex) === vertex) this.vertices.add(time_ms, vertex);
    }
    for (const mark of marks) {
      if (mark.label === "locked") entry(this.#locks, node, () => new Timeline()).add(time_ms, mark.id);
      else if (!this.hasMark(mark)) {
        const first = { ...mark, time_ms, node };
        entry(this.#marks, mark.id, () => new Map()).set(mark.label, first);
        if (mark.label === "committed") this.commits.add(time_ms, first);
      }
    }
  }

  /** @param {Mark} mark */
  hasMark({ id, label }) {
    return this.#marks.get(id)?.has(label) ?? false;
  }

  /** @param {string} id @param {number} time */
  labels(id, time) {
    const marks = [...(this.#marks.get(id)?.values() ?? [])].filter((mark) => mark.time_ms <= time);
    return marks.map((mark) => mark.label);
  }

  /** The nodes that are locked on a vertex. @param {string} id @param {number} time */
  lockers(id, time) {
    return [...this.#locks].filter(([, locks]) => locks.at(time) === id).map(([node]) => node);
  }

  /** The ids of some vertices and of their ancestors from a round on. @param {string[]} ids @param {number} round */
  history(ids, round) {
    const found = new Set(ids);
    for (const id of found) {
      const vertex = this.byId.get(id);
      if (vertex && vertex.round > round) for (const parent of vertex.parents) found.add(parent);
    }
    return found;
  }
}
