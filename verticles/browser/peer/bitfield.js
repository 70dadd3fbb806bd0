/** The bitfield of so many shards still fits into one message of a data channel, in base64. */
export const MAX_SHARDS = 2 ** 20;

/** A set of shard indexes in BitTorrent's layout: one bit each, the highest first. It grows as needed. */
export class Bitfield {
  #bits;

  /** @param {Uint8Array} bits */
  constructor(bits = new Uint8Array()) {
    if (bits.length > MAX_SHARDS / 8) throw new Error(`a bitfield has ${bits.length} bytes`);
    this.#bits = bits.slice();
  }

  /** @param {number} index */
  has(index) {
    return index >> 3 < this.#bits.length && (this.#bits[index >> 3] & (0x80 >> (index & 7))) !== 0;
  }

  /** @param {unknown} index */
  add(index) {
    if (!isIndex(index, MAX_SHARDS)) throw new Error("a shard's index is out of range");
    if (index >> 3 >= this.#bits.length) this.#bits = this.toBytes(Math.min(2 * index + 1, MAX_SHARDS));
    this.#bits[index >> 3] |= 0x80 >> (index & 7);
  }

  /** @param {number} index */
  delete(index) {
    this.#bits[index >> 3] &= ~(0x80 >> (index & 7));
  }

  /** @param {number} count of all shards */
  toBytes(count) {
    const bytes = new Uint8Array(Math.ceil(count / 8));
    bytes.set(this.#bits.subarray(0, bytes.length));
    return bytes;
  }
}

/**
 * @param {unknown} value
 * @param {number} count
 * @returns {value is number}
 */
export const isIndex = (value, count) =>
  typeof value === "number" && Number.isInteger(value) && value >= 0 && value < count;
