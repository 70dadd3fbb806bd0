// Decides which shard comes from whom: peers first, web seeds last. A shard comes whole from one source, so a wrong
// hash has one culprit.

import { KIB, MIB } from "./bytes.js";
import { seconds } from "./errors.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @import { Content } from "./torrent.js"
 *
 * @typedef {object} Source
 * @property {import("./index.js").PeerKind | "http"} kind
 * @property {string} label
 * @property {boolean} ready whether it takes requests
 * @property {boolean} closed
 * @property {number} receivedAt when the last byte of a shard came
 * @property {number} downloaded
 * @property {number} [uploaded]
 * @property {number} [minWindow] how many bytes are asked ahead
 * @property {number} maxWindow
 * @property {(index: number) => boolean} has
 * @property {(index: number, size: number) => Promise<Bytes>} fetch
 * @property {(index: number) => void} cancel
 * @property {(reason: string) => void} close
 * @property {(reason: string) => void} ban
 *
 * @typedef {object} DownloadHost
 * @property {number} timeoutMs
 * @property {(index: number) => boolean} isHere
 * @property {() => boolean} expectsPeers whether web seeds should wait a little longer
 * @property {(index: number, bytes: Bytes, source: Source) => Promise<boolean>} take verifies and keeps
 * @property {(message: string) => void} warn
 */

const MIN_WINDOW = 512 * KIB;
/** Peers begin at random places, so that they have something to trade, and go on for so many bytes. */
const RUN = 2 * MIB;
/** Only a shard this small is asked of a second peer at the end. */
const MAX_DUPLICATE = 4 * MIB;
/** A shard that is waited for queues behind the guessed ones, so only so many, or so many bytes of them, are under way. */
const MOST_GUESSED = { shards: 2, bytes: 128 * KIB };
const OVERDUE_MS = 1000;
const MAX_STALLS = 3;
const LONGEST_REST_MS = 60_000;

/** What is known of one source. */
class Supply {
  /** @type {Map<number, {at: number}>} When each shard was asked for. */
  asked = new Map();
  /** Asked for, or being verified. */
  bytes = 0;
  rate = 0;
  counted = 0;
  cursor = 0;
  runLeft = 0;
  /** It had nothing to give at the last look. */
  dry = false;
  busySince = 0;
  readyAt = performance.now();
  restsUntil = 0;
  stalls = 0;
  /** Since its last good shard. */
  failures = 0;

  /** @param {Source} source */
  constructor(source) {
    this.source = source;
  }

  /** About half a second of bytes. */
  get window() {
    return Math.min(Math.max(this.rate / 2, this.source.minWindow ?? MIN_WINDOW), this.source.maxWindow);
  }
}

export class Downloader {
  /** Whether all shards are fetched, or only the urgent ones. */
  wantsAll = false;
  /** @type {Set<number>} Somebody waits for these. They go first, in this order. */
  urgent = new Set();
  /** @type {Set<number>} These are likely to be wanted soon. They go next. */
  ahead = new Set();
  /** @type {Map<Source, Supply>} */
  #supplies = new Map();
  /** @type {Map<number, Set<Supply>>} */
  #underWay = new Map();
  /** @type {Set<number>} */
  #verifying = new Set();
  #content;
  #host;
  #due = false;
  #tickedAt = performance.now();

  /**
   * @param {Content} content
   * @param {DownloadHost} host
   */
  constructor(content, host) {
    this.#content = content;
    this.#host = host;
  }

  /** @param {Source} source is new, or has more to give */
  offer(source) {
    if (source.closed) return;
    const supply = this.#supplies.get(source) ?? new Supply(source);
    this.#supplies.set(source, supply);
    supply.dry = false;
    this.pump();
  }

  /** @param {Source} source */
  remove(source) {
    const supply = this.#supplies.get(source);
    this.#supplies.delete(source);
    if (supply) this.#releaseAll(supply);
  }

  /**
   * Whether anybody is likely to give a shard.
   * @param {number} index
   */
  isAvailable(index) {
    return this.#isTaken(index) || [...this.#supplies.values()].some((supply) => this.#mayGive(supply, index));
  }

  get isIdle() {
    return this.#underWay.size === 0 && this.#verifying.size === 0;
  }

  /** @param {number} index nobody wants it any more */
  withdraw(index) {
    for (const supply of this.#underWay.get(index) ?? []) this.#release(supply, index);
  }

  stop() {
    this.wantsAll = false;
    this.urgent.clear();
    this.ahead.clear();
    for (const source of this.#supplies.keys()) this.remove(source);
  }

  pump() {
    if (this.#due) return;
    this.#due = true;
    queueMicrotask(() => {
      this.#due = false;
      if (!this.#content.verifiable) return;
      const fastestFirst = [...this.#supplies.values()].sort((a, b) => b.rate - a.rate);
      for (const supply of fastestFirst) this.#fill(supply);
    });
  }

  /** @param {number} now */
  tick(now) {
    const elapsed = now - this.#tickedAt;
    this.#tickedAt = now;
    for (const supply of this.#supplies.values()) {
      const { source } = supply;
      const gained = source.downloaded - supply.counted;
      supply.counted = source.downloaded;
      if (supply.bytes > 0 || gained > 0) supply.rate += ((1000 * gained) / Math.max(1, elapsed) - supply.rate) / 2;
      supply.dry = false;
      if (source.ready) supply.readyAt = now;
      // After a sleep or a long task, what has come meanwhile has not been read yet.
      if (elapsed > this.#host.timeoutMs / 2) supply.busySince = now;
      // A source that was too slow gets more time when it is asked again, since it may be under an upload limit.
      const patience = this.#host.timeoutMs * 2 ** Math.min(supply.stalls, MAX_STALLS);
      if (supply.asked.size > 0 && now - Math.max(source.receivedAt, supply.busySince) > patience) {
        this.#stalled(supply, patience);
      }
    }
    this.pump();
  }

  /**
   * @param {Supply} supply
   * @param {number} millis
   */
  #stalled(supply, millis) {
    const { source } = supply;
    const what = source.downloaded === 0 && source.uploaded ? "only takes, and gave nothing" : "sent nothing";
    this.#host.warn(`${source.label} ${what} for ${seconds(millis)}. Others are asked instead.`);
    this.#releaseAll(supply);
    supply.stalls++;
    this.#rest(supply, this.#host.timeoutMs);
    if (supply.failures >= MAX_STALLS) source.close("it does not send what it offers");
  }

  /**
   * @param {Supply} supply
   * @param {number} millis doubles with each failure in a row
   */
  #rest(supply, millis) {
    const now = performance.now();
    if (now >= supply.restsUntil) supply.restsUntil = now + Math.min(millis * 2 ** supply.failures++, LONGEST_REST_MS);
  }

  /** @param {Supply} supply */
  #fill(supply) {
    const { source } = supply;
    if (!source.ready || performance.now() < supply.restsUntil) return;
    if (source.kind === "http" && this.#host.expectsPeers()) return;
    // Requests leave in bunches, which costs both ends less than one for each shard that comes.
    if (supply.bytes > 0.75 * supply.window) return;
    for (const wanted of [this.urgent, this.ahead]) {
      for (const index of wanted) {
        if (supply.bytes >= supply.window) return;
        const busy = supply.asked.size >= MOST_GUESSED.shards && supply.bytes >= MOST_GUESSED.bytes;
        if (wanted === this.ahead && busy) return;
        if (this.#suits(supply, index)) this.#ask(supply, index);
      }
    }
    while (this.wantsAll && !supply.dry && supply.bytes < supply.window) {
      const index = this.#next(supply);
      if (index === undefined) supply.dry = true;
      else this.#ask(supply, index);
    }
    if (supply.bytes === 0 && source.kind !== "http") this.#endGame(supply);
  }

  /** @param {Supply} supply */
  #next(supply) {
    const { count } = this.#content;
    if (supply.runLeft <= 0) {
      supply.cursor = Math.floor(Math.random() * count);
      supply.runLeft = RUN;
    }
    for (let step = 0; step < count; step++) {
      const index = (supply.cursor + step) % count;
      if (!this.#suits(supply, index)) continue;
      supply.cursor = index + 1;
      supply.runLeft -= this.#content.sizeOf(index);
      return index;
    }
    return undefined;
  }

  /**
   * An idle peer is asked for what a slower one has kept waiting. The first to finish wins.
   * @param {Supply} supply
   */
  #endGame(supply) {
    for (const [index, [holder, second]] of this.#underWay) {
      const overdue = performance.now() - (holder.asked.get(index)?.at ?? 0) > OVERDUE_MS;
      if (supply.bytes >= supply.window) return;
      if (second || !overdue || this.#content.sizeOf(index) > MAX_DUPLICATE || !supply.source.has(index)) continue;
      this.#ask(supply, index);
    }
  }

  /** @param {number} index */
  #isTaken(index) {
    return this.#underWay.has(index) || this.#verifying.has(index);
  }

  /**
   * @param {Supply} supply
   * @param {number} index
   */
  #suits(supply, index) {
    if (this.#host.isHere(index) || !supply.source.has(index) || this.#isTaken(index)) return false;
    if (supply.source.kind !== "http") return true;
    for (const other of this.#supplies.values()) {
      if (other.source.kind !== "http" && this.#mayGive(other, index)) return false;
    }
    return true;
  }

  /**
   * A source that has failed, or chokes for long, does not count, so that it cannot keep a shard from the web seeds.
   * @param {Supply} supply
   * @param {number} index
   */
  #mayGive({ source, failures, readyAt }, index) {
    const trusted = failures === 0 || (source.kind === "http" && failures < MAX_STALLS);
    return trusted && source.has(index) && this.#tickedAt - readyAt < this.#host.timeoutMs;
  }

  /**
   * @param {Supply} supply
   * @param {number} index
   */
  async #ask(supply, index) {
    const { source } = supply;
    const size = this.#content.sizeOf(index);
    const request = { at: performance.now() };
    if (supply.asked.size === 0) supply.busySince = request.at;
    supply.asked.set(index, request);
    supply.bytes += size;
    this.#underWay.set(index, (this.#underWay.get(index) ?? new Set()).add(supply));

    const bytes = await source.fetch(index, size).catch(() => undefined);
    if (supply.asked.get(index) !== request) return;
    if (!bytes) {
      this.#release(supply, index);
      this.#rest(supply, OVERDUE_MS);
      this.pump();
      return;
    }
    this.withdraw(index);
    this.#verifying.add(index);
    supply.bytes += size;
    const isGood = await this.#host.take(index, bytes, source);
    supply.bytes -= size;
    this.#verifying.delete(index);
    if (isGood) {
      source.downloaded += size;
      supply.failures = 0;
    } else if (!source.closed) {
      source.ban(`it sent a corrupt shard (${index}), which is fetched elsewhere`);
      this.remove(source);
    }
    this.pump();
  }

  /**
   * @param {Supply} supply
   * @param {number} index
   */
  #release(supply, index) {
    supply.asked.delete(index);
    supply.bytes -= this.#content.sizeOf(index);
    supply.source.cancel(index);
    const askers = this.#underWay.get(index);
    askers?.delete(supply);
    if (askers?.size === 0) this.#underWay.delete(index);
  }

  /** @param {Supply} supply */
  #releaseAll(supply) {
    for (const index of supply.asked.keys()) this.#release(supply, index);
    for (const other of this.#supplies.values()) other.dry = false;
    this.pump();
  }
}
