// The unsent message of each conversation. Its text outlasts a reload, and its files last as long as the page.

import { load, save } from "./storage.js";

/**
 * @import { Attachment } from "./attachments.js"
 * @import { Conversation } from "./conversations.js"
 */

/** @type {Map<string, Attachment[]>} */
const files = new Map();

/** @param {Conversation} conversation one without messages gets another id each time that it is opened */
const nameOf = ({ id, messages }) => `draft-${messages.length ? id : "new"}`;

/**
 * @param {Conversation} conversation
 * @param {string} text
 * @param {Attachment[]} attached
 */
export function keepDraft(conversation, text, attached) {
  save(nameOf(conversation), text || null, "sessionStorage");
  files.set(nameOf(conversation), attached);
}

/** @param {Conversation} conversation */
export const draftOf = (conversation) => ({
  text: load(nameOf(conversation), "sessionStorage") ?? "",
  attached: files.get(nameOf(conversation)) ?? [],
});
