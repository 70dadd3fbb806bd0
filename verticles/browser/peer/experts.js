// Where the experts of a mixture lie in a Doppler manifest.

/**
 * @import { Expert, Manifest } from "./index.js"
 * @typedef {{shards: number[]}} Placed one expert of one layer, with its shards in the order in which they are read
 */

const EXPERT_GROUP = /^layer\.(\d+)\.expert\.(\d+)$/;

/** Which shards each expert of a manifest lies in. */
export class ExpertMap {
  /** @type {Map<number, Map<number, Placed>>} By expert, then by layer. */
  #placed = new Map();
  /** @type {Map<number, Placed[]>} The shards that hold nothing but experts, with those. Every token needs the others. */
  exclusive = new Map();

  /** @param {Manifest} manifest */
  constructor(manifest) {
    const common = new Set();
    for (const [group, index] of placesOf(manifest)) {
      if (index === undefined) continue;
      const [, layer, expert] = group.match(EXPERT_GROUP)?.map(Number) ?? [];
      if (expert === undefined) {
        common.add(index);
        continue;
      }
      const layers = this.#placed.get(expert) ?? new Map();
      const placed = layers.get(layer) ?? { shards: [] };
      this.#placed.set(expert, layers.set(layer, placed));
      if (placed.shards.includes(index)) continue;
      placed.shards.push(index);
      this.exclusive.set(index, [...(this.exclusive.get(index) ?? []), placed]);
    }
    for (const index of common) this.exclusive.delete(index);
  }

  /** @param {Expert[]} experts */
  find(experts) {
    return experts.flatMap((each) => {
      const { expert, layer } = typeof each === "object" ? each : { expert: each, layer: undefined };
      const layers = this.#placed.get(expert);
      const found = layer === undefined ? [...(layers?.values() ?? [])] : [layers?.get(layer) ?? []].flat();
      if (!found[0]) throw new RangeError(`The manifest has no group layer.${layer ?? "N"}.expert.${expert}.`);
      return found;
    });
  }

  /** @param {Expert[]} experts */
  shardsOf(experts) {
    return [...new Set(this.find(experts).flatMap(({ shards }) => shards))];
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
