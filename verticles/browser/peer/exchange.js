// Peer exchange: tabs name their other tabs to each other and pass offers on, so that they meet without a tracker.

import { fields } from "./socket.js";

/**
 * @import { Connection } from "./connection.js"
 * @import { Mesh } from "./mesh.js"
 * @import { Peer } from "./peer.js"
 * @import { Json } from "./socket.js"
 *
 * @typedef {object} Neighbour A tab that takes part. One that never names its peers is left out.
 * @property {Peer} peer
 * @property {string[]} knows
 * @property {number} signals how many it has sent in this round
 */

const MAX_NAMED = 64;
const OFFERS = 5;
/** A tracker's offers are on their way at the same time, and should come first. */
const SETTLE_MS = 1000;
const ANSWER_MS = 20_000;
const ROUND_MS = 10_000;
/** An honest tab sends one offer or answer for each peer that it is named, or passes one on. */
const SIGNALS_A_ROUND = 2 * MAX_NAMED;
const MAX_SDP = 16_384;

export class PeerExchange {
  /** @type {Map<string, Neighbour>} */
  #neighbours = new Map();
  /** @type {Map<string, {at: number, connection?: Connection}>} Who was made an offer lately. */
  #tried = new Map();
  #self;
  #mesh;
  #isStale = false;
  #namedAt = 0;
  #roundAt = 0;

  /**
   * @param {string} self this tab's peer id
   * @param {Mesh} mesh
   */
  constructor(self, mesh) {
    this.#self = self;
    this.#mesh = mesh;
  }

  /** @param {Peer} peer has said that it is a tab */
  greet(peer) {
    peer.say({ type: "peers", ids: [] });
  }

  /** @param {Peer} peer */
  forget(peer) {
    if (this.#neighbours.get(peer.id)?.peer !== peer) return;
    this.#neighbours.delete(peer.id);
    this.#isStale = true;
  }

  /**
   * @param {Peer} peer
   * @param {Json} message of the type peers or signal
   */
  handle(peer, { type, ids, to, from, data }) {
    const known = this.#neighbours.get(peer.id);
    if (type === "peers") {
      if (!Array.isArray(ids) || ids.length > MAX_NAMED || !ids.every(isId)) throw new Error("its peers are malformed");
      this.#neighbours.set(peer.id, { peer, knows: ids, signals: known?.signals ?? 0 });
      this.#isStale ||= !known;
      return;
    }
    const { type: kind, sdp } = fields(data);
    if (!known || ++known.signals > SIGNALS_A_ROUND || typeof sdp !== "string" || sdp.length > MAX_SDP) return;
    if (kind !== "offer" && kind !== "answer") return;
    if (isId(to)) this.#neighbours.get(to)?.peer.say({ type: "signal", from: peer.id, data: { type: kind, sdp } });
    else if (isId(from) && kind === "offer") this.#answer(peer, from, sdp);
    else if (isId(from)) {
      const connection = this.#tried.get(from)?.connection;
      if (connection) this.#mesh.accept(connection, sdp, from);
    }
  }

  /** @param {number} now */
  tick(now) {
    if (now - this.#roundAt > ROUND_MS) {
      this.#roundAt = now;
      for (const neighbour of this.#neighbours.values()) neighbour.signals = 0;
    }
    for (const [id, { at, connection }] of this.#tried) {
      if (now - at < ANSWER_MS) continue;
      this.#tried.delete(id);
      if (connection) this.#mesh.withdraw(connection);
    }
    if (now - this.#namedAt < SETTLE_MS) return;
    this.#namedAt = now;
    if (this.#isStale) this.#name();
    this.#seek(now);
  }

  #name() {
    this.#isStale = false;
    const ids = [...this.#neighbours.keys()].slice(-MAX_NAMED);
    for (const { peer } of this.#neighbours.values()) peer.say({ type: "peers", ids });
  }

  /**
   * Both strangers hear of each other, and the one with the smaller id makes the offer.
   * @param {number} now
   */
  #seek(now) {
    const unanswered = [...this.#tried.keys()].filter((id) => !this.#mesh.has(id)).length;
    let room = Math.min(OFFERS, this.#mesh.room) - unanswered;
    for (const { peer, knows } of this.#neighbours.values()) {
      for (const id of knows) {
        if (id <= this.#self || this.#tried.has(id) || !this.#mesh.wants(id) || room-- <= 0) continue;
        this.#offer(peer, id, now);
      }
    }
  }

  /**
   * @param {Peer} via
   * @param {string} to
   * @param {number} at
   */
  async #offer(via, to, at) {
    this.#tried.set(to, { at });
    const made = await this.#mesh.offer().catch(() => undefined); // It is tried again when its time is up.
    if (!made) return;
    this.#tried.set(to, { at, connection: made.connection });
    via.say({ type: "signal", to, data: { type: "offer", sdp: made.sdp } });
  }

  /**
   * @param {Peer} via
   * @param {string} to
   * @param {string} offer
   */
  async #answer(via, to, offer) {
    const sdp = await this.#mesh.answer(offer, to).catch(() => undefined);
    if (sdp) via.say({ type: "signal", to, data: { type: "answer", sdp } });
  }
}

/**
 * @param {unknown} value
 * @returns {value is string}
 */
const isId = (value) => typeof value === "string" && /^[\da-f]{40}$/.test(value);
