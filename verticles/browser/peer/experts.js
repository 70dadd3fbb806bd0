// The experts of a mixture as a cache: fetched when the router picks them or ahead of that, and dropped when room is short.

import { SwarmError } from "./errors.js";

/**
 * @import { Expert, ExpertStats, Manifest } from "./index.js"
 * @import { Shards } from "./shards.js"
 */

const EXPERT_GROUP = /^layer\.(\d+)\.expert\.(\d+)$/;

/** Which shards each expert of a manifest lies in. */
export class ExpertMap {
  /** @type {Map<number, Map<number, Set<number>>>} By expert, then by layer. */
  #shards = new Map();
  /** @type {Set<number>} The shards that hold nothing but experts. Every token needs the others. */
  exclusive = new Set();

  /** @param {Manifest} manifest */
  constructor(manifest) {
    const common = new Set();
    for (const [group, index] of placesOf(manifest)) {
      if (index === undefined) continue;
      const [, layer, expert] = group.match(EXPERT_GROUP)?.map(Number) ?? [];
      if (expert === undefined) common.add(index);
      else {
        const layers = this.#shards.get(expert) ?? new Map();
        this.#shards.set(expert, layers.set(layer, (layers.get(layer) ?? new Set()).add(index)));
        this.exclusive.add(index);
      }
    }
    for (const index of common) this.exclusive.delete(index);
  }

  /** @param {Expert[]} experts */
  shardsOf(experts) {
    const found = experts.flatMap((each) => {
      const { expert, layer } = typeof each === "object" ? each : { expert: each, layer: undefined };
      const layers = this.#shards.get(expert);
      const sets = layer === undefined ? [...(layers?.values() ?? [])] : [layers?.get(layer)];
      if (!sets[0]) throw new RangeError(`The manifest has no group layer.${layer ?? "N"}.expert.${expert}.`);
      return sets.flatMap((set) => [...(set ?? [])]);
    });
    return [...new Set(found)];
  }
}

/**
 * A manifest names a group's shards, or else each tensor's group and shards.
 * @param {Manifest} manifest
 * @returns {[group: string, shard?: number][]}
 */
const placesOf = ({ groups, tensors }) =>
  groups
    ? Object.entries(groups).flatMap(([name, group]) => (group?.shards ?? []).map((index) => place(name, index)))
    : Object.values(tensors ?? {}).flatMap((tensor) =>
        (tensor.spans ?? [tensor]).map((span) => place(tensor.group ?? "", span.shardIndex ?? span.shard)),
      );

/** @type {(group: string, shard?: number) => [string, number?]} */
const place = (group, shard) => [group, shard];

/**
 * @param {Manifest} manifest
 * @param {Expert} expert
 */
export const getShardsForExpert = (manifest, expert) =>
  new ExpertMap(manifest).shardsOf([expert]).sort((a, b) => a - b);

export class ExpertCache {
  /** @type {ExpertStats} */
  stats = { hits: 0, late: 0, misses: 0, evictions: 0 };
  #map;
  #shards;
  /** @type {Set<number>} The shards that may go, the one that was used longest ago first. */
  #byUse = new Set();
  /** @type {Set<number>} */
  #pinned = new Set();
  /** @type {Set<number[]>} The shards of each call that still waits. */
  #awaited = new Set();

  /**
   * @param {ExpertMap} map
   * @param {Shards} shards
   */
  constructor(map, shards) {
    this.#map = map;
    this.#shards = shards;
  }

  /**
   * @param {Expert[]} experts
   * @param {{signal?: AbortSignal, wait?: boolean}} options
   */
  async ensure(experts, { signal, wait = false }) {
    const shards = this.#shards;
    const needed = this.#map.shardsOf(experts);
    const isMissing = (/** @type {number} */ index) => !shards.here.has(index);
    for (const expert of experts) {
      const missing = this.#map.shardsOf([expert]).filter(isMissing);
      if (missing.length === 0) this.stats.hits++;
      else if (missing.every((index) => shards.downloader.ahead.has(index))) this.stats.late++;
      else this.stats.misses++;
    }
    this.#awaited.add(needed);
    try {
      await Promise.all(needed.filter(isMissing).map((index) => shards.get(index, wait, signal)));
    } finally {
      this.#awaited.delete(needed);
    }
    for (const index of needed) this.used(index);
    if (needed.some(isMissing)) {
      throw new SwarmError("full", "There is no room for these experts. Pin fewer, or raise quotaBytes.");
    }
  }

  /** @param {Expert[]} experts replace the last prediction */
  prefetch(experts) {
    const { downloader, here } = this.#shards;
    const predicted = this.#map.shardsOf(experts);
    for (const index of predicted) this.used(index); // The rest of a prediction must not take their room.
    downloader.ahead = new Set(predicted.filter((index) => !here.has(index)));
    downloader.pump();
  }

  /** @param {Expert[]} experts replace the hot set */
  pin(experts) {
    this.#pinned = new Set(this.#map.shardsOf(experts));
  }

  /** @param {number} index */
  used(index) {
    this.#byUse.delete(index);
    if (this.#map.exclusive.has(index) && this.#shards.here.has(index)) this.#byUse.add(index);
  }

  /** @returns {number | undefined} the shard that makes way, which is then forgotten here */
  takeVictim() {
    const awaited = new Set([...this.#awaited].flat());
    for (const index of this.#byUse) {
      if (this.#pinned.has(index) || awaited.has(index)) continue;
      this.#byUse.delete(index);
      if (!this.#shards.here.has(index)) continue;
      this.stats.evictions++;
      return index;
    }
    return undefined;
  }
}
