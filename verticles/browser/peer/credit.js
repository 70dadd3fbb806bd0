// Tells a sender how much it may have on its way. SCTP would grow its window until packets are lost, and Chromium's
// needs seconds to recover from the many that are lost then.

import { KIB, MIB } from "./bytes.js";

/** More would overflow the socket's buffer. */
export const MAX_WINDOW = MIB;
/** This much hides the pauses of both pages. With 128 KiB, two tabs of one machine had three quarters of their rate. */
const MIN_WINDOW = 384 * KIB;
const STEP = 128 * KIB;
const SAMPLE_MS = 100;

export class Credit {
  #received = 0;
  #toldAt = 0;
  #sample = { at: 0, received: 0 };
  #bytesPerMs = 0;
  #roundTripMs = Infinity;
  #say;

  /** @param {(message: object) => void} say */
  constructor(say) {
    this.#say = say;
  }

  /** @param {number} millis of a round trip; the shortest one has waited in no queue */
  timed(millis) {
    this.#roundTripMs = Math.min(this.#roundTripMs, millis);
  }

  /** @param {number} bytes */
  received(bytes) {
    this.#received += bytes;
    if (this.#received - this.#toldAt >= STEP) this.grant();
  }

  /** The window is what the link holds, and the least one on top, so it grows until the rate stops growing. */
  grant() {
    const now = performance.now();
    const { at, received } = this.#sample;
    if (now - at >= SAMPLE_MS) {
      this.#bytesPerMs = Math.max(0.75 * this.#bytesPerMs, (this.#received - received) / (now - at));
      this.#sample = { at: now, received: this.#received };
    }
    const onLink = Number.isFinite(this.#roundTripMs) ? Math.round(this.#bytesPerMs * this.#roundTripMs) : 0;
    this.#toldAt = this.#received;
    this.#say({ type: "credit", bytes: this.#received + Math.min(MIN_WINDOW + onLink, MAX_WINDOW) });
  }
}
