// The conversations of this browser. They lie in IndexedDB, one record each, and every tab has a copy in memory.
// Earlier versions kept them in localStorage. That still takes what IndexedDB cannot, or cannot in time.

import * as database from "./conversation-store.js";
import { load, namesFrom, save } from "./storage.js";

/**
 * @typedef {object} Message
 * @property {"user" | "assistant"} role
 * @property {string} content
 * @property {import("./attachments.js").Attachment[]} [files]
 * @property {number} [tokens] of the conversation up to its end
 * @property {string} [thought]
 * @property {boolean} [complete] whether the model ended it by itself
 * @property {string} [model] that wrote it
 * @property {string} [note] how it was computed
 * @property {string} [error]
 * @property {string} [alternative] a model that would answer, where this one has failed for lack of a machine
 * @property {import("./kept-answer.js").Pending} [pending] while the swarm writes or keeps it
 * @property {number} [unseen] how many of the oldest messages the model did not see
 * @property {{messages: Message[]}[]} [versions] the others of this message, each with what followed it
 * @property {number} [version] its own place among them
 *
 * @typedef {{id: string, changed: number, title?: string, model?: string, instructions?: string, thinks?: boolean, messages: Message[]}} Conversation its model writes the next answer
 */

const PREFIX = "chat-";

/** @returns {Conversation} */
export const create = () => ({ id: PREFIX + Math.random().toString(36).slice(2), changed: 0, messages: [] });

/** @type {Map<string, Conversation>} */
const known = new Map();
/** @type {Map<string, Conversation>} Those that are being written, or that the browser has refused. */
const unwritten = new Map();
const tabs = new BroadcastChannel("shoal.conversations");
/** @type {((id: string) => void)[]} */
const listeners = [];
let hasAskedToPersist = false;
let isLeaving = false;

export const loaded = loadAll();

async function loadAll() {
  const earlier = namesFrom(PREFIX).map((id) => ({ id, text: load(id) }));
  // localStorage is read first: what another tab moves meanwhile is then seen in at least one of the two.
  for (const { id, text } of earlier) {
    const conversation = parsed(text);
    if (!conversation) continue;
    learn(conversation);
    // The old copy goes only once the new one is safe, and only if no tab has written it since.
    await database.write(conversation).then(() => load(id) === text && save(id, null), console.warn);
  }
  for (const each of await database.read().catch(() => [])) learn(each);
}

/**
 * @param {?string} text
 * @returns {Conversation | undefined}
 */
function parsed(text) {
  try {
    const stored = JSON.parse(text ?? "");
    return stored.messages.length > 0 ? stored : undefined;
  } catch {
    return undefined;
  }
}

/** @param {Conversation} conversation */
function learn(conversation) {
  if (conversation.changed >= (known.get(conversation.id)?.changed ?? 0)) known.set(conversation.id, conversation);
}

/** @param {(id: string) => void} listener is told of a conversation that another tab has changed or deleted */
export const onChange = (listener) => listeners.push(listener);

/** @param {string} id */
export async function reread(id) {
  const found = [parsed(load(id)) ?? [], await database.read(id).catch(() => [])].flat();
  if (!found.length && !unwritten.has(id)) known.delete(id);
  for (const each of found) learn(each);
  for (const listener of listeners) listener(id);
}

tabs.addEventListener("message", ({ data }) => reread(data));
addEventListener("storage", ({ key }) => key?.includes(`.${PREFIX}`) && reread(key.slice(key.indexOf(PREFIX))));

// A page that is closed gets no time to finish a transaction.
addEventListener("pagehide", () => {
  isLeaving = true;
  for (const each of unwritten.values()) spill(each);
});
addEventListener("pageshow", () => {
  isLeaving = false;
});

/** @param {Conversation} conversation */
const spill = (conversation) => save(conversation.id, JSON.stringify(conversation));

/** @returns {Conversation[]} the latest first; they must not be changed */
export const all = () => [...known.values()].sort((a, b) => b.changed - a.changed);

/** @param {string} id */
export const find = (id) => structuredClone(known.get(id));

/**
 * @param {Conversation} conversation
 * @param {number} changed by default now, also where the clock has been set back
 * @returns {Promise<boolean>} whether the browser took it. If not, it stays until the tab is closed.
 */
export async function keep(
  conversation,
  changed = Math.max(Date.now(), (known.get(conversation.id)?.changed ?? 0) + 1),
) {
  const copy = structuredClone({ ...conversation, changed });
  known.set(copy.id, copy);
  unwritten.set(copy.id, copy);
  if (isLeaving) spill(copy);
  if (!hasAskedToPersist) navigator.storage?.persist?.().catch(console.warn); // Plain HTTP has no such request.
  hasAskedToPersist = true;
  const isKept = await database.write(copy).then(
    () => true,
    () => spill(copy),
  );
  if (isKept && unwritten.get(copy.id) === copy) unwritten.delete(copy.id);
  if (isKept) tabs.postMessage(copy.id);
  return isKept;
}

/** @param {string} id */
export async function remove(id) {
  unwritten.delete(id);
  save(id, null);
  await database.erase(id).catch(console.warn);
  known.delete(id);
  tabs.postMessage(id);
}

/** @param {Conversation} conversation */
export const titleOf = ({ title, messages: [first] }) =>
  title || first.content.trim().replace(/\s+/g, " ").slice(0, 80) || (first.files?.[0]?.name ?? "");

/** @param {Message} message its text files come first, each in a fence that it cannot close */
export function fullText({ content, files = [] }) {
  const texts = files.flatMap(({ name, text }) => {
    if (text === undefined) return [];
    const fence = (text.match(/`{3,}/g) ?? []).reduce((longest, run) => (run < longest ? longest : `${run}\``), "```");
    return `File ${name}:\n${fence}\n${text.replace(/\r?\n$/, "")}\n${fence}`;
  });
  return [...texts, content].filter(Boolean).join("\n\n");
}
