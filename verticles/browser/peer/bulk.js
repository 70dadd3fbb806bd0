// Shards between Shoal's own peers: JSON on the channel `control`, and the bytes on `bulk`. docs/embed/BROWSER.md lists the messages.

import { Bitfield, isIndex } from "./bitfield.js";
import { concat, fromLatin1, fromText, toLatin1, toText, wordAt, words } from "./bytes.js";
import { Credit } from "./credit.js";
import { parseJson } from "./socket.js";
import { Uploader } from "./upload.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @import { Channel } from "./channel.js"
 * @import { Json } from "./socket.js"
 * @import { Library } from "./upload.js"
 * @import { Promised } from "./wire.js"
 */

const HEAD = 8;
/** In place of a shard's index, this begins a piece of a prefill. */
const STATE = 2 ** 32 - 1;
const MAX_RUN = 256;
const MAX_HAVES = 4096;

export class Bulk {
  pieces = new Bitfield();
  receivedAt = 0;
  /** @type {{count: unknown, shardSize: unknown} | undefined} How the peer cuts the content. */
  #theirs;
  #channel;
  #say;
  #library;
  #changed;
  /** @type {Map<number, Promised & {bytes: Bytes, filled: number}>} */
  #fetching = new Map();
  /** @type {{type: "want", shardIndex: number, count: number} | undefined} Neighbours are asked for in one message. */
  #run;

  /**
   * @param {Channel} channel
   * @param {(message: object) => void} say sends on the control channel
   * @param {Library} library
   * @param {() => void} changed is told when the peer has more to give
   * @param {(message: Json) => void} stated is given each piece of a prefill, with its bytes as `data`
   */
  constructor(channel, say, library, changed, stated) {
    this.#channel = channel;
    this.#say = say;
    this.credit = new Credit(say);
    this.#library = library;
    this.#changed = changed;
    this.uploader = new Uploader(channel, library, ({ index, offset }, bytes) =>
      channel.send(concat([words(index, offset), bytes])),
    );
    channel.onMessage((data) => {
      if (typeof data === "string") return;
      this.credit.received(data.length);
      if (wordAt(data, 0) !== STATE) return this.#chunk(data);
      const end = HEAD + wordAt(data, 4);
      stated({ ...parseJson(toText(data.subarray(HEAD, end))), type: "inference_state", data: data.subarray(end) });
    });
  }

  /**
   * Sends a piece of a prefill, and resolves when more should be sent.
   * @param {object} head
   * @param {Bytes} bytes
   */
  sendState(head, bytes) {
    const json = fromText(JSON.stringify(head));
    this.#channel.send(concat([words(STATE, json.length), json, bytes]));
    return this.#channel.room();
  }

  /** Whether the peer serves this way. A node may cut its file differently from a foreign torrent; then the wire does. */
  get ready() {
    const { content } = this.#library;
    return (
      this.#theirs !== undefined &&
      this.#theirs.count === content?.count &&
      this.#theirs.shardSize === content?.sizeOf(0)
    );
  }

  sendBitfield() {
    const { content, offered } = this.#library;
    if (!content) return;
    const bits = btoa(toLatin1(offered.toBytes(content.count)));
    this.#say({ type: "bitfield", count: content.count, shardSize: content.sizeOf(0), bits });
  }

  /** @param {number[]} indices */
  have(indices) {
    for (let at = 0; at < indices.length; at += MAX_HAVES) {
      this.#say({ type: "have", shardIndices: indices.slice(at, at + MAX_HAVES) });
    }
  }

  /** @param {number} index is no longer here, so the peer should turn to another, also in the middle of it */
  retract(index) {
    this.uploader.cancel((range) => range.index === index);
    this.#say({ type: "reject", shardIndex: index });
  }

  /**
   * @param {number} index
   * @param {number} size
   * @returns {Promise<Bytes>} not yet verified
   */
  fetch(index, size) {
    if (this.#run && this.#run.shardIndex + this.#run.count === index && this.#run.count < MAX_RUN) this.#run.count++;
    else {
      this.#flush();
      this.#run = { type: "want", shardIndex: index, count: 1 };
      queueMicrotask(() => this.#flush());
    }
    return new Promise((resolve, reject) => {
      this.#fetching.set(index, { resolve, reject, bytes: new Uint8Array(size), filled: 0 });
    });
  }

  /** @param {number} index its promise then never settles */
  cancel(index) {
    this.#flush();
    if (this.#fetching.delete(index)) this.#say({ type: "cancel", shardIndex: index });
  }

  close() {
    this.uploader.cancel(() => true);
  }

  /** @param {Json} message */
  handle({ type, shardIndex, shardIndices, count = 1, shardSize, bits, bytes }) {
    if (type === "bitfield") {
      if (typeof bits !== "string" || !/^[\w+/]*=*$/.test(bits)) throw new Error("its bitfield is malformed");
      this.pieces = new Bitfield(fromLatin1(atob(bits)));
      this.#theirs = { count, shardSize };
      this.#changed();
    } else if (type === "have") {
      for (const index of [shardIndices].flat()) this.pieces.add(index);
      this.#changed();
    } else if (type === "want") {
      if (!isIndex(shardIndex, Infinity) || !isIndex(count, MAX_RUN + 1)) throw new Error("its request is malformed");
      for (let index = shardIndex; index < shardIndex + count; index++) this.#serve(index);
    } else if (type === "credit" && typeof bytes === "number") {
      this.#channel.allow(bytes);
    } else if (type === "cancel") {
      this.uploader.cancel(({ index }) => index === shardIndex);
    } else if (type === "reject" && isIndex(shardIndex, Infinity)) {
      this.pieces.delete(shardIndex);
      this.#fetching.get(shardIndex)?.reject(new Error("it refused"));
      this.#fetching.delete(shardIndex);
    }
  }

  #flush() {
    if (this.#run) this.#say(this.#run);
    this.#run = undefined;
  }

  /** @param {number} index */
  #serve(index) {
    const { content, offered } = this.#library;
    if (content && index < content.count && offered.has(index)) {
      this.uploader.add({ index, offset: 0, size: content.sizeOf(index) });
    } else this.#say({ type: "reject", shardIndex: index });
  }

  /** @param {Bytes} message */
  #chunk(message) {
    const index = wordAt(message, 0);
    const offset = wordAt(message, 4);
    const shard = this.#fetching.get(index);
    if (shard?.filled !== offset || message.length === HEAD) return; // It crossed a cancel.
    if (offset + message.length - HEAD > shard.bytes.length) throw new Error(`it sent too much of shard ${index}`);
    shard.bytes.set(message.subarray(HEAD), offset);
    shard.filled += message.length - HEAD;
    this.receivedAt = performance.now();
    if (shard.filled < shard.bytes.length) return;
    this.#fetching.delete(index);
    shard.resolve(shard.bytes);
  }
}
