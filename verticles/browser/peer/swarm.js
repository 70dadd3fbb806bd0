// Connects the module's parts. index.d.ts describes what a page may call.

import { Bitfield, isIndex, MAX_SHARDS } from "./bitfield.js";
import { concat } from "./bytes.js";
import { Emitter } from "./emitter.js";
import { quoted, SwarmError, shown } from "./errors.js";
import { PeerExchange } from "./exchange.js";
import { ExpertMap } from "./experts.js";
import { generate, Offer } from "./generation.js";
import { parseMagnet, parseTorrent } from "./link.js";
import { ShardSet } from "./manifest.js";
import { Mesh } from "./mesh.js";
import { Metadata } from "./metadata.js";
import { usable, whyUnsupported, withDefaults } from "./options.js";
import { Peer } from "./peer.js";
import { prefill } from "./prefill.js";
import { PrefillOffer } from "./prefill-offer.js";
import { streamOf } from "./reader.js";
import { RelayBudget } from "./relay.js";
import { Shards } from "./shards.js";
import { answerByHand, offerByHand, TrackerSignalling, VolunteerSignalling } from "./signalling.js";
import { Store } from "./store.js";
import { newPeerId, TrackerClient } from "./tracker.js";
import { RateLimit } from "./upload.js";
import { WebSeed } from "./webseed.js";

/**
 * @import { Connection } from "./connection.js"
 * @import * as Api from "./index.js"
 * @import { Link } from "./link.js"
 * @import { Content } from "./torrent.js"
 * @import { Library } from "./upload.js"
 */

const TICK_MS = 250;
const HAVE_DELAY_MS = 100;
const REPEAT_WARNING_MS = 60_000;
const MAX_WARNINGS = 100;

/** @extends {Emitter<Api.SwarmEvents>} */
export class P2PSwarm extends Emitter {
  peerId = newPeerId();
  infoHash = "";
  #options;
  /** @type {Link | ShardSet} */
  #source;
  #store;
  #relay;
  #offer;
  #prefills;
  /** @type {Library} */
  #library;
  /** @type {Metadata | undefined} */
  #metadata;
  /** @type {Mesh | undefined} */
  #mesh;
  /** @type {PeerExchange | undefined} */
  #exchange;
  /** @type {(TrackerSignalling | VolunteerSignalling)[]} */
  #signalling = [];
  /** @type {Set<Peer>} */
  #peers = new Set();
  /** @type {Shards | undefined} Set once the content is known. */
  #shards;
  /** @type {PromiseWithResolvers<Shards>} Resolves once what was stored is verified too. */
  #resumed = Promise.withResolvers();
  #isResumed = false;
  /** @type {Promise<void> | undefined} */
  #joining;
  #joinedAt = 0;
  #left = new AbortController();
  #timer = 0;
  #uploadedBefore = 0;
  /** @type {number[]} */
  #unannounced = [];
  /** @type {Map<string, number>} */
  #warnedAt = new Map();

  /**
   * @param {string | Uint8Array | ArrayBuffer | Api.Manifest} source
   * @param {Api.Options} options
   */
  constructor(source, options = {}) {
    super();
    this.#options = withDefaults(options);
    if (typeof source === "string") this.#source = parseMagnet(source);
    else if (source instanceof Uint8Array || source instanceof ArrayBuffer) this.#source = parseTorrent(copyOf(source));
    else this.#source = new ShardSet(source ?? {}, options.computeHash);
    this.#store = new Store(this.#options.memoryBytes, this.#warn);
    this.#relay = new RelayBudget(this.#options);
    this.#offer = options.offerGeneration && new Offer(options.offerGeneration);
    this.#prefills = options.offerPrefill && new PrefillOffer(options.offerPrefill);
    this.#library = {
      content: undefined,
      offered: new Bitfield(),
      limit: new RateLimit(this.#options.uploadBytesPerSecond),
      read: (range) => this.#shards?.read(range) ?? Promise.reject(new Error("nothing is here")),
    };
    this.#resumed.promise.catch(() => {}); // Whoever waits for it gets the failure.
  }

  join() {
    this.#joining ??= this.#join().catch((failure) => {
      this.#resumed.reject(failure);
      throw failure;
    });
    return this.#joining;
  }

  async leave() {
    const reason = new SwarmError("aborted", "The swarm was left. Make a new P2PSwarm to join again.");
    this.#left.abort(reason);
    this.#resumed.reject(reason);
    await this.#joining?.catch(() => {});
    clearInterval(this.#timer);
    this.#shards?.close(reason);
    for (const way of this.#signalling) way.close();
    for (const peer of this.#peers) peer.close("it leaves the swarm");
    this.#mesh?.close();
    await this.#store.close();
  }

  async getContent() {
    return describe((await this.#ready()).content);
  }

  /**
   * @param {number} index
   * @param {Api.ShardOptions} options
   */
  async requestShard(index, { signal, wait = false, learn = false } = {}) {
    const shards = await this.#ready(signal);
    if (learn) shards.experts.requested(index);
    return shards.get(index, wait, signal);
  }

  /**
   * @param {(downloaded: number, total: number) => void} onProgress
   * @param {{signal?: AbortSignal}} options
   */
  async downloadAll(onProgress = () => {}, { signal } = {}) {
    this.on("progress", onProgress);
    try {
      await (await this.#ready(signal)).getAll(signal);
    } finally {
      this.off("progress", onProgress);
    }
  }

  /**
   * @param {Api.Expert | Api.Expert[]} experts
   * @param {Api.ReadOptions} options
   */
  async ensureExpert(experts, options = {}) {
    await (await this.#ready(options.signal)).experts.ensure([experts].flat(), options);
  }

  /** @param {Api.Expert[]} experts */
  async prefetchExperts(experts) {
    (await this.#ready()).experts.prefetch(experts);
  }

  /** @param {Api.Expert[]} experts */
  async pinExperts(experts) {
    (await this.#ready()).experts.pin(experts);
  }

  /**
   * @param {string | {offset: number, size: number}} [part]
   * @param {Api.ReadOptions} options
   */
  async stream(part, options = {}) {
    const shards = await this.#ready(options.signal);
    const files = describe(shards.content).files;
    const range = typeof part === "object" ? part : files.find(({ path }) => path === (part ?? path));
    if (!range) throw new SwarmError("unavailable", `There is no file ${part}. getContent() lists the files.`);
    return streamOf(shards, range, options);
  }

  /**
   * @param {string | {offset: number, size: number}} [part]
   * @param {Api.ReadOptions} [options]
   */
  async read(part, options) {
    const reader = (await this.stream(part, options)).getReader();
    const parts = [];
    for (let next = await reader.read(); !next.done; next = await reader.read()) parts.push(next.value);
    return parts.length === 1 ? parts[0] : concat(parts);
  }

  /**
   * @param {number} index
   * @param {Uint8Array | ArrayBuffer} bytes
   */
  async addShard(index, bytes) {
    const shards = await this.#ready();
    if (!isIndex(index, shards.content.count) || !(await shards.take(index, copyOf(bytes), "local"))) {
      throw new SwarmError("corrupt", `These bytes are not shard ${index}: they do not match its hash.`);
    }
  }

  /** @param {Blob} blob */
  async seed(blob) {
    const { content } = await this.#ready();
    for (let index = 0; index < content.count; index++) {
      const offset = content.offsetOf(index);
      await this.addShard(index, await blob.slice(offset, offset + content.sizeOf(index)).arrayBuffer());
    }
  }

  /** @param {number[]} indices */
  announceShards(indices) {
    const missing = indices.find((index) => !this.hasShard(index));
    if (missing !== undefined) {
      throw new SwarmError("unavailable", `Shard ${missing} is not here. Hand it over with addShard() first.`);
    }
    if (this.#options.uploadBytesPerSecond > 0) for (const peer of this.#peers) peer.have(indices);
  }

  /** @param {number} index */
  hasShard(index) {
    return isIndex(index, MAX_SHARDS) && Boolean(this.#shards?.here.has(index));
  }

  getPeers() {
    return [...this.#peers];
  }

  /** @param {number} index */
  getPeersWithShard(index) {
    return this.getPeers().filter((peer) => peer.has(index));
  }

  /** @param {string} [modelId] */
  getFastestPeer(modelId) {
    return this.#generating(modelId).at(0);
  }

  /** @returns {Api.Stats} */
  getStats() {
    const shards = this.#shards;
    return {
      bytes: shards?.bytes ?? 0,
      size: shards?.content.size ?? 0,
      bySource: { node: 0, tab: 0, webtorrent: 0, http: 0, local: 0, ...shards?.byOrigin },
      verifiedBy: { ...shards?.verifiedBy },
      corrupt: shards?.corrupt ?? 0,
      uploaded: this.getPeers().reduce((sum, peer) => sum + peer.uploaded, this.#uploadedBefore),
      relayed: this.#relay.total,
      experts: { hits: 0, late: 0, misses: 0, evictions: 0, wastedBytes: 0, ...shards?.experts.stats },
    };
  }

  /**
   * @param {Api.GenerationRequest} request
   * @param {Api.GenerationOptions} options
   */
  generate(request, options = {}) {
    if (!this.#options.remoteGeneration) {
      throw new SwarmError("unsupported", "A peer would read the prompt. Allow that with the option remoteGeneration.");
    }
    return generate(request, this.#generating(request.modelId), options, this.#warn);
  }

  /**
   * @param {Api.PrefillRequest | Api.PrefillChoice} request
   * @param {Api.PrefillOptions} options
   */
  prefill(request, options = {}) {
    if (!this.#options.remotePrefill) {
      throw new SwarmError(
        "unsupported",
        `A ${options.from ?? "node"} would read the prompt. Allow that with the option remotePrefill.`,
      );
    }
    return prefill(
      request,
      this.getPeers()
        .filter((peer) => peer.prefills)
        .sort(byLatency),
      options,
    );
  }

  async createOffer() {
    return offerByHand(await this.#joinedMesh());
  }

  /** @param {string} offer */
  async answerOffer(offer) {
    return answerByHand(await this.#joinedMesh(), offer);
  }

  /** @param {string} message is not repeated within a minute */
  #warn = (message) => {
    const now = performance.now();
    for (const [said, at] of this.#warnedAt) if (now - at > REPEAT_WARNING_MS) this.#warnedAt.delete(said);
    if (this.#left.signal.aborted || this.#warnedAt.has(message) || this.#warnedAt.size >= MAX_WARNINGS) return;
    this.#warnedAt.set(message, now);
    this.emit("warning", message);
  };

  /** @param {AbortSignal} [signal] */
  async #ready(signal) {
    await this.join();
    const shards = await unlessAborted(this.#resumed.promise, signal);
    this.#left.signal.throwIfAborted();
    return shards;
  }

  async #joinedMesh() {
    await this.join();
    this.#left.signal.throwIfAborted();
    return /** @type {Mesh} */ (this.#mesh);
  }

  async #join() {
    const unsupported = whyUnsupported();
    if (unsupported) throw new SwarmError("unsupported", unsupported);
    this.#left.signal.throwIfAborted();
    const source = this.#source;
    /** @type {PromiseWithResolvers<void>} */
    const stored = Promise.withResolvers();
    if (source instanceof ShardSet) {
      this.infoHash = await source.infoHash();
      this.#learned(source, stored.promise);
    } else {
      this.#metadata = new Metadata(source, {
        timeoutMs: this.#options.timeoutMs,
        warn: this.#warn,
        onInfo: (torrent) => this.#learned(torrent, stored.promise),
      });
      await this.#metadata.take(source);
      [this.infoHash] = this.#metadata.wireHashes;
    }
    this.#findPeers(); // Connections are set up while the store opens.
    await this.#store.open(this.infoHash, this.#options.quotaBytes);
    await this.#metadata?.keepIn(this.#store);
    stored.resolve();
    this.#metadata?.learnFromWeb(this.#webSeeds, this.#left.signal);
  }

  get #webSeeds() {
    const named = this.#source instanceof ShardSet ? [] : this.#source.webSeeds.filter((url) => URL.canParse(url));
    return usable([...(this.#options.webSeeds ?? []), ...named], /^https?:$/);
  }

  #findPeers() {
    const { infoHash, peerId } = this;
    const { trackers = [], signalling = [], maxPeers, iceServers = [], iceTransportPolicy } = this.#options;
    const source = this.#source;
    const mesh = new Mesh({
      self: { infoHash, peerId },
      maxPeers,
      configuration: async () => ({
        iceServers: typeof iceServers === "function" ? await iceServers() : iceServers,
        iceTransportPolicy,
      }),
      opened: (id, connection) => this.#opened(id, connection),
      warn: this.#warn,
    });
    const progress = () => {
      const { bytes, size, bySource, uploaded } = this.getStats();
      return { uploaded, downloaded: Math.max(0, bytes - bySource.local), left: size ? size - bytes : 1 };
    };
    const isSeeking = () => !this.#shards?.isComplete;
    const room = (source instanceof ShardSet && source.name) || infoHash;
    this.#mesh = mesh;
    this.#exchange = this.#options.peerExchange === false ? undefined : new PeerExchange(peerId, mesh);
    this.#signalling = [
      ...usable([...trackers, ...(source instanceof ShardSet ? [] : source.trackers)], /^wss?:$/).map(
        (url) =>
          new TrackerSignalling(new TrackerClient(url, infoHash, { peerId, progress }), mesh, isSeeking, this.#warn),
      ),
      ...usable(signalling, /^wss?:$/).map((url) => new VolunteerSignalling(url, room, mesh, this.#warn)),
    ];
    for (const url of [...trackers, ...signalling].filter((each) => usable([each], /^wss?:$/).length === 0)) {
      this.#warn(`${shown(url)} is passed over: a tab reaches only ws: and wss: trackers.`);
    }
    this.#joinedAt = performance.now();
    this.#timer = window.setInterval(() => this.#tick(performance.now()), TICK_MS);
  }

  /**
   * @param {Content} content
   * @param {Promise<void>} stored resolves when the store is open
   */
  async #learned(content, stored) {
    const shards = new Shards(content, this.#store, {
      timeoutMs: this.#options.timeoutMs,
      expectsPeers: () => this.#expectsPeers(),
      betterHashes: () => this.#metadata?.learning,
      kept: (index, origin) => this.#kept(shards, index, origin),
      evicted: (index) => {
        for (const peer of this.#peers) peer.bulk?.retract(index);
      },
      experts: content instanceof ShardSet ? content.experts : new ExpertMap({ shards: [] }),
      warn: this.#warn,
    });
    this.#shards = shards;
    this.#library.content = content;
    if (this.#options.uploadBytesPerSecond > 0) this.#library.offered = shards.here;
    for (const peer of this.#peers) {
      peer.wire?.offerMetadata();
      peer.bulk?.sendBitfield();
    }
    this.emit("content", describe(content));
    await stored;
    if (content.verifiable) await shards.resume();
    if (this.#left.signal.aborted) return;
    this.#isResumed = true;
    for (const url of this.#webSeeds) shards.downloader.offer(new WebSeed(url, content, this.#options, this.#warn));
    for (const peer of this.#peers) this.#changed(peer);
    this.#resumed.resolve(shards);
  }

  #expectsPeers() {
    const early = performance.now() - this.#joinedAt < this.#options.peerWaitMs;
    return early && (this.#signalling.some((way) => way.mayBringPeers) || Boolean(this.#mesh?.size));
  }

  /**
   * @param {Shards} shards
   * @param {number} index
   * @param {Api.Origin} origin
   */
  #kept(shards, index, origin) {
    if (this.#unannounced.push(index) === 1) {
      setTimeout(
        () => this.announceShards(this.#unannounced.splice(0).filter((each) => this.hasShard(each))),
        HAVE_DELAY_MS,
      );
    }
    this.emit("shard", index, origin === "http" || origin === "local" ? origin : "p2p", origin);
    this.emit("progress", shards.bytes, shards.content.size);
    if (!shards.isComplete) return;
    for (const way of this.#signalling) way.completed();
    for (const peer of this.#peers) peer.wire?.setInterested(false);
    this.emit("done");
  }

  /**
   * @param {string} id
   * @param {Connection} connection
   */
  #opened(id, connection) {
    if (!connection.wire) return;
    const peer = new Peer(id, connection, connection.wire, {
      peerId: this.peerId,
      silenceMs: this.#options.silenceMs,
      library: this.#library,
      metadata: this.#metadata,
      offer: this.#offer,
      prefills: this.#prefills,
      relay: this.#relay,
      exchange: this.#exchange,
      changed: (each) => this.#changed(each),
      ban: (each) => this.#mesh?.ban(each),
    });
    this.#peers.add(peer);
    connection.onClose.push((reason) => {
      this.#peers.delete(peer);
      this.#exchange?.forget(peer);
      this.#uploadedBefore += peer.uploaded;
      this.#shards?.downloader.remove(peer);
      this.#warn(`${peer.label} is gone: ${quoted(reason)}.`);
      this.emit("peerleft", peer, reason);
    });
    this.emit("peer", peer);
    peer.start();
  }

  /** @param {Peer} peer */
  #changed(peer) {
    this.#metadata?.learnFrom([peer]);
    if (!this.#isResumed) return;
    peer.wire?.setInterested(!this.#shards?.isComplete);
    this.#shards?.downloader.offer(peer);
  }

  /** @param {number} now */
  #tick(now) {
    for (const way of this.#signalling) way.tick(now);
    for (const peer of this.#peers) peer.tick(now);
    this.#exchange?.tick(now);
    this.#metadata?.learnFrom(this.#peers);
    if (this.#isResumed) this.#shards?.tick(now);
    else if (!this.#shards && now - this.#joinedAt > this.#options.peerWaitMs + this.#options.timeoutMs) {
      this.#warn(
        "No peer has told the torrent's metadata yet. The link needs a ws: or wss: tracker that has a seeder.",
      );
    }
  }

  /**
   * The peers that generate with a model, the fastest first.
   * @param {string | undefined} modelId undefined for any
   */
  #generating(modelId) {
    return this.getPeers()
      .filter(({ models }) => models.some((model) => model === (modelId ?? model)))
      .sort(byLatency);
  }
}

/** @type {(a: Peer, b: Peer) => number} */
const byLatency = (a, b) => (a.latencyMs ?? Number.MAX_VALUE) - (b.latencyMs ?? Number.MAX_VALUE);

/** @param {Uint8Array | ArrayBuffer} bytes */
const copyOf = (bytes) => new Uint8Array(bytes instanceof ArrayBuffer ? bytes.slice(0) : bytes);

/**
 * @param {Content} content
 * @returns {Api.Content}
 */
const describe = ({ name, size, count, files }) => ({
  name,
  size,
  shardCount: count,
  files: files.filter((file) => !file.padding).map(({ path, offset, size }) => ({ path, offset, size })),
});

/**
 * @template T
 * @param {Promise<T>} promise
 * @param {AbortSignal} [signal]
 * @returns {Promise<T>}
 */
function unlessAborted(promise, signal) {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal?.reason);
    if (signal?.aborted) abort();
    signal?.addEventListener("abort", abort);
    promise.then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
  });
}
