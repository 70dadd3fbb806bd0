// Keeps verified shards: on disk while there is room, then in memory.

import { Disk } from "./disk.js";
import { reasonOf } from "./errors.js";

/** @import { Bytes } from "./bytes.js" */

export class Store {
  /** @type {Disk | undefined} */
  #disk;
  #diskIsFull = false;
  /** @type {Map<number, Bytes>} */
  #memory = new Map();
  #memoryLeft;
  #warn;

  /**
   * @param {number} memoryBytes
   * @param {(message: string) => void} warn
   */
  constructor(memoryBytes, warn) {
    this.#memoryLeft = memoryBytes;
    this.#warn = warn;
  }

  /**
   * @param {string} id
   * @param {number} quotaBytes 0 to keep nothing on disk
   */
  async open(id, quotaBytes) {
    if (quotaBytes === 0) return;
    this.#disk = await Disk.open(id, quotaBytes).catch((failure) => {
      this.#warn(`The browser's storage cannot be used: ${reasonOf(failure)}. Shards are kept until the page closes.`);
      return undefined;
    });
  }

  /** The keys of what an earlier visit has left. None of it is verified. */
  get leftOver() {
    return [...(this.#disk?.found.keys() ?? [])];
  }

  /** @param {number} key */
  async readLeftOver(key) {
    const size = this.#disk?.found.get(key);
    return size ? this.#disk?.read(key, 0, size).catch(() => undefined) : undefined;
  }

  /**
   * @param {number} key
   * @param {Bytes} bytes
   * @param {() => number | undefined} takeVictim names a key that may go to make room
   * @returns {Promise<boolean>} false if there is no room anywhere
   */
  async put(key, bytes, takeVictim = () => undefined) {
    for (;;) {
      /** @type {unknown} */
      let failure;
      if (this.#disk && !this.#diskIsFull) {
        try {
          await this.#disk.write(key, bytes);
          return true;
        } catch (full) {
          failure = full;
        }
      } else if (bytes.length <= this.#memoryLeft) {
        this.#memoryLeft -= bytes.length;
        this.#memory.set(key, bytes.slice()); // The page may change or transfer the bytes that it is given.
        return true;
      }
      const victim = takeVictim();
      if (victim !== undefined) await this.#remove(victim);
      else if (!failure) return false;
      else {
        this.#diskIsFull = true;
        this.#warn(`The storage is full: ${reasonOf(failure)}. Further shards are kept until the page closes.`);
      }
    }
  }

  /** @param {number} key */
  async #remove(key) {
    this.#memoryLeft += this.#memory.get(key)?.length ?? 0;
    if (this.#memory.delete(key)) return;
    await this.#disk?.remove(key).catch(() => {}); // The next write fails too, and tells why.
    this.#diskIsFull = false;
  }

  /**
   * @param {number} key
   * @param {number} offset
   * @param {number} size
   */
  async read(key, offset, size) {
    const bytes = this.#memory.get(key)?.slice(offset, offset + size) ?? (await this.#disk?.read(key, offset, size));
    if (!bytes) throw new Error("it is not kept");
    return bytes;
  }

  async close() {
    const disk = this.#disk;
    this.#disk = undefined;
    this.#memory.clear();
    this.#memoryLeft = 0;
    await disk?.close();
  }
}
