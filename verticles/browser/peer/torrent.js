// A torrent as the content of a swarm. Its pieces are the swarm's shards.

import { Dictionary, decode } from "./bencode.js";
import { MAX_SHARDS } from "./bitfield.js";
import { digest, equal, MIB, toHex } from "./bytes.js";
import { BLOCK, HASH, layersAbove, powerOfTwo, rootOf } from "./merkle.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @import { Link } from "./link.js"
 *
 * @typedef {{path: string, offset: number, size: number, padding?: boolean}} Part a file, or the zeros between two
 *
 * @typedef {object} Content What a swarm shares.
 * @property {string} name
 * @property {number} size
 * @property {number} count of shards
 * @property {Part[]} files
 * @property {boolean} verifiable false while the hashes of the shards are missing
 * @property {(index: number) => number} offsetOf
 * @property {(index: number) => number} sizeOf
 * @property {(offset: number) => number} shardAt
 * @property {(index: number, bytes: Bytes) => Promise<string | undefined>} verify names the hash that matched
 * @property {(base: string, file: Part) => string} addressOf a file at a web seed
 */

const MAX_PIECE = 64 * MIB;
const SHA1 = 20;

/** @param {string} path */
export const escaped = (path) => path.split("/").map(encodeURIComponent).join("/");

/** @implements {Content} */
export class Torrent {
  /** @type {Bytes[] | undefined} The v2 tree from the piece layer up, once it has matched the root. */
  #tree;
  #sha1;
  #isFolder;

  /**
   * @param {Bytes} info
   * @param {Link} link
   * @throws if it is not the torrent that the link names
   */
  static async of(info, { v1, v2 }) {
    const hashes = { v1: toHex(await digest("SHA-1", info)), v2: toHex(await digest("SHA-256", info)) };
    if ((v1 && v1 !== hashes.v1) || (v2 && v2 !== hashes.v2)) throw new Error("it does not match the info-hash");
    const torrent = new Torrent(info, hashes);
    if (torrent.root && torrent.count === 1) torrent.#tree = [torrent.root];
    return torrent;
  }

  /**
   * @param {Bytes} bytes
   * @param {{v1: string, v2: string}} hashes of these bytes
   */
  constructor(bytes, hashes) {
    const info = decode(bytes);
    const v2File = onlyFile(info);
    this.info = bytes;
    this.name = info.text("name") ?? "";
    this.pieceSize = info.number("piece length") ?? 0;
    this.root = v2File?.bytes("pieces root");
    this.#sha1 = info.bytes("pieces");
    this.#isFolder = info.entries.has("files");
    this.v1 = this.#sha1 && hashes.v1;
    this.v2 = info.number("meta version") === 2 ? hashes.v2 : undefined;
    if (!this.#sha1 && !this.root) throw new Error("a torrent of several files must be v1 or hybrid");
    /** @type {Part[]} */
    this.files = this.#isFolder
      ? filesOf(info)
      : [{ path: this.name, offset: 0, size: sizeOf(this.#sha1 ? info : v2File) }];
    this.size = this.files.reduce((sum, file) => sum + file.size, 0);
    this.count = Math.ceil(this.size / this.pieceSize);
    if (!(this.pieceSize > 0 && this.pieceSize <= MAX_PIECE && this.count > 0 && this.count <= MAX_SHARDS)) {
      throw new Error(`it has ${this.size} bytes in pieces of ${this.pieceSize}`);
    }
    if (this.#sha1 && this.#sha1.length !== SHA1 * this.count) throw new Error("its piece hashes do not fit its size");
    if (this.root && (this.root.length !== HASH || sizeOf(v2File) !== this.size || !isIndexable(this.pieceSize))) {
      throw new Error("its v2 part does not fit its size");
    }
  }

  get verifiable() {
    return Boolean(this.#tree ?? this.#sha1);
  }

  get lacksLayer() {
    return Boolean(this.root && !this.#tree);
  }

  /** How many layers of the tree lie below the pieces' hashes. */
  get pieceLayer() {
    return Math.log2(this.pieceSize / BLOCK);
  }

  /**
   * @param {Bytes} hashes of all pieces
   * @returns {Promise<boolean>} whether they match the root
   */
  async takeLayer(hashes) {
    if (!this.root || hashes.length !== HASH * this.count) return false;
    const padding = await rootOf(new Uint8Array(), this.pieceSize / BLOCK);
    const tree = await layersAbove(hashes, powerOfTwo(this.count), padding);
    if (!equal(tree[tree.length - 1], this.root)) return false;
    this.#tree = tree;
    return true;
  }

  /**
   * Answers a hash request of BEP 52: hashes of the piece layer, then the uncles that prove them.
   * @param {Uint8Array} root
   * @param {number[]} request base layer, index, length, proof layers
   */
  hashes(root, [base, index, length, proofLayers]) {
    const tree = this.#tree;
    const height = Math.log2(length);
    if (!tree || !this.root || !equal(root, this.root) || base !== this.pieceLayer) return undefined;
    if (!Number.isInteger(height) || length > 512 || index % length || HASH * (index + length) > tree[0].length) {
      return undefined;
    }
    const found = [tree[0].subarray(HASH * index, HASH * (index + length))];
    for (let layer = height; layer <= Math.min(proofLayers, tree.length - 2); layer++) {
      const uncle = (index >> layer) ^ 1;
      found.push(tree[layer].subarray(HASH * uncle, HASH * (uncle + 1)));
    }
    return found;
  }

  /** @param {number} index */
  offsetOf(index) {
    return index * this.pieceSize;
  }

  /** @param {number} index */
  sizeOf(index) {
    return Math.min(this.pieceSize, this.size - this.offsetOf(index));
  }

  /** @param {number} offset */
  shardAt(offset) {
    return Math.floor(offset / this.pieceSize);
  }

  /**
   * @param {number} index
   * @param {Bytes} bytes
   */
  async verify(index, bytes) {
    if (bytes.length !== this.sizeOf(index)) return undefined;
    if (this.#tree) {
      const width = this.count === 1 ? powerOfTwo(Math.ceil(this.size / BLOCK)) : this.pieceSize / BLOCK;
      const expected = this.#tree[0].subarray(HASH * index, HASH * (index + 1));
      return equal(await rootOf(bytes, width), expected) ? "sha256" : undefined;
    }
    const expected = this.#sha1?.subarray(SHA1 * index, SHA1 * (index + 1));
    return expected && equal(await digest("SHA-1", bytes), expected) ? "sha1" : undefined;
  }

  /**
   * As in BEP 19.
   * @param {string} base
   * @param {Part} file
   */
  addressOf(base, file) {
    if (this.#isFolder) return `${base.replace(/\/$/, "")}/${escaped(`${this.name}/${file.path}`)}`;
    return base.endsWith("/") ? base + escaped(this.name) : base;
  }
}

/** @param {number} pieceSize */
const isIndexable = (pieceSize) => pieceSize >= BLOCK && pieceSize === powerOfTwo(pieceSize);

/**
 * The entry in the v2 tree of a torrent that has one file and no folder.
 * @param {Dictionary} info
 */
function onlyFile(info) {
  const [file, other] = info.dictionary("file tree")?.entries.values() ?? [];
  return file instanceof Dictionary && !other && !info.entries.has("files") ? file.dictionary("") : undefined;
}

/** @param {Dictionary | undefined} file */
function sizeOf(file) {
  const size = file?.number("length") ?? -1;
  if (!Number.isSafeInteger(size) || size < 0) throw new Error("a file has no valid length");
  return size;
}

/** @param {Dictionary} info */
function filesOf(info) {
  const entries = info.entries.get("files");
  let offset = 0;
  return (Array.isArray(entries) ? entries : []).map((entry) => {
    const file = entry instanceof Dictionary ? entry : new Dictionary();
    const size = sizeOf(file);
    offset += size;
    return {
      path: file.texts("path").join("/"),
      offset: offset - size,
      size,
      padding: file.text("attr")?.includes("p"),
    };
  });
}
