// The experts of a mixture as a cache: fetched when the router picks them or ahead of that, and dropped when room is short.

import { SwarmError } from "./errors.js";
import { RequestHistory } from "./expert-history.js";

/**
 * @import { ExpertMap, Placed } from "./experts.js"
 * @import { Expert, ExpertStats } from "./index.js"
 * @import { Shards } from "./shards.js"
 */

/** Uses, for each shard of an expert, after which all counts are halved. */
const HALF_LIFE = 32;

export class ExpertCache {
  /** @type {ExpertStats} */
  stats = { hits: 0, late: 0, misses: 0, evictions: 0, wastedBytes: 0 };
  #map;
  #shards;
  #history;
  /** @type {Set<number>} The shards that may go, the one that was used longest ago first. */
  #byUse = new Set();
  /** @type {Map<number, number>} Also of shards that have gone. A token visits all layers, so recency alone would evict what comes next. */
  #uses = new Map();
  #usesSinceHalving = 0;
  /** @type {Set<number>} */
  #pinned = new Set();
  /** @type {Set<number[]>} The shards of each call that still waits. */
  #awaited = new Set();
  /** @type {number[]} What the page expects. */
  #predicted = [];
  /** @type {number[]} What an engine's requests let expect. It is needed sooner. */
  #guessed = [];
  /** @type {Set<number>} Came unasked, and were not used since. */
  #unproven = new Set();

  /**
   * @param {ExpertMap} map
   * @param {Shards} shards
   */
  constructor(map, shards) {
    this.#map = map;
    this.#shards = shards;
    this.#history = new RequestHistory(map);
  }

  /**
   * @param {Expert[]} experts
   * @param {{signal?: AbortSignal, wait?: boolean}} options
   */
  async ensure(experts, { signal, wait = false }) {
    const needed = this.#map.shardsOf(experts);
    for (const expert of experts) this.#count(this.#map.shardsOf([expert]));
    for (const placed of this.#map.find(experts)) this.#chosen(placed);
    this.#awaited.add(needed);
    try {
      await Promise.all(this.#missing(needed).map((index) => this.#shards.get(index, wait, signal)));
    } finally {
      this.#awaited.delete(needed);
    }
    if (this.#missing(needed).length > 0) {
      throw new SwarmError("full", "There is no room for these experts. Pin fewer, or raise quotaBytes.");
    }
  }

  /** @param {number} index is asked for by an engine that does not tell its router's choices */
  requested(index) {
    const placed = this.#history.note(index);
    if (!placed) return;
    this.#count(placed.shards);
    this.#chosen(placed);
    this.#guessed = [placed, ...this.#history.likelyAfter(placed)].flatMap(({ shards }) => shards);
    this.#fetchAhead();
  }

  /** @param {Expert[]} experts replace the last prediction */
  prefetch(experts) {
    this.#predicted = this.#map.shardsOf(experts);
    this.#fetchAhead();
  }

  /** @param {Expert[]} experts replace the hot set */
  pin(experts) {
    this.#pinned = new Set(this.#map.shardsOf(experts));
  }

  /** @param {number} index */
  touch(index) {
    this.#byUse.delete(index);
    if (this.#map.exclusive.has(index) && this.#shards.here.has(index)) this.#byUse.add(index);
  }

  /**
   * @param {number} index has come from a peer or web seed, and nobody waits for it
   * @param {boolean} kept
   */
  prefetched(index, kept) {
    if (!this.#map.exclusive.has(index)) return;
    if (kept) this.#unproven.add(index);
    else {
      this.stats.wastedBytes += this.#shards.content.sizeOf(index);
      this.#shards.downloader.ahead.clear(); // The rest is less likely, and would find no room either.
    }
  }

  /**
   * The least used shard goes. An expected one goes only for one that is expected before it, or is waited for.
   * @param {number} newcomer
   * @param {boolean} isWaitedFor
   * @returns {number | undefined} the shard that makes way, which is then forgotten here
   */
  takeVictim(newcomer, isWaitedFor) {
    const awaited = new Set([...this.#awaited].flat());
    const expected = this.#expected();
    /** @param {number} index */
    const mayGo = (index) =>
      this.#byUse.has(index) && this.#shards.here.has(index) && !this.#pinned.has(index) && !awaited.has(index);
    let victim;
    for (const index of this.#byUse) {
      if (expected.has(index) || !mayGo(index)) continue;
      if (victim === undefined || this.#usesOf(index) < this.#usesOf(victim)) victim = index;
    }
    if (victim === undefined && (isWaitedFor || expected.has(newcomer))) {
      const order = [...expected];
      victim = order.slice(isWaitedFor ? 0 : order.indexOf(newcomer)).findLast(mayGo);
    }
    if (victim === undefined) return undefined;
    this.#byUse.delete(victim);
    this.stats.evictions++;
    if (this.#unproven.delete(victim)) this.stats.wastedBytes += this.#shards.content.sizeOf(victim);
    return victim;
  }

  /** @param {number[]} indices of one expert that the router has chosen */
  #count(indices) {
    const missing = this.#missing(indices);
    if (missing.length === 0) this.stats.hits++;
    else if (missing.every((index) => this.#shards.downloader.ahead.has(index))) this.stats.late++;
    else this.stats.misses++;
  }

  /** @param {Placed} placed */
  #chosen({ shards }) {
    for (const index of shards) {
      this.#uses.set(index, this.#usesOf(index) + 1);
      this.#unproven.delete(index);
      this.touch(index);
    }
    this.#usesSinceHalving += shards.length;
    if (this.#usesSinceHalving < HALF_LIFE * this.#map.exclusive.size) return;
    this.#usesSinceHalving = 0;
    for (const [index, uses] of this.#uses) this.#uses.set(index, uses / 2);
  }

  #fetchAhead() {
    const { downloader } = this.#shards;
    downloader.ahead = new Set(this.#missing([...this.#expected()]));
    downloader.pump();
  }

  #expected() {
    return new Set([...this.#guessed, ...this.#predicted]);
  }

  /** @param {number[]} indices */
  #missing(indices) {
    return indices.filter((index) => !this.#shards.here.has(index));
  }

  /** @param {number} index */
  #usesOf(index) {
    return this.#uses.get(index) ?? 0;
  }
}
