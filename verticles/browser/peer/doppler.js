// Lets unmodified Doppler load its shards from a swarm: one of its manifest, or of a torrent of its folder.

import { SwarmError } from "./errors.js";

/** @import { Manifest, P2PSwarm, TransportRequest } from "./index.js" */

/**
 * @param {P2PSwarm} swarm
 * @param {number} index
 * @param {string | undefined} filename
 * @param {AbortSignal} [signal]
 */
async function load(swarm, index, filename, signal) {
  const { files } = await swarm.getContent();
  const file = files.find(({ path }) => filename && `/${path}`.endsWith(`/${filename}`));
  if (filename && !file && files.some(({ path }) => path)) {
    throw new SwarmError("unavailable", `The swarm has no file ${filename}.`);
  }
  return file ? swarm.read(file, { signal, wait: false }) : swarm.requestShard(index, { signal });
}

/**
 * @param {P2PSwarm} swarm
 * @param {Manifest} [manifest]
 * @returns {(index: number) => Promise<Uint8Array<ArrayBuffer>>}
 */
export const shardLoader = (swarm, manifest) => (index) => load(swarm, index, manifest?.shards[index]?.filename);

/** @param {P2PSwarm} swarm */
export const p2pTransport =
  (swarm) =>
  /** @param {TransportRequest} request */
  async ({ shardIndex, shardInfo, signal, timeoutMs }) => {
    // Doppler stops waiting at its timeout, but does not say so.
    const ends = [signal, timeoutMs ? AbortSignal.timeout(timeoutMs) : undefined].flatMap((each) => each ?? []);
    try {
      const data = await load(swarm, shardIndex, shardInfo?.filename, AbortSignal.any(ends));
      return { data, rangeStart: 0, totalSize: data.length };
    } catch (failure) {
      if (failure instanceof SwarmError && failure.code === "unavailable") return { miss: true };
      throw failure;
    }
  };
