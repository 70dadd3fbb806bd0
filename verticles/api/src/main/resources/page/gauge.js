// How much of the model's context the conversation and the draft take.

import { fullText } from "./conversations.js";
import { worded } from "./details.js";
import { byId } from "./dom.js";
import { percent } from "./format.js";

const CHARACTERS_PER_TOKEN = 4;

/** @param {import("./conversations.js").Message[]} messages */
export const estimate = (messages) =>
  Math.ceil(messages.reduce((sum, message) => sum + fullText(message).length, 0) / CHARACTERS_PER_TOKEN);

/**
 * @param {import("./attachments.js").Attachment[]} files
 * @param {number} context
 * @returns {string} a warning if these alone are unlikely to fit, else nothing
 */
export function tooLong(files, context) {
  const texts = files.filter(({ text }) => text);
  const tokens = Math.ceil(texts.reduce((sum, { text = "" }) => sum + text.length, 0) / CHARACTERS_PER_TOKEN);
  if (!context || tokens <= context) return "";
  const counts = `about ${tokens.toLocaleString("en")} tokens, and it reads ${context.toLocaleString("en")}`;
  return `${namesOf(texts)} too long for this model: ${worded(`it reads about ${percent(context / tokens)} of that`, counts)}. ${SHORTEN}`;
}

export const SHORTEN = "Choose some of its pages, or a model that reads more.";

/** @param {{name: string}[]} files */
export const namesOf = (files) => `${files.map(({ name }) => name).join(" and ")} ${files.length > 1 ? "are" : "is"}`;

/**
 * The server has counted up to the last finished answer. What follows it is estimated.
 * @param {import("./conversations.js").Message[]} messages
 * @param {number} [context]
 */
export function showGauge(messages, context = 0) {
  const counted = messages.findLastIndex(({ tokens }) => tokens);
  const rest = estimate(messages.slice(counted + 1));
  const value = (messages[counted]?.tokens ?? 0) + rest;
  const gauge = byId("gauge", HTMLElement);
  const [meter, text] = gauge.children;
  gauge.hidden = !context || !value;

  Object.assign(meter, { max: context || 1, value });
  text.textContent = `${rest ? "about " : ""}${value.toLocaleString("en")} of ${context.toLocaleString("en")} tokens`;
}
