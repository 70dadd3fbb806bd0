// Who uses this device: joining by a link, typing a key, and what the swarm lets that person do.

import { lookUp, Refusal, reasonOf, repeat, request } from "./api.js";
import { offerDetails, worded } from "./details.js";
import { deviceName, isHomeScreenApp } from "./device.js";
import { byId, copyButton } from "./dom.js";
import { dotted, percent, sentence } from "./format.js";
import { isPersonal, key, keyNews, refusal, refuse, takeFromAddress, useKey } from "./key.js";
import { entrancePath, SPENT } from "./link.js";
import { check, pause, remember } from "./machine-choice.js";
import { load, save } from "./storage.js";

/** @typedef {{name: ?string, may_manage: boolean, daily_tokens: number, tokens_today: number}} Me */

const REFRESH_MILLIS = 5000;
const CLEARING_DUE = "clearing-due";
const NEW_LINK = "Ask whoever runs Shoal for a new link.";

const joinDialog = byId("join-dialog", HTMLDialogElement);
const keyDialog = byId("key-dialog", HTMLDialogElement);
const device = byId("device", HTMLInputElement);
const field = byId("key", HTMLInputElement);
const keyTrouble = byId("key-refused", HTMLElement);

/** @type {Me | undefined} undefined until the swarm has told */
export let me;
let ticket = takeFromAddress("join", "ticket");
/** Whether the key was typed just now, and has never held. */
let isTyped = false;

/** @returns {import("./feed.js").Problem | undefined} */
export function keyProblem() {
  if (!refusal) return undefined;
  if (refusal instanceof Refusal && refusal.status === 429) return { message: refusal.message, remedy: "" };
  if (!key) return { message: "This device has not joined yet", remedy: "Ask whoever runs Shoal for a link." };
  return isPersonal() && !isTyped
    ? { message: "This device's key no longer works", remedy: `${NEW_LINK} Your conversations stay here.` }
    : { message: "That key was refused", remedy: "Copy it again, or ask whoever runs Shoal for a link." };
}

export const isJoining = () => joinDialog.open;

/** @param {string} trouble */
export function askForKey(trouble = "") {
  keyTrouble.textContent = trouble;
  if (!keyDialog.open) keyDialog.showModal();
}

/** @param {() => void} onChange of the person, or of whether the key holds */
export function followPerson(onChange) {
  const refresh = repeat(REFRESH_MILLIS, async () => {
    const before = me?.may_manage;
    me = (await lookUp("v1/shoal/me")) ?? { name: null, may_manage: true, daily_tokens: 0, tokens_today: 0 };
    isTyped = false;
    offerDetails(Boolean(me?.may_manage));
    show();
    if (me?.may_manage !== before) onChange();
    /** @type {import("./machine-choice.js").Origins | undefined} */
    const named = isPersonal() ? await lookUp("v1/shoal/origins") : undefined;
    if (named) remember(named);
    await clearIfDue();
  });
  keyNews.addEventListener("change", () => {
    me = undefined;
    const problem = keyProblem();
    if (!problem) {
      keyDialog.close();
      refresh();
    } else if (!joinDialog.open && !keyDialog.open) askForKey(key && `${sentence(problem.message)} ${problem.remedy}`);
    show();
    onChange();
  });
  byId("key-form", HTMLElement).addEventListener("submit", (event) => {
    event.preventDefault();
    enter(field.value.trim());
  });
  byId("join-form", HTMLElement).addEventListener("submit", (event) => {
    event.preventDefault();
    join();
  });
  joinDialog.addEventListener("close", () => {
    save("ticket", null, "sessionStorage");
    if (location.hash.startsWith("#join=")) history.replaceState(null, "", location.pathname);
    onChange();
  });
  byId("forget-key", HTMLElement).addEventListener(
    "click",
    () => confirm("Forget this device's key? You will need a new link. Your conversations stay.") && useKey(""),
  );
  byId("clear-cache", HTMLElement).addEventListener("click", clearCache);
  byId("key-app", HTMLElement).hidden = !isHomeScreenApp();
  device.value = deviceName();
  // Only a tap uses the link: a messenger's preview may run this script too.
  if (ticket) joinDialog.showModal();
  if (ticket && load("tapped", "sessionStorage") === ticket) join();
  else if (ticket)
    request(entrancePath(ticket), "").then(
      async (answer) => (await answer.json()).link_is_open === false && goOnWithoutLink(),
      console.warn,
    );
}

function show() {
  const count = (/** @type {number} */ tokens) => tokens.toLocaleString("en");
  byId("me", HTMLElement).textContent = dotted(
    me?.name,
    me?.daily_tokens &&
      worded(
        `${percent(Math.min(1, me.tokens_today / me.daily_tokens))} of today's allowance used`,
        `${count(me.tokens_today)} of ${count(me.daily_tokens)} tokens today`,
      ),
  );
  byId("encrypt", HTMLElement).hidden = !isPersonal() || isSecureContext;
  byId("come-back", HTMLElement).hidden = !isPersonal() || isHomeScreenApp();
  byId("this-device", HTMLElement).hidden = !isPersonal();
  const holder = byId("copy-key", HTMLElement);
  if (!holder.firstChild) holder.append(copyButton(() => key, "Copy this device's key"));
}

/** A deleted chat's cache would give its text away, and nothing tells which of this person's it is. The wish outlasts a swarm that is off. */
export function clearCacheSoon() {
  save(CLEARING_DUE, "yes");
  void clearIfDue();
}

async function clearIfDue() {
  if (!load(CLEARING_DUE)) return;
  try {
    await request("v1/shoal/me/clear-cache", key, undefined, {});
    save(CLEARING_DUE, null);
  } catch {
    // The next refresh tries again.
  }
}

async function clearCache() {
  const button = byId("clear-cache", HTMLButtonElement);
  const status = byId("cache-status", HTMLElement);
  button.disabled = true;
  Object.assign(status, { className: "", textContent: "Clearing …" });
  try {
    /** @type {{pending: number, older: number, failed: {machine: string, trouble: string}[]}} */
    const { pending, older, failed } = await (await request("v1/shoal/me/clear-cache", key, undefined, {})).json();
    const sentences = [
      pending || older || failed.length ? "Cleared, but not yet everywhere." : "Cleared on every machine.",
      ...failed.map(({ machine, trouble }) => `Not deleted on ${machine}: ${trouble}`),
      pending && "A machine that is off follows when it is back.",
      older && "A machine with another version of Shoal follows once it is upgraded.",
      "Your chats stay in this browser.",
    ];
    status.className = failed.length ? "error" : "";
    status.textContent = sentences.filter(Boolean).join(" ");
  } catch (failure) {
    Object.assign(status, { className: "error", textContent: reasonOf(failure) });
  } finally {
    button.disabled = false;
    status.scrollIntoView({ block: "nearest" });
  }
}

/** @param {string} typed a key, or a link, maybe with the rest of the message that it came in */
function enter(typed) {
  const linked = typed.match(/(?:\/join\/?#|#join=)([\w.~-]*[\w~-])/)?.[1];
  field.value = "";
  if (linked) {
    ticket = linked;
    keyDialog.close();
    joinDialog.showModal();
  } else if (/^https?:\/\//.test(typed)) askForKey("That link is cut short. Copy it whole, with the part behind #.");
  else if (!/^[ -~]+$/.test(typed)) askForKey("That is neither a link nor a key. Copy it again.");
  else {
    isTyped = true;
    useKey(typed);
  }
}

async function join() {
  const button = byId("join", HTMLButtonElement);
  const status = byId("join-status", HTMLElement);
  button.disabled = true;
  Object.assign(status, { className: "", textContent: "Joining …" });
  try {
    const body = { ticket, device: device.value.trim() || deviceName() };
    const given = (await (await request("v1/shoal/keys", "", undefined, body)).json()).key;
    save("key", given); // The link is used now, so its key must survive a reload.
    await untilKnown(given);
    status.textContent = "";
    joinDialog.close();
    useKey(given);
  } catch (failure) {
    Object.assign(status, { className: "error", textContent: reasonOf(failure) });
    if (!(failure instanceof Refusal)) check();
    else if (failure.code === "link_invalid") await goOnWithoutLink();
  } finally {
    button.disabled = false;
  }
}

/** @param {string} given another machine may have signed it, and this one learns of it a moment later */
async function untilKnown(given) {
  for (const millis of [500, 1500, 3000]) {
    if (await request("v1/shoal/me", given).catch(() => undefined)) return;
    await pause(millis);
  }
}

/** Somebody who has joined already may well open the same link again. */
async function goOnWithoutLink() {
  const holds = key && (await request("v1/shoal/me", key).catch(() => undefined));
  byId("join-status", HTMLElement).textContent = "";
  joinDialog.close();
  if (holds) refuse(undefined);
  else askForKey(SPENT);
}
