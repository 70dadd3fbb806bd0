// Draws what this tab does as a peer: the pieces by source, the traffic, and the peers.

import { byId, element, update } from "./dom.js";
import { bytes, counted, dotted, rounded } from "./format.js";

/** @import { Origin, P2PSwarm, Peer, Stats } from "./peer/index.js" */

/** @type {Record<Origin, string>} */
const SOURCES = { node: "nodes", tab: "tabs", webtorrent: "WebTorrent", http: "web", local: "stored" };
/** @type {Record<string, string>} */
const HASHES = { sha256: "SHA-256", sha1: "SHA-1" };
const COLUMNS = 40;
const MAX_ROWS = 8;
const MAX_PEERS = 8;
const RATE_MILLIS = 2000;

const canvas = byId("pieces", HTMLCanvasElement);

export class TabView {
  #swarm;
  #model;
  /** @type {{size: number, here: number, bySource: Map<Origin, number>}[]} Each stands for neighbouring pieces. */
  #cells = [];
  #count = 0;
  /** @type {{at: number, down: number, up: number}[]} */
  #samples = [];
  /** @type {number | undefined} */
  #httpMillis;

  /**
   * @param {P2PSwarm} swarm
   * @param {string} model
   */
  constructor(swarm, model) {
    this.#swarm = swarm;
    this.#model = model;
    swarm.on("content", ({ shardCount }) => {
      this.#count = shardCount;
      const length = Math.min(shardCount, COLUMNS * MAX_ROWS);
      this.#cells = Array.from({ length }, () => ({ size: 0, here: 0, bySource: new Map() }));
      for (let index = 0; index < shardCount; index++) this.#cellOf(index).size++;
    });
    swarm.on("shard", (index, _, origin) => {
      const cell = this.#cellOf(index);
      cell.here++;
      cell.bySource.set(origin, (cell.bySource.get(origin) ?? 0) + 1);
    });
  }

  /** Measures the way to the coordinator, to set it beside those to the peers. */
  async timeHttp() {
    if (document.hidden) return;
    const began = performance.now();
    const answer = await fetch("page/icon.svg", { cache: "no-store" }).catch(() => undefined);
    this.#httpMillis = answer && performance.now() - began;
  }

  draw() {
    if (document.hidden) return;
    const stats = this.#swarm.getStats();
    const peers = this.#swarm.getPeers().sort((a, b) => b.downloaded + b.uploaded - a.downloaded - a.uploaded);
    const sources = /** @type {Origin[]} */ (Object.keys(SOURCES)).filter((source) => stats.bySource[source] > 0);
    update(byId("tab-progress", HTMLElement), progress(stats, peers.length));
    update(
      byId("tab-sources", HTMLElement),
      sources.map((source) =>
        element("span", { class: "dot", "data-hue": source }, `${SOURCES[source]} ${bytes(stats.bySource[source])}`),
      ),
    );
    update(byId("tab-peers", HTMLElement), peers.slice(0, MAX_PEERS).map(row));
    byId("tab-traffic", HTMLElement).textContent = this.#traffic(stats);
    byId("use-peer-note", HTMLElement).textContent = this.#comparison();
    this.#drawPieces();
  }

  /** @param {number} index */
  #cellOf(index) {
    return this.#cells[Math.floor((index * this.#cells.length) / this.#count)];
  }

  /** @param {Stats} stats */
  #traffic({ bytes: here, bySource, uploaded, relayed, verifiedBy }) {
    const now = { at: performance.now(), down: here - bySource.local, up: uploaded };
    this.#samples = [...this.#samples.filter(({ at }) => now.at - at < RATE_MILLIS), now];
    const [then] = this.#samples;
    /** @param {"down" | "up"} way */
    const rate = (way) => `${bytes((1000 * (now[way] - then[way])) / Math.max(1, now.at - then.at))}/s`;
    const hashes = Object.keys(verifiedBy).map((hash) => HASHES[hash]);
    return dotted(
      `↓ ${rate("down")}`,
      `↑ ${rate("up")}`,
      hashes.length && `verified by ${hashes.join(" and ")}`,
      relayed && `${bytes(relayed)} relayed`,
    );
  }

  #comparison() {
    const fastest = this.#swarm.getFastestPeer(this.#model);
    if (!fastest) return "No peer offers that now. One that does reads your messages.";
    const http = this.#httpMillis === undefined ? "does not answer" : `${rounded(this.#httpMillis)} ms`;
    return `${fastest.label} would read your messages. It is ${rounded(fastest.latencyMs ?? 0)} ms away, and the coordinator ${http}.`;
  }

  #drawPieces() {
    const step = Math.floor((canvas.clientWidth * devicePixelRatio) / COLUMNS);
    const rows = this.#cells.length ? Math.ceil(this.#cells.length / COLUMNS) : MAX_ROWS;
    Object.assign(canvas, { width: COLUMNS * step, height: rows * step });
    const pen = canvas.getContext("2d");
    if (!pen || step === 0) return;
    const style = getComputedStyle(canvas);
    const side = step - Math.ceil(step / 6);
    for (let i = 0; i < (this.#cells.length || COLUMNS * rows); i++) {
      const cell = this.#cells[i];
      pen.beginPath();
      pen.roundRect((i % COLUMNS) * step, Math.floor(i / COLUMNS) * step, side, side, side / 4);
      Object.assign(pen, { fillStyle: style.color, globalAlpha: 1 }).fill();
      if (!cell?.here) continue;
      const [[source]] = [...cell.bySource].sort((a, b) => b[1] - a[1]);
      const globalAlpha = 0.25 + (0.75 * cell.here) / cell.size;
      Object.assign(pen, { fillStyle: style.getPropertyValue(`--from-${source}`), globalAlpha }).fill();
    }
  }
}

/**
 * @param {Stats} stats
 * @param {number} peers
 */
function progress({ bytes: here, size }, peers) {
  const amount = here < size ? `${bytes(here)} of ${bytes(size)}` : `All ${bytes(size)} here`;
  return [element("b", {}, size ? amount : "Looking for peers …"), element("small", {}, counted(peers, "peer"))];
}

/** @param {Peer} peer */
function row({ label, kind, latencyMs, downloaded, uploaded, relayed }) {
  const facts = dotted(
    downloaded && `↓ ${bytes(downloaded)}`,
    uploaded && `↑ ${bytes(uploaded)}`,
    relayed && "relayed",
    latencyMs !== undefined && `${rounded(latencyMs)} ms`,
  );
  return element("li", {}, element("span", { class: "dot", "data-hue": kind }, label), element("small", {}, facts));
}
