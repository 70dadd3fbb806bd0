// Which machine the page asks. The page stays at its own origin, with its storage; only its requests go elsewhere.

import { isPersonal, key, refusal } from "./key.js";
import { challenge, PROBE_MILLIS } from "./link.js";
import { load, save } from "./storage.js";

/** The feed beats every second, also during a long prompt or a load. */
const QUIET_MILLIS = 3000;
/** A phone that wakes up needs a moment for its Wi-Fi. */
const ALONE_MILLIS = 2000;
const HOME = new URL(".", location.href).href;

export let base = HOME;
/** Whether the machine does not answer, and no other has been found yet. */
export let isLost = false;
/** Whether all other machines have been tried in vain too. */
export let isAlone = false;
/** Counts the times that the machine was found gone. */
export let absences = 0;
/** Is aborted when the page turns to another machine. After a power cut nothing else would end the old requests. */
export let line = new AbortController();
/** Fires "change" when `isLost` or `isAlone` changes. */
export const wayNews = new EventTarget();

/** @param {string} name */
const stored = (name) => (load(name)?.match(/https?:[^"]+/g) ?? []).map(String);

let origins = stored("origins");
let heardAt = performance.now();
/** The same by the calendar, which also runs while the device sleeps. */
let heardOn = Date.now();
let needs = 0;
/** @type {Promise<void> | undefined} */
let checking;

export const isHome = () => base === HOME;

/** Only a person's key is known to the other machines. */
export const others = () => (isPersonal() ? origins.map((origin) => `${origin}/`).filter((each) => each !== base) : []);

/** @param {number} millis */
export const pause = (millis) => new Promise((resolve) => setTimeout(resolve, millis));

/**
 * @template T
 * @param {Promise<T>} promise
 * @param {AbortSignal} [signal]
 * @returns {Promise<T>}
 */
export const unlessAborted = (promise, signal) =>
  new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    signal?.addEventListener("abort", () => reject(signal.reason));
    promise.then(resolve, reject);
  });

/** @typedef {{origins: string[], members?: string[]}} Origins */

/** @param {Origins} named by the swarm now. Any other may be a removed machine, and must get no key. */
export function remember(named) {
  origins = [...new Set([...named.origins, ...(named.members ?? [])])];
  save("origins", JSON.stringify(origins));
}

export function heard() {
  heardAt = performance.now();
  heardOn = Date.now();
}

/** Call it before a key is sent. After a silence the device may be in another network, where the address is somebody else's. */
export async function confirmMachine() {
  if (isHome() || (!isLost && Date.now() - heardOn <= QUIET_MILLIS)) return;
  await probe(base);
  heard();
}

/**
 * Watches the machine during this work, also while the page is hidden.
 * @template T
 * @param {() => Promise<T>} work
 */
export function watching(work) {
  needs++;
  return work().finally(() => needs--);
}

/** Resolves once a machine answers: the same one, or another. */
export function check() {
  checking ??= search().finally(() => {
    checking = undefined;
    heard();
  });
  return checking;
}

/**
 * Sends no key, and fails unless a machine of this swarm answers.
 * @param {string} address
 */
async function probe(address) {
  // The page's own origin can read the key anyway, and a certificate proves its name. Without a valid key nothing is at stake.
  const isTrusted =
    address === HOME || address.startsWith("https:") || (address === base && (refusal || !isPersonal()));
  if (!(await (isTrusted ? servesPage(address) : knowsKey(address)))) throw new Error(`${address} does not answer`);
  return address;
}

/** @param {string} address whose answer a browser shows only if CORS admits this page */
const servesPage = (address) =>
  fetch(address, { method: "HEAD", cache: "no-store", signal: AbortSignal.timeout(PROBE_MILLIS) }).then(
    ({ ok }) => ok,
    () => false,
  );

/**
 * CORS proves nothing here, since every swarm admits the pages of all private addresses.
 * @param {string} address
 */
async function knowsKey(address) {
  return (await challenge(new URL(address).origin, key)) ?? false;
}

async function search() {
  const began = performance.now();
  let found = await probe(base).catch(() => "");
  if (found || heardAt > began) return;
  absences++;
  setLost(true);
  const lostAt = performance.now();
  while (!found) {
    const round = performance.now();
    found = await Promise.any([...new Set([base, HOME, ...others()])].map(probe)).catch(() => "");
    if (heardAt > round) found = base;
    if (!found && !isAlone && performance.now() - lostAt > ALONE_MILLIS) setLost(true, true);
    if (!found) await pause(1000);
  }
  if (found !== base) {
    base = found;
    line.abort();
    line = new AbortController();
  }
  setLost(false);
}

/** @param {boolean} lost */
function setLost(lost, alone = false) {
  isLost = lost;
  isAlone = alone;
  wayNews.dispatchEvent(new Event("change"));
}

setInterval(() => (needs || !document.hidden) && performance.now() - heardAt > QUIET_MILLIS && check(), 500);
