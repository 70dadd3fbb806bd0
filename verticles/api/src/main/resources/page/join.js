// The page behind a person's link. It never sends the ticket: it only finds the address at which to use it.

import { deviceName } from "./device.js";
import { byId } from "./dom.js";
import { entrancePath, isOfSwarm, PROBE_MILLIS, SPENT, works } from "./link.js";
import { load, save } from "./storage.js";

/** @import { Entrance } from "./link.js" */

const PAUSE_MILLIS = 1500;
/** A device that has the certificate finds that out in this time, and is spared the choice. */
const GLANCE_MILLIS = 400;

const status = byId("status", HTMLElement);
const ticket = location.hash.slice(1);
const pause = () => new Promise((resolve) => setTimeout(resolve, PAUSE_MILLIS));

/** @returns {Promise<Entrance>} */
async function entrance() {
  for (;;) {
    try {
      const answer = await fetch(entrancePath(ticket), { signal: AbortSignal.timeout(2 * PROBE_MILLIS) });
      if (answer.ok) return await answer.json();
      if (answer.status < 500) return { secure: null, fingerprint: null };
    } catch {
      status.textContent = "Shoal does not answer. Check that this device is in the same network. Trying again …";
    }
    await pause();
  }
}

/**
 * @param {string} secure
 * @param {?string} fingerprint null where the certificate is one that all devices know
 */
function showSteps(secure, fingerprint) {
  byId("choices", HTMLElement).hidden = true;
  Object.assign(byId("back", HTMLElement), {
    hidden: false,
    onclick: () => (ticket ? location.reload() : location.replace("./")),
  });
  if (!fingerprint)
    return tell(
      `This device cannot reach ${secure} yet. If that needs a VPN, switch it on. This page goes on by itself.`,
    );
  tell("This page goes on by itself once the certificate is installed.");
  const isDesktopFirefox = /Firefox/.test(navigator.userAgent) && !/Android/.test(navigator.userAgent);
  const kind = isDesktopFirefox ? "Firefox" : deviceName().split(" ")[0];
  const own = document.querySelector(`[data-for~="${kind}"]`);
  own?.toggleAttribute("open", true);
  own?.parentElement?.prepend(own);
  byId("name", HTMLElement).textContent = new URL(secure).hostname;
  byId("steps", HTMLElement).hidden = false;
}

/** @param {string} text */
const tell = (text) => status.replaceChildren(text);

/** @param {string} secure */
async function untilEncrypted(secure) {
  while (!(await works(secure))) await pause();
}

/** @param {string} lasting a phone that has just woken up may miss the first answer for that name */
async function moveOnceFound(lasting) {
  do await pause();
  while (!(await isOfSwarm(lasting, ticket)));
  if (byId("steps", HTMLElement).hidden) location.replace(`${lasting}/join#${ticket}`);
}

/** @param {Entrance} entrance */
async function join({ lasting, secure, fingerprint }) {
  if (!secure && location.protocol === "https:") return location.replace(`./#join=${ticket}`);
  // A device that has chats here joins here, and the chat then offers to move all of it.
  const wasHere = (load("key") ?? load("origins")) !== null;
  const plain = byId("plain", HTMLAnchorElement);
  const encrypt = byId("encrypt", HTMLElement);
  plain.href = `./#join=${ticket}`;
  // This tap shows that a person is here, so the chat need not ask again.
  plain.addEventListener("click", () => save("tapped", ticket, "sessionStorage"));
  if (secure) {
    const encrypted = untilEncrypted(secure).then(() => {
      if (wasHere && secure !== location.origin) save("moved", secure);
      location.replace(`${secure}/#join=${ticket}`);
    });
    encrypt.addEventListener("click", () => showSteps(secure, fingerprint));
    await Promise.race([encrypted, new Promise((resolve) => setTimeout(resolve, GLANCE_MILLIS))]);
  }
  if (location.protocol === "http:" && lasting !== location.origin) {
    const lasts = lasting && (await isOfSwarm(lasting, ticket));
    if (lasts && !wasHere) return location.replace(`${lasting}/join#${ticket}`);
    byId("one-machine", HTMLElement).hidden = Boolean(lasts);
    if (lasting && !lasts && !wasHere) moveOnceFound(lasting);
  }
  tell("");
  byId("encryption", HTMLElement).hidden = !secure;
  byId("choices", HTMLElement).hidden = false;
}

/** @param {Entrance} entrance */
async function encryptLater({ secure, fingerprint }) {
  if (!secure) return tell("Shoal offers no encrypted connection here. Ask whoever runs it.");
  const move = byId("move", HTMLElement);
  const { moveTo } = await import("./move.js");
  showSteps(secure, fingerprint);
  await untilEncrypted(secure);
  tell("This device can encrypt now.");
  byId("steps", HTMLElement).hidden = true;
  move.hidden = false;
  move.addEventListener("click", () => moveTo(secure).catch(({ message }) => tell(message)));
}

async function begin() {
  if (location.search === "?move") {
    await (await import("./move.js")).receive();
    close(); // The tab that has opened this one goes on at this address.
    return location.replace("./");
  }
  const found = await entrance();
  const hasJoined = load("key") !== null;
  if (!ticket)
    return hasJoined ? encryptLater(found) : tell("That link is cut short. Copy it whole, with the part behind #.");
  if (found.link_is_open !== false) return join(found);
  // Who has joined comes back by the same link.
  if (hasJoined) return location.replace("./");
  // The key may lie under the swarm's name. A spent ticket is no secret.
  if (
    location.protocol === "http:" &&
    found.lasting &&
    found.lasting !== location.origin &&
    (await works(found.lasting))
  )
    return location.replace(`${found.lasting}/join#${ticket}`);
  tell(SPENT);
  if (found.secure && (await works(found.secure))) location.replace(`${found.secure}/#join=${ticket}`);
}

addEventListener("hashchange", () => location.reload());
begin().catch(({ message }) => tell(message));
