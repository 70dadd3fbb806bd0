// The hash trees of BitTorrent v2 (BEP 52): SHA-256 of each block of 16 KiB, joined in pairs.

import { concat, digest, KIB } from "./bytes.js";

/** @import { Bytes } from "./bytes.js" */

export const BLOCK = 16 * KIB;
export const HASH = 32;

/** @param {number} count */
export const powerOfTwo = (count) => 2 ** Math.ceil(Math.log2(count));

/**
 * @param {Bytes} bytes
 * @param {number} size of each part
 * @returns {Promise<Bytes>} the parts' hashes, one behind the other
 */
async function hashParts(bytes, size) {
  const hashes = [];
  for (let at = 0; at < bytes.length; at += size) hashes.push(digest("SHA-256", bytes.subarray(at, at + size)));
  return concat(await Promise.all(hashes));
}

/**
 * @param {Bytes} hashes
 * @param {number} width a power of two
 * @param {Bytes} padding the hash that stands where the file has ended
 * @returns {Promise<Bytes[]>} the padded layer and all above it; the last is the root
 */
export async function layersAbove(hashes, width, padding) {
  const layers = [concat([hashes, ...Array(width - hashes.length / HASH).fill(padding)])];
  for (let left = width; left > 1; left /= 2) layers.push(await hashParts(layers[layers.length - 1], 2 * HASH));
  return layers;
}

/**
 * @param {Bytes} bytes
 * @param {number} width how many blocks the subtree has room for
 */
export async function rootOf(bytes, width) {
  const layers = await layersAbove(await hashParts(bytes, BLOCK), width, new Uint8Array(HASH));
  return layers[layers.length - 1];
}
