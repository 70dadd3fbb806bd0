// A browser keeps each address's storage apart. So the page opens a better address, and hands its key and chats over.

import { exported, importAll } from "./backup.js";
import * as conversations from "./conversations.js";
import { load, save } from "./storage.js";

const SETTINGS = "key model system theme details temperature top_k top_p min_p repeat_penalty num_ctx".split(" ");

/** @param {import("./conversations.js").Conversation} conversation */
const stamp = ({ id, changed }) => `${id}@${changed}`;

/** Too short to be of use once the key is forgotten. */
const keyStamp = () => load("key")?.slice(-6) ?? "";

/**
 * @param {string} target an origin
 * @returns {Set<string>} the stamps of the key and of the conversations that have gone there
 */
const sentTo = (target) => new Set(load(`sent-${target}`)?.split(" "));

/**
 * What has gone once is not sent again, since it may have been deleted there.
 * @param {string} target
 */
export async function unsent(target) {
  await conversations.loaded;
  const sent = sentTo(target);
  return { key: !sent.has(keyStamp()), chats: conversations.all().filter((each) => !sent.has(stamp(each))) };
}

/**
 * Call it on a tap, since it opens a window. What is here stays, and this tab goes there once all has arrived.
 * @param {string} target an origin
 * @returns {Promise<void>}
 */
export function moveTo(target) {
  const other = open(`${target}/join?move`);
  /** @type {string[]} */
  let stamps = [];
  return new Promise((resolve, reject) => {
    if (!other) return reject(new Error("Allow this page to open a window, and try again."));
    addEventListener("message", async ({ source, origin, data }) => {
      if (source !== other || origin !== new URL(target).origin) return;
      if (data === "moved") {
        save(`sent-${target}`, [keyStamp(), ...stamps].join(" "));
        save("moved", target);
        return resolve(location.replace(target));
      }
      const { chats } = await unsent(target);
      stamps = conversations.all().map(stamp);
      // An export leaves out the answers that the swarm still keeps.
      const pending = chats.map(({ id, messages }) => [id, messages.at(-1)?.pending]).filter(([, each]) => each);
      other.postMessage({ pending, settings: SETTINGS.map((name) => load(name)), chats: exported(chats) }, target);
    });
  });
}

/** @type {(path: string, key: ?string) => Promise<Response>} */
const askWith = (path, key) => fetch(`v1/shoal/${path}`, { headers: { Authorization: `Bearer ${key}` } });

/**
 * @param {?string} key
 * @returns {Promise<?string>} the name of its person; null if the swarm does not take it
 */
async function holderOf(key) {
  const answer = await askWith("me", key);
  if (!answer.ok && answer.status !== 401) throw new Error("Shoal is busy. Begin the move again in a minute.");
  return answer.ok ? ((await answer.json()).name ?? "") : null;
}

/**
 * Any site can open this page, so only an unencrypted page at an address that the swarm may have had is listened to. Any person can
 * serve such a page, so what this browser holds for one person is changed by no other.
 */
export async function receive() {
  if (!opener) throw new Error("Go back to the chat, and begin the move there.");
  const { data, origin } = await new Promise((resolve) => {
    addEventListener("message", (event) => event.source === opener && resolve(event));
    opener.postMessage("ready", "*");
  });
  const [sentKey, ownKey] = [data.settings[0], load("key")];
  const asked = await askWith(`origins?${new URLSearchParams({ from: origin })}`, sentKey);
  if (!asked.ok) throw new Error("This device needs a new link. Ask whoever runs Shoal.");
  if (new URL(origin).hostname !== location.hostname && !(await asked.json()).plain?.includes(origin))
    throw new Error(`Chats cannot come from ${origin}. Use Export all there, and Import here.`);
  const holder = ownKey && (await holderOf(ownKey));
  if (holder !== null && holder !== (await holderOf(sentKey)))
    throw new Error("Those chats are another person's. Use Export all there, and Import here.");
  await importAll(new Blob([data.chats]));
  for (const [id, pending] of data.pending) {
    const moved = conversations.find(id);
    const last = moved?.messages.at(-1);
    if (!moved || !last || last.complete) continue;
    last.pending = pending;
    await conversations.keep(moved);
  }
  // Nobody can tell whose a removed key was, so that person gets no system prompt from the sender.
  if (ownKey && holder === null) save("key", sentKey);
  else for (const [i, name] of SETTINGS.entries()) save(name, load(name) ?? data.settings[i] ?? null);
  opener.postMessage("moved", origin);
}
