// Writes a reply: by a peer if the user wants that, by the swarm, or by the model that this device keeps.

import { Refusal } from "./api.js";
import { worded } from "./details.js";
import { dotted, rounded, sentence } from "./format.js";
import { estimate, namesOf, SHORTEN } from "./gauge.js";
import { bySwarm } from "./kept-answer.js";
import { copy, keptModel } from "./kept-model.js";
import { DeviceTrouble, generateHere } from "./local.js";
import { isAlone, wayNews } from "./machine-choice.js";
import { keyProblem } from "./person.js";
import { PROMPT_SHARE, pictures, promptFields } from "./prompt.js";
import { anyOf } from "./signals.js";
import { generateByPeers } from "./tab.js";
import { inWords } from "./waits.js";

/**
 * @import { Answer } from "./answers.js"
 * @import { Message } from "./conversations.js"
 * @import { Model } from "./models.js"
 */

const BROKEN = "The connection to Shoal breaks again and again. Check the network, and press Continue.";
const UNABLE = "Shoal cannot answer now. Try again later, or ask whoever runs it.";
/** @type {Record<string, string>} */
const PLAIN_REFUSALS = {
  insufficient_quota: "You have used up today's allowance. More comes at midnight.",
  service_unavailable: UNABLE,
  server_error: UNABLE,
};

/**
 * @param {Answer} answer its reply is continued if that has text already
 * @returns {Promise<boolean>} false if it has failed
 */
export async function write(answer) {
  const { history, reply, signal } = answer;
  reply.model = answer.settings.model.id;
  try {
    if (!reply.pending) await byPeers(answer);
    if (!reply.complete && !(await unlessDeviceTakesOver(answer))) await onDevice(answer);
  } catch (failure) {
    if (signal.aborted || (failure instanceof Refusal && failure.code === "stopped")) return true;
    const otherwise = failure instanceof DeviceTrouble ? failure.message : BROKEN;
    reply.error = failure instanceof Refusal ? explain(failure, history[history.length - 1], reply) : otherwise;
    reply.alternative = (failure instanceof Refusal && failure.wait?.alternative) || undefined;
    // There is no room to go on.
    if (failure instanceof Refusal && failure.code === "context_length_exceeded") reply.complete = true;
    return false;
  }
  return true;
}

/**
 * @param {Refusal} refusal
 * @param {Message} question
 * @param {Message} reply
 */
function explain({ code, status, message, wait }, { files = [] }, reply) {
  if (wait) return `${inWords(wait)}.`;
  const problem = status === 401 && keyProblem();
  if (problem) return `${sentence(problem.message)} ${problem.remedy}`;
  if (code !== "context_length_exceeded") return worded(PLAIN_REFUSALS[code] ?? sentence(message), sentence(message));
  if (reply.content || reply.thought)
    return "The model cannot write more of this answer. Ask for the rest in a new message.";
  const documents = files.filter(({ text }) => text);
  return documents.length
    ? `${namesOf(documents)} too long for this model. ${SHORTEN}`
    : "This message is too long for this model. Shorten it, or choose a model that reads more.";
}

/** @param {Answer} answer stays incomplete where the user has not asked for peers, or none finishes it */
async function byPeers(answer) {
  const { history, reply, settings, signal } = answer;
  const {
    model,
    sampling: { temperature },
  } = settings;
  // Peers take only text, and think as they like.
  if (settings.thinking || history.some((message) => pictures(message, model).length)) return;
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
    answer.grew();
  }
}

/**
 * The kept model takes over by itself only if it is the one that was asked.
 * @param {Answer} answer
 * @returns {Promise<boolean>} whether the swarm has answered
 */
async function unlessDeviceTakesOver(answer) {
  const { signal, takeover, settings } = answer;
  const look = () => isAlone && keptModel()?.id === settings.model.id && takeover.abort();
  wayNews.addEventListener("change", look);
  look();
  try {
    takeover.signal.throwIfAborted();
    await bySwarm(answer, anyOf(signal, takeover.signal));
    return true;
  } catch (failure) {
    if (signal.aborted || !takeover.signal.aborted) throw failure;
    answer.setPending();
    return false;
  } finally {
    wayNews.removeEventListener("change", look);
  }
}

/**
 * Goes on from the shown text with the kept model, and finishes the answer even if a machine returns.
 * @param {Answer} answer
 */
async function onDevice(answer) {
  const {
    history,
    reply,
    signal,
    settings: { system, sampling, thinking },
  } = answer;
  const model = /** @type {Model} */ (keptModel());
  const begun = reply.content;
  const who = `${begun ? "This device went on" : "This device answers"} with ${model.id}.`;

  reply.note = who;
  reply.model = model.id;
  answer.awaits({ kind: "loading", text: "Loading the model" });
  // Another model cannot go on with half a thought.
  if (!begun) reply.thought = undefined;
  const most = PROMPT_SHARE * (model.context_length ?? Infinity);
  reply.unseen = history.findIndex(
    ({ role }, i) => role === "user" && (i === history.length - 1 || estimate([...history.slice(i), reply]) <= most),
  );
  const start = { ...reply, thought: undefined };
  const body = {
    ...promptFields(history.slice(reply.unseen), start, { model, system: system || (copy?.system ?? "") }),
    ...(begun && { add_generation_prompt: false }),
    ...((begun || thinking) && { chat_template_kwargs: { enable_thinking: false } }),
    ...sampling,
  };
  const noteFreeze = () => Object.assign(reply, { note: `${who} The system paused this tab meanwhile.` });
  document.addEventListener("resume", noteFreeze);
  try {
    const onLoaded = () => answer.awaits({ kind: "reading_prompt", text: "Reading the conversation" });
    for await (const { choices } of generateHere(body, signal, onLoaded)) {
      if (signal.aborted) continue; // wllama ends the loop itself, by an error that must be taken.
      const [{ delta, text, finish_reason } = {}] = choices;
      reply.content += delta?.content ?? text ?? "";
      if (delta?.reasoning_content) reply.thought = (reply.thought ?? "") + delta.reasoning_content;
      if (finish_reason) reply.complete = finish_reason === "stop";
      answer.grew();
    }
  } catch (failure) {
    if (reply.content === begun) reply.note = undefined;
    throw failure;
  } finally {
    document.removeEventListener("resume", noteFreeze);
  }
}
