import { KIB } from "./bytes.js";
import { Emitter } from "./emitter.js";
import { reasonOf } from "./errors.js";

/** @typedef {Record<string, unknown>} Json */

const FIRST_PAUSE_MS = 1000;
const LONGEST_PAUSE_MS = 60_000;
const MAX_MESSAGE = 256 * KIB;

/**
 * @param {unknown} value
 * @returns {Json} an empty object for what is none
 */
export const fields = (value) => (typeof value === "object" && value ? /** @type {Json} */ (value) : {});

/**
 * @param {unknown} text
 * @returns {Json}
 */
export function parseJson(text) {
  try {
    if (typeof text === "string" && text.length <= MAX_MESSAGE && text.startsWith("{")) return JSON.parse(text);
  } catch {
    // The parser's own message would quote the stranger's text.
  }
  throw new Error("it sent malformed JSON");
}

/** @typedef {{open: [], message: [Json], down: [], trouble: [reason: string]}} SocketEvents */

/**
 * A WebSocket for JSON objects that connects again, after pauses that double.
 * @extends {Emitter<SocketEvents>}
 */
export class JsonSocket extends Emitter {
  #url;
  /** @type {WebSocket | undefined} */
  #socket;
  #pause = FIRST_PAUSE_MS;
  #timer = 0;

  /** @param {string} url */
  constructor(url) {
    super();
    this.#url = url;
    this.#timer = window.setTimeout(() => this.#connect());
  }

  get isOpen() {
    return this.#socket?.readyState === WebSocket.OPEN;
  }

  /** @param {object} message is dropped while there is no connection */
  send(message) {
    if (this.isOpen) this.#socket?.send(JSON.stringify(message));
  }

  /** Gives up a connection whose other end is silent. */
  restart() {
    this.close();
    this.emit("trouble", "it does not answer, and is tried again");
    this.#timer = window.setTimeout(() => this.#connect(), this.#pause * (0.75 + Math.random() / 2));
    this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE_MS);
    this.emit("down");
  }

  close() {
    clearTimeout(this.#timer);
    if (!this.#socket) return;
    Object.assign(this.#socket, { onopen: null, onmessage: null, onclose: null }).close();
    this.#socket = undefined;
  }

  #connect() {
    try {
      this.#socket = new WebSocket(this.#url);
    } catch (failure) {
      this.emit("trouble", reasonOf(failure));
      this.emit("down");
      return;
    }
    this.#socket.onopen = () => this.emit("open");
    this.#socket.onclose = () => this.restart();
    this.#socket.onmessage = ({ data }) => {
      try {
        const message = parseJson(data);
        this.#pause = FIRST_PAUSE_MS;
        this.emit("message", message);
      } catch (failure) {
        this.emit("trouble", reasonOf(failure));
      }
    };
  }
}
