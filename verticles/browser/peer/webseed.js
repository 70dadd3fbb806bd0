// A web server as a source (BEP 19). Neighbouring shards travel in one request.

import { MIB } from "./bytes.js";
import { reasonOf, shown } from "./errors.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @import { Source } from "./downloader.js"
 * @import { Content } from "./torrent.js"
 * @import { Promised } from "./wire.js"
 *
 * @typedef {{shards: Map<number, Promised>, first: number, count: number, bytes: number, stop: AbortController}} Run
 */

const MAX_RUN = 2 * MIB;

/** @implements {Source} */
export class WebSeed {
  /** @type {"http"} */
  kind = "http";
  ready = true;
  closed = false;
  downloaded = 0;
  receivedAt = 0;
  #url;
  #content;
  #warn;
  #fetch;
  /** @type {Run | undefined} The run that still grows. */
  #next;
  /** @type {Set<Run>} */
  #running = new Set();

  /**
   * @param {string} url
   * @param {Content} content
   * @param {{maxParallel: number, fetch?: import("./index.js").Options["fetch"]}} options
   * @param {(message: string) => void} warn
   */
  constructor(url, content, { maxParallel, fetch = (...given) => globalThis.fetch(...given) }, warn) {
    this.#fetch = fetch;
    this.#url = url;
    this.#content = content;
    this.#warn = warn;
    this.label = `Web seed ${shown(url)}`;
    this.minWindow = maxParallel * Math.max(MAX_RUN, content.sizeOf(0));
    this.maxWindow = this.minWindow;
  }

  has() {
    return true;
  }

  /**
   * @param {number} index
   * @param {number} size
   * @returns {Promise<Bytes>}
   */
  fetch(index, size) {
    let run = this.#next;
    if (!run || run.first + run.count !== index || run.bytes + size > MAX_RUN) {
      const begun = { shards: new Map(), first: index, count: 0, bytes: 0, stop: new AbortController() };
      this.#running.add(begun);
      queueMicrotask(() => this.#get(begun));
      run = begun;
    }
    const { shards } = run;
    run.count++;
    run.bytes += size;
    this.#next = run;
    return new Promise((resolve, reject) => shards.set(index, { resolve, reject }));
  }

  /** @param {number} index */
  cancel(index) {
    for (const run of this.#running) if (run.shards.delete(index) && run.shards.size === 0) run.stop.abort();
  }

  /** @param {string} reason */
  ban(reason) {
    this.closed = true;
    this.#warn(`${this.label} is not asked again: ${reason}.`);
  }

  /** A server that stalls is asked again after a pause, since it may be the last source. */
  close() {}

  /** @param {Run} run */
  async #get(run) {
    if (this.#next === run) this.#next = undefined;
    const start = this.#content.offsetOf(run.first);
    const bytes = new Uint8Array(run.bytes);
    try {
      for (const file of this.#content.files) {
        const from = Math.max(start, file.offset);
        const to = Math.min(start + run.bytes, file.offset + file.size);
        if (from >= to || file.padding) continue;
        await this.#read(file, from - file.offset, bytes.subarray(from - start, to - start), run.stop.signal);
      }
      for (const [index, { resolve }] of run.shards) {
        const at = this.#content.offsetOf(index) - start;
        resolve(run.count === 1 ? bytes : bytes.slice(at, at + this.#content.sizeOf(index)));
      }
    } catch (failure) {
      const reason =
        failure instanceof TypeError ? "it is down, or does not allow this page (CORS)" : reasonOf(failure);
      if (run.shards.size > 0) this.#warn(`${this.label} failed: ${reason}.`);
      for (const { reject } of run.shards.values()) reject(new Error(reason));
    } finally {
      run.stop.abort();
      this.#running.delete(run);
    }
  }

  /**
   * @param {import("./torrent.js").Part} file
   * @param {number} offset
   * @param {Bytes} into
   * @param {AbortSignal} signal
   */
  async #read(file, offset, into, signal) {
    const whole = into.length === file.size;
    const response = await this.#fetch(this.#content.addressOf(this.#url, file), {
      headers: whole ? {} : { Range: `bytes=${offset}-${offset + into.length - 1}` },
      cache: "no-store",
      signal,
    });
    if (response.status !== (whole ? 200 : 206) || !response.body) {
      throw new Error(response.status === 200 ? "it serves no ranges" : `it answered ${response.status}`);
    }
    const reader = response.body.getReader();
    for (let filled = 0; filled < into.length; ) {
      const { value } = await reader.read();
      if (!value || filled + value.length > into.length) throw new Error("its file has another size");
      into.set(value, filled);
      filled += value.length;
      this.receivedAt = performance.now();
    }
  }
}
