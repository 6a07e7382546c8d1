// Values in the order of their times, which can be read at any time.

/** @template T */
export class Timeline {
  /** @type {number[]} */ times = [];
  /** @type {T[]} */ values = [];

  /** @param {number} [max] With more values, the older half is dropped. */
  constructor(max = 100_000) {
    this.max = max;
  }

  /** Adds a value. One that comes late counts from the time of the last. @param {number} time @param {T} value */
  add(time, value) {
    if (this.times.length >= this.max) for (const list of [this.times, this.values]) list.splice(0, this.max / 2);
    this.times.push(Math.max(time, this.times.at(-1) ?? time));
    this.values.push(value);
  }

  /** Adds a value at its own time, also if it comes late. @param {number} time @param {T} value */
  insert(time, value) {
    this.add(time, value);
    const index = this.count(time);
    if (index === this.times.length) return;
    for (const list of [this.times, this.values]) list.pop();
    this.times.splice(index, 0, time);
    this.values.splice(index, 0, value);
  }

  /** The number of values up to a time. @param {number} time */
  count(time) {
    let [low, high] = [0, this.times.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.times[middle] <= time) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** @param {number} time @returns {T | undefined} */
  at(time) {
    return this.values[this.count(time) - 1];
  }

  /** The values after `from`, up to `to`. @param {number} from @param {number} to */
  between(from, to) {
    return this.values.slice(this.count(from), this.count(to));
  }

  /** The last `count` values up to a time. @param {number} count @param {number} time */
  last(count, time) {
    const end = this.count(time);
    return this.values.slice(Math.max(0, end - count), end);
  }
}

/**
 * The value of a key, which `make` makes if there is none. A full map loses its older half.
 * @template K, V @param {Map<K, V>} map @param {K} key @param {() => V} make
 */
export function entry(map, key, make) {
  let value = map.get(key);
  if (value === undefined) {
    if (map.size >= 200_000) for (const old of [...map.keys()].slice(0, map.size / 2)) map.delete(old);
    value = make();
    map.set(key, value);
  }
  return value;
}
