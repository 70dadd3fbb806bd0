// Counts the bytes that pass a TURN server, whose operator pays for them.

import { mebibytes } from "./errors.js";

/**
 * The bytes of all candidate pairs with a relay at either end. A pair does not tell that itself; its candidates do.
 * @param {RTCStatsReport} stats
 * @returns {Map<string, number>} by the pair's id
 */
export function relayedPairs(stats) {
  /** @param {string} id */
  const isRelay = (id) => stats.get(id)?.candidateType === "relay" || Boolean(stats.get(id)?.relayProtocol);
  const pairs = new Map();
  for (const pair of stats.values()) {
    if (pair.type === "candidate-pair" && (isRelay(pair.localCandidateId) || isRelay(pair.remoteCandidateId))) {
      pairs.set(pair.id, (pair.bytesSent ?? 0) + (pair.bytesReceived ?? 0));
    }
  }
  return pairs;
}

export class RelayBudget {
  total = 0;
  /** @type {Map<string, number>} A peer that connects again goes on where it stood. */
  #byPeer = new Map();
  #limits;

  /** @param {{relayBytes: number, relayBytesPerPeer: number}} limits */
  constructor(limits) {
    this.#limits = limits;
  }

  /** @param {string} peer */
  of(peer) {
    return this.#byPeer.get(peer) ?? 0;
  }

  /**
   * @param {string} peer
   * @param {number} bytes
   */
  add(peer, bytes) {
    this.total += bytes;
    this.#byPeer.set(peer, this.of(peer) + bytes);
  }

  /**
   * @param {string} peer
   * @returns {string | undefined} why no more may be relayed for it
   */
  refusal(peer) {
    const { relayBytes, relayBytesPerPeer } = this.#limits;
    if (this.total >= relayBytes) return `the relay budget of ${mebibytes(relayBytes)} is spent`;
    if (this.of(peer) < relayBytesPerPeer) return undefined;
    return `the relay budget of ${mebibytes(relayBytesPerPeer)} for one peer is spent`;
  }
}
