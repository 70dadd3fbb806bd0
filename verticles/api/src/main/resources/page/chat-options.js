// What the user sets for one conversation, under the message field: whether the model thinks, and its instructions.

import { byId } from "./dom.js";
import { chats, thinks } from "./prompt.js";
import { load, save } from "./storage.js";

/**
 * @import { Conversation } from "./conversations.js"
 * @import { Settings } from "./prompt.js"
 */

const think = byId("think", HTMLButtonElement);
const opener = byId("instruct", HTMLButtonElement);
const box = byId("instructions-box", HTMLElement);
const field = byId("instructions", HTMLTextAreaElement);

/** @param {Conversation} conversation one that has no choice of its own follows the user's last one */
export const wantsThinking = (conversation) => conversation.thinks ?? load("no-thinking") === null;

/**
 * @param {Settings} settings for every chat
 * @param {Conversation} conversation
 * @returns {Settings}
 */
export const withOptions = (settings, conversation) => ({
  ...settings,
  system: [settings.system, conversation.instructions?.trim()].filter(Boolean).join("\n\n"),
  thinking: thinks(settings.model) && !wantsThinking(conversation) ? "off" : undefined,
});

/**
 * @param {Conversation} conversation
 * @param {Settings["model"]} [model]
 */
export function showOptions(conversation, model) {
  think.hidden = !thinks(model);
  think.ariaPressed = String(wantsThinking(conversation));
  opener.hidden = !model || !chats(model);
  opener.classList.toggle("set", Boolean(conversation.instructions));
  if (opener.hidden) fold(true);
  if (field.value !== (conversation.instructions ?? "")) field.value = conversation.instructions ?? "";
}

/** @param {boolean} isFolded */
export function fold(isFolded) {
  box.hidden = isFolded;
  opener.ariaExpanded = String(!isFolded);
}

/** @param {(change: Partial<Conversation>) => void} onChange */
export function followOptions(onChange) {
  think.addEventListener("click", () => {
    const isOn = think.ariaPressed !== "true";
    save("no-thinking", isOn ? null : "");
    onChange({ thinks: isOn });
  });
  opener.addEventListener("click", () => {
    fold(!box.hidden);
    field.focus();
  });
  field.addEventListener("input", () => onChange({ instructions: field.value || undefined }));
}
