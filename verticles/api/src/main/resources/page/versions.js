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

/** @typedef {{message: Message, next: Branch[]}} Branch a message, and each version of the one after it */

/**
 * @param {Message[]} messages
 * @returns {Branch[]} the versions of the first one, whichever are shown
 */
export const treeOf = (messages) =>
  messages.reduceRight(
    (next, message) => [{ message, next }, ...(message.versions ?? []).flatMap((each) => treeOf(each.messages))],
    /** @type {Branch[]} */ ([]),
  );

/**
 * Whether each way through a tree is also the beginning of a way through the other.
 * @param {Branch[]} whole
 * @param {Branch[]} part
 */
export function contains(whole, part) {
  const open = part.map((branch) => ({ branch, among: whole }));
  for (const { branch, among } of open) {
    const alike = among.filter(({ message }) => goesOnFrom(message, branch));
    if (!alike.length) return false;
    open.push(...branch.next.map((each) => ({ branch: each, among: alike.flatMap(({ next }) => next) })));
  }
  return true;
}

/**
 * An answer that was cut short, and that nothing follows, may have grown since.
 * @param {Message} later
 * @param {Branch} earlier
 */
function goesOnFrom(later, { message, next }) {
  const mayGrow = message.role === "assistant" && message.complete !== true && !next.length;
  /** @type {(now?: string, then?: string) => boolean} */
  const holds = (now = "", then = "") => (mayGrow ? now.startsWith(then) : now === then);
  const { files = [] } = message;
  return (
    later.role === message.role &&
    holds(later.content, message.content) &&
    holds(later.thought, message.thought) &&
    (later.files ?? []).length === files.length &&
    files.every(({ name, text, picture }, i) => {
      const other = later.files?.[i];
      return other?.name === name && other.text === text && other.picture === picture;
    })
  );
}
