// Leads a device that has joined at one machine's address to the address that lasts, and on to the encrypted one.

import { request } from "./api.js";
import { byId, showActions } from "./dom.js";
import { counted } from "./format.js";
import { isPersonal, key, keyNews, refusal } from "./key.js";
import { entrancePath, isOfSwarm } from "./link.js";
import { isLost, wayNews } from "./machine-choice.js";
import { moveTo, unsent } from "./move.js";
import { load } from "./storage.js";

const offer = byId("move-offer", HTMLElement);
const text = byId("move-text", HTMLElement);
let isDeclined = false;

export function followAddress() {
  // Only a page that has just opened goes on by itself, since later somebody may be typing.
  look(!location.hash.startsWith("#join=")).catch(console.warn);
  for (const news of [keyNews, wayNews]) news.addEventListener("change", () => look(false).catch(console.warn));
}

/** @param {boolean} mayLeave */
async function look(mayLeave) {
  if (!isPersonal() || refusal || location.protocol !== "http:" || isLost) return;
  const moved = load("moved");
  if (moved && (await isOfSwarm(moved, key))) {
    const left = await unsent(moved);
    if (mayLeave && !left.key && !left.chats.length) return location.replace(moved);
    const { length } = left.chats;
    return show(
      moved,
      `You have moved to ${moved}.${length ? ` It may lack ${counted(length, "chat")} from here.` : ""}`,
    );
  }
  /** @type {import("./link.js").Entrance} */
  const { lasting } = await (await request(entrancePath(null), "")).json();
  if (lasting === location.origin) return;
  const lasts = lasting && (await isOfSwarm(lasting, key));
  byId("one-machine", HTMLElement).hidden = Boolean(lasts);
  if (lasts) show(lasting, "This address fails when one machine is off. Shoal has one that lasts.");
}

/**
 * @param {string} target
 * @param {string} why
 */
function show(target, why) {
  const actions = {
    "Move there, with my chats": () => moveTo(target).catch(({ message }) => text.replaceChildren(message)),
    "Not now"() {
      isDeclined = true;
      offer.hidden = true;
    },
  };
  text.textContent = why;
  showActions(byId("move-actions", HTMLElement), actions, ["Move there, with my chats", "Not now"]);
  offer.hidden = isDeclined;
}
