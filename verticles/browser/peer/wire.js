// BitTorrent's peer wire over one data channel, as WebTorrent speaks it: BEP 3, 9 (ut_metadata), 10 and 52 (hashes).

import { decode, encode } from "./bencode.js";
import { Bitfield, isIndex } from "./bitfield.js";
import { concat, equal, fromHex, fromText, KIB, MIB, toHex, wordAt, words } from "./bytes.js";
import { CHUNK } from "./channel.js";
import { MAX_WINDOW } from "./credit.js";
import { BLOCK, HASH } from "./merkle.js";
import { Uploader } from "./upload.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @import { Channel } from "./channel.js"
 * @import { Metadata } from "./metadata.js"
 * @import { Library } from "./upload.js"
 *
 * @typedef {{resolve: (bytes: Bytes) => void, reject: (failure: Error) => void}} Promised
 * @typedef {Promised & {bytes: Bytes, next: number, asked: Set<number>}} Piece asked holds the blocks on their way
 */

const [CHOKE, UNCHOKE, INTERESTED, NOT_INTERESTED, HAVE, BITFIELD, REQUEST, PIECE, CANCEL] = Array(9).keys();
const [EXTENDED, HASH_REQUEST, HASHES, HASH_REJECT] = [20, 21, 22, 23];
const [METADATA_REQUEST, METADATA_DATA, METADATA_REJECT] = [0, 1, 2];
const UT_METADATA = 1;
const PROTOCOL = fromText("\x13BitTorrent protocol");
const HANDSHAKE = 68;
const HASH_HEAD = HASH + 16;
const MAX_MESSAGE = 256 * KIB;
const MAX_REQUEST = 128 * KIB;
const MAX_INFO = 32 * MIB;
const MAX_IN_FLIGHT = MAX_WINDOW / BLOCK;
const KEEP_ALIVE_MS = 30_000;

export class Wire {
  pieces = new Bitfield();
  /** Whether the peer answers requests. */
  ready = false;
  /** The size of the info dictionary; 0 if the peer does not offer it. */
  infoSize = 0;
  speaksV2 = false;
  receivedAt = 0;
  /** Whether the peer's handshake has come. */
  greeted = false;
  #channel;
  #library;
  #metadata;
  #changed;
  #interested = false;
  #speaksExtended = false;
  #theirMetadata = 0;
  #window = MAX_IN_FLIGHT;
  #inFlight = 0;
  #sentAt = 0;
  #input = new Uint8Array(2 * CHUNK);
  #filled = 0;
  /** @type {Uint8Array[]} */
  #output = [];
  /** @type {Map<number, Piece>} */
  #fetching = new Map();
  /** @type {Map<string, Promised>} Requests for metadata and hashes. */
  #questions = new Map();

  /**
   * @param {Channel} channel
   * @param {Library} library
   * @param {Metadata} metadata
   * @param {string} peerId this tab's own
   * @param {() => void} changed is told when the peer has more to give
   */
  constructor(channel, library, metadata, peerId, changed) {
    this.#channel = channel;
    this.#library = library;
    this.#metadata = metadata;
    this.#changed = changed;
    this.uploader = new Uploader(channel, library, ({ index, offset }, bytes) =>
      this.#send(PIECE, words(index, offset), bytes),
    );
    const reserved = Uint8Array.of(0, 0, 0, 0, 0, 0x10, 0, metadata.isV2 ? 0x10 : 0);
    this.#write(PROTOCOL, reserved, fromHex(metadata.wireHashes[0]), fromHex(peerId));
  }

  listen() {
    this.#channel.onMessage((data) => this.#receive(typeof data === "string" ? fromText(data) : data));
  }

  /** Tells a peer that came earlier that the metadata can be had here now. */
  offerMetadata() {
    const size = this.#metadata.torrent?.info.length;
    const hello = { m: { ut_metadata: UT_METADATA }, v: "shoal-peer", ...(size && { metadata_size: size }) };
    if (this.#speaksExtended) this.#send(EXTENDED, Uint8Array.of(0), encode(hello));
  }

  /** @param {boolean} interested */
  setInterested(interested) {
    if (!this.greeted || interested === this.#interested) return;
    this.#interested = interested;
    this.#send(interested ? INTERESTED : NOT_INTERESTED);
  }

  /** @param {number[]} indices */
  have(indices) {
    if (this.greeted) for (const index of indices) this.#send(HAVE, words(index));
  }

  /** @param {number} now */
  tick(now) {
    if (now - this.#sentAt > KEEP_ALIVE_MS) this.#write(words(0));
  }

  /**
   * @param {number} index
   * @param {number} size
   * @returns {Promise<Bytes>} not yet verified
   */
  fetch(index, size) {
    return new Promise((resolve, reject) => {
      this.#fetching.set(index, { resolve, reject, bytes: new Uint8Array(size), next: 0, asked: new Set() });
      this.#request();
    });
  }

  /** @param {number} index its promise then never settles */
  cancel(index) {
    const piece = this.#fetching.get(index);
    if (!piece) return;
    this.#fetching.delete(index);
    this.#inFlight -= piece.asked.size;
    for (const offset of piece.asked) this.#send(CANCEL, words(index, offset, blockSize(piece, offset)));
    this.#request();
  }

  /** @param {number} piece of the info dictionary */
  fetchInfo(piece) {
    this.#send(EXTENDED, Uint8Array.of(this.#theirMetadata), encode({ msg_type: METADATA_REQUEST, piece }));
    return this.#await(`info ${piece}`);
  }

  /**
   * @param {Uint8Array} root
   * @param {number} layer
   * @param {number} index
   * @param {number} length
   */
  fetchHashes(root, layer, index, length) {
    const head = concat([root, words(layer, index, length, 0)]);
    this.#send(HASH_REQUEST, head);
    return this.#await(toHex(head));
  }

  close() {
    this.uploader.cancel(() => true);
    for (const { reject } of this.#questions.values()) reject(new Error("it left"));
  }

  /**
   * @param {string} key
   * @returns {Promise<Bytes>}
   */
  #await(key) {
    return new Promise((resolve, reject) => this.#questions.set(key, { resolve, reject }));
  }

  /**
   * @param {string} key
   * @param {Bytes | undefined} answer undefined if the peer refuses
   */
  #answered(key, answer) {
    const question = this.#questions.get(key);
    this.#questions.delete(key);
    if (answer) question?.resolve(answer.slice());
    else question?.reject(new Error("it refused"));
  }

  #request() {
    for (const [index, piece] of this.#fetching) {
      for (; piece.next < piece.bytes.length; piece.next += BLOCK) {
        if (this.#inFlight >= this.#window) return;
        this.#inFlight++;
        piece.asked.add(piece.next);
        this.#send(REQUEST, words(index, piece.next, blockSize(piece, piece.next)));
      }
    }
  }

  /**
   * @param {number} id
   * @param {Uint8Array[]} parts
   */
  #send(id, ...parts) {
    this.#write(words(parts.reduce((sum, part) => sum + part.length, 1)), Uint8Array.of(id), ...parts);
  }

  /**
   * All that one event writes leaves together, since each message of a channel has a cost of its own.
   * @param {Uint8Array[]} parts
   */
  #write(...parts) {
    if (this.#output.push(...parts) > parts.length) return;
    queueMicrotask(() => {
      const bytes = concat(this.#output.splice(0));
      for (let at = 0; at < bytes.length; at += CHUNK) this.#channel.send(bytes.subarray(at, at + CHUNK));
      this.#sentAt = performance.now();
    });
  }

  /**
   * The channel is a stream of bytes: a message may come in parts.
   * @param {Uint8Array} data
   */
  #receive(data) {
    if (this.#filled + data.length > this.#input.length) {
      this.#input = concat([this.#input.subarray(0, this.#filled), new Uint8Array(data.length + CHUNK)]);
    }
    this.#input.set(data, this.#filled);
    this.#filled += data.length;
    let at = 0;
    if (!this.greeted) {
      if (this.#filled < HANDSHAKE) return;
      this.#greet(this.#input);
      at = HANDSHAKE;
    }
    while (at + 4 <= this.#filled) {
      const length = wordAt(this.#input, at);
      if (length > MAX_MESSAGE) throw new Error(`it announced a message of ${length} bytes`);
      if (at + 4 + length > this.#filled) break;
      if (length > 0) this.#handle(this.#input[at + 4], this.#input.subarray(at + 5, at + 4 + length));
      at += 4 + length;
    }
    this.#input.copyWithin(0, at, this.#filled);
    this.#filled -= at;
  }

  /** @param {Uint8Array} handshake */
  #greet(handshake) {
    if (!equal(handshake.subarray(0, 20), PROTOCOL)) throw new Error("it does not speak BitTorrent");
    // libtorrent answers with the v2 hash if it can.
    if (!this.#metadata.wireHashes.includes(toHex(handshake.subarray(28, 48)))) {
      throw new Error("it shares another torrent");
    }
    this.greeted = true;
    this.#speaksExtended = Boolean(handshake[25] & 0x10);
    this.speaksV2 = Boolean(handshake[27] & 0x10);
    const { content, offered } = this.#library;
    if (content) this.#send(BITFIELD, offered.toBytes(content.count));
    this.offerMetadata();
    this.#changed();
  }

  /**
   * @param {number} id
   * @param {Bytes} body valid until this returns
   */
  #handle(id, body) {
    switch (id) {
      case PIECE:
        return this.#block(wordAt(body, 0), wordAt(body, 4), body.subarray(8));
      case REQUEST:
        return this.#serve(wordAt(body, 0), wordAt(body, 4), wordAt(body, 8));
      case CANCEL:
        return this.uploader.cancel(({ index, offset }) => index === wordAt(body, 0) && offset === wordAt(body, 4));
      case INTERESTED:
        return this.#send(UNCHOKE);
      case HASH_REQUEST:
        return this.#serveHashes(body.slice(0, HASH_HEAD));
      case HASHES:
      case HASH_REJECT:
        return this.#answered(toHex(body.subarray(0, HASH_HEAD)), id === HASHES ? body.subarray(HASH_HEAD) : undefined);
      case EXTENDED:
        return this.#extended(body[0], body.subarray(1));
      case CHOKE:
        this.ready = false;
        this.#inFlight = 0;
        for (const { reject } of this.#fetching.values()) reject(new Error("it chokes"));
        return this.#fetching.clear();
      case UNCHOKE:
        this.ready = true;
        return this.#changed();
      case HAVE:
        this.pieces.add(wordAt(body, 0));
        return this.#changed();
      case BITFIELD:
        this.pieces = new Bitfield(body);
        return this.#changed();
    }
  }

  /**
   * @param {number} index
   * @param {number} offset
   * @param {Uint8Array} bytes
   */
  #block(index, offset, bytes) {
    const piece = this.#fetching.get(index);
    if (!piece?.asked.delete(offset)) return; // It crossed a cancel.
    if (bytes.length !== blockSize(piece, offset)) throw new Error("it sent a block of the wrong size");
    piece.bytes.set(bytes, offset);
    this.#inFlight--;
    this.receivedAt = performance.now();
    if (piece.asked.size === 0 && piece.next >= piece.bytes.length) {
      this.#fetching.delete(index);
      piece.resolve(piece.bytes);
    }
    this.#request();
  }

  /**
   * @param {number} index
   * @param {number} offset
   * @param {number} size
   */
  #serve(index, offset, size) {
    const { content, offered } = this.#library;
    if (!content || !isIndex(index, content.count) || !offered.has(index)) return;
    if (size === 0 || size > MAX_REQUEST || offset + size > content.sizeOf(index)) {
      throw new Error(`it asked for ${size} bytes at ${offset} of piece ${index}`);
    }
    this.uploader.add({ index, offset, size, whole: true });
  }

  /** @param {Bytes} head */
  #serveHashes(head) {
    const request = [0, 4, 8, 12].map((at) => wordAt(head, HASH + at));
    const hashes = this.#metadata.torrent?.hashes(head.subarray(0, HASH), request);
    this.#send(hashes ? HASHES : HASH_REJECT, head, ...(hashes ?? []));
  }

  /**
   * @param {number} id
   * @param {Bytes} body
   */
  #extended(id, body) {
    if (id !== 0 && id !== UT_METADATA) return;
    const message = decode(body);
    if (id === 0) {
      const size = message.number("metadata_size");
      this.#theirMetadata = message.dictionary("m")?.number("ut_metadata") ?? this.#theirMetadata;
      this.infoSize = this.#theirMetadata > 0 && isIndex(size, MAX_INFO) ? size : 0;
      this.#window = Math.max(1, Math.min(message.number("reqq") ?? MAX_IN_FLIGHT, MAX_IN_FLIGHT));
      this.#changed();
      return;
    }
    const type = message.number("msg_type");
    const piece = message.number("piece") ?? -1;
    if (type !== METADATA_REQUEST) {
      this.#answered(`info ${piece}`, type === METADATA_DATA ? body.subarray(message.encoded.length) : undefined);
    } else if (this.#theirMetadata > 0) {
      const info = this.#metadata.torrent?.info ?? new Uint8Array();
      const part = isIndex(piece, info.length / BLOCK) ? [info.subarray(piece * BLOCK, (piece + 1) * BLOCK)] : [];
      const head = { msg_type: part.length ? METADATA_DATA : METADATA_REJECT, piece, total_size: info.length };
      this.#send(EXTENDED, Uint8Array.of(this.#theirMetadata), encode(head), ...part);
    }
  }
}

/**
 * @param {Piece} piece
 * @param {number} offset
 */
const blockSize = (piece, offset) => Math.min(BLOCK, piece.bytes.length - offset);
