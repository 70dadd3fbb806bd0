// The ways by which offers and answers travel: a tracker, a volunteer's server, or a person who copies them.

import { quoted, reasonOf, SwarmError, shown } from "./errors.js";
import { fields, JsonSocket } from "./socket.js";

/**
 * @import { Connection } from "./connection.js"
 * @import { Mesh } from "./mesh.js"
 * @import { Json } from "./socket.js"
 * @import { TrackerClient } from "./tracker.js"
 */

const OFFERS = 5;
const FIRST_RETRY_MS = 4000;
const SEEKING_MS = 30_000;
const LONGEST_INTERVAL_MS = 600_000;
const ANSWER_MS = 20_000;
const BY_HAND_MS = 600_000;

/** Announces a swarm to one tracker, again and again. */
export class TrackerSignalling {
  /** False once the tracker is known to be down, or to know nobody else. */
  mayBringPeers = true;
  #tracker;
  #mesh;
  #isSeeking;
  #warn;
  #pace = { interval: 0, minInterval: 0 };
  #retry = FIRST_RETRY_MS;
  #announcedAt = 0;
  #offering = false;
  /** @type {Map<RTCSessionDescriptionInit, Connection>} */
  #offers = new Map();

  /**
   * @param {TrackerClient} tracker
   * @param {Mesh} mesh
   * @param {() => boolean} isSeeking whether shards are missing
   * @param {(message: string) => void} warn
   */
  constructor(tracker, mesh, isSeeking, warn) {
    this.#tracker = tracker;
    this.#mesh = mesh;
    this.#isSeeking = isSeeking;
    this.#warn = warn;
    tracker
      .on("open", () => this.#announce())
      .on("down", () => {
        this.mayBringPeers = false;
      })
      .on("warning", warn)
      .on("update", (update) => {
        this.#pace = update;
        this.mayBringPeers = update.complete + update.incomplete !== 1;
      })
      .on("answer", ({ id, offer, answer }) => {
        const connection = this.#offers.get(offer);
        if (connection) mesh.accept(connection, answer.sdp, id);
      })
      .on("peer", async ({ id, respond }, offer) => {
        const sdp = await mesh.answer(offer.sdp, id).catch((failure) => warn(cannotConnect(failure)));
        if (sdp) respond({ type: "answer", sdp });
      });
  }

  /** @param {number} now */
  tick(now) {
    const { interval, minInterval } = this.#pace;
    const isAlone = this.#mesh.size === 0;
    if (!isAlone) this.#retry = FIRST_RETRY_MS;
    const settled = Math.min(Math.max(1000 * interval, SEEKING_MS), LONGEST_INTERVAL_MS);
    const pause = !this.#isSeeking() ? settled : Math.max(isAlone ? this.#retry : SEEKING_MS, 1000 * minInterval);
    if (!this.#tracker.connected || now - this.#announcedAt < pause) return;
    this.#retry = Math.min(2 * this.#retry, SEEKING_MS);
    this.#announce();
  }

  completed() {
    this.#tracker.completed();
  }

  close() {
    this.#tracker.close();
  }

  async #announce() {
    if (this.#offering) return;
    this.#offering = true;
    this.#announcedAt = performance.now();
    const count = Math.max(0, Math.min(OFFERS, this.#mesh.room));
    /** @type {RTCSessionDescriptionInit[]} */
    const offers = [];
    for (const made of await Promise.allSettled(Array.from({ length: count }, () => this.#mesh.offer()))) {
      if (made.status === "rejected") this.#warn(cannotConnect(made.reason));
      else {
        offers.push({ type: "offer", sdp: made.value.sdp });
        this.#offers.set(offers[offers.length - 1], made.value.connection);
      }
    }
    this.#offering = false;
    if (this.#tracker.connected) await this.#tracker.announce(offers);
    for (const offer of offers) {
      const connection = this.#offers.get(offer);
      this.#offers.delete(offer);
      if (connection) this.#mesh.withdraw(connection);
    }
  }
}

/** A server that knows rooms and no torrents, such as /dreamer-signal of `shoal tracker`. The newcomer makes the offers. */
export class VolunteerSignalling {
  mayBringPeers = true;
  #socket;
  #mesh;
  #warn;
  /** @type {Map<unknown, Connection>} By the server's id for the peer. */
  #offers = new Map();

  /**
   * @param {string} url
   * @param {string} modelId
   * @param {Mesh} mesh
   * @param {(message: string) => void} warn
   */
  constructor(url, modelId, mesh, warn) {
    this.#mesh = mesh;
    /** @param {string} reason */
    this.#warn = (reason) => warn(`Signalling server ${shown(url)}: ${reason}.`);
    this.#socket = new JsonSocket(url)
      .on("open", () => this.#socket.send({ type: "join", modelId }))
      .on("down", () => {
        this.mayBringPeers = false;
      })
      .on("trouble", this.#warn)
      .on("message", (message) => this.#receive(message).catch((failure) => warn(cannotConnect(failure))));
  }

  tick() {}

  completed() {}

  close() {
    this.#socket.close();
  }

  /** @param {Json} message */
  async #receive({ type, peers, from, data, message }) {
    const signal = fields(data);
    if (type === "error") this.#warn(quoted(message));
    else if (type === "joined" && Array.isArray(peers)) {
      this.mayBringPeers = peers.length > 0;
      await Promise.all(
        peers.slice(0, Math.max(0, Math.min(2 * OFFERS, this.#mesh.room))).map((to) => this.#offer(to)),
      );
    } else if (type === "signal" && signal.type === "offer") {
      const sdp = await this.#mesh.answer(signal.sdp);
      if (sdp) this.#socket.send({ type: "signal", to: from, data: { type: "answer", sdp } });
    } else if (type === "signal" && signal.type === "answer") {
      const connection = this.#offers.get(from);
      if (connection) this.#mesh.accept(connection, signal.sdp);
    }
  }

  /** @param {unknown} to */
  async #offer(to) {
    const { connection, sdp } = await this.#mesh.offer();
    this.#offers.set(to, connection);
    this.#socket.send({ type: "signal", to, data: { type: "offer", sdp } });
    setTimeout(() => {
      if (this.#offers.get(to) === connection) this.#offers.delete(to);
      this.#mesh.withdraw(connection);
    }, ANSWER_MS);
  }
}

/**
 * Offers and answers as base64, which survives chat programs and mail.
 * @param {Mesh} mesh
 */
export async function offerByHand(mesh) {
  const { connection, sdp } = await mesh.offer();
  setTimeout(() => mesh.withdraw(connection), BY_HAND_MS);
  return {
    offer: btoa(sdp),
    /** @param {string} answer */
    accept(answer) {
      if (!mesh.accept(connection, pasted(answer))) throw unusable("answer");
    },
  };
}

/**
 * @param {Mesh} mesh
 * @param {string} offer
 */
export async function answerByHand(mesh, offer) {
  const sdp = await mesh.answer(pasted(offer), undefined, BY_HAND_MS);
  if (!sdp) throw unusable("offer");
  return btoa(sdp);
}

/** @param {string} text */
function pasted(text) {
  try {
    return atob(text.replace(/[\s"'<>]/g, ""));
  } catch {
    return "";
  }
}

/** @param {string} what */
const unusable = (what) =>
  new SwarmError("malformed", `That ${what} is cut off, of another swarm, or of a known peer. Start with a new offer.`);

/** @param {unknown} failure */
const cannotConnect = (failure) => `No connection can be made: ${reasonOf(failure)}.`;
