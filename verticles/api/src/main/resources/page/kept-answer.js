// An answer that the swarm writes and keeps under an id of the page's choice, whether the page listens or not.

import { ask, events, insist, Refusal } from "./api.js";
import { counted, dotted, rounded } from "./format.js";
import { answered, chats, PROMPT_SHARE, promptFields, thinkingFields } from "./prompt.js";
import { mostRepeats } from "./repeats.js";
import { namesFrom, save } from "./storage.js";

/**
 * @typedef {{id: string, content: string, thought: string, settings: import("./prompt.js").Settings}} Pending with the text that it goes on from
 * @typedef {{stages: {node: string}[], recoveries: number, first_token_ms: number, total_ms: number}} Run
 * @typedef {{text?: string, delta?: {content?: string, reasoning_content?: string}, finish_reason?: string}} Choice
 * @typedef {{code: string, message: string, kept_messages?: number}} Warning
 * @typedef {{choices: Choice[], warnings?: Warning[], shoal?: Run, usage?: {completion_tokens: number, total_tokens: number}}} Chunk
 */

const PATH = "v1/shoal/streams/";
const UNRELEASED = "release-";
/** @type {Record<string, string | undefined>} By the finish reason. */
const CUT_SHORT = {
  length: "The answer is as long as the model can write at once. Press Continue for more.",
  repetition: "The model kept repeating itself, so the answer was stopped. Press Retry, or ask in other words.",
};

const newId = () =>
  `kept-${Array.from(crypto.getRandomValues(new Uint8Array(32)), (each) => (each % 16).toString(16)).join("")}`;

/** @param {unknown} failure */
const isUnknown = (failure) => failure instanceof Refusal && failure.status === 404;

/**
 * Has the swarm stop an answer, and forget it. Without a network that waits, if need be until the next visit.
 * @param {string} id
 */
export function release(id) {
  const never = new AbortController().signal;
  save(UNRELEASED + id, "");
  insist(never, () => ask(`${PATH}${id}/stop`, undefined, {})).then(
    () => save(UNRELEASED + id, null),
    (failure) => failure instanceof Refusal && failure.status < 500 && save(UNRELEASED + id, null),
  );
}

export function releaseLeftOver() {
  for (const name of namesFrom(UNRELEASED)) release(name.slice(UNRELEASED.length));
}

/**
 * Fetches the reply's pending answer, at whichever machine is on. If there is none, as after the only machine's restart, it asks for the rest.
 * @param {import("./answers.js").Answer} answer
 * @param {AbortSignal} signal
 */
export const bySwarm = (answer, signal) =>
  insist(signal, async (patience, onProgress) => {
    const { history, reply, settings } = answer;
    /** @type {(path: string, body?: object) => Promise<boolean>} false if the machine has no such answer to fetch */
    const hear = (path, body) =>
      read(
        answer,
        events(path, signal, body, (state) => answer.awaits(state), patience, onProgress),
        onProgress,
      ).then(
        () => true,
        (failure) => {
          if (isUnknown(failure) && !body) return false;
          // An error within the stream has ended the answer, and fetching it again would only repeat that.
          if (failure instanceof Refusal && failure.status === 200 && failure.code !== "stopped") answer.setPending();
          throw failure;
        },
      );
    if (reply.complete || (reply.pending && (await hear(PATH + reply.pending.id)))) return;
    // Another tab may still be sending this question. Under one id, the two get one answer.
    const isUnbegun = reply.pending?.content === reply.content && reply.pending.thought === (reply.thought ?? "");
    const id = (isUnbegun && reply.pending?.id) || newId();
    const most = Math.floor(PROMPT_SHARE * settings.window);
    const body = {
      model: settings.model.id,
      ...promptFields(history, reply, settings),
      ...settings.sampling,
      ...thinkingFields(settings),
      // With num_ctx beside it, the limit refuses no question that is longer by itself.
      ...(most > 0 && history.length > 1 && chats(settings.model) && { truncate_prompt_tokens: most, num_ctx: most }),
      seed: Math.floor(Math.random() * 2 ** 48),
      max_tokens: 0,
      metadata: { shoal_max_repeats: String(mostRepeats(history[history.length - 1].content)) },
      stream: true,
      stream_options: { include_usage: true },
    };
    if (!isUnbegun) answer.setPending({ id, content: reply.content, thought: reply.thought ?? "", settings });
    await hear(PATH + id, body);
  });

/**
 * @param {import("./answers.js").Answer} answer
 * @param {AsyncIterable<unknown>} stream begins at the pending answer's start
 * @param {() => void} onProgress
 */
async function read(answer, stream, onProgress) {
  const { history, reply } = answer;
  let { content, thought } = /** @type {Pending} */ (reply.pending);
  const begun = content || thought ? 1 : 0;
  /** @type {Partial<Chunk & Choice>} */
  const told = {};
  for await (const event of stream) {
    const [choice] = /** @type {Chunk} */ (event).choices;
    Object.assign(told, event, choice);
    content += choice?.delta?.content ?? choice?.text ?? "";
    thought += choice?.delta?.reasoning_content ?? "";
    // The machine that takes over may be a few words behind.
    if (!told.finish_reason && reply.content.startsWith(content) && (reply.thought ?? "").startsWith(thought)) continue;
    Object.assign(reply, { content, thought });
    onProgress();
    answer.grew();
  }
  const { finish_reason, shoal, usage, warnings = [] } = told;
  if (!finish_reason) throw new Error("The stream ended early.");
  const kept = warnings.find(({ kept_messages }) => kept_messages)?.kept_messages;
  const firstSeen = kept && answered(history).at(begun - kept);
  Object.assign(reply, {
    complete: !CUT_SHORT[finish_reason],
    error: CUT_SHORT[finish_reason],
    tokens: usage?.total_tokens,
    unseen: firstSeen ? history.indexOf(firstSeen) : undefined,
    note: dotted(
      shoal && usage && describe(shoal, usage.completion_tokens),
      ...warnings.filter(({ code }) => ["short_context", "ignored"].includes(code)).map(({ message }) => message),
    ),
  });
}

/**
 * @param {Run} run
 * @param {number} tokens
 */
function describe(run, tokens) {
  const seconds = (run.total_ms - run.first_token_ms) / 1000;
  return dotted(
    counted(tokens, "token"),
    tokens > 1 && !run.recoveries && `${rounded((tokens - 1) / seconds)} tokens/s`,
    counted(new Set(run.stages.map((stage) => stage.node)).size, "machine"),
    run.recoveries && `went on through ${counted(run.recoveries, "failover")}`,
  );
}
