// Reads a router's choices from an engine's requests for shards, and learns which experts follow each other.

/** @import { ExpertMap, Placed } from "./experts.js" */

/** An expert follows another one if it is among so many next choices. */
const REACH = 4;
/** A less likely expert would take the link and the room of a likelier one. */
const WORTH_FETCHING = 0.4;
/** An expert's counts are halved at so many uses, so that they follow the text. */
const MEMORY = 64;

export class RequestHistory {
  /** @type {Placed[]} The last choices, the latest last. */
  #recent = [];
  /** @type {number[]} What the engine has still to read of the latest one. */
  #unread = [];
  /** @type {Map<Placed, {uses: number, followers: Map<Placed, number>}>} */
  #known = new Map();
  #map;

  /** @param {ExpertMap} map */
  constructor(map) {
    this.#map = map;
  }

  /**
   * @param {number} index
   * @returns {Placed | undefined} the expert that the engine begins to read with this shard
   */
  note(index) {
    if (this.#unread.includes(index)) {
      this.#unread = this.#unread.filter((each) => each !== index);
      return undefined;
    }
    // A shard may hold the end of one expert and the beginning of the next.
    const [placed] =
      this.#map.exclusive.get(index)?.toSorted((a, b) => a.shards.indexOf(index) - b.shards.indexOf(index)) ?? [];
    if (!placed) return undefined;
    this.#unread = placed.shards.filter((each) => each !== index);
    for (const earlier of this.#recent) {
      const { followers } = this.#of(earlier);
      if (earlier !== placed) followers.set(placed, (followers.get(placed) ?? 0) + 1);
    }
    this.#recent = [...this.#recent, placed].slice(-REACH);
    const known = this.#of(placed);
    if (++known.uses >= MEMORY) {
      known.uses /= 2;
      for (const [follower, count] of known.followers) {
        if (count > 1) known.followers.set(follower, count / 2);
        else known.followers.delete(follower);
      }
    }
    return placed;
  }

  /**
   * @param {Placed} placed
   * @returns {Placed[]} the likeliest first
   */
  likelyAfter(placed) {
    const { uses, followers } = this.#of(placed);
    return [...followers]
      .filter(([, count]) => count > 1 && count >= WORTH_FETCHING * uses)
      .sort(([, a], [, b]) => b - a)
      .slice(0, REACH)
      .map(([follower]) => follower);
  }

  /** @param {Placed} placed */
  #of(placed) {
    const known = this.#known.get(placed) ?? { uses: 0, followers: new Map() };
    this.#known.set(placed, known);
    return known;
  }
}
