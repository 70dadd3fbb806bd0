// Conversations as files: one as Markdown to read, or all as JSON to import elsewhere.

import * as conversations from "./conversations.js";
import { element } from "./dom.js";
import { counted, decoded } from "./format.js";
import { contains, treeOf } from "./versions.js";

/** @import { Conversation } from "./conversations.js" */

const FORMAT = "shoal-conversations";
const REMEDY = "Choose a file that Export all wrote.";

/** @param {Conversation} conversation */
export function exportOne(conversation) {
  const title = conversations.titleOf(conversation);
  const parts = conversation.messages.flatMap((message) => [
    message.role === "user" ? "## You" : "## The model",
    message.thought?.trim().replace(/^/gm, "> "),
    ...(message.files ?? []).map(({ picture }) => picture && `![](${picture})`),
    conversations.fullText(message),
  ]);
  if (conversation.instructions) parts.unshift("## Instructions", conversation.instructions);
  download(`${title}.md`, "text/markdown", `# ${title}\n\n${parts.filter(Boolean).join("\n\n")}\n`);
}

/** @param {Conversation[]} all */
export const exported = (all) => JSON.stringify({ format: FORMAT, version: 1, conversations: all }, null, 1);

/** @param {Conversation[]} all */
export function exportAll(all) {
  download(`${FORMAT}-${new Date().toLocaleDateString("sv")}.json`, "application/json", exported(all));
}

/**
 * @param {string} name
 * @param {string} type
 * @param {string} text
 */
function download(name, type, text) {
  const href = URL.createObjectURL(new Blob([text], { type }));
  element("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000); // Safari reads it only after the user has agreed.
}

/**
 * Adds a file's conversations, and loses none of those that are here. A bad file adds nothing.
 * @param {Blob} file
 * @returns {Promise<string>} what was done
 */
export async function importAll(file) {
  const given = parse(decoded(new Uint8Array(await file.arrayBuffer())));
  await conversations.loaded;
  let added = 0;
  for (const each of given) {
    const tree = treeOf(each.messages);
    const namesake = conversations.find(each.id);
    if (namesake && contains(treeOf(namesake.messages), tree)) {
      if (each.title && !namesake.title) await conversations.keep({ ...namesake, title: each.title }, namesake.changed);
      continue;
    }
    if (namesake && contains(tree, treeOf(namesake.messages))) {
      each.title = namesake.title || each.title;
      each.model ??= namesake.model;
      each.instructions ??= namesake.instructions;
      each.changed = Math.max(namesake.changed + 1, each.changed);
    } else if (namesake) {
      // One that has gone another way here was given a new id when it was first imported.
      if (conversations.all().some(({ messages }) => contains(treeOf(messages), tree))) continue;
      each.id = conversations.create().id;
    }
    if (!(await conversations.keep(each, each.changed)))
      throw new Error(`The browser's storage is full after ${counted(added, "conversation")}. Delete old ones.`);
    added++;
  }
  const known = given.length - added;
  return `Imported ${counted(added, "conversation")}.${known ? ` ${known} ${known > 1 ? "were" : "was"} here already.` : ""}`;
}

/**
 * @param {string} text
 * @returns {Conversation[]}
 */
function parse(text) {
  let json;
  try {
    json = JSON.parse(text);
  } catch {
    throw new Error(`It is ${text.trim() ? "no JSON, or is cut short" : "empty"}. ${REMEDY}`);
  }
  if (json?.format !== FORMAT || !Array.isArray(json.conversations))
    throw new Error(`It has no conversations of Shoal. ${REMEDY}`);
  if (json.version > 1) throw new Error("A newer Shoal wrote it. Upgrade Shoal first.");
  return json.conversations.map((/** @type {unknown} */ each, /** @type {number} */ i) => {
    const made = checked(each, CONVERSATION, `conversation ${i + 1}`);
    return { ...made, changed: Math.min(Number(made.changed ?? 0), Date.now()) };
  });
}

/** @typedef {{[field: string]: RegExp | string | [Shape]}} Shape a pattern, a type, or a list. "?" marks what may be missing */

/** @type {Shape} */
const FILE = { name: "string", "text?": "string", "pages?": "string", "picture?": /^data:image\/\w+;base64,/ };
/** @type {Shape} */
const MESSAGE = {
  role: /^(user|assistant)$/,
  content: "string",
  "files?": [FILE],
  "tokens?": "number",
  "thought?": "string",
  "complete?": "boolean",
  "model?": "string",
  "note?": "string",
  "error?": "string",
  "unseen?": "number",
  "version?": "number",
};
MESSAGE["versions?"] = [{ messages: [MESSAGE] }];
/** @type {Shape} */
const CONVERSATION = {
  id: /^chat-[\w-]*$/,
  "changed?": "number",
  "title?": "string",
  "model?": "string",
  "instructions?": "string",
  "thinks?": "boolean",
  messages: [MESSAGE],
};

/**
 * @param {unknown} given
 * @param {Shape} shape
 * @param {string} where
 * @returns {Record<string, unknown>} only the shape's fields
 */
function checked(given, shape, where) {
  const fields = Object.entries(shape).flatMap(([field, kind]) => {
    const name = field.replace("?", "");
    const value = Object(given)[name];
    const isOptional = name !== field;
    if (isOptional && (value ?? null) === null) return [];
    if (Array.isArray(kind) && Array.isArray(value) && (value.length || isOptional))
      return [[name, value.map((each, i) => checked(each, kind[0], `${where}, ${name.slice(0, -1)} ${i + 1}`))]];
    if (kind instanceof RegExp ? typeof value === "string" && kind.test(value) : typeof value === kind)
      return [[name, value]];
    throw new Error(`In ${where}, "${name}" is missing or wrong. Export the file again.`);
  });
  return Object.fromEntries(fields);
}
