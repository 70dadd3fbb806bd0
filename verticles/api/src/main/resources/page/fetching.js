// Brings the model that this device keeps, and then hands it on to other tabs while the page is open.

import { ask, credentials, insist, Refusal, reasonOf, SILENCE_MILLIS } from "./api.js";
import { iceOptions } from "./ice.js";
import { amendCopy, copy, copyNews, inTurn, keptHash, noteLoss, onWanted, withPieces } from "./kept-model.js";
import { meetTabs } from "./lobby.js";
import { base, line, pause } from "./machine-choice.js";
import { keepShell } from "./shell.js";
import { anyOf } from "./signals.js";
import { load, save } from "./storage.js";
import { FILES, loadModel } from "./wllama.js";

/**
 * @import { Copy } from "./kept-model.js"
 * @import { Options, P2PSwarm, Stats } from "./peer/index.js"
 *
 * @typedef {import("./ice.js").Ice & {magnet: string, tabs: boolean}} Invitation
 */

/** How long the machine is spared while the first tab connects. */
const MEETING_MILLIS = 3000;
const FULL = "The browser has no room for the model. Free some storage on this device, and fetch it again.";
const ENDED_IN_TRIAL =
  "The page ended while it tried the model, which may be too large for this device. Keep a smaller one.";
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
async function inSwarm({ model, state }, signal, work) {
  const path = `v1/shoal/copies/${model.meta?.digest}`;
  /** @returns {Promise<Invitation>} */
  const invite = async () => (await ask(path, signal)).json();
  const invitation = await invite();
  const only = keptHash();
  // The same file under another name has another info-hash, and so another place in the storage.
  if (only && only !== keptHash(invitation.magnet)) {
    if (state === "whole") throw new Refusal("the swarm has this model under another name");
    await (await import("./peer/index.js")).clearStorage({ only });
  }
  const torrent = await (await ask(`${path}/torrent`, signal)).arrayBuffer();
  signal.throwIfAborted();
  amendCopy({ magnet: invitation.magnet });
  const headers = credentials();
  /** @type {Options & {signal: AbortSignal}} */
  const options = {
    ...(invitation.tabs && iceOptions(invitation, invite)),
    signal,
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
 * Fails if the download stands still, so that it begins anew with what it has, at whichever machine answers.
 * @param {P2PSwarm} swarm
 * @param {AbortSignal} signal
 * @param {number} patience how many times the usual silence it bears
 * @returns {Promise<boolean>} false if there is no room
 */
async function download(swarm, signal, patience) {
  const stalled = new AbortController();
  let timer = 0;
  function grown() {
    clearTimeout(timer);
    timer = window.setTimeout(() => stalled.abort(new Error(STALLED)), patience * SILENCE_MILLIS);
  }
  try {
    const either = anyOf(signal, stalled.signal, line.signal);
    either.throwIfAborted();
    grown();
    await swarm.downloadAll(grown, { signal: either });
    return true;
  } catch (failure) {
    if (/** @type {{code?: string}} */ (failure).code === "full") return false;
    throw failure;
  } finally {
    clearTimeout(timer);
  }
}

/**
 * A model that this browser cannot run must show that now, and not on the train.
 * @param {P2PSwarm} swarm
 * @param {Copy} wanted
 * @returns {Promise<string>} the trouble, if any
 */
const tryOut = (swarm, { model }) =>
  loadModel(swarm, model).then(
    (engine) => engine.exit().then(() => ""),
    (failure) => `This browser cannot run the model (${failure.message}). Keep a smaller or an older one.`,
  );

/**
 * iOS ends a tab that takes too much memory without a word, and the next visit must not try the same again.
 * @type {typeof tryOut}
 */
function markedTrial(swarm, wanted) {
  save("trial", "");
  return tryOut(swarm, wanted).finally(() => save("trial", null));
}

/**
 * @param {Copy} wanted
 * @param {AbortSignal} signal
 */
async function fetchAll(wanted, signal) {
  if (load("trial") !== null) {
    save("trial", null);
    return amendCopy({ state: "stopped", trouble: ENDED_IN_TRIAL });
  }
  try {
    await insist(signal, async (patience, onProgress) => {
      await inSwarm(wanted, signal, async (swarm, _, met) => {
        const { system } = await (await ask("api/show", signal, { model: wanted.model.id })).json();
        await Promise.all([keepEngine(), met]);
        const trouble = (await download(swarm.on("progress", onProgress), signal, patience))
          ? await markedTrial(swarm, wanted)
          : FULL;
        signal.throwIfAborted();
        if (trouble || !job) return amendCopy({ state: "stopped", trouble });
        const { bySource, corrupt } = swarm.getStats();
        job.state = "whole"; // This job goes on, and hands the copy on.
        amendCopy({ state: "whole", system, came: { tabs: bySource.tab, corrupt } });
        await ended(signal);
      });
    });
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
async function handOn(wanted, signal) {
  try {
    await inSwarm(wanted, signal, async (swarm, isWhole) => (isWhole ? ended(signal) : noteLoss(swarm)));
  } catch (failure) {
    // The swarm may have dropped or renamed the model, which the device keeps all the same.
    if (failure instanceof Refusal)
      await withPieces(wanted.magnet ?? "", { signal }, async (swarm, isWhole) => isWhole || noteLoss(swarm));
  }
}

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
