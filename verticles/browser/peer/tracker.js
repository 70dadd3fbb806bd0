// WebTorrent's tracker protocol. On the socket, hashes and ids are 20 characters, one for each byte; here they are hex.

import { fromHex, fromLatin1, fromText, randomBytes, toHex, toLatin1 } from "./bytes.js";
import { Emitter } from "./emitter.js";
import { quoted, SwarmError, shown } from "./errors.js";
import { fields, JsonSocket } from "./socket.js";

/**
 * @import { Answerer, Progress, TrackerEvents } from "./index.js"
 * @import { Json } from "./socket.js"
 */

/** webtorrent in Node takes five seconds to answer. */
const ANSWER_MS = 20_000;
const MAX_COUNT = 2 ** 31;

/** @param {string} hex */
const onWire = (hex) => toLatin1(fromHex(hex));

export const newPeerId = () => toHex(fromText(`-SP0100-${toHex(randomBytes(6))}`));

/** @extends {Emitter<TrackerEvents>} */
export class TrackerClient extends Emitter {
  #socket;
  #own;
  #progress;
  #started = false;
  #heardAt = 0;
  /** @type {Map<string, (id: string, sdp: string) => void>} Unanswered offers by their ids. */
  #offers = new Map();
  /** @type {Set<() => void>} Each ends a call of announce. */
  #announcing = new Set();

  /**
   * @param {string} trackerUrl
   * @param {string} infoHash
   * @param {{peerId?: string, progress?: () => Progress}} options
   */
  constructor(trackerUrl, infoHash, { peerId = newPeerId(), progress } = {}) {
    super();
    if (![infoHash, peerId].every((id) => /^[\da-f]{40}$/i.test(id))) {
      throw new SwarmError("malformed", "An info-hash and a peer id have 40 hexadecimal digits each.");
    }
    this.url = trackerUrl;
    this.#own = { action: "announce", info_hash: onWire(infoHash), peer_id: onWire(peerId) };
    this.#progress = progress;
    this.#socket = new JsonSocket(trackerUrl)
      .on("open", () => {
        this.#started = false;
        this.emit("open");
      })
      .on("down", () => {
        for (const end of this.#announcing) end();
        this.emit("down");
      })
      .on("trouble", (reason) => this.#warn(reason))
      .on("message", (message) => this.#receive(message));
  }

  get connected() {
    return this.#socket.isOpen;
  }

  /**
   * @param {RTCSessionDescriptionInit[]} offers
   * @returns {Promise<Answerer[]>}
   */
  announce(offers = []) {
    return new Promise((resolve) => {
      /** @type {Answerer[]} */
      const peers = [];
      const ids = offers.map(() => toHex(randomBytes(10)));
      const began = performance.now();
      const send = () => {
        this.#say({
          event: this.#started ? undefined : "started",
          numwant: offers.length,
          offers: offers.map(({ sdp }, i) => ({ offer_id: ids[i], offer: { type: "offer", sdp } })),
        });
        this.#started = true;
        if (offers.length === 0) end();
      };
      const end = () => {
        clearTimeout(timer);
        this.#socket.off("open", send);
        this.#announcing.delete(end);
        for (const id of ids) this.#offers.delete(id);
        resolve(peers);
      };
      const timer = setTimeout(() => (this.#heardAt < began ? this.#socket.restart() : end()), ANSWER_MS);
      this.#announcing.add(end);
      for (const [i, offerId] of ids.entries()) {
        this.#offers.set(offerId, (id, sdp) => {
          /** @type {Answerer} */
          const peer = { id, offer: offers[i], answer: { type: "answer", sdp } };
          this.#offers.delete(offerId);
          this.emit("answer", peer);
          if (peers.push(peer) === offers.length) end();
        });
      }
      if (this.connected) send();
      else this.#socket.on("open", send);
    });
  }

  completed() {
    this.#say({ event: "completed", numwant: 0 });
  }

  async close() {
    this.#say({ event: "stopped", numwant: 0 });
    this.#socket.close();
    for (const end of this.#announcing) end();
  }

  /** @param {object} message */
  #say(message) {
    this.#socket.send({ ...this.#own, uploaded: 0, downloaded: 0, left: 1, ...this.#progress?.(), ...message });
  }

  /** @param {Json} message */
  #receive(message) {
    this.#heardAt = performance.now();
    const complaint = quoted(message["failure reason"] ?? message["warning message"]);
    if (complaint) this.#warn(complaint);
    if (message.info_hash !== this.#own.info_hash || message.peer_id === this.#own.peer_id) return;
    if (message.offer || message.answer) this.#signal(message);
    else if (message.action === "announce" && !message["failure reason"]) {
      /** @param {unknown} value */
      const count = (value) => (typeof value === "number" && value > 0 && value < MAX_COUNT ? value : 0);
      this.emit("update", {
        complete: count(message.complete),
        incomplete: count(message.incomplete),
        interval: count(message.interval),
        minInterval: count(message["min interval"]),
      });
    }
  }

  /** @param {Json} message */
  #signal({ peer_id, offer_id, offer, answer }) {
    const { sdp } = fields(offer ?? answer);
    if (
      typeof peer_id !== "string" ||
      peer_id.length !== 20 ||
      typeof offer_id !== "string" ||
      typeof sdp !== "string"
    ) {
      this.#warn("it passed on a malformed offer or answer");
      return;
    }
    const id = toHex(fromLatin1(peer_id));
    if (!offer) {
      this.#offers.get(offer_id)?.(id, sdp);
      return;
    }
    /** @param {RTCSessionDescriptionInit} own */
    const respond = (own) =>
      this.#socket.send({ ...this.#own, to_peer_id: peer_id, offer_id, answer: { type: "answer", sdp: own.sdp } });
    this.emit("peer", { id, respond }, { type: "offer", sdp });
  }

  /** @param {string} reason */
  #warn(reason) {
    this.emit("warning", `Tracker ${shown(this.url)}: ${reason}.`);
  }
}
