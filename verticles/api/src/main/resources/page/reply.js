// Asks the model for a reply, and writes it into its message as it comes.

import { events, Refusal } from "./api.js";
import { fullText } from "./conversations.js";
import { counted, dotted, rounded, sentence } from "./format.js";
import { generateByPeers } from "./tab.js";

/**
 * @import { Message } from "./conversations.js"
 * @import { Model } from "./models.js"
 *
 * @typedef {{model: Model, system: string, temperature?: number}} Settings
 * @typedef {{stages: {node: string}[], recoveries: number, first_token_ms: number, total_ms: number}} Run
 * @typedef {{text?: string, delta?: {content?: string, reasoning_content?: string}, finish_reason?: string}} Choice
 * @typedef {{code: string, message: string}} Warning
 * @typedef {{choices: Choice[], warnings?: Warning[], shoal?: Run, usage?: {completion_tokens: number, total_tokens: number}}} Chunk
 */

const FULL = "This conversation fills the model's context. Start a new chat, or send a shorter message.";
const BROKEN = "The connection to the coordinator broke. Continue once it runs again.";

/**
 * What each running reply waits for. It is not kept with the conversation.
 * @type {WeakMap<Message, string>}
 */
export const awaited = new WeakMap();

/** @param {Model} model every one with a chat template takes tools */
export const chats = (model) => model.capabilities.includes("tools") || !model.meta;

/** @param {Model} [model] */
export const sees = (model) => Boolean(model?.capabilities.includes("vision"));

/**
 * @param {Message[]} history
 * @param {Message} reply is continued if it has text already
 * @param {Settings} settings
 * @param {AbortSignal} signal
 * @param {() => void} onGrowth
 */
export async function write(history, reply, settings, signal, onGrowth) {
  try {
    await byPeers(history, reply, settings, signal, onGrowth);
    if (!reply.complete) await byHttp(history, reply, settings, signal, onGrowth);
    if (!reply.complete) reply.error = BROKEN;
  } catch (failure) {
    if (signal.aborted) return;
    if (!(failure instanceof Refusal)) reply.error = BROKEN;
    else reply.error = failure.code === "context_length_exceeded" ? FULL : sentence(failure.message);
    if (reply.error === FULL) reply.complete = true; // There is no room to go on.
  }
}

/**
 * Leaves the reply incomplete where the user has not asked for peers, or none finishes it.
 * @type {typeof write}
 */
async function byPeers(history, reply, settings, signal, onGrowth) {
  const { model, temperature } = settings;
  if (history.some((message) => pictures(message, model).length)) return; // Peers take only text.
  const fields = /** @type {Partial<import("./peer/index.js").GenerationRequest>} */ (
    promptFields(history, reply, settings)
  );
  const request = { modelId: model.file, ...fields, options: { temperature } };
  for await (const { text, thought = "", reason, peer } of generateByPeers(request, signal)) {
    reply.content += text;
    reply.thought = (reply.thought ?? "") + thought;
    // A peer bounds its answers, and HTTP goes on from there.
    reply.complete = reason === "stop";
    if (reply.complete) reply.note = dotted(`through ${peer?.label}`, `${rounded(peer?.latencyMs ?? 0)} ms away`);
    onGrowth();
  }
}

/** @type {typeof write} */
async function byHttp(history, reply, settings, signal, onGrowth) {
  const { model, temperature } = settings;
  const body = {
    model: model.id,
    ...promptFields(history, reply, settings),
    temperature,
    max_tokens: 0,
    stream: true,
    stream_options: { include_usage: true },
  };
  /** @type {Run | undefined} */
  let run;
  /** @type {string | undefined} */
  let shortContext;
  /** @param {string} what */
  const awaits = (what) => {
    awaited.set(reply, what);
    onGrowth();
  };
  for await (const event of events(chats(model) ? "v1/chat/completions" : "v1/completions", signal, body, awaits)) {
    awaited.delete(reply);
    const {
      choices: [choice],
      shoal,
      usage,
      warnings,
    } = /** @type {Chunk} */ (event);
    reply.content += choice?.delta?.content ?? choice?.text ?? "";
    reply.thought = (reply.thought ?? "") + (choice?.delta?.reasoning_content ?? "");
    if (choice?.finish_reason) reply.complete = true;
    if (choice?.finish_reason === "length") reply.error = FULL;
    run ??= shoal;
    shortContext ??= warnings?.find(({ code }) => code === "short_context")?.message;
    if (usage) reply.tokens = usage.total_tokens;
    if (run && usage) reply.note = dotted(describe(run, usage.completion_tokens), shortContext ?? "");
    onGrowth();
  }
}

/**
 * @param {Message[]} history
 * @param {Message} reply
 * @param {Settings} settings
 */
function promptFields(history, reply, { model, system }) {
  if (!chats(model)) return { prompt: fullText(history[history.length - 1]) + reply.content };
  // A question without an answer is left out: it may be the one that was too long.
  const answered = history.filter(({ role, content }, i) =>
    role === "user" ? history[i + 1]?.content !== "" : content,
  );
  /** @type {{role: string, content: string | object[], reasoning_content?: string}[]} */
  const messages = answered.map((message) => {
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
const pictures = ({ files = [] }, model) =>
  files.flatMap(({ picture }) => (picture && sees(model) ? { type: "image_url", image_url: { url: picture } } : []));

/**
 * @param {Run} run
 * @param {number} tokens
 */
function describe(run, tokens) {
  const seconds = (run.total_ms - run.first_token_ms) / 1000;
  return dotted(
    counted(tokens, "token"),
    tokens > 1 && `${rounded((tokens - 1) / seconds)} tokens/s`,
    counted(new Set(run.stages.map((stage) => stage.node)).size, "machine"),
    run.recoveries && `went on through ${counted(run.recoveries, "failover")}`,
  );
}
