// A Doppler (RDRR) manifest as the content of a swarm.

import { MAX_SHARDS } from "./bitfield.js";
import { digest, fromText, MIB, toHex } from "./bytes.js";
import { SwarmError } from "./errors.js";
import { ExpertMap } from "./experts.js";
import { escaped } from "./torrent.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @import { Manifest, Options } from "./index.js"
 * @import { Content, Part } from "./torrent.js"
 */

const MAX_SHARD = 1024 * MIB;

/** @implements {Content} */
export class ShardSet {
  verifiable = true;
  #hashes;
  #computeHash;

  /**
   * @param {Manifest} manifest
   * @param {Options["computeHash"]} computeHash
   */
  constructor(manifest, computeHash) {
    const { modelId, hashAlgorithm, shards } = manifest;
    if (!Array.isArray(shards) || shards.length === 0 || shards.length > MAX_SHARDS) {
      throw new SwarmError("malformed", "Pass a magnet link, the bytes of a .torrent file, or a manifest with shards.");
    }
    this.#computeHash = computeHash;
    this.#hashes = shards.map((shard, index) => {
      const algorithm = String(shard?.hashAlgorithm ?? hashAlgorithm).toLowerCase();
      const hash = String((algorithm === "blake3" && shard?.blake3) || shard?.hash).toLowerCase();
      const sized = Number.isInteger(shard?.size) && shard.size > 0 && shard.size <= MAX_SHARD;
      if (!["sha256", "blake3"].includes(algorithm) || !/^[\da-f]{64}$/.test(hash) || !sized) {
        throw new SwarmError(
          "malformed",
          `Shard ${index} of the manifest needs a size of at most 1 GiB, a hash, and the hashAlgorithm sha256 or blake3.`,
        );
      }
      if (algorithm === "blake3" && !computeHash) {
        throw new SwarmError(
          "unsupported",
          "The manifest uses BLAKE3, which WebCrypto lacks. Pass Doppler's computeHash as the option computeHash.",
        );
      }
      return { algorithm, hash };
    });
    this.experts = new ExpertMap(manifest);
    this.name = modelId ?? "";
    this.count = shards.length;
    this.size = 0;
    this.files = shards.map(({ filename, size }) => {
      this.size += size;
      return { path: filename ?? "", offset: this.size - size, size };
    });
  }

  /** The swarm's id depends on the shards alone: it changes with the weights, and not with a name. */
  async infoHash() {
    const lines = this.#hashes.map(({ algorithm, hash }, index) => `${algorithm} ${hash} ${this.sizeOf(index)}\n`);
    return toHex((await digest("SHA-256", fromText(lines.join("")))).subarray(0, 20));
  }

  /** @param {number} index */
  offsetOf(index) {
    return this.files[index].offset;
  }

  /** @param {number} index */
  sizeOf(index) {
    return this.files[index].size;
  }

  /** @param {number} offset */
  shardAt(offset) {
    return this.files.findLastIndex((file) => file.offset <= offset);
  }

  /**
   * @param {number} index
   * @param {Bytes} bytes
   */
  async verify(index, bytes) {
    const { algorithm, hash } = this.#hashes[index];
    if (bytes.length !== this.sizeOf(index)) return undefined;
    const found =
      algorithm === "sha256" ? toHex(await digest("SHA-256", bytes)) : await this.#computeHash?.(bytes, "blake3");
    return found === hash ? algorithm : undefined;
  }

  /**
   * @param {string} base the folder of the manifest
   * @param {Part} file
   */
  addressOf(base, file) {
    return `${base.replace(/\/$/, "")}/${escaped(file.path)}`;
  }
}
