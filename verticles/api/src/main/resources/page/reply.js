// Asks the model for a reply, and writes it into its message as it comes.

import { events, insist, Refusal } from "./api.js";
import { fullText } from "./conversations.js";
import { counted, dotted, percent, rounded, sentence } from "./format.js";
import { namesOf, SHORTEN } from "./gauge.js";
import { copy, keptModel } from "./kept-model.js";
import { DeviceTrouble, generateHere } from "./local.js";
import { base, isAlone, wayNews } from "./machine-choice.js";
import { keyProblem } from "./person.js";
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
const BROKEN = "The connection to Shoal breaks again and again. Check the network, and press Continue.";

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
    if (reply.complete) return;
    const isAnswered = await unlessDeviceTakesOver(signal, (either) =>
      byHttp(history, reply, settings, either, onGrowth),
    );
    if (!isAnswered) await onDevice(history, reply, settings, signal, onGrowth);
  } catch (failure) {
    if (signal.aborted) return;
    const otherwise = failure instanceof DeviceTrouble ? failure.message : BROKEN;
    reply.error = failure instanceof Refusal ? explain(failure, history[history.length - 1]) : otherwise;
    // There is no room to go on.
    if (failure instanceof Refusal && failure.code === "context_length_exceeded") reply.complete = true;
  } finally {
    awaited.delete(reply);
  }
}

/**
 * @param {Refusal} refusal
 * @param {Message} question
 */
function explain({ code, status, message }, { files = [] }) {
  const problem = status === 401 && keyProblem();
  if (problem) return `${sentence(problem.message)} ${problem.remedy}`;
  if (code !== "context_length_exceeded") return sentence(message);
  const documents = files.filter(({ text }) => text);
  if (!documents.length) return FULL;
  return `${namesOf(documents)} too long for what is left of this model's context. ${SHORTEN} A new chat has the most room.`;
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

/**
 * Goes on through a broken connection or a dead machine. Sampling depends only on the seed and the position, so the same
 * request gives the same text at any machine, and the part that is shown already is skipped. No machine keeps anything
 * for that, and closing the connection still stops the generation.
 * @type {typeof write}
 */
async function byHttp(history, reply, settings, signal, onGrowth) {
  const { model, temperature } = settings;
  const path = chats(model) ? "v1/chat/completions" : "v1/completions";
  const seed = Math.floor(Math.random() * 2 ** 48);
  const firstBase = base;
  let start = { ...reply };
  let isRepeated = false;
  let isReworded = false;
  /** @param {string} what */
  const awaits = (what) => {
    awaited.set(reply, what);
    onGrowth();
  };

  /**
   * @param {number} patience
   * @param {() => void} onProgress
   * @returns {Promise<boolean>} false where the text differs from the shown one, as it may on a GPU after a CPU
   */
  async function attempt(patience, onProgress) {
    const body = {
      model: model.id,
      ...promptFields(history, start, settings),
      temperature,
      seed,
      max_tokens: 0,
      stream: true,
      stream_options: { include_usage: true },
    };
    const again = base === firstBase ? "The connection broke" : "Another machine has taken over";
    if (isRepeated) awaits(`${again}. Reading the conversation again`);
    isRepeated = true;
    let { content, thought = "" } = start;
    /** @type {Run | undefined} */
    let run;
    /** @type {string | undefined} */
    let shortContext;
    const leave = new AbortController();
    for await (const event of events(path, AbortSignal.any([signal, leave.signal]), body, awaits, patience)) {
      const {
        choices: [choice],
        shoal,
        usage,
        warnings,
      } = /** @type {Chunk} */ (event);
      content += choice?.delta?.content ?? choice?.text ?? "";
      thought += choice?.delta?.reasoning_content ?? "";
      const shown = reply.content.length + (reply.thought?.length ?? 0);
      const written = content.length + thought.length;
      const agrees = agree(content, reply.content) && agree(thought, reply.thought ?? "");
      if (!agrees || (written < shown && choice?.finish_reason)) {
        leave.abort();
        return false;
      }
      if (written < shown) {
        if (written) awaits(`${again}. Catching up with the text so far: ${percent(written / shown)}`);
        continue;
      }
      if (written > shown) onProgress();
      if (written) awaited.delete(reply);
      Object.assign(reply, { content, thought });
      if (choice?.finish_reason) reply.complete = true;
      if (choice?.finish_reason === "length") reply.error = FULL;
      run ??= shoal;
      shortContext ??= warnings?.find(({ code }) => code === "short_context")?.message;
      if (usage) reply.tokens = usage.total_tokens;
      if (run && usage)
        reply.note = dotted(
          describe(run, usage.completion_tokens),
          base !== firstBase && "went on at another machine",
          isReworded && "went on in other words",
          shortContext,
        );
      onGrowth();
    }
    if (!reply.complete) throw new Error("The stream ended early.");
    return true;
  }

  while (!(await insist(signal, async (...given) => reply.complete || attempt(...given)))) {
    start = { ...reply };
    isReworded = true;
  }
}

/**
 * Ends the work once no machine can be reached, if this device keeps a model.
 * @param {AbortSignal} signal
 * @param {(signal: AbortSignal) => Promise<void>} work
 * @returns {Promise<boolean>} whether the work is done
 */
async function unlessDeviceTakesOver(signal, work) {
  const takeover = new AbortController();
  const look = () => isAlone && keptModel() && takeover.abort();
  wayNews.addEventListener("change", look);
  look();
  try {
    takeover.signal.throwIfAborted();
    await work(AbortSignal.any([signal, takeover.signal]));
    return true;
  } catch (failure) {
    if (signal.aborted || !takeover.signal.aborted) throw failure;
    return false;
  } finally {
    wayNews.removeEventListener("change", look);
  }
}

/**
 * Goes on from the shown text with the kept model, and finishes the answer even if a machine returns.
 * @type {typeof write}
 */
async function onDevice(history, reply, { system, temperature }, signal, onGrowth) {
  const model = /** @type {Model} */ (keptModel());
  const begun = reply.content;
  const who = `${begun ? "This device went on" : "This device answers"} with ${model.id}. Its bits differ from the swarm's.`;
  /** @param {string} what */
  const awaits = (what) => {
    awaited.set(reply, what);
    onGrowth();
  };
  reply.note = who;
  awaits("Loading the model");
  // Another model cannot go on with half a thought.
  if (!begun) reply.thought = undefined;
  const start = { ...reply, thought: undefined };
  const body = {
    ...promptFields(history, start, { model, system: system || (copy?.system ?? "") }),
    ...(begun && { add_generation_prompt: false, chat_template_kwargs: { enable_thinking: false } }),
    temperature,
  };
  const noteFreeze = () => Object.assign(reply, { note: `${who} The system paused this tab meanwhile.` });
  document.addEventListener("resume", noteFreeze);
  try {
    for await (const { choices } of generateHere(body, signal, () => awaits("Reading the conversation"))) {
      if (signal.aborted) continue; // wllama ends the loop itself, by an error that must be taken.
      const [{ delta, text, finish_reason } = {}] = choices;
      reply.content += delta?.content ?? text ?? "";
      if (delta?.reasoning_content) reply.thought = (reply.thought ?? "") + delta.reasoning_content;
      if (finish_reason) reply.complete = finish_reason === "stop";
      awaited.delete(reply);
      onGrowth();
    }
  } catch (failure) {
    if (reply.content === begun) reply.note = undefined;
    throw failure;
  } finally {
    document.removeEventListener("resume", noteFreeze);
  }
}

/** @type {(a: string, b: string) => boolean} whether one is the start of the other */
const agree = (a, b) => a.startsWith(b) || b.startsWith(a);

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
