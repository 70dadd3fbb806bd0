// Remote prefill. The peer that reads the prompt sees it.

import { KIB, MIB } from "./bytes.js";
import { quoted, reasonOf, SwarmError, seconds } from "./errors.js";
import { GENERATION_TIMEOUT_MS } from "./generation.js";

/**
 * @import { CacheType, PrefillChoice, PrefillOptions, PrefillRequest, StatePart } from "./index.js"
 * @import { Exchange } from "./generation.js"
 * @import { Peer } from "./peer.js"
 */

const MAX_REQUEST = 250 * KIB;
const MAX_PART = 256 * MIB;
const PROBE = MIB;

/** Measurements are short and noisy, so the peer must promise to need at most this share of the tab's time. */
const MARGIN = 0.75;

/** For the deadline, attention doubles a token's time every so many positions. */
const DEPTH_OF_DOUBLING = 1024;
const GRACE_MS = 1000;

/** @type {CacheType[]} */
const BY_SIZE = ["q8_0", "f16", "f32"];

class Refusal extends Error {}

/**
 * Asks the nearest node, or tab. After a failure the page reads the prompt itself, from the end of the last chunk that it has whole.
 * @param {PrefillRequest | PrefillChoice} request
 * @param {Peer[]} peers the nearest first
 * @param {PrefillOptions} options
 * @returns {AsyncGenerator<StatePart>}
 */
export async function* prefill({ tokens, cacheType = "f16" }, peers, options) {
  const { signal, from = "node" } = options;
  const ids = Array.from(tokens);
  if (!ids.length || !ids.every(Number.isInteger) || JSON.stringify(ids).length > MAX_REQUEST) {
    throw new SwarmError("malformed", "A prefill needs a list of token ids that takes at most 250 KiB as JSON.");
  }
  const reader = peers.find((peer) => peer.kind === from && !peer.closed);
  if (!reader?.generations) throw new SwarmError("unavailable", `No ${from} computes for tabs. Read the prompt here.`);
  /** @type {unknown} */
  let failure = new Error("no cacheType was named");
  for (const type of [cacheType].flat().sort((a, b) => BY_SIZE.indexOf(a) - BY_SIZE.indexOf(b))) {
    const exchange = reader.generations.open(signal);
    // Only the reader knows which types fit its model, so one that it refuses makes way for the next.
    let mayBeTheType = false;
    try {
      const patienceMs = await agree(exchange, ids.length, options);
      exchange.say({ type: "inference_read", tokens: ids, cacheType: type, bulk: true });
      mayBeTheType = true;
      while (true) {
        const part = await nextPart(exchange, patienceMs);
        if (!part) return;
        mayBeTheType = false;
        yield { ...part, cacheType: type };
      }
    } catch (caught) {
      signal?.throwIfAborted();
      failure = caught;
      if (!mayBeTheType || !(caught instanceof Refusal) || reader.closed) break;
    } finally {
      exchange.close();
    }
  }
  throw new SwarmError("unavailable", `${reader.label} does not read the prompt: ${reasonOf(failure)}. Read it here.`);
}

/**
 * Gets the peer's offer, and holds it against the tab's own speed.
 * @param {Exchange} exchange
 * @param {number} count of tokens
 * @param {PrefillOptions} options
 * @returns {Promise<() => number>} how long the next message may take
 */
async function agree(exchange, count, { local, timeoutMs = GENERATION_TIMEOUT_MS }) {
  exchange.say({ type: "inference_prefill" });
  const offer = await expect(exchange, "inference_offer", timeoutMs);
  if (!local) return () => timeoutMs;
  const localMs = count * local.msPerToken;
  await requireCheaper(exchange, count * Number(offer.msPerToken), count * local.bytesPerToken, localMs, timeoutMs);
  const deadline = performance.now() + GRACE_MS + localMs * (1 + count / 2 / DEPTH_OF_DOUBLING);
  return () => Math.min(timeoutMs, deadline - performance.now());
}

/**
 * @param {Exchange} exchange
 * @param {string} type
 * @param {number} timeoutMs
 */
async function expect(exchange, type, timeoutMs) {
  const message = await exchange.next(timeoutMs);
  if (!message) throw new Error("it is too slow");
  if (message.type !== type) throw new Refusal(quoted(message.message));
  return message;
}

/**
 * Layers travel while later ones are computed, so the slower of the two decides.
 * @param {Exchange} exchange
 * @param {number} computeMs
 * @param {number} bytes
 * @param {number} localMs
 * @param {number} timeoutMs
 */
async function requireCheaper(exchange, computeMs, bytes, localMs, timeoutMs) {
  let remoteMs = computeMs;
  if (remoteMs < MARGIN * localMs) {
    const begun = performance.now();
    exchange.say({ type: "inference_probe", bytes: PROBE, bulk: true });
    await nextPart(exchange, () => Math.min(timeoutMs, begun + GRACE_MS + localMs / 2 - performance.now()));
    const transferMs = ((performance.now() - begun) * bytes) / PROBE;
    remoteMs = Math.max(computeMs, transferMs) + Math.min(computeMs, transferMs) / 10;
  }
  if (!(remoteMs < MARGIN * localMs)) {
    throw new Error(`it would take ${seconds(remoteMs)}, and this tab ${seconds(localMs)}`);
  }
}

/**
 * Joins the pieces of one part.
 * @param {Exchange} exchange
 * @param {() => number} patienceMs
 * @returns {Promise<StatePart | undefined>} nothing after the last one
 */
async function nextPart(exchange, patienceMs) {
  const head = await expect(exchange, "inference_state", patienceMs());
  if (head.finished === true) return undefined;
  const { layer, part, snapshot, first, end, size } = head;
  if (typeof size !== "number" || !(size > 0 && size <= MAX_PART)) throw new Error("it sent a part of a wrong size");
  const bytes = new Uint8Array(size);
  for (let at = 0, piece = head; ; piece = await expect(exchange, "inference_state", patienceMs())) {
    const data = piece.data instanceof Uint8Array ? piece.data : fromBase64(String(piece.data));
    if (piece.offset !== at || !data.length || at + data.length > size) throw new Error("it sent pieces out of order");
    bytes.set(data, at);
    at += data.length;
    if (at === size) break;
  }
  return {
    layer: Number(layer),
    part: Number(part),
    snapshot: snapshot === true,
    first: Number(first),
    end: Number(end),
    bytes,
  };
}

/**
 * A channel without binary messages carries pieces so. Older browsers lack the native function.
 * @param {string} text
 * @returns {Uint8Array}
 */
const fromBase64 = (text) =>
  Reflect.get(Uint8Array, "fromBase64")?.(text) ?? Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
