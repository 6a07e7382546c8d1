// The blocks of all branches. The page of a real network has not seen all blocks, and a revert deletes some that it
// has seen, so the server asks the nodes and records both.

import { entry, Timeline } from "./timeline.js";

export class BlockTree {
  /** In the order in which they were first seen. @type {Timeline<Block>} */ all = new Timeline();
  /** @type {Map<string, Block>} */ byId = new Map();
  /** By their parent's id. @type {Map<string, Block[]>} */ children = new Map();
  /** For a block whose parent was not seen: the nearest ancestor that was. @type {Map<string, string>} */
  #ancestors = new Map();
  /** For a block that was dropped: whether it still is. @type {Map<string, Timeline<boolean>>} */
  #drops = new Map();

  /** Adds a block, or brings it back if it was dropped. Returns whether it is new. @param {Block} block */
  add(block) {
    if (entry(this.byId, block.id, () => block) !== block) {
      this.#restore(block.id, block.time_ms);
      return false;
    }
    this.all.add(block.time_ms, block);
    entry(this.children, block.parent, () => []).push(block);
    this.#restore(block.parent, block.time_ms);
    return true;
  }

  /** A node that has a block has its ancestors too. @param {string} id @param {number} time */
  #restore(id, time) {
    let block = this.byId.get(id);
    while (block && this.isDropped(block.id, Infinity)) {
      this.#drops.get(block.id)?.add(time, false);
      block = this.below(block);
    }
  }

  /** @param {number} time @param {string[]} ids */
  drop(time, ids) {
    for (const id of ids) entry(this.#drops, id, () => new Timeline()).add(time, true);
  }

  /** Links a block to an ancestor, across blocks that were not seen. @param {string} id @param {string} ancestor */
  bridge(id, ancestor) {
    this.#ancestors.set(id, ancestor);
    this.#restore(ancestor, this.byId.get(id)?.time_ms ?? 0);
  }

  /** @param {string} id @param {number} time */
  isDropped(id, time) {
    return this.#drops.get(id)?.at(time) ?? false;
  }

  /** Whether a block was dropped before a time, even if it has come back. @param {string} id @param {number} time */
  wasDropped(id, time) {
    return this.#drops.get(id)?.at(time) !== undefined;
  }

  /** A block's parent, or else its nearest ancestor that was seen. @param {Block} block */
  below(block) {
    return this.byId.get(block.parent) ?? this.byId.get(this.#ancestors.get(block.id) ?? "");
  }

  /** A block and its ancestors above a height, as far as they were seen. @param {Block | undefined} tip @param {number} height */
  branch(tip, height) {
    const blocks = [];
    for (let block = tip; block && block.height > height; block = this.below(block)) blocks.push(block);
    return blocks;
  }

  /** The block that was on the same parent when this one came. @param {Block} block */
  earlierSibling(block) {
    const first = this.children.get(block.parent)?.find(({ id }) => !this.isDropped(id, block.time_ms));
    return first?.id === block.id ? undefined : first;
  }

  /** The last `count` blocks up to a time, without those that are dropped then. @param {number} count @param {number} time */
  last(count, time) {
    const blocks = [];
    for (let index = this.all.count(time) - 1; index >= 0 && blocks.length < count; index--) {
      const block = this.all.values[index];
      if (!this.isDropped(block.id, time)) blocks.push(block);
    }
    return blocks.reverse();
  }
}
