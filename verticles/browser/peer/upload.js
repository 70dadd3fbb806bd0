// Hands shards out. Each peer has a queue of its own, so one that only takes, or takes slowly, holds up no other.

import { KIB } from "./bytes.js";
import { CHUNK } from "./channel.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @import { Channel } from "./channel.js"
 *
 * @typedef {{index: number, offset: number, size: number, whole?: boolean}} Range of a shard; a whole one is never cut
 *
 * @typedef {object} Library What this tab has, as the protocols see it.
 * @property {import("./torrent.js").Content | undefined} content
 * @property {import("./bitfield.js").Bitfield} offered
 * @property {RateLimit} limit
 * @property {(range: Range) => Promise<Bytes>} read
 */

const MAX_REQUESTS = 4096;
const BATCH = 512 * KIB;

/** Takers wait in one line, so under a limit each gets the same share. */
export class RateLimit {
  #rate;
  #freeAt = 0;

  /** @param {number} bytesPerSecond */
  constructor(bytesPerSecond) {
    this.#rate = bytesPerSecond;
    this.bytesPerTurn = Math.min(BATCH, bytesPerSecond / 16);
  }

  /** @param {number} bytes */
  async take(bytes) {
    const wait = this.#freeAt - performance.now();
    this.#freeAt = Math.max(this.#freeAt, performance.now()) + (1000 * bytes) / this.#rate;
    if (wait > 1) await new Promise((resolve) => setTimeout(resolve, wait));
  }
}

export class Uploader {
  uploaded = 0;
  /** @type {Range[]} */
  #queue = [];
  #running = false;
  #channel;
  #library;
  #send;

  /**
   * @param {Channel} channel
   * @param {Library} library
   * @param {(range: Range, bytes: Bytes) => void} send
   */
  constructor(channel, library, send) {
    this.#channel = channel;
    this.#library = library;
    this.#send = send;
  }

  /** @param {Range} range */
  add(range) {
    if (this.#queue.push(range) > MAX_REQUESTS) throw new Error(`it made more than ${MAX_REQUESTS} requests at once`);
    if (!this.#running) this.#run();
  }

  /** @param {(range: Range) => boolean} isWithdrawn */
  cancel(isWithdrawn) {
    this.#queue = this.#queue.filter((range) => !isWithdrawn(range));
  }

  async #run() {
    this.#running = true;
    while (this.#queue.length > 0) {
      await this.#channel.room();
      const batch = this.#nextBatch();
      await this.#library.limit.take(batch.reduce((sum, { size }) => sum + size, 0));
      // The store reports a read that fails, and the peer asks somebody else when its patience ends.
      const parts = await Promise.all(batch.map((range) => this.#library.read(range).catch(() => undefined)));
      for (const [i, bytes] of parts.entries()) {
        if (bytes) this.#send(batch[i], bytes);
        this.uploaded += bytes?.length ?? 0;
      }
    }
    this.#running = false;
  }

  #nextBatch() {
    const batch = [];
    for (let bytes = 0; this.#queue.length > 0 && bytes < this.#library.limit.bytesPerTurn; ) {
      const [{ index, offset, size, whole }] = this.#queue;
      const taken = whole ? size : Math.min(size, CHUNK);
      if (taken === size) this.#queue.shift();
      else this.#queue[0] = { index, offset: offset + taken, size: size - taken };
      batch.push({ index, offset, size: taken });
      bytes += taken;
    }
    return batch;
  }
}
