// The shards of one swarm: which are here, who waits for which, and where they came from.

import { Bitfield, isIndex } from "./bitfield.js";
import { Downloader } from "./downloader.js";
import { reasonOf, SwarmError } from "./errors.js";
import { ExpertCache } from "./expert-cache.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @import { ExpertMap } from "./experts.js"
 * @import { Origin } from "./index.js"
 * @import { Store } from "./store.js"
 * @import { Content } from "./torrent.js"
 * @import { Range } from "./upload.js"
 * @import { Promised } from "./wire.js"
 *
 * @typedef {object} ShardsHost
 * @property {number} timeoutMs
 * @property {() => boolean} expectsPeers
 * @property {() => Promise<void> | undefined} betterHashes settles when they have come, or will not
 * @property {(index: number, origin: Origin) => void} kept
 * @property {(index: number) => void} evicted
 * @property {ExpertMap} experts
 * @property {(message: string) => void} warn
 */

const VERIFIED_AT_ONCE = 8 * 2 ** 20;

export class Shards {
  here = new Bitfield();
  count = 0;
  bytes = 0;
  corrupt = 0;
  /** @type {Record<Origin, number>} */
  byOrigin = { node: 0, tab: 0, webtorrent: 0, http: 0, local: 0 };
  /** @type {Record<string, number>} How many shards each hash has vouched for. */
  verifiedBy = {};
  #store;
  #host;
  /** @type {Map<number, Set<Promised & {patient: boolean}>>} */
  #waiting = new Map();
  /** @type {PromiseWithResolvers<void> | undefined} */
  #all;
  #busyAt = performance.now();
  #cannotVerify = false;

  /**
   * @param {Content} content
   * @param {Store} store
   * @param {ShardsHost} host
   */
  constructor(content, store, host) {
    this.content = content;
    this.#store = store;
    this.#host = host;
    this.experts = new ExpertCache(host.experts, this);
    this.downloader = new Downloader(content, {
      ...host,
      isHere: (index) => this.here.has(index),
      take: async (index, bytes, source) => {
        await host.betterHashes();
        return (await this.take(index, bytes, source.kind)) || this.#cannotVerify;
      },
    });
  }

  get isComplete() {
    return this.count === this.content.count;
  }

  /** Verifies what an earlier visit has left, since a crash or another script may have changed it. */
  async resume() {
    const indices = this.#store.leftOver.filter((key) => isIndex(key, this.content.count));
    const step = Math.ceil(VERIFIED_AT_ONCE / this.content.sizeOf(0));
    for (let at = 0; at < indices.length; at += step) {
      await Promise.all(
        indices.slice(at, at + step).map(async (index) => {
          const bytes = await this.#store.readLeftOver(index);
          const hash = bytes && (await this.#verify(index, bytes));
          if (hash) this.#note(index, "local", hash, true);
          else this.#host.warn("A stored shard no longer matches its hash, and is fetched again.");
        }),
      );
    }
  }

  /**
   * @param {number} index
   * @param {Bytes} bytes
   * @param {Origin} origin
   * @returns {Promise<boolean>} whether they are the shard
   */
  async take(index, bytes, origin) {
    const hash = await this.#verify(index, bytes);
    if (!hash) return false;
    const isWanted = () => origin === "local" || this.downloader.wantsAll || this.#waiting.has(index);
    const kept = this.here.has(index) || (await this.#store.put(index, bytes, () => this.#evict(index, isWanted())));
    if (!isWanted()) this.experts.prefetched(index, kept);
    this.#note(index, origin, hash, kept);
    const waiters = [...(this.#waiting.get(index) ?? [])];
    for (const [i, { resolve }] of waiters.entries()) resolve(i === 0 ? bytes : bytes.slice());
    this.#forget(index);
    this.downloader.ahead.delete(index);
    if (!kept) {
      const advice = "Raise quotaBytes or memoryBytes, or read it as a stream, which needs no room.";
      this.#endAll(new SwarmError("full", `There is no room for all of ${this.content.name}. ${advice}`));
    }
    return true;
  }

  /**
   * @param {number} index
   * @param {boolean} patient whether to wait while nobody has the shard
   * @param {AbortSignal} [signal]
   * @returns {Promise<Bytes>}
   */
  async get(index, patient, signal) {
    const { count } = this.content;
    if (!isIndex(index, count)) throw new RangeError(`There is no shard ${index}; they are 0 to ${count - 1}.`);
    signal?.throwIfAborted();
    if (this.here.has(index)) {
      this.experts.touch(index);
      const bytes = await this.read({ index, offset: 0, size: this.content.sizeOf(index) }).catch(() => undefined);
      return bytes ?? this.get(index, patient, signal);
    }
    /** @type {PromiseWithResolvers<Bytes>} */
    const { promise, resolve, reject } = Promise.withResolvers();
    const waiter = { resolve, reject, patient };
    const abort = () => this.#dismiss(index, waiter, signal?.reason);
    this.#waiting.set(index, (this.#waiting.get(index) ?? new Set()).add(waiter));
    this.downloader.urgent.add(index);
    this.downloader.pump();
    signal?.addEventListener("abort", abort);
    return promise.finally(() => signal?.removeEventListener("abort", abort));
  }

  /** @param {AbortSignal} [signal] stops the download for all who wait for it */
  async getAll(signal) {
    if (this.isComplete) return;
    const stop = () => this.#endAll(signal?.reason);
    this.#all ??= Promise.withResolvers();
    this.downloader.wantsAll = true;
    this.downloader.pump();
    signal?.addEventListener("abort", stop);
    await this.#all.promise.finally(() => signal?.removeEventListener("abort", stop));
  }

  /** @param {Range} range of a shard that is here */
  async read({ index, offset, size }) {
    try {
      return await this.#store.read(index, offset, size);
    } catch (failure) {
      if (this.here.has(index)) {
        this.#drop(index);
        this.#host.warn(`A stored shard cannot be read (${reasonOf(failure)}), and is fetched again.`);
      }
      throw failure;
    }
  }

  /** @param {number} now */
  tick(now) {
    this.downloader.tick(now);
    if (!this.downloader.isIdle || (!this.#all && this.#waiting.size === 0)) this.#busyAt = now;
    if (this.#host.expectsPeers()) return;
    if (now - this.#busyAt > this.#host.timeoutMs) {
      this.#host.warn("No peer or web seed gives the missing shards. The download goes on when one does.");
    }
    for (const [index, waiters] of this.#waiting) {
      for (const waiter of waiters) {
        if (waiter.patient || this.downloader.isAvailable(index)) continue;
        this.#dismiss(index, waiter, new SwarmError("unavailable", `No peer or web seed gives shard ${index}.`));
      }
    }
  }

  /** @param {Error} reason */
  close(reason) {
    this.downloader.stop();
    this.#endAll(reason);
    for (const waiters of this.#waiting.values()) for (const { reject } of waiters) reject(reason);
    this.#waiting.clear();
  }

  /**
   * A hash function that was passed in may throw. Then nothing can be verified, which is no peer's fault.
   * @param {number} index
   * @param {Bytes} bytes
   */
  async #verify(index, bytes) {
    const hash = await this.content.verify(index, bytes).catch((failure) => {
      this.#cannotVerify = true;
      this.close(new SwarmError("unsupported", `The hash function failed: ${reasonOf(failure)}`));
      return undefined;
    });
    if (!hash && !this.#cannotVerify) this.corrupt++;
    return hash;
  }

  /**
   * @param {number} index
   * @param {Origin} origin
   * @param {string} hash
   * @param {boolean} kept
   */
  #note(index, origin, hash, kept) {
    if (this.here.has(index)) return;
    const size = this.content.sizeOf(index);
    this.byOrigin[origin] += size;
    this.verifiedBy[hash] = (this.verifiedBy[hash] ?? 0) + 1;
    if (!kept) return;
    this.here.add(index);
    this.count++;
    this.bytes += size;
    this.experts.touch(index);
    this.#host.kept(index, origin);
    if (this.isComplete) this.#endAll();
  }

  /**
   * Nothing goes while all shards are wanted, since it would be fetched again at once.
   * @param {number} newcomer
   * @param {boolean} isWanted now, and not only expected
   */
  #evict(newcomer, isWanted) {
    const index = this.downloader.wantsAll ? undefined : this.experts.takeVictim(newcomer, isWanted);
    if (index !== undefined) {
      this.#drop(index);
      this.#host.evicted(index);
    }
    return index;
  }

  /** @param {number} index */
  #drop(index) {
    this.here.delete(index);
    this.count--;
    this.bytes -= this.content.sizeOf(index);
  }

  /** @param {Error} [failure] */
  #endAll(failure) {
    if (failure) this.#all?.reject(failure);
    else this.#all?.resolve();
    this.#all = undefined;
    this.downloader.wantsAll = false;
  }

  /**
   * @param {number} index
   * @param {Promised & {patient: boolean}} waiter
   * @param {Error} reason
   */
  #dismiss(index, waiter, reason) {
    const waiters = this.#waiting.get(index);
    waiter.reject(reason);
    if (!waiters?.delete(waiter) || waiters.size > 0) return;
    this.#forget(index);
    if (!this.downloader.wantsAll) this.downloader.withdraw(index);
  }

  /** @param {number} index */
  #forget(index) {
    this.#waiting.delete(index);
    this.downloader.urgent.delete(index);
  }
}
