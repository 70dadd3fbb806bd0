// One connected peer: the classic wire for torrents, and control and bulk if it is one of Shoal's own.

import { Bulk } from "./bulk.js";
import { MIB } from "./bytes.js";
import { quoted, seconds } from "./errors.js";
import { Generations } from "./generation.js";
import { shortId } from "./mesh.js";
import { relayedPairs } from "./relay.js";
import { parseJson } from "./socket.js";
import { Wire } from "./wire.js";

/**
 * @import { Channel } from "./channel.js"
 * @import { Connection } from "./connection.js"
 * @import { Source } from "./downloader.js"
 * @import { PeerKind } from "./index.js"
 * @import { Json } from "./socket.js"
 *
 * @typedef {object} PeerHost
 * @property {string} peerId
 * @property {number} silenceMs
 * @property {import("./upload.js").Library} library
 * @property {import("./metadata.js").Metadata | undefined} metadata undefined in a manifest's swarm, which has no wire
 * @property {import("./generation.js").Offer | undefined} offer
 * @property {import("./prefill-offer.js").PrefillOffer | undefined} prefills
 * @property {import("./relay.js").RelayBudget} relay
 * @property {import("./exchange.js").PeerExchange | undefined} exchange
 * @property {(peer: Peer) => void} changed
 * @property {(id: string) => void} ban
 */

const PING_MS = 2000;
const ROUND_TRIPS = 5;
const DIRECT_STATS_MS = 2000;
const MAX_MODELS = 64;
const NAMES = { tab: "Tab", node: "Node", webtorrent: "WebTorrent peer" };

/** @implements {Source} */
export class Peer {
  /** @type {PeerKind} */
  kind;
  /** @type {string[]} */
  models = [];
  prefills = false;
  downloaded = 0;
  relayed = false;
  #connection;
  #host;
  /** @type {number[]} */
  #roundTrips = [];
  #ping = { id: 0, at: -Infinity };
  #openedAt = performance.now();
  #statsAt = -Infinity;
  #measuring = false;
  /** @type {Map<string, number>} */
  #relayCounted = new Map();

  /**
   * @param {string} id
   * @param {Connection} connection
   * @param {Channel} channel the one for the wire
   * @param {PeerHost} host
   */
  constructor(id, connection, channel, host) {
    const { shoal } = connection;
    const { library, metadata } = host;
    const changed = () => host.changed(this);
    /** @param {object} message */
    const say = (message) => this.say(message);
    this.id = id;
    this.kind = shoal ? "tab" : "webtorrent";
    this.#connection = connection;
    this.#host = host;
    this.wire = metadata && new Wire(channel, library, metadata, host.peerId, changed);
    if (shoal) {
      const bulk = new Bulk(shoal.bulk, say, library, changed, (message) => this.generations?.handle(message));
      this.bulk = bulk;
      /** @type {Generations | undefined} */
      this.generations = new Generations(say, () => shoal.control.room(), bulk, host);
    }
    connection.onClose.push((reason) => {
      for (const part of [this.wire, this.bulk, this.generations]) part?.close(reason);
    });
  }

  start() {
    this.say({
      type: "hello",
      kind: "tab",
      models: this.#host.offer?.models ?? [],
      prefills: Boolean(this.#host.prefills),
    });
    this.bulk?.credit.grant();
    this.bulk?.sendBitfield();
    this.#connection.shoal?.control.onMessage((data) => this.#handle(parseJson(data)));
    this.wire?.listen();
    this.tick(performance.now());
  }

  get label() {
    return `${NAMES[this.kind]} ${shortId(this.id)}`;
  }

  get closed() {
    return this.#connection.closed;
  }

  get uploaded() {
    return (this.wire?.uploader.uploaded ?? 0) + (this.bulk?.uploader.uploaded ?? 0);
  }

  get relayedBytes() {
    return this.#host.relay.of(this.id);
  }

  /** The median of the last round trips. */
  get latencyMs() {
    return this.#roundTrips.toSorted((a, b) => a - b)[this.#roundTrips.length >> 1];
  }

  get ready() {
    return this.#way?.ready ?? false;
  }

  get receivedAt() {
    return Math.max(this.wire?.receivedAt ?? 0, this.bulk?.receivedAt ?? 0);
  }

  /** Over a relay little is asked ahead, so that little is still on its way when the budget ends. */
  get maxWindow() {
    return this.relayed ? MIB : 4 * MIB;
  }

  get #way() {
    return this.bulk?.ready ? this.bulk : this.wire;
  }

  /** @param {number} index */
  has(index) {
    return this.#way?.pieces.has(index) ?? false;
  }

  /**
   * @param {number} index
   * @param {number} size
   */
  fetch(index, size) {
    return this.#way?.fetch(index, size) ?? Promise.reject(new Error("it has nothing"));
  }

  /** @param {number} index */
  cancel(index) {
    this.wire?.cancel(index);
    this.bulk?.cancel(index);
  }

  /** @param {number[]} indices */
  have(indices) {
    this.wire?.have(indices);
    if (this.kind !== "node") this.bulk?.have(indices); // A node takes by the wire.
  }

  /** @param {string} reason */
  close(reason) {
    this.say({ type: "bye", reason });
    this.#connection.close(reason);
  }

  /** @param {string} reason */
  ban(reason) {
    this.#host.ban(this.id);
    this.close(reason);
  }

  /** @param {number} now */
  tick(now) {
    const { shoal, wire } = this.#connection;
    this.wire?.tick(now);
    if (this.relayed || now - this.#statsAt > DIRECT_STATS_MS) this.#measure(now);
    if (this.wire?.greeted === false && now - this.#openedAt > this.#host.silenceMs) {
      this.close(`it sent no handshake for ${seconds(this.#host.silenceMs)}`);
    }
    if (!shoal) return;
    // A channel can close at one end without a word to the other, and ICE goes on as if all were well.
    const heardAt = Math.max(shoal.control.heardAt, shoal.bulk.heardAt, wire?.heardAt ?? 0);
    if (this.#ping.at > heardAt && this.#ping.at - heardAt > this.#host.silenceMs) {
      this.close(`it was silent for ${seconds(this.#host.silenceMs)}`);
    } else if (now - this.#ping.at > Math.min(PING_MS, this.#host.silenceMs / 4)) {
      this.#ping = { id: this.#ping.id + 1, at: now };
      this.say({ type: "ping", id: this.#ping.id });
    }
  }

  /** @param {object} message */
  say(message) {
    if (!this.closed) this.#connection.shoal?.control.send(JSON.stringify(message));
  }

  /** @param {Json} message types that are not known are passed over, so that later versions may add some */
  #handle(message) {
    const { type, id, kind, models, reason } = message;
    if (type === "ping") this.say({ type: "pong", id: typeof id === "number" ? id : undefined });
    else if (type === "pong" && id === this.#ping.id) this.#timed(performance.now() - this.#ping.at);
    else if (type === "bye") this.#connection.close(`it said goodbye (${quoted(reason)})`);
    else if (type === "hello") {
      this.kind = kind === "node" ? "node" : "tab";
      this.models = Array.isArray(models) ? models.slice(0, MAX_MODELS).map(quoted) : [];
      this.prefills = this.kind === "node" ? this.models.length > 0 : message.prefills === true;
      this.#host.changed(this);
      if (this.kind === "tab") this.#host.exchange?.greet(this);
    } else if (type === "peers" || type === "signal") this.#host.exchange?.handle(this, message);
    else if (typeof type === "string" && type.startsWith("inference_")) this.generations?.handle(message);
    else this.bulk?.handle(message);
  }

  /** @param {number} millis */
  #timed(millis) {
    this.bulk?.credit.timed(millis);
    this.#roundTrips = [...this.#roundTrips, millis].slice(-ROUND_TRIPS);
  }

  /** @param {number} now */
  async #measure(now) {
    if (this.#measuring) return;
    this.#measuring = true;
    this.#statsAt = now;
    const stats = await this.#connection.stats().catch(() => undefined);
    this.#measuring = false;
    if (!stats || this.closed) return;
    const { relay } = this.#host;
    const pairs = relayedPairs(stats);
    for (const [pair, bytes] of pairs) {
      relay.add(this.id, Math.max(0, bytes - (this.#relayCounted.get(pair) ?? 0)));
      this.#relayCounted.set(pair, bytes);
    }
    const selected = [...stats.values()].find(({ type }) => type === "transport")?.selectedCandidatePairId;
    const roundTrip = stats.get(selected)?.currentRoundTripTime;
    if (!this.bulk && roundTrip !== undefined) this.#timed(1000 * roundTrip);
    this.relayed = pairs.has(selected);
    const refusal = this.relayed && relay.refusal(this.id);
    if (refusal) this.ban(refusal);
  }
}
