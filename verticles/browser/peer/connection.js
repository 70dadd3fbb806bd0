// One RTCPeerConnection. Trackers pass no single candidates on, so all of them stand in the offer and the answer.

import { KIB } from "./bytes.js";
import { Channel } from "./channel.js";
import { reasonOf, seconds } from "./errors.js";

const MAX_SDP = 16 * KIB;
const GATHER_MS = 3000;
const CONNECT_MS = 20_000;
/** A last message needs a moment to leave. */
const LINGER_MS = 250;
const CONTROL_ID = 100;
const BULK_ID = 101;

/**
 * The line by which Shoal's peers know each other. Other clients ignore it, and must not be offered a second channel,
 * since webtorrent would take it for the first.
 */
const MARK = /^a=x-shoal:1 ([\da-f]{40}) ([\da-f]{40})\r?$/m;

/**
 * @param {unknown} sdp
 * @returns {{infoHash: string, peerId: string} | undefined}
 */
export function markOf(sdp) {
  const mark = typeof sdp === "string" ? sdp.match(MARK) : null;
  return mark ? { infoHash: mark[1], peerId: mark[2] } : undefined;
}

export class Connection {
  /** The channel for the classic wire is there. Its first message may follow at once. */
  onOpen = () => {};
  /** @type {((reason: string) => void)[]} */
  onClose = [];
  /** @type {Channel | undefined} */
  wire;
  /** @type {{control: Channel, bulk: Channel} | undefined} Only between Shoal's own peers. */
  shoal;
  initiator = false;
  closed = false;
  #rtc;
  #mark;
  #timer = 0;

  /**
   * @param {RTCConfiguration} configuration
   * @param {{infoHash: string, peerId: string}} self
   * @param {(message: string) => void} warn
   */
  constructor(configuration, { infoHash, peerId }, warn) {
    this.#mark = `a=x-shoal:1 ${infoHash} ${peerId}\r\n`;
    this.#rtc = new RTCPeerConnection(configuration);
    this.#rtc.onconnectionstatechange = () => {
      if (this.#rtc.connectionState === "failed") this.close("the connection broke");
    };
    // A refused credential changes no state, so this event is the only sign of it.
    this.#rtc.onicecandidateerror = ({ errorCode, url }) => {
      if (errorCode === 401) warn(`The relay ${url} refused the credentials. Get new ones.`);
    };
  }

  async offer() {
    this.initiator = true;
    const channel = this.#rtc.createDataChannel("wire");
    channel.addEventListener("open", () => this.#opened(channel), { once: true });
    return this.#describe();
  }

  /**
   * @param {unknown} offer
   * @param {number} millis how long the other side may take to connect
   */
  async answer(offer, millis = CONNECT_MS) {
    this.#rtc.ondatachannel = ({ channel }) => (this.wire ? channel.close() : this.#opened(channel));
    await this.#learn("offer", offer, millis);
    return this.#describe();
  }

  /** @param {unknown} answer */
  accept(answer) {
    return this.#learn("answer", answer, CONNECT_MS);
  }

  stats() {
    return this.#rtc.getStats();
  }

  /** @param {string} reason */
  close(reason) {
    if (this.closed) return;
    this.closed = true;
    clearTimeout(this.#timer);
    for (const channel of [this.wire, this.shoal?.control, this.shoal?.bulk]) channel?.onMessage(() => {});
    setTimeout(() => this.#rtc.close(), this.wire ? LINGER_MS : 0);
    for (const listener of this.onClose) listener(reason);
  }

  /**
   * @param {"offer" | "answer"} type
   * @param {unknown} sdp
   * @param {number} millis
   */
  async #learn(type, sdp, millis) {
    if (typeof sdp !== "string" || sdp.length > MAX_SDP || /^m=(?!application )/m.test(sdp)) {
      throw new Error(`its ${type} is malformed`);
    }
    this.#timer = window.setTimeout(() => this.close(`no way to it was found within ${seconds(millis)}`), millis);
    // libdatachannel copies the unknown lines of an offer to its answer.
    if (markOf(sdp) && !sdp.includes(this.#mark.trim())) {
      /** @type {(label: string, id: number) => Channel} */
      const agreed = (label, id) => this.#wrap(this.#rtc.createDataChannel(label, { negotiated: true, id }), true);
      this.shoal = { control: agreed("control", CONTROL_ID), bulk: agreed("bulk", BULK_ID) };
    }
    await this.#rtc.setRemoteDescription({ type, sdp }).catch(() => {
      throw new Error(`its ${type} is malformed`);
    });
  }

  async #describe() {
    const gathered = new Promise((resolve) => {
      this.#rtc.onicegatheringstatechange = () => this.#rtc.iceGatheringState === "complete" && resolve(undefined);
      setTimeout(resolve, GATHER_MS); // A STUN server that does not answer would hold it up for half a minute.
    });
    await this.#rtc.setLocalDescription();
    await gathered;
    if (this.closed) throw new Error("the connection was given up");
    return this.#rtc.localDescription?.sdp + this.#mark;
  }

  /** @param {RTCDataChannel} channel */
  #opened(channel) {
    if (this.closed) return;
    clearTimeout(this.#timer);
    this.wire = this.#wrap(channel, this.initiator);
    this.onOpen();
    // Only Chromium has userAgentData. The connection also works with the small buffers.
    if ("userAgentData" in navigator) this.#enlargeBuffers().catch(() => {});
  }

  /**
   * Chromium gives the socket of a data channel room for 56 packets, which overflows when its reader pauses for 5 ms.
   * SCTP then halves its rate, or stands still for seconds. A socket that might carry video gets 1 MiB, and keeps that
   * when the offer is taken back. The other side sees nothing of it.
   */
  async #enlargeBuffers() {
    const video = this.#rtc.addTransceiver("video", { direction: "inactive" });
    try {
      await this.#rtc.setLocalDescription();
      await this.#rtc.setLocalDescription({ type: "rollback" });
    } finally {
      video.stop();
    }
  }

  /**
   * @param {RTCDataChannel} channel
   * @param {boolean} speaksFirst
   */
  #wrap(channel, speaksFirst) {
    channel.addEventListener("close", () => this.close("it left"));
    return new Channel(channel, (failure) => this.close(reasonOf(failure)), speaksFirst);
  }
}
