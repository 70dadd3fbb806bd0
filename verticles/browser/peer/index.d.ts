/** The part of a Doppler (RDRR) manifest that a swarm reads. */
export interface Manifest {
  modelId?: string;
  /** "sha256" or "blake3". */
  hashAlgorithm?: string;
  shards: { size: number; hash?: string; blake3?: string; hashAlgorithm?: string; filename?: string }[];
  /** The shards of each part of the model. An expert's part is named as in `layer.3.expert.7`. */
  groups?: Record<string, { shards?: number[] }>;
  /** Tells the same where `groups` is missing. */
  tensors?: Record<string, TensorSpan & { group?: string; spans?: TensorSpan[] }>;
}

interface TensorSpan {
  shard?: number;
  shardIndex?: number;
}

/** One layer's expert, or by a number alone that expert of every layer. */
export type Expert = number | { layer: number; expert: number };

export interface ExpertStats {
  /** Experts that were here when `ensureExpert` or `shardLoader` asked for them. */
  hits: number;
  /** Those that were expected, and had not arrived. */
  late: number;
  misses: number;
  /** Shards that have made way for others. */
  evictions: number;
  /** Fetched ahead, and dropped before any use. */
  wastedBytes: number;
}

export interface Options {
  /** WebTorrent trackers (ws: or wss:), beside those of the link. None is built in. */
  trackers?: string[];
  /** Volunteer signalling servers, such as ws://HOST:8081/dreamer-signal. */
  signalling?: string[];
  /** Web servers for what no peer has: a torrent's web seeds, or a manifest's folder. */
  webSeeds?: string[];
  /** Makes the requests for shards to web seeds, for example with a key added. */
  fetch?: (url: string, init: RequestInit) => Promise<Response>;
  /** STUN and TURN servers; none by default. A function is asked for each connection, so it can renew credentials. */
  iceServers?: RTCIceServer[] | (() => RTCIceServer[] | Promise<RTCIceServer[]>);
  /** "all" tries direct ways first. "relay" uses only TURN, which hides this machine's address from peers. */
  iceTransportPolicy?: RTCIceTransportPolicy;
  /** Relayed connections end beyond so many bytes in all: 2 GiB. */
  relayBytes?: number;
  /** The same for one peer: 500 MiB. */
  relayBytesPerPeer?: number;
  /** The room in OPFS for all swarms of this origin: 8 GiB. Swarms that no tab is in make way, the oldest first. */
  quotaBytes?: number;
  /** The room in memory once OPFS is full or missing: 256 MiB. */
  memoryBytes?: number;
  /** No limit by default. With 0 this tab gives nothing. */
  uploadBytesPerSecond?: number;
  /** 30. */
  maxPeers?: number;
  /** With false, this tab meets no tab through its peers, and introduces none. */
  peerExchange?: boolean;
  /** Requests to one web seed at a time: 4. */
  maxParallel?: number;
  /** How long after joining web seeds wait for peers, unless the trackers know none: 6000. */
  peerWaitMs?: number;
  /** A source that sends nothing for so long loses its shards to others: 5000. */
  timeoutMs?: number;
  /** A peer that sends no handshake for so long is given up, as is one of Shoal's that answers no ping: 15000. */
  silenceMs?: number;
  /** Needed for a manifest with BLAKE3. Doppler's function of this name fits. It returns lower-case hex. */
  computeHash?: (bytes: Uint8Array<ArrayBuffer>, algorithm: "blake3") => string | Promise<string>;
  /** Allows `generate`. The peer that answers reads the prompt, and can answer anything. */
  remoteGeneration?: boolean;
  /** Allows `prefill`. The peer that reads the prompt sees it, and can send any state. */
  remotePrefill?: boolean;
  /** Generates for peers: by default one answer at a time, of at most 1024 tokens. */
  offerGeneration?: { models: string[]; generate: Generate; maxTokens?: number; concurrency?: number };
  /** Reads prompts for peers, one at a time, of at most 4096 tokens by default. `msPerToken` lets them judge whether that pays. */
  offerPrefill?: { prefill: Prefill; msPerToken: number; maxTokens?: number };
}

/** "webtorrent" stands for every client that is not Shoal's. */
export type PeerKind = "node" | "tab" | "webtorrent";
/** "local" is what an earlier visit has left, or the page has added. */
export type Origin = PeerKind | "http" | "local";

export interface Peer {
  /** 40 hexadecimal digits. */
  readonly id: string;
  /** One of Shoal's peers counts as a tab until it has said hello. */
  readonly kind: PeerKind;
  readonly label: string;
  /** The models that it offers to generate with. */
  readonly models: string[];
  /** Whether it may read prompts for this tab. */
  readonly prefills: boolean;
  /** The median of the last five round trips. */
  readonly latencyMs: number | undefined;
  /** Verified bytes. */
  readonly downloaded: number;
  readonly uploaded: number;
  /** Whether the connection passes a TURN server. */
  readonly relayed: boolean;
  readonly relayedBytes: number;
  has(index: number): boolean;
  close(reason: string): void;
}

export interface Content {
  name: string;
  size: number;
  /** A torrent's shards are its pieces. */
  shardCount: number;
  files: { path: string; offset: number; size: number }[];
}

export interface Stats {
  /** Verified and kept. */
  bytes: number;
  /** 0 until the content is known. */
  size: number;
  bySource: Record<Origin, number>;
  /** How many shards were verified by "sha256", "blake3", or a v1 torrent's weaker "sha1". */
  verifiedBy: Record<string, number>;
  /** How many shards did not match their hashes, from any source or from the storage. */
  corrupt: number;
  uploaded: number;
  /** Bytes through TURN servers, in both directions and with the protocols' overhead. */
  relayed: number;
  experts: ExpertStats;
}

export interface ReadOptions {
  signal?: AbortSignal;
  /** Whether to wait while no peer has a shard, or to fail with "unavailable". `requestShard` and `ensureExpert` fail by default. */
  wait?: boolean;
}

export interface ShardOptions extends ReadOptions {
  /**
   * Takes a request for an expert's shard as the router's choice: it counts in the stats, and the rest of that expert and
   * those that have often followed it are fetched ahead. `shardLoader` sets it.
   */
  learn?: boolean;
}

export interface GenerationRequest {
  modelId?: string;
  /** A text to continue. */
  prompt?: string;
  /** Or a conversation. A last message of the assistant is continued. */
  messages?: { role: string; content: string }[];
  maxTokens?: number;
  options?: { temperature?: number; topP?: number; topK?: number };
}

export interface Token {
  text: string;
  /** Its id, where the peer tells it. */
  token?: number;
  thought?: string;
  /** Set on the last one from a peer. */
  reason?: "stop" | "length";
  /** Undefined for what the fallback made. */
  peer?: Peer;
}

export type Generate = (request: GenerationRequest, signal: AbortSignal) => AsyncIterable<Token | string>;

export interface GenerationOptions {
  signal?: AbortSignal;
  /** Goes on when no peer does, for example by HTTP. */
  fallback?: Generate;
  /** The longest wait for a peer's next token: 10000. */
  timeoutMs?: number;
}

export type CacheType = "f32" | "f16" | "q8_0";

export interface PrefillRequest {
  /** Token ids of the swarm's model. Leave the last one out: the page computes it, and so gets its logits. */
  tokens: ArrayLike<number>;
  /** How keys and values travel: "f16". */
  cacheType?: CacheType;
}

/** Names all types that the page can use. The smallest one that the peer has for the model travels. */
export interface PrefillChoice extends Omit<PrefillRequest, "cacheType"> {
  cacheType: CacheType[];
}

export type Prefill = (request: PrefillRequest, signal: AbortSignal) => AsyncIterable<StatePart>;

export interface PrefillOptions {
  /** Who gets the prompt: "node" by default. Any tab of the swarm can offer to. */
  from?: "node" | "tab";
  signal?: AbortSignal;
  /** With what this tab has measured, the peer is used only if it is faster, and given up when the tab would be done. */
  local?: { msPerToken: number; bytesPerToken: number };
  /** The longest wait for the peer's next message: 10000. */
  timeoutMs?: number;
}

/** One thing that a layer remembers of positions first..end-1, in the layout of docs/internals/FORMATS.md. */
export interface StatePart {
  layer: number;
  /** Counts over the whole model. Most models have one part in each layer: its keys and values. */
  part: number;
  /** Whether it is a state of fixed size. These come after all pages. */
  snapshot: boolean;
  first: number;
  end: number;
  /** `prefill` sets it. */
  cacheType?: CacheType;
  bytes: Uint8Array<ArrayBuffer>;
}

export type ErrorCode = "aborted" | "corrupt" | "full" | "malformed" | "unavailable" | "unsupported";

export class SwarmError extends Error {
  constructor(code: ErrorCode, message: string);
  readonly code: ErrorCode;
}

declare class Emitter<Events extends Record<keyof Events, unknown[]>> {
  on<Name extends keyof Events>(name: Name, listener: (...values: Events[Name]) => void): this;
  off<Name extends keyof Events>(name: Name, listener: (...values: Events[Name]) => void): this;
}

export interface SwarmEvents {
  content: [content: Content];
  peer: [peer: Peer];
  peerleft: [peer: Peer, reason: string];
  /** A shard is verified and kept. */
  shard: [index: number, source: "p2p" | "http" | "local", origin: Origin];
  progress: [downloaded: number, total: number];
  done: [];
  /** A sentence about something that went wrong. The swarm goes on. */
  warning: [message: string];
}

/** No byte leaves a swarm, to the page or to a peer, before it has matched its hash. */
export class P2PSwarm extends Emitter<SwarmEvents> {
  /** @param source a magnet link, the bytes of a .torrent file, or a manifest */
  constructor(source: string | Uint8Array | ArrayBuffer | Manifest, options?: Options);
  readonly peerId: string;
  /** Known after `join`. */
  readonly infoHash: string;

  /** Opens the storage and begins to look for peers. It fetches no shard. Methods that need it call it themselves. */
  join(): Promise<void>;
  /** Ends all connections for good. What is in OPFS stays. */
  leave(): Promise<void>;

  /** Waits until the metadata is known and what was stored is verified. */
  getContent(): Promise<Content>;
  /** Fetches one shard before all others. */
  requestShard(index: number, options?: ShardOptions): Promise<Uint8Array<ArrayBuffer>>;
  /** Waits while no peer has a shard. Fails with "full" when there is no room. The signal pauses it. */
  downloadAll(
    onProgress?: (downloaded: number, total: number) => void,
    options?: { signal?: AbortSignal },
  ): Promise<void>;
  /** A file by its path, a range of the content, or else the first file. It also works when there is no room. */
  stream(
    part?: string | { offset: number; size: number },
    options?: ReadOptions,
  ): Promise<ReadableStream<Uint8Array<ArrayBuffer>>>;
  read(part?: string | { offset: number; size: number }, options?: ReadOptions): Promise<Uint8Array<ArrayBuffer>>;

  /**
   * Resolves when the shards of these experts are kept, all at once. The swarm must be made from a manifest. Where room
   * is short, the least used experts make way; "full" means that the pinned ones leave too little.
   */
  ensureExpert(experts: Expert | Expert[], options?: ReadOptions): Promise<void>;
  /** Begins to fetch these experts in their order, after all that is waited for. It replaces the last prediction. */
  prefetchExperts(experts: Expert[]): Promise<void>;
  /** These experts never make way once they are here. It replaces the last hot set, and fetches nothing. */
  pinExperts(experts: Expert[]): Promise<void>;

  /** Verifies, keeps and announces a shard that the page has from elsewhere. */
  addShard(index: number, bytes: Uint8Array | ArrayBuffer): Promise<void>;
  /** The same for the whole content. */
  seed(blob: Blob): Promise<void>;
  /** Tells all peers of shards that are here. Each new shard is announced without this. */
  announceShards(indices: number[]): void;
  hasShard(index: number): boolean;

  getPeers(): Peer[];
  getPeersWithShard(index: number): Peer[];
  getStats(): Stats;

  /** The peer with the shortest round trip among those that generate. */
  getFastestPeer(modelId?: string): Peer | undefined;
  /** Asks the fastest peer, then the next, then the fallback. Each goes on from the text that has come so far. */
  generate(request: GenerationRequest, options?: GenerationOptions): AsyncGenerator<Token>;
  /** Has the nearest node, or tab, read a prompt. Fails with "unavailable" when the page should read it itself. */
  prefill(request: PrefillRequest | PrefillChoice, options?: PrefillOptions): AsyncGenerator<StatePart>;

  /** Connects two tabs without a server: give `offer` to the other's `answerOffer`, and its result to `accept`. */
  createOffer(): Promise<{ offer: string; accept(answer: string): void }>;
  answerOffer(offer: string): Promise<string>;
}

export interface Progress {
  uploaded: number;
  downloaded: number;
  left: number;
}

export interface Offerer {
  id: string;
  respond(answer: RTCSessionDescriptionInit): void;
}

export interface Answerer {
  id: string;
  /** The object that was passed to `announce`. */
  offer: RTCSessionDescriptionInit;
  answer: RTCSessionDescriptionInit;
}

export interface TrackerEvents {
  /** Another peer's offer. */
  peer: [peer: Offerer, offer: RTCSessionDescriptionInit];
  /** An answer to one of ours, as soon as it comes. */
  answer: [peer: Answerer];
  /** Intervals are in seconds, and 0 where the tracker names none. */
  update: [update: { complete: number; incomplete: number; interval: number; minInterval: number }];
  /** The socket has connected, for the first time or again. The tracker then needs a new announce. */
  open: [];
  down: [];
  warning: [message: string];
}

/** A WebTorrent tracker. Offers and answers must hold all their candidates, since it passes no single ones on. */
export class TrackerClient extends Emitter<TrackerEvents> {
  /** @param infoHash 40 hexadecimal digits */
  constructor(trackerUrl: string, infoHash: string, options?: { peerId?: string; progress?: () => Progress });
  readonly url: string;
  readonly connected: boolean;
  /** Resolves with those who answered: when all offers are, when the socket breaks, or after 20 s. */
  announce(offers?: RTCSessionDescriptionInit[]): Promise<Answerer[]>;
  completed(): void;
  close(): Promise<void>;
}

/** What Doppler passes to its `p2p.transport`. */
export interface TransportRequest {
  shardIndex: number;
  shardInfo?: { filename?: string };
  signal?: AbortSignal;
  timeoutMs?: number;
}

/** For Doppler's `setCustomShardLoader`. Only a torrent's swarm takes the manifest, to know each shard's file. */
export function shardLoader(swarm: P2PSwarm, manifest?: Manifest): (index: number) => Promise<Uint8Array<ArrayBuffer>>;

/** For Doppler's `p2p.transport`. It reports a miss where no peer has the shard, and Doppler goes on by HTTP. */
export function p2pTransport(
  swarm: P2PSwarm,
): (
  request: TransportRequest,
) => Promise<{ data: Uint8Array; rangeStart: number; totalSize: number } | { miss: boolean }>;

/** What this module uses of Doppler's KV cache. */
export interface DopplerCache {
  layout: string;
  kvDtype: string;
  windowSize?: number;
  numHeads: number;
  headDim: number;
  kvSize: number;
  layers: { keysGPU: GPUBuffer; valuesGPU: GPUBuffer; seqLen: number }[];
  updateFromGPU(layer: number, keys: GPUBuffer, values: GPUBuffer, first: number, count: number): void;
  clone(): DopplerCache;
  destroy(): void;
}

/** What this module uses of the result of Doppler's `createPipeline`. */
export interface DopplerPipeline {
  kvCache: DopplerCache;
  expertWeights?: Map<string, unknown>;
  gpuContext: { device: GPUDevice };
  modelConfig: { layerTypes?: string[] | null };
  reset(): void;
  prefillKVOnly(prompt: string, options: object): Promise<{ cache: DopplerCache }>;
}

export interface DopplerStateOptions {
  /** True for the Llama family, whose GGUF files interleave the two halves of each key. Both sides must agree. */
  interleavedKeys?: boolean;
}

/** The manifest with the `groups` by which Doppler finds an expert's shards. Its own converter leaves them out. */
export function withExpertGroups<M extends Manifest>(manifest: M): M;

/**
 * Lets Doppler 0.5.1 run a Mixtral, and ask again for an expert that its own cache has dropped. It defines the global
 * `ctx` if there is none, since Doppler's loader fails without.
 */
export function dopplerPaging(pipeline: DopplerPipeline): void;

/** For `offerPrefill`. Each prompt resets the pipeline, so it must not generate meanwhile. */
export function dopplerPrefill(pipeline: DopplerPipeline, options?: DopplerStateOptions): Prefill;

/** Makes the parts of a prefill into a prefix for Doppler's `generateWithPrefixKV`. Destroy its `cache` afterwards. */
export function dopplerPrefix(
  pipeline: DopplerPipeline,
  request: PrefillRequest | PrefillChoice,
  parts: AsyncIterable<StatePart>,
  options?: DopplerStateOptions,
): Promise<{ cache: DopplerCache; seqLen: number; tokens: number[] }>;

/** The indexes of the shards that an expert lies in, ascending. */
export function getShardsForExpert(manifest: Manifest, expert: Expert): number[];

/** Why this page cannot be a peer, in a sentence with the remedy; undefined if it can. */
export function whyUnsupported(): string | undefined;

/** Deletes what OPFS holds of the swarms that no tab is in: of all, or as chosen by their `infoHash`. */
export function clearStorage(choice?: { only?: string; except?: string }): Promise<void>;
