// A conversation as the fields of a request.

import { fullText } from "./conversations.js";

/**
 * @import { Message } from "./conversations.js"
 * @import { Model } from "./models.js"
 * @typedef {{model: Model, system: string, sampling: Record<string, number>, window: number, thinking?: "off" | "ends"}} Settings the window is the tokens that the model sees; 0 if that is not known
 */

/** A long conversation leaves the rest of the window to the answer. */
export const PROMPT_SHARE = 0.75;

/** @param {Model} model every one with a chat template takes tools */
export const chats = (model) => model.capabilities.includes("tools") || !model.meta;

/** @param {Model} [model] */
export const sees = (model) => Boolean(model?.capabilities.includes("vision"));

/** @param {Model} [model] */
export const thinks = (model) => Boolean(model?.capabilities.includes("thinking"));

/** @param {Settings} settings a budget of 0 also stops a model whose template has no switch */
export const thinkingFields = ({ thinking }) => ({
  ...(thinking && { thinking_token_budget: 0 }),
  ...(thinking === "off" && { reasoning_effort: "none" }),
});

/** @param {Message[]} history a question without an answer is left out: it may be the one that was too long */
export const answered = (history) =>
  history.filter(({ role, content }, i) => (role === "user" ? history[i + 1]?.content !== "" : content));

/**
 * @param {Message[]} history
 * @param {{content: string, thought?: string}} reply
 * @param {{model: Model, system: string}} settings
 */
export function promptFields(history, reply, { model, system }) {
  if (!chats(model)) return { prompt: fullText(history[history.length - 1]) + reply.content };

  /** @type {{role: string, content: string | object[], reasoning_content?: string}[]} */
  const messages = answered(history).map((message) => {
    const text = fullText(message);
    const parts = pictures(message, model);
    return { role: message.role, content: parts.length ? [...parts, { type: "text", text }] : text };
  });
  if (system) messages.unshift({ role: "system", content: system });
  const begun = Boolean(reply.content || reply.thought);
  if (begun)
    messages.push({ role: "assistant", content: reply.content, reasoning_content: reply.thought || undefined });
  return { messages, continue_final_message: begun };
}

/**
 * @param {Message} message
 * @param {Model} model one without vision goes on with the conversation's text
 */
export const pictures = ({ files = [] }, model) =>
  files.flatMap(({ picture }) => (picture && sees(model) ? { type: "image_url", image_url: { url: picture } } : []));
