// Remote generation over the control channel. The peer that answers reads the prompt.

import { fromText, KIB, MIB, randomBytes, toHex, toLatin1 } from "./bytes.js";
import { quoted, reasonOf, SwarmError, seconds } from "./errors.js";
import { fields } from "./socket.js";

/**
 * @import { Generate, GenerationRequest, Options, Token } from "./index.js"
 * @import { Peer } from "./peer.js"
 * @import { Json } from "./socket.js"
 */

/**
 * One request and its answers.
 * @typedef {object} Exchange
 * @property {(message: object) => void} say
 * @property {(timeoutMs: number) => Promise<Json | undefined>} next gives nothing if no message comes in time
 * @property {() => void} close
 */

export const GENERATION_TIMEOUT_MS = 10_000;

const MAX_REQUEST = 64 * KIB;
const ID_FIELD = ',"requestId":"0123456789abcdef"'.length;
const MAX_UNREAD = 65_536;
const MAX_UNREAD_DATA = 256 * MIB;
const DEFAULT_MAX_TOKENS = 1024;

/** What this tab offers to all its peers together. */
export class Offer {
  running = 0;

  /** @param {NonNullable<Options["offerGeneration"]>} settings */
  constructor({ models, generate, maxTokens = DEFAULT_MAX_TOKENS, concurrency = 1 }) {
    this.models = models;
    this.generate = generate;
    this.maxTokens = maxTokens;
    this.concurrency = concurrency;
  }
}

/** The generations with one peer, in both directions. */
export class Generations {
  #say;
  #room;
  #bulk;
  #offer;
  #prefills;
  /** @type {Map<unknown, (message: Json) => void>} */
  #asked = new Map();
  /** @type {Map<unknown, AbortController>} */
  #answering = new Map();

  /**
   * @param {(message: object) => void} say
   * @param {() => Promise<void>} room resolves when more should be said
   * @param {import("./bulk.js").Bulk} bulk
   * @param {{offer?: Offer, prefills?: import("./prefill-offer.js").PrefillOffer}} offers
   */
  constructor(say, room, bulk, { offer, prefills }) {
    this.#bulk = bulk;
    this.#room = room;
    this.#prefills = prefills;
    this.#say = say;
    this.#offer = offer;
  }

  /** @param {Json} message */
  handle(message) {
    if (message.type === "inference_request") this.#answer(message);
    else if (/^inference_(prefill|probe|read)$/.test(String(message.type))) this.#prefill(message);
    else if (message.type === "inference_cancel") this.#answering.get(message.requestId)?.abort();
    else this.#asked.get(message.requestId)?.(message);
  }

  /** @param {string} reason */
  close(reason) {
    for (const running of this.#answering.values()) running.abort();
    for (const hear of this.#asked.values()) hear({ type: "inference_error", message: reason });
  }

  /**
   * Begins a request of this tab.
   * @param {AbortSignal} [signal]
   * @returns {Exchange}
   */
  open(signal) {
    const requestId = toHex(randomBytes(8));
    /** @type {Json[]} */
    const inbox = [];
    let unreadData = 0;
    let wake = () => {};
    const abort = () => wake();
    /** @param {Json | undefined} message */
    const sizeOf = (message) => {
      const data = message?.data;
      return typeof data === "string" || data instanceof Uint8Array ? data.length : 0;
    };
    this.#asked.set(requestId, (message) => {
      unreadData += sizeOf(message);
      if (inbox.push(message) > MAX_UNREAD) throw new Error("it sends tokens without end");
      if (unreadData > MAX_UNREAD_DATA) throw new Error("it sends faster than this page reads");
      wake();
    });
    signal?.addEventListener("abort", abort);
    return {
      say: (message) => this.#say({ ...message, requestId }),
      next: async (timeoutMs) => {
        if (inbox.length === 0 && !signal?.aborted) {
          await new Promise((resolve) => {
            const timer = setTimeout(resolve, timeoutMs);
            wake = () => resolve(clearTimeout(timer));
          });
        }
        signal?.throwIfAborted();
        unreadData -= sizeOf(inbox[0]);
        return inbox.shift();
      },
      close: () => {
        signal?.removeEventListener("abort", abort);
        this.#asked.delete(requestId);
        this.#say({ type: "inference_cancel", requestId });
      },
    };
  }

  /**
   * @param {GenerationRequest} request
   * @param {number} timeoutMs the longest wait for each token
   * @param {AbortSignal} [signal]
   * @returns {AsyncGenerator<Token>}
   */
  async *ask(request, timeoutMs, signal) {
    const asking = { ...request, type: "inference_request" };
    if (fromText(JSON.stringify(asking)).length + ID_FIELD > MAX_REQUEST) throw new Error("the request is over 64 KiB");
    const exchange = this.open(signal);
    exchange.say(asking);
    try {
      while (true) {
        const message = await exchange.next(timeoutMs);
        if (!message) throw new Error(`no token came for ${seconds(timeoutMs)}`);
        if (message.type !== "inference_token") throw new Error(quoted(message.message));
        yield tokenOf(message);
        if (message.finished === true) return;
      }
    } finally {
      exchange.close();
    }
  }

  /** @param {Json} message */
  async #prefill(message) {
    const { requestId } = message;
    if (typeof requestId !== "string" || requestId.length > 64) return;
    if (!this.#prefills) return this.#say({ type: "inference_error", requestId, message: "it reads no prompts" });
    const running = new AbortController();
    const { signal } = running;
    const ended = new Promise((resolve) => signal.addEventListener("abort", resolve));
    /** @type {import("./prefill-offer.js").Send} */
    const send = async (answer, bytes) => {
      signal.throwIfAborted();
      const head = { ...answer, requestId };
      const isOnBulk = bytes && message.bulk === true;
      if (!isOnBulk) this.#say({ ...head, data: bytes && btoa(toLatin1(bytes)) });
      await Promise.race([isOnBulk ? this.#bulk.sendState(head, bytes) : this.#room(), ended]);
    };
    this.#answering.set(requestId, running);
    await this.#prefills.answer(message, send, signal);
    if (this.#answering.get(requestId) === running) this.#answering.delete(requestId);
  }

  /** @param {Json} message */
  async #answer(message) {
    const { requestId } = message;
    const offer = this.#offer;
    /** @param {string} reason */
    const refuse = (reason) => this.#say({ type: "inference_error", requestId, message: reason });
    if (typeof requestId !== "string" || requestId.length > 64) return;
    if (!offer) return refuse("it does not generate for others");
    if (offer.running >= offer.concurrency || this.#answering.has(requestId)) return refuse("it is busy");
    const running = new AbortController();
    this.#answering.set(requestId, running);
    offer.running++;
    try {
      const request = requestOf(message, offer);
      let left = request.maxTokens;
      for await (const made of offer.generate(request, running.signal)) {
        if (running.signal.aborted) return;
        const { token, text, thought } = typeof made === "string" ? tokenOf({ text: made }) : made;
        this.#say({ type: "inference_token", requestId, token, text, thought, finished: false });
        if (--left === 0) break;
      }
      this.#say({ type: "inference_token", requestId, text: "", finished: true, reason: left ? "stop" : "length" });
    } catch (failure) {
      refuse(reasonOf(failure));
    } finally {
      running.abort();
      offer.running--;
      this.#answering.delete(requestId);
    }
  }
}

/**
 * @param {Json} message
 * @returns {Token}
 */
const tokenOf = ({ token, text, thought, finished, reason }) => ({
  token: typeof token === "number" ? token : undefined,
  text: typeof text === "string" ? text : "",
  thought: typeof thought === "string" ? thought : undefined,
  reason: finished === true ? (reason === "length" ? "length" : "stop") : undefined,
});

/**
 * Lets only known fields of the right types through to the page's function.
 * @param {Json} message
 * @param {Offer} offer
 */
function requestOf(message, offer) {
  const { modelId = offer.models[0], prompt, messages, maxTokens, options } = message;
  if (JSON.stringify(message).length > MAX_REQUEST) throw new Error("the request is over 64 KiB");
  if (typeof modelId !== "string" || !offer.models.includes(modelId)) throw new Error("it does not have that model");
  const turns = Array.isArray(messages) ? messages.map(fields) : undefined;
  if (turns ? !turns.every((turn) => [turn.role, turn.content].every(isText)) : !isText(prompt)) {
    throw new Error("a request needs a prompt, or messages with a role and a content");
  }
  /** @param {unknown} value */
  const number = (value) => (typeof value === "number" && value >= 0 ? value : undefined);
  const { temperature, topP, topK } = fields(options);
  return {
    modelId,
    prompt: turns ? undefined : String(prompt),
    messages: turns?.map(({ role, content }) => ({ role: String(role), content: String(content) })),
    maxTokens: Math.min(Math.ceil(number(maxTokens) || Infinity), offer.maxTokens),
    options: { temperature: number(temperature), topP: number(topP), topK: number(topK) },
  };
}

/** @param {unknown} value */
const isText = (value) => typeof value === "string";

/**
 * Asks one peer after the other, then the fallback. Each goes on from the text that has come so far.
 * @param {GenerationRequest} request
 * @param {Peer[]} peers the fastest first
 * @param {{signal?: AbortSignal, fallback?: Generate, timeoutMs?: number}} options
 * @param {(message: string) => void} warn
 * @returns {AsyncGenerator<Token>}
 */
export async function* generate(request, peers, { signal, fallback, timeoutMs = GENERATION_TIMEOUT_MS }, warn) {
  let text = "";
  let count = 0;
  for (const peer of peers) {
    if (!peer.generations || peer.closed) continue;
    try {
      for await (const token of peer.generations.ask(continued(request, text, count), timeoutMs, signal)) {
        text += token.text;
        if (!token.reason) count++;
        yield { ...token, peer };
      }
      return;
    } catch (failure) {
      signal?.throwIfAborted();
      warn(`${peer.label} did not finish the answer: ${reasonOf(failure)}.`);
    }
  }
  if (!fallback) throw new SwarmError("unavailable", "No peer generates this answer. Pass a fallback, or try later.");
  for await (const token of fallback(continued(request, text, count), signal ?? new AbortController().signal)) {
    yield typeof token === "string" ? { text: token } : token;
  }
}

/**
 * A last message of the assistant is continued, not answered.
 * @param {GenerationRequest} request
 * @param {string} text
 * @param {number} count of its tokens
 * @returns {GenerationRequest}
 */
function continued(request, text, count) {
  if (!text) return request;
  const { prompt, messages } = request;
  const maxTokens = request.maxTokens && Math.max(1, request.maxTokens - count);
  if (!messages) return { ...request, maxTokens, prompt: prompt + text };
  const last = messages.at(-1);
  const begun = last?.role === "assistant" ? last.content : undefined;
  const before = begun === undefined ? messages : messages.slice(0, -1);
  return { ...request, maxTokens, messages: [...before, { role: "assistant", content: (begun ?? "") + text }] };
}
