import { KIB, MIB } from "./bytes.js";

/** @import { Bytes } from "./bytes.js" */

/** Messages of 16 to 64 KiB were the fastest, and one over 256 KiB is refused. */
export const CHUNK = 64 * KIB;

/** A larger buffer was no faster, and at 16 MiB a channel throws or closes in silence. */
const BUFFER = MIB;
const MAX_QUEUED = 16 * MIB;
const MAX_EARLY = 64;

/** A data channel with flow control. What is sent before it opens waits for that. */
export class Channel {
  heardAt = performance.now();
  #channel;
  #fail;
  /** @type {(Bytes | string)[]} */
  #queue = [];
  #queued = 0;
  /** @type {((data: Bytes | string) => void) | undefined} */
  #handler;
  /** @type {(Bytes | string)[]} One channel may speak before the connection's first one is there. */
  #early = [];
  /** @type {(() => void)[]} */
  #waiting = [];
  #maySend;
  #sent = 0;
  #credit = Infinity;

  /**
   * @param {RTCDataChannel} channel
   * @param {(failure: unknown) => void} fail
   * @param {boolean} speaksFirst if not, what is sent waits for the other side's first message. Chromium calls a channel
   * of the other side open a moment before it is, and until then loses messages without a sign.
   */
  constructor(channel, fail, speaksFirst) {
    this.#channel = channel;
    this.#maySend = speaksFirst;
    this.#fail = fail;
    channel.binaryType = "arraybuffer";
    channel.bufferedAmountLowThreshold = BUFFER / 2;
    channel.addEventListener("open", () => this.#flush());
    channel.addEventListener("bufferedamountlow", () => this.#flush());
    channel.addEventListener("message", ({ data }) => {
      this.heardAt = performance.now();
      if (!this.#maySend) {
        this.#maySend = true;
        this.#flush();
      }
      this.#receive(typeof data === "string" ? data : new Uint8Array(data));
    });
  }

  /** @param {(data: Bytes | string) => void} handler what it throws ends the connection */
  onMessage(handler) {
    this.#handler = handler;
    for (const data of this.#early.splice(0)) this.#receive(data);
  }

  /** @param {Bytes | string} data */
  #receive(data) {
    try {
      if (this.#handler) this.#handler(data);
      else if (this.#early.push(data) > MAX_EARLY) throw new Error("it sends before it is connected");
    } catch (failure) {
      this.#fail(failure);
    }
  }

  /** @param {Bytes | string} message */
  send(message) {
    this.#queue.push(message);
    this.#queued += message.length;
    if (this.#queued > MAX_QUEUED) this.#fail("it asks for more than it reads");
    else this.#flush();
  }

  /** @param {number} bytes since the channel opened; no message begins beyond them */
  allow(bytes) {
    this.#credit = bytes;
    this.#flush();
  }

  /**
   * Resolves when more should be sent, and never if the channel closes first.
   * @returns {Promise<void>}
   */
  room() {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#flush();
    });
  }

  #flush() {
    const channel = this.#channel;
    if (!this.#maySend) return;
    while (channel.readyState === "open" && this.#queue.length > 0) {
      const [message] = this.#queue;
      if (this.#sent >= this.#credit || channel.bufferedAmount + message.length > BUFFER) return;
      this.#queue.shift();
      this.#queued -= message.length;
      this.#sent += message.length;
      try {
        if (typeof message === "string") channel.send(message);
        else channel.send(message);
      } catch (failure) {
        this.#fail(failure);
        return;
      }
    }
    if (channel.readyState === "open") for (const resolve of this.#waiting.splice(0)) resolve();
  }
}
