// Learns what a magnet link leaves out: the info dictionary, and the SHA-256 hashes of the pieces.

import { concat, equal, MIB } from "./bytes.js";
import { reasonOf, SwarmError, seconds } from "./errors.js";
import { parseTorrent } from "./link.js";
import { BLOCK, HASH, powerOfTwo } from "./merkle.js";
import { Torrent } from "./torrent.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @import { Link } from "./link.js"
 * @import { Peer } from "./peer.js"
 * @import { Store } from "./store.js"
 * @import { Wire } from "./wire.js"
 *
 * @typedef {object} MetadataHost
 * @property {number} timeoutMs
 * @property {(torrent: Torrent) => void} onInfo
 * @property {(message: string) => void} warn
 */

const HASHES_AT_ONCE = 512;
const REQUESTS_AT_ONCE = 16;
const ASK_AGAIN_MS = 5000;
const MAX_TORRENT = 64 * MIB;
/** Keys in the store, beside those of the shards. */
const [INFO, LAYER] = [-1, -2];

export class Metadata {
  /** @type {Torrent | undefined} */
  torrent;
  /** @type {Promise<void> | undefined} While it is set, SHA-256 hashes may be about to come. */
  learning;
  /** @type {WeakMap<Peer, number>} */
  #failedAt = new WeakMap();
  #link;
  #host;
  /** @type {Store | undefined} */
  #store;
  /** @type {Bytes | undefined} */
  #layer;

  /**
   * @param {Link} link
   * @param {MetadataHost} host
   */
  constructor(link, host) {
    this.#link = link;
    this.#host = host;
  }

  get isV2() {
    return Boolean(this.#link.v2 ?? this.torrent?.v2);
  }

  /** The ids of the swarm for trackers and handshakes. Version 1 comes first, since all clients know it. */
  get wireHashes() {
    const { v1, v2 } = this.#link;
    return [v1, v2, this.torrent?.v1, this.torrent?.v2].flatMap((hash) => hash?.slice(0, 40) ?? []);
  }

  /**
   * Takes what came from a file, the store or a web server.
   * @param {{info?: Bytes, layer?: Bytes}} found
   * @throws if the info dictionary is not the link's
   */
  async take({ info, layer }) {
    if (info && !this.torrent) {
      const torrent = await Torrent.of(info, this.#link).catch((failure) => {
        throw new SwarmError("malformed", `The torrent's metadata cannot be used: ${reasonOf(failure)}.`);
      });
      if (!this.torrent) {
        this.torrent = torrent;
        this.#store?.put(INFO, info);
        this.#host.onInfo(torrent);
      }
    }
    if (layer && this.torrent?.lacksLayer && (await this.torrent.takeLayer(layer))) {
      this.#layer = layer;
      this.#store?.put(LAYER, layer);
    }
  }

  /**
   * Takes what an earlier visit has left, and keeps what is learned, so that a reload needs no peer.
   * @param {Store} store
   */
  async keepIn(store) {
    const [info, layer] = await Promise.all([store.readLeftOver(INFO), store.readLeftOver(LAYER)]);
    await this.take({ info, layer }).catch(() =>
      this.#host.warn("The stored metadata is damaged, and is fetched again."),
    );
    this.#store = store;
    if (this.torrent && !(info && equal(info, this.torrent.info))) store.put(INFO, this.torrent.info);
    if (this.#layer && !(layer && equal(layer, this.#layer))) store.put(LAYER, this.#layer);
  }

  /**
   * Tries the .torrent beside each web seed, where Shoal's own servers have one. Most servers do not, which is no fault.
   * @param {string[]} webSeeds
   * @param {AbortSignal} signal
   */
  async learnFromWeb(webSeeds, signal) {
    for (const base of webSeeds) {
      if (this.torrent) return;
      const url = `${base}${base.endsWith("/") ? (this.#link.v2 ?? this.#link.v1) : ""}.torrent`;
      await fetch(url, { signal })
        .then(readBounded)
        .then((bytes) => this.take(parseTorrent(bytes)))
        .catch(() => {});
    }
  }

  /**
   * Asks one peer at a time for what is missing.
   * @param {Iterable<Peer>} peers
   */
  learnFrom(peers) {
    if (this.learning || (this.torrent && !this.torrent.lacksLayer)) return;
    for (const peer of peers) {
      const { wire } = peer;
      const rests = performance.now() < (this.#failedAt.get(peer) ?? -Infinity) + ASK_AGAIN_MS;
      if (!wire?.infoSize || rests || (this.torrent && !knowsV2(peer))) continue;
      this.learning = this.#ask(peer, wire)
        .catch((failure) => {
          this.#failedAt.set(peer, performance.now());
          if (!this.torrent) this.#host.warn(`${peer.label} did not give the metadata: ${reasonOf(failure)}.`);
        })
        .finally(() => {
          this.learning = undefined;
        });
      return;
    }
  }

  /**
   * @param {Peer} peer
   * @param {Wire} wire
   */
  async #ask(peer, wire) {
    if (!this.torrent) {
      const info = await this.#gather(Math.ceil(wire.infoSize / BLOCK), (piece) => wire.fetchInfo(piece));
      await this.take({ info }).catch((failure) => {
        peer.ban("it sent metadata that cannot be used");
        this.#host.warn(reasonOf(failure));
      });
    }
    const { torrent } = this;
    if (!torrent?.root || !torrent.lacksLayer || !knowsV2(peer)) return;
    const { root, pieceLayer, count } = torrent;
    const length = Math.min(HASHES_AT_ONCE, powerOfTwo(count));
    const hashes = await this.#gather(Math.ceil(count / length), async (i) =>
      (await wire.fetchHashes(root, pieceLayer, i * length, length)).subarray(0, HASH * length),
    );
    await this.take({ layer: hashes.slice(0, HASH * count) });
    if (torrent.lacksLayer) peer.ban("it sent piece hashes that do not match the root");
  }

  /**
   * @param {number} count
   * @param {(part: number) => Promise<Bytes>} fetchPart
   */
  async #gather(count, fetchPart) {
    const { timeoutMs } = this.#host;
    const parts = [];
    while (parts.length < count) {
      const length = Math.min(REQUESTS_AT_ONCE, count - parts.length);
      const asked = Promise.all(Array.from({ length }, (_, i) => fetchPart(parts.length + i)));
      /** @type {Promise<never>} */
      const late = new Promise((_, reject) => {
        setTimeout(reject, timeoutMs, new Error(`nothing came for ${seconds(timeoutMs)}`));
      });
      parts.push(...(await Promise.race([asked, late])));
    }
    return concat(parts);
  }
}

/** @param {Peer} peer */
const knowsV2 = (peer) => peer.kind !== "webtorrent" || Boolean(peer.wire?.speaksV2);

/** @param {Response} response */
async function readBounded({ ok, body }) {
  const reader = body?.getReader();
  const parts = [];
  for (let size = 0; ok && reader && size <= MAX_TORRENT; ) {
    const { value } = await reader.read();
    if (!value) return concat(parts);
    size += value.length;
    parts.push(value);
  }
  await reader?.cancel();
  throw new Error("there is no torrent");
}
