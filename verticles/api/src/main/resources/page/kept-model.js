// The model that this device keeps: the page's note of it, and its pieces in the browser's storage.

import { unlessAborted } from "./machine-choice.js";
import { load, save } from "./storage.js";

/**
 * @import { Model } from "./models.js"
 * @import { Options, P2PSwarm } from "./peer/index.js"
 *
 * @typedef {object} Copy
 * @property {Model} model
 * @property {"coming" | "whole" | "stopped"} state
 * @property {string} [trouble] why it has stopped
 * @property {{tabs: number, corrupt: number}} [came] the bytes from other tabs, and the pieces that were damaged
 * @property {string} [magnet]
 * @property {string} [system] the model's own system prompt
 */

const LOCK = "shoal-copy";

/** @returns {Copy | undefined} */
function noted() {
  try {
    const note = JSON.parse(load("kept") ?? "null");
    return note?.model?.meta ? note : undefined;
  } catch {
    return undefined;
  }
}

export let copy = noted();
/** Fires "change" when `copy` changes, also by another tab. */
export const copyNews = new EventTarget();

/** The model with which this device can answer. */
export const keptModel = () => (copy?.state === "whole" ? copy.model : undefined);

/** The name of the copy in shoal-peer's storage. */
export const keptHash = (magnet = copy?.magnet) => magnet?.match(/btmh:1220(\w{40})/)?.[1];

/** @param {Copy | undefined} next */
export function noteCopy(next) {
  copy = next;
  save("kept", next ? JSON.stringify(next) : null);
  copyNews.dispatchEvent(new Event("change"));
}

/** @param {Partial<Copy>} change */
export const amendCopy = (change) => copy && noteCopy({ ...copy, ...change });

addEventListener("storage", ({ key }) => {
  if (key !== "shoal.kept") return;
  copy = noted();
  copyNews.dispatchEvent(new Event("change"));
});

const requests = new BroadcastChannel(LOCK);

/** @param {() => void} listener must let go of the pieces, since this tab or another needs them */
export const onWanted = (listener) => new BroadcastChannel(LOCK).addEventListener("message", listener);

/** Asks the tab that hands the copy on to let go of it. */
export const wantPieces = () => requests.postMessage("");

/**
 * Only one tab of a browser can have the pieces open, so this waits for its turn.
 * @template T
 * @param {AbortSignal} signal ends the wait
 * @param {() => Promise<T>} work
 * @returns {Promise<T>}
 */
export const inTurn = (signal, work) => navigator.locks.request(LOCK, { signal }, work);

/**
 * Opens the pieces for some work, and verifies them. Call it in this tab's turn.
 * @template T
 * @param {string | ArrayBuffer} source a magnet link or a torrent
 * @param {Options & {signal?: AbortSignal}} options the signal ends the verifying
 * @param {(swarm: P2PSwarm, isWhole: boolean) => Promise<T>} work
 */
export async function withPieces(source, { signal, ...options }, work) {
  const { P2PSwarm } = await import("./peer/index.js");
  const swarm = new P2PSwarm(source, { ...options, memoryBytes: 0 });
  try {
    await swarm.join();
    // Without a size the storage has lost the torrent too.
    if (swarm.getStats().size) await unlessAborted(swarm.getContent(), signal);
    const { size, bytes } = swarm.getStats();
    return await work(swarm, size > 0 && bytes === size);
  } finally {
    await swarm.leave();
  }
}

/**
 * Notes that the copy cannot answer any more.
 * @param {P2PSwarm} swarm
 * @returns {string} why, and the remedy
 */
export function noteLoss(swarm) {
  const cause = swarm.getStats().corrupt
    ? "A piece of the kept model is damaged."
    : "The browser has cleared the kept model.";
  const trouble = `${cause} Fetch it again in the menu, while Shoal can be reached.`;
  amendCopy({ state: "stopped", trouble });
  return trouble;
}
