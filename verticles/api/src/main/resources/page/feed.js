// Follows /v1/shoal/events, whose fields docs/embed/PAGE-ROUTES.md explains.

import { events, Refusal } from "./api.js";
import { check, isLost, wayNews } from "./machine-choice.js";

/**
 * @typedef {[first: number, last: number]} Layers
 * @typedef {{id: string, name: string, role: string, state: string, layers: Layers[], kernels: string, host: string, cores: number, memory_bytes?: number, used_bytes?: number, tokens_per_second_alone?: number, on_battery?: boolean, in_use?: boolean}} Machine
 * @typedef {{from: string, to: string, way?: string, why?: string}} Link
 * @typedef {{resident_bytes: number, hits: number, late: number, misses: number}} Experts
 * @typedef {{node: string, layers: Layers, tokens_per_second: number, busy: number, experts?: Experts}} Stage
 * @typedef {{node: string, state: string, share: number, trouble: string}} Member
 * @typedef {{layers: Layers, members: Member[], gain: number, exchange_ms: number, exchanges: number}} Group
 * @typedef {{node: string, verified_bytes: number, size: number, seconds_left: ?number, sources: Record<string, number>}} Transfer
 * @typedef {{message: string, remedy: string}} Problem
 *
 * @typedef {object} Swarm
 * @property {string} coordinator
 * @property {boolean} ready
 * @property {number} layers
 * @property {number} generations
 * @property {number} tokens_per_second
 * @property {number} hop_ms
 * @property {?string} model
 * @property {Machine[]} nodes
 * @property {{node: string, charge: string, evidence: string}[]} [liars]
 * @property {Stage[]} stages
 * @property {Group[]} [groups]
 * @property {string[]} [excluded]
 * @property {Link[]} links
 * @property {Transfer[]} transfers
 * @property {?Problem} problem
 */

const RETRY_MILLIS = 1000;
const SILENCE_MILLIS = 15_000;

/**
 * @param {() => string} model whose pipeline is wanted
 * @param {(swarm: Swarm | undefined) => void} show gets undefined while the coordinator does not answer
 * @returns {() => void} connects anew
 */
export function follow(model, show) {
  let connection = new AbortController();
  let timer = 0;

  /** @param {number} millis */
  function lost(millis) {
    show(undefined);
    clearTimeout(timer);
    timer = window.setTimeout(connect, millis);
  }

  async function connect() {
    connection.abort();
    clearTimeout(timer);
    // A browser opens six connections to a host at most, so hidden tabs give theirs up.
    if (document.hidden) return;
    connection = new AbortController();
    const { signal } = connection;
    try {
      for await (const swarm of events(`v1/shoal/events?${new URLSearchParams({ model: model() })}`, signal)) {
        clearTimeout(timer);
        timer = window.setTimeout(() => lost(0), SILENCE_MILLIS);
        show(/** @type {Swarm} */ (swarm));
      }
      // A machine ends its feed when another one leads, and forwards the next.
      clearTimeout(timer);
      timer = window.setTimeout(connect, RETRY_MILLIS);
    } catch (failure) {
      if (signal.aborted) return;
      if (!(failure instanceof Refusal)) {
        console.warn(failure);
        check();
      }
      lost(RETRY_MILLIS);
    }
  }

  document.addEventListener("visibilitychange", connect);
  wayNews.addEventListener("change", () => (isLost ? show(undefined) : connect()));
  connect();
  return connect;
}
