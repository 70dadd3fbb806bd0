// This tab as a peer of the model's swarm. The module shoal-peer is loaded when the user joins.

import { ask } from "./api.js";
import { byId, element, showActions, update } from "./dom.js";
import { bytes } from "./format.js";
import { iceOptions } from "./ice.js";
import { keptHash } from "./kept-model.js";
import { load, save } from "./storage.js";
import { TabView } from "./tabview.js";

/**
 * @import { Model } from "./models.js"
 * @import { GenerationRequest, P2PSwarm, Token } from "./peer/index.js"
 *
 * @typedef {import("./ice.js").Ice & {problem: ?string, magnet: string, trackers: string[], web_seeds: string[]}} Invitation
 */

const DRAW_MILLIS = 250;
const HTTP_PING_MILLIS = 5000;
/** A model gets its magnet link only once it is hashed. */
const ASK_AGAIN_MILLIS = 10_000;
const WARNING_MILLIS = 20_000;
const MOST_WARNINGS = 4;

const card = byId("tab", HTMLElement);
const offer = byId("tab-offer", HTMLElement);
const notes = byId("tab-notes", HTMLElement);
const actions = byId("tab-actions", HTMLElement);
const usePeer = byId("use-peer", HTMLInputElement);

/** @type {Model | undefined} */
let chosen;
/** @type {{swarm: P2PSwarm, timers: number[], fetching?: AbortController} | undefined} */
let joined;
let isJoining = false;
let canJoin = false;
let askedAt = 0;
/** A reload joins again, and goes on with what is stored. */
let rejoins = load("peer", "sessionStorage");

const ACTIONS = { "Join as a peer": join, Pause: pause, Resume: fetchAll, Leave: leave, "Delete the copy": deleteCopy };

/** @param {Model | undefined} model the one that the user has chosen */
export async function offerModel(model) {
  if (model?.file !== chosen?.file) [canJoin, askedAt] = [false, 0];
  chosen = model;
  if (model && isSecureContext && !canJoin && Date.now() - askedAt > ASK_AGAIN_MILLIS) {
    askedAt = Date.now();
    const invitation = await invitationTo(model.file).catch(() => undefined);
    if (model.file === chosen?.file) canJoin = Boolean(invitation);
  }
  if (canJoin && chosen?.file === rejoins) join();
  show();
}

/**
 * Yields nothing unless the user has chosen to use peers, and ends early where they fail.
 * @param {GenerationRequest} request
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<Token>}
 */
export async function* generateByPeers(request, signal) {
  if (joined && usePeer.checked) yield* joined.swarm.generate(request, { signal, fallback: async function* () {} });
}

function show() {
  card.hidden = !canJoin && !joined && load("copy") === null;
  offer.hidden = !canJoin || Boolean(joined);
  byId("tab-joined", HTMLElement).hidden = !joined;
  if (chosen) {
    const size = chosen.meta ? ` (${bytes(chosen.meta.size)})` : "";
    offer.textContent = `Keep a copy of ${chosen.id}${size} in this browser, and hand it on to other tabs and nodes. Peers see this device's address.`;
  }
  const stats = joined?.swarm.getStats();
  /** @type {(keyof typeof ACTIONS | false)[]} */
  const names = stats
    ? [!(stats.size && stats.bytes === stats.size) && (joined?.fetching ? "Pause" : "Resume"), "Leave"]
    : [canJoin && "Join as a peer", load("copy") !== null && "Delete the copy"];
  showActions(actions, ACTIONS, names);
}

/** @param {unknown} trouble a sentence, an error, or nothing */
function note(trouble) {
  const text = trouble instanceof Error ? trouble.message : trouble;
  update(notes, text ? [element("small", {}, String(text))] : []);
}

/** @param {string} warning the swarm has gone on, so it is soon out of date */
function noteBriefly(warning) {
  const line = notes.appendChild(element("div", {}, element("small", {}, warning)));
  if (notes.children.length > MOST_WARNINGS) notes.firstChild?.remove();
  setTimeout(() => line.remove(), WARNING_MILLIS);
}

/**
 * @param {string} model
 * @returns {Promise<Invitation>}
 */
async function invitationTo(model) {
  const invitation = await (await ask(`v1/shoal/peer?${new URLSearchParams({ model })}`)).json();
  if (invitation.problem) throw new Error(invitation.problem);
  return invitation;
}

async function join() {
  const model = chosen?.file;
  if (!model || joined || isJoining) return;
  isJoining = true;
  rejoins = null;
  note("");
  try {
    const [{ P2PSwarm }, invitation] = await Promise.all([import("./peer/index.js"), invitationTo(model)]);
    const swarm = new P2PSwarm(invitation.magnet, {
      trackers: invitation.trackers,
      webSeeds: invitation.web_seeds,
      ...iceOptions(invitation, () => invitationTo(model)),
      remoteGeneration: true, // The checkbox decides whether it is used.
    });
    const view = new TabView(swarm, model);
    await swarm.on("warning", noteBriefly).on("done", show).join();
    const timers = [
      window.setInterval(() => view.draw(), DRAW_MILLIS),
      window.setInterval(() => view.timeHttp(), HTTP_PING_MILLIS),
    ];
    joined = { swarm, timers };
    save("peer", model, "sessionStorage");
    save("copy", "");
    fetchAll();
    view.timeHttp();
    view.draw();
    card.scrollIntoView({ block: "nearest" });
  } catch (failure) {
    note(failure);
  } finally {
    isJoining = false;
  }
}

function fetchAll() {
  if (!joined) return;
  const fetching = new AbortController();
  joined.fetching = fetching;
  joined.swarm.downloadAll(undefined, fetching).catch((failure) => {
    if (fetching.signal.aborted) return;
    note(failure);
    pause();
  });
  show();
}

function pause() {
  joined?.fetching?.abort();
  if (joined) joined.fetching = undefined;
  show();
}

async function leave() {
  pause();
  const left = joined;
  joined = undefined;
  usePeer.checked = false;
  for (const timer of left?.timers ?? []) clearInterval(timer);
  save("peer", null, "sessionStorage");
  await left?.swarm.leave();
  note("");
  show();
}

async function deleteCopy() {
  await (await import("./peer/index.js")).clearStorage({ except: keptHash() }).catch(note);
  save("copy", null);
  show();
}
