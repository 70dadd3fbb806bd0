// Edit and Retry keep what they replace. A message holds its other versions, each with all that followed it.

/** @import { Message } from "./conversations.js" */

/**
 * @param {Message[]} messages
 * @param {number} index
 * @returns {Message[][]} all versions from this message on, in their order
 */
function versionsAt(messages, index) {
  const { versions = [], version = 0, ...shown } = messages[index];
  return versions.map((each) => each.messages).toSpliced(version, 0, [shown, ...messages.slice(index + 1)]);
}

/**
 * @param {Message[]} messages
 * @param {number} index
 * @param {number} version
 */
export function showVersion(messages, index, version, all = versionsAt(messages, index)) {
  const [first, ...rest] = all[version];
  const versions = all.toSpliced(version, 1).map((each) => ({ messages: each }));
  messages.splice(index, Infinity, versions.length ? { ...first, versions, version } : first, ...rest);
}

/**
 * @param {Message[]} messages
 * @param {number} index
 * @param {Message[]} fresh takes the place of that message and the later ones. An answer that has nothing is not kept.
 */
export function addVersion(messages, index, fresh) {
  const all = versionsAt(messages, index).filter(([first, next]) => next || first.content || first.thought);
  showVersion(messages, index, all.length, [...all, fresh]);
}
