// Brings the model that this device keeps, and then hands it on to other tabs while the page is open.

import { ask, credentials, insist, Refusal, reasonOf } from "./api.js";
import { amendCopy, copy, copyNews, inTurn, noteLoss, onWanted, withPieces } from "./copy.js";
import { iceOptions } from "./ice.js";
import { meetTabs } from "./lobby.js";
import { keepShell } from "./shell.js";
import { base, line, pause } from "./way.js";
import { FILES, loadModel } from "./wllama.js";

/**
 * @import { Copy } from "./copy.js"
 * @import { Options, P2PSwarm, Stats } from "./peer/index.js"
 *
 * @typedef {import("./ice.js").Ice & {magnet: string, tabs: boolean}} Invitation
 */

/** How long the machine is spared while the first tab connects. */
const MEETING_MILLIS = 3000;
const FULL = "The browser has no room for the model. Free some storage on this device, and fetch it again.";
const STALLED = "The machines that are on do not give all of the model. Switch the others on, and fetch it again.";

/** @type {{stop: AbortController, state: Copy["state"], swarm?: P2PSwarm} | undefined} */
let job;

/** @returns {Stats | undefined} while this tab has the pieces open */
export const progress = () => job?.swarm?.getStats();

/** The peer module's files are kept since the page has loaded them, but for its worker. */
export async function keepEngine() {
  await import("./peer/index.js");
  await keepShell([...FILES, "page/peer/opfs-worker.js"]);
}

/** @param {AbortSignal} signal */
const ended = (signal) =>
  new Promise((resolve) => (signal.aborted ? resolve(0) : signal.addEventListener("abort", resolve)));

/**
 * Opens the pieces with this machine as their web seed.
 * @param {Copy} wanted
 * @param {AbortSignal} signal
 * @param {(swarm: P2PSwarm, isWhole: boolean, met: Promise<unknown>) => Promise<unknown>} work
 */
async function inSwarm({ model }, signal, work) {
  const path = `v1/shoal/copies/${model.meta?.digest}`;
  /** @returns {Promise<Invitation>} */
  const invite = async () => (await ask(path, signal)).json();
  const invitation = await invite();
  const torrent = await (await ask(`${path}/torrent`, signal)).arrayBuffer();
  signal.throwIfAborted();
  amendCopy({ magnet: invitation.magnet });
  const headers = credentials();
  /** @type {Options} */
  const options = {
    ...(invitation.tabs && iceOptions(invitation, invite)),
    webSeeds: [`${base}${path}/file`],
    fetch: (url, init) => fetch(url, { ...init, headers: { ...init.headers, ...headers } }),
  };
  const own = job;
  const left = new AbortController();
  await withPieces(torrent, options, async (swarm, isWhole) => {
    if (own) own.swarm = swarm;
    const met = new Promise((resolve) => {
      if (!invitation.tabs) return resolve(0);
      pause(MEETING_MILLIS).then(resolve);
      swarm.on("peer", () => pause(200).then(resolve)); // Its list of pieces comes next.
      meetTabs(swarm, `${path}/tabs`, left.signal, (count) => count || resolve(0)).catch(resolve);
    });
    await work(swarm, isWhole, met);
  }).finally(() => {
    left.abort();
    if (own) own.swarm = undefined;
  });
}

/**
 * A download that stands still begins anew with what it has, at whichever machine answers.
 * @param {Copy} wanted
 * @param {AbortSignal} signal
 */
async function bring(wanted, signal) {
  /** @type {unknown} */
  let fatal;
  await insist(signal, (patience, onProgress) =>
    inSwarm(wanted, signal, async (swarm, _, met) => {
      const stalled = new AbortController();
      let timer = 0;
      function grown() {
        clearTimeout(timer);
        timer = window.setTimeout(() => stalled.abort(new Error(STALLED)), patience);
      }
      await met;
      grown();
      swarm.on("progress", onProgress);
      try {
        const either = AbortSignal.any([signal, stalled.signal, line.signal]);
        either.throwIfAborted();
        await swarm.downloadAll(grown, { signal: either });
      } catch (failure) {
        if (/** @type {{code?: string}} */ (failure).code !== "full") throw failure;
        fatal = new Error(FULL);
        return;
      } finally {
        clearTimeout(timer);
      }
      // A model that this browser cannot run must show that now, and not on the train.
      await loadModel(swarm, wanted.model).then(
        (engine) => engine.exit(),
        (failure) => {
          fatal = new Error(`This browser cannot run the model (${failure.message}). Keep a smaller or an older one.`);
        },
      );
      const { bySource, corrupt } = swarm.getStats();
      if (!signal.aborted) amendCopy({ came: { tabs: bySource.tab, corrupt } });
    }),
  );
  if (fatal) throw fatal;
}

/**
 * @param {Copy} wanted
 * @param {AbortSignal} signal
 */
async function fetchAll(wanted, signal) {
  try {
    const shown = await insist(signal, async () => {
      await ask(`v1/shoal/copies/${wanted.model.meta?.digest}`, signal); // A refusal comes before any large file.
      return (await ask("api/show", signal, { model: wanted.model.id })).json();
    });
    await keepEngine();
    await bring(wanted, signal);
    if (!signal.aborted) amendCopy({ state: "whole", system: shown.system });
  } catch (failure) {
    if (signal.aborted) return;
    const { name, message } = /** @type {Error} */ (failure);
    const isOfShoal = failure instanceof Refusal || failure instanceof TypeError;
    amendCopy({
      state: "stopped",
      trouble: name === "QuotaExceededError" ? FULL : isOfShoal ? reasonOf(failure) : message,
    });
  }
}

/**
 * Each visit verifies the copy, so a loss shows while it can still be made good.
 * @param {Copy} wanted
 * @param {AbortSignal} signal
 */
const handOn = (wanted, signal) =>
  inSwarm(wanted, signal, async (swarm, isWhole) => (isWhole ? ended(signal) : noteLoss(swarm)));

/** Does what the copy's state asks for, in one tab of the browser at a time. */
function follow() {
  if (job && job.state === copy?.state) return;
  job?.stop.abort();
  const wanted = copy;
  job = wanted && { stop: new AbortController(), state: wanted.state };
  if (!wanted || !job || wanted.state === "stopped") return;
  const { signal } = job.stop;
  // A whole copy answers also if it cannot be handed on.
  inTurn(signal, () => (wanted.state === "coming" ? fetchAll : handOn)(wanted, signal)).catch(() => {});
}

export function followCopy() {
  const letGo = () => job?.state === "whole" && job.stop.abort();
  onWanted(letGo);
  document.addEventListener("freeze", letGo); // A frozen tab would not hear that another needs the pieces.
  copyNews.addEventListener("change", follow);
  follow();
}
