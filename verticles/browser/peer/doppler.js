// Lets unmodified Doppler load its shards from a swarm: one of its manifest, or of a torrent of its folder.

import { SwarmError } from "./errors.js";

/** @import { DopplerPipeline, Manifest, P2PSwarm, TransportRequest } from "./index.js" */

/**
 * @param {P2PSwarm} swarm
 * @param {number} index
 * @param {string | undefined} filename
 * @param {import("./index.js").ShardOptions} options
 */
async function load(swarm, index, filename, options) {
  const { files } = await swarm.getContent();
  const file = files.find(({ path }) => filename && `/${path}`.endsWith(`/${filename}`));
  if (filename && !file && files.some(({ path }) => path)) {
    throw new SwarmError("unavailable", `The swarm has no file ${filename}.`);
  }
  return file ? swarm.read(file, { ...options, wait: false }) : swarm.requestShard(index, options);
}

/**
 * @param {P2PSwarm} swarm
 * @param {Manifest} [manifest]
 * @returns {(index: number) => Promise<Uint8Array<ArrayBuffer>>}
 */
export const shardLoader = (swarm, manifest) => (index) =>
  load(swarm, index, manifest?.shards[index]?.filename, { learn: true });

/**
 * @template {Manifest} M
 * @param {M} manifest
 * @returns {M}
 */
export function withExpertGroups(manifest) {
  /** @type {Record<string, {shards: number[], tensors: string[]}>} */
  const groups = {};
  for (const [name, tensor] of Object.entries(manifest.tensors ?? {})) {
    groups[tensor.group ?? "other"] ??= { shards: [], tensors: [] };
    const { shards, tensors } = groups[tensor.group ?? "other"];
    tensors.push(name);
    for (const { shardIndex, shard = shardIndex } of tensor.spans ?? [tensor]) {
      if (shard !== undefined && !shards.includes(shard)) shards.push(shard);
    }
  }
  return { ...manifest, groups: manifest.groups ?? groups };
}

/** @param {DopplerPipeline} pipeline */
export function dopplerPaging({ expertWeights }) {
  // The pipeline remembers each expert for ever, in front of its loader's bounded cache.
  if (expertWeights) expertWeights.has = () => false;
  // Doppler 0.5.1 measures an expert by a variable that it has not declared.
  if (!("ctx" in globalThis)) Reflect.set(globalThis, "ctx", { manifest: {} });
}

/** @param {P2PSwarm} swarm */
export const p2pTransport =
  (swarm) =>
  /** @param {TransportRequest} request */
  async ({ shardIndex, shardInfo, signal, timeoutMs }) => {
    // Doppler stops waiting at its timeout, but does not say so.
    const ends = [signal, timeoutMs ? AbortSignal.timeout(timeoutMs) : undefined].flatMap((each) => each ?? []);
    try {
      const data = await load(swarm, shardIndex, shardInfo?.filename, { signal: AbortSignal.any(ends) });
      return { data, rangeStart: 0, totalSize: data.length };
    } catch (failure) {
      if (failure instanceof SwarmError && failure.code === "unavailable") return { miss: true };
      throw failure;
    }
  };
