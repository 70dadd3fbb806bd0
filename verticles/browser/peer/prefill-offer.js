// This tab reads prompts for its peers, and answers as a node does.

import { KIB, MIB } from "./bytes.js";
import { reasonOf } from "./errors.js";

/**
 * @import { Options } from "./index.js"
 * @import { Json } from "./socket.js"
 * @import { Bytes } from "./bytes.js"
 *
 * @typedef {(message: object, bytes?: Bytes) => Promise<void>} Send resolves when the channel has room for more
 */

/** A piece fits a message of 64 KiB, also in base64. */
const PIECE = 45 * KIB;
const MAX_PROBE = 4 * MIB;
const DEFAULT_MAX_TOKENS = 4096;

/** What this tab offers to all its peers together: one prompt at a time. */
export class PrefillOffer {
  #settings;
  #isBusy = false;

  /** @param {NonNullable<Options["offerPrefill"]>} settings */
  constructor(settings) {
    this.#settings = settings;
  }

  /**
   * @param {Json} message
   * @param {Send} send
   * @param {AbortSignal} signal
   */
  async answer({ type, bytes, tokens, cacheType }, send, signal) {
    const { msPerToken, maxTokens = DEFAULT_MAX_TOKENS } = this.#settings;
    if (this.#isBusy) return send({ type: "inference_error", message: "it is busy" });
    if (type === "inference_prefill") return send({ type: "inference_offer", msPerToken, maxTokens });
    this.#isBusy = true;
    try {
      if (type === "inference_probe") await sendPart({}, new Uint8Array(Math.min(Number(bytes), MAX_PROBE)), send);
      else await this.#read(tokens, cacheType, maxTokens, send, signal);
    } catch (failure) {
      if (!signal.aborted) send({ type: "inference_error", message: reasonOf(failure) });
    } finally {
      this.#isBusy = false;
    }
  }

  /**
   * @param {unknown} tokens
   * @param {unknown} cacheType
   * @param {number} maxTokens
   * @param {Send} send
   * @param {AbortSignal} signal
   */
  async #read(tokens, cacheType, maxTokens, send, signal) {
    const areIds = Array.isArray(tokens) && tokens.every((id) => Number.isInteger(id) && id >= 0);
    if (!areIds || !tokens.length || tokens.length > maxTokens) throw new Error(`it reads 1 to ${maxTokens} token ids`);
    if (cacheType !== "f32" && cacheType !== "f16" && cacheType !== "q8_0") throw new Error("the cacheType is unknown");
    for await (const { bytes, ...head } of this.#settings.prefill({ tokens, cacheType }, signal)) {
      await sendPart(head, bytes, send);
    }
    await send({ type: "inference_state", finished: true }, new Uint8Array());
  }
}

/**
 * @param {object} head
 * @param {Bytes} bytes
 * @param {Send} send
 */
async function sendPart(head, bytes, send) {
  for (let offset = 0; offset < bytes.length; offset += PIECE) {
    const piece = bytes.subarray(offset, offset + PIECE);
    await send({ ...head, type: "inference_state", size: bytes.length, offset }, piece);
  }
}
