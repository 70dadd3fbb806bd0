// A browser keeps the encrypted address's storage apart. So the unencrypted page opens that address, and hands its key and chats over.

import { exported, importAll } from "./backup.js";
import * as conversations from "./conversations.js";
import { load, save } from "./storage.js";

const SETTINGS = ["key", "model", "system", "theme", "details"];

/**
 * Call it on a tap, since it opens a window. What is here stays.
 * @param {string} secure an origin
 * @returns {Promise<void>} resolves once all has arrived
 */
export function moveTo(secure) {
  const other = open(`${secure}/join?move`);
  return new Promise((resolve, reject) => {
    if (!other) return reject(new Error("Allow this page to open a window, and try again."));
    addEventListener("message", async ({ source, origin, data }) => {
      if (source !== other || origin !== new URL(secure).origin) return;
      if (data === "moved") return resolve();
      await conversations.loaded;
      // An export leaves out the answers that the swarm still keeps.
      const pending = conversations
        .all()
        .map(({ id, messages }) => [id, messages.at(-1)?.pending])
        .filter(([, each]) => each);
      other.postMessage(
        { pending, settings: SETTINGS.map((name) => load(name)), chats: exported(conversations.all()) },
        secure,
      );
    });
  });
}

/** Any site can open this page, so only the swarm's own unencrypted page is listened to. */
export async function receive() {
  if (!opener) throw new Error("Go back to the chat, and choose Encrypt your chats in its menu.");
  const { data, origin } = await new Promise((resolve) => {
    addEventListener("message", (event) => event.source === opener && resolve(event));
    opener.postMessage("ready", "*");
  });
  const asked = await fetch("v1/shoal/origins", { headers: { Authorization: `Bearer ${data.settings[0]}` } });
  if (!asked.ok) throw new Error("This device needs a new link. Ask whoever runs Shoal.");
  if (new URL(origin).hostname !== location.hostname && !(await asked.json()).plain?.includes(origin))
    throw new Error(`Chats cannot come from ${origin}. Use Export all there, and Import here.`);
  await importAll(new Blob([data.chats]));
  for (const [id, pending] of data.pending) {
    const moved = conversations.find(id);
    const last = moved?.messages.at(-1);
    if (!moved || !last || last.complete) continue;
    last.pending = pending;
    await conversations.keep(moved);
  }
  for (const [i, name] of SETTINGS.entries()) save(name, load(name) ?? data.settings[i]);
  opener.postMessage("moved", origin);
}
