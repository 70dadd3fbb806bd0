// Meets the other tabs that keep the same model, through the machine.

import { ask, events } from "./api.js";

/** @typedef {{id: string, tabs?: string[], from: string, offer?: string, answer?: string}} Signal */

/** These tabs introduce the rest. */
const OFFERS = 3;

/**
 * @param {import("./peer/index.js").P2PSwarm} swarm
 * @param {string} path
 * @param {AbortSignal} signal
 * @param {(count: number) => void} onGreeting gets the number of tabs that were there first
 */
export async function meetTabs(swarm, path, signal, onGreeting) {
  let self = "";
  /** @type {Map<string, (answer: string) => void>} */
  const offered = new Map();

  /** @param {string} to */
  async function offerTo(to) {
    const { offer, accept } = await swarm.createOffer();
    offered.set(to, accept);
    await ask(path, signal, { from: self, to, offer });
  }

  /** @param {Signal} heard */
  async function hear({ id, tabs, from, offer, answer }) {
    if (tabs) {
      self = id;
      onGreeting(tabs.length);
      await Promise.all(tabs.slice(0, OFFERS).map(offerTo));
    } else if (offer) await ask(path, signal, { from: self, to: from, answer: await swarm.answerOffer(offer) });
    else if (answer) offered.get(from)?.(answer);
  }

  // The machine has every piece, so a tab that cannot be met is no loss.
  for await (const heard of events(path, signal)) hear(/** @type {Signal} */ (heard)).catch(() => {});
}
