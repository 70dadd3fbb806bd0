// Turns offers and answers into connections: at most one for each peer, however it was found.

import { fromHex, toLatin1 } from "./bytes.js";
import { Connection, markOf } from "./connection.js";
import { reasonOf } from "./errors.js";

/**
 * @typedef {object} MeshHost
 * @property {{infoHash: string, peerId: string}} self
 * @property {number} maxPeers
 * @property {() => Promise<RTCConfiguration>} configuration
 * @property {(id: string, connection: Connection) => void} opened
 * @property {(message: string) => void} warn
 */

/**
 * Most clients' ids are text, whose hex would be all digits.
 * @param {string} id
 */
export const shortId = (id) => toLatin1(fromHex(id)).match(/\w{6}$/)?.[0] ?? id.slice(-6);

export class Mesh {
  /** @type {Map<string, Connection>} Open, or on their way. */
  #connections = new Map();
  /** @type {Set<Connection>} */
  #offers = new Set();
  /** @type {Set<string>} */
  #banned = new Set();
  #host;
  #closed = false;

  /** @param {MeshHost} host */
  constructor(host) {
    this.#host = host;
  }

  get size() {
    return this.#connections.size;
  }

  get room() {
    return this.#closed ? 0 : this.#host.maxPeers - this.size;
  }

  /** @param {string} id */
  has(id) {
    return this.#connections.has(id);
  }

  /** @param {string} id of a peer that could be connected */
  wants(id) {
    return this.#welcomes(id) && !this.has(id);
  }

  /** @param {string} id */
  ban(id) {
    this.#banned.add(id);
  }

  /** The caller passes the connection to accept or withdraw. */
  async offer() {
    const connection = this.#create(await this.#host.configuration());
    this.#offers.add(connection);
    if (this.#closed) this.withdraw(connection);
    return { connection, sdp: await connection.offer() };
  }

  /** @param {Connection} connection nothing happens if its offer was answered */
  withdraw(connection) {
    if (this.#offers.delete(connection)) connection.close("nobody answered");
  }

  /**
   * @param {unknown} sdp an offer
   * @param {string | undefined} id undefined for the one that the offer names
   * @param {number} [millis] how long the answer may be on its way
   * @returns {Promise<string | undefined>} the answer; undefined if the peer is not wanted
   */
  async answer(sdp, id = this.#named(sdp), millis = undefined) {
    const configuration = await this.#host.configuration();
    if (!this.#welcomes(id) || this.#connections.has(id) || this.room <= 0) return undefined;
    const connection = this.#create(configuration);
    this.#keep(id, connection);
    return connection.answer(sdp, millis).catch((failure) => void connection.close(reasonOf(failure)));
  }

  /**
   * @param {Connection} connection
   * @param {unknown} sdp the answer to its offer
   * @param {string | undefined} id undefined for the one that the answer names
   */
  accept(connection, sdp, id = this.#named(sdp)) {
    const other = id ? this.#connections.get(id) : undefined;
    // Where two peers have answered each other, both keep the offer of the smaller id.
    const wins = other ? !other.initiator && !other.wire && this.#host.self.peerId < String(id) : this.room > 0;
    if (!this.#offers.has(connection) || !this.#welcomes(id) || !wins) {
      this.withdraw(connection);
      return false;
    }
    this.#offers.delete(connection);
    this.#keep(id, connection);
    other?.close("there is another connection");
    connection.accept(sdp).catch((failure) => connection.close(reasonOf(failure)));
    return true;
  }

  close() {
    this.#closed = true;
    for (const connection of [...this.#offers, ...this.#connections.values()]) connection.close("this peer leaves");
  }

  /** @param {RTCConfiguration} configuration */
  #create(configuration) {
    return new Connection(configuration, this.#host.self, this.#host.warn);
  }

  /** @param {unknown} sdp */
  #named(sdp) {
    const mark = markOf(sdp);
    return mark?.infoHash === this.#host.self.infoHash ? mark.peerId : undefined;
  }

  /**
   * @param {string | undefined} id
   * @returns {id is string}
   */
  #welcomes(id) {
    return id !== undefined && id !== this.#host.self.peerId && !this.#banned.has(id);
  }

  /**
   * @param {string} id
   * @param {Connection} connection
   */
  #keep(id, connection) {
    this.#connections.set(id, connection);
    connection.onClose.push((reason) => {
      if (this.#connections.get(id) !== connection) return;
      this.#connections.delete(id);
      if (!connection.wire && !this.#closed) this.#host.warn(`Peer ${shortId(id)} was not reached: ${reason}.`);
    });
    connection.onOpen = () => this.#host.opened(id, connection);
  }
}
