// The answers that are being written, in any conversation. They go on until they end, or the user stops them.

import * as conversations from "./conversations.js";
import { release } from "./kept-answer.js";
import { write } from "./reply.js";

/** @import { Conversation, Message } from "./conversations.js" */

/** A browser opens six connections to a machine. The swarm keeps the other answers until their turn comes. */
const MOST_FOLLOWED = 3;
/** A phone may end a page without warning, so a growing answer is stored every few seconds. */
const KEEP_MILLIS = 3000;
const NOT_STORED = "The browser did not store this conversation. Export it, and delete old ones or allow site data.";

/** @type {Map<string, Answer>} By conversation, the oldest first. */
const running = new Map();
/** Fires "growth" often, and "change" when an answer begins or ends. */
export const answerNews = new EventTarget();

/** @param {string} id of a conversation */
export const answerIn = (id) => running.get(id);

/** @param {Conversation} [conversation] one whose answer could not be fetched waits for Continue */
export function pendingIn(conversation) {
  const last = conversation?.messages.at(-1);
  return last?.error ? undefined : last?.pending;
}

/** @param {Conversation} conversation a tab that was frozen must not overwrite what another has stored since, so this takes no new time */
const keepProgress = (conversation) =>
  conversations.keep(conversation, (conversations.find(conversation.id)?.changed ?? 0) + 1);

/** @param {Conversation} conversation */
export async function keep(conversation) {
  const kept = conversations.keep(conversation);
  const last = conversation.messages.at(-1);
  answerNews.dispatchEvent(new Event("change"));
  if ((await kept) || !last) return true;
  last.error ??= NOT_STORED;
  answerNews.dispatchEvent(new Event("change"));
  return false;
}

/** Writes a conversation's last message. */
export class Answer {
  /** @type {import("./api.js").State | undefined} What it waits for, if that is known. */
  awaited;
  newsAt = Date.now();
  /** Is aborted to let the kept model go on. */
  takeover = new AbortController();
  #left = new AbortController();
  #keptAt = Date.now();

  /**
   * @param {Conversation} conversation
   * @param {import("./prompt.js").Settings} settings
   */
  constructor(conversation, settings) {
    this.conversation = conversation;
    this.settings = settings;
    this.history = conversation.messages.slice(0, -1);
    this.reply = /** @type {Message} */ (conversation.messages.at(-1));
    this.signal = this.#left.signal;
  }

  async start() {
    if (running.size >= MOST_FOLLOWED) [...running.values()].find(({ reply }) => reply.pending)?.leave();
    running.set(this.conversation.id, this);
    if (!this.reply.pending) keep(this.conversation);
    const hasEnded = await write(this);
    // A tab that has ended the answer meanwhile has stored its text, and this one then leaves.
    if (this.reply.pending && !this.signal.aborted) await conversations.reread(this.conversation.id);
    this.stop(hasEnded ? undefined : this.reply.pending);
  }

  /** @param {import("./api.js").State} [what] */
  awaits(what) {
    this.awaited = what;
    answerNews.dispatchEvent(new Event("growth"));
  }

  grew() {
    this.newsAt = Date.now();
    if (this.newsAt - this.#keptAt > KEEP_MILLIS && !this.signal.aborted) {
      this.#keptAt = this.newsAt;
      keepProgress(this.conversation);
    }
    this.awaits();
  }

  /** @param {import("./kept-answer.js").Pending} [pending] the earlier one is released once its text is stored */
  setPending(pending) {
    const earlier = this.reply.pending;
    this.reply.pending = pending;
    keep(this.conversation).then((isKept) => {
      if (earlier && earlier !== pending && (isKept || !this.reply.complete)) release(earlier.id);
    });
  }

  /** Stops listening. The swarm goes on. */
  leave() {
    this.#left.abort();
    running.delete(this.conversation.id);
  }

  /** @param {import("./kept-answer.js").Pending} [pending] stays with the swarm */
  stop(pending) {
    if (this.signal.aborted) return;
    this.leave();
    this.setPending(pending);
    followPending();
  }
}

/** @param {Conversation} conversation */
export function follow(conversation) {
  const pending = pendingIn(conversation);
  if (pending && !running.has(conversation.id)) new Answer(conversation, pending.settings).start();
}

/** Fetches what the swarm has written meanwhile. */
export function followPending() {
  for (const each of conversations.all().filter(pendingIn))
    if (running.size < MOST_FOLLOWED) follow(structuredClone(each));
}

/** @param {string} id of a conversation that is about to be deleted */
export function drop(id) {
  const pending = conversations.find(id)?.messages.at(-1)?.pending;
  running.get(id)?.leave();
  if (pending) release(pending.id);
}

// Another tab has fetched, stopped or deleted it.
conversations.onChange((id) => {
  const answer = running.get(id);
  if (answer?.reply.pending && answer.reply.pending.id !== conversations.find(id)?.messages.at(-1)?.pending?.id)
    answer.leave();
});

function keepAll() {
  for (const { conversation } of running.values()) keepProgress(conversation);
}
addEventListener("pagehide", keepAll);
// The system may discard a frozen tab without another word.
document.addEventListener("freeze", keepAll);
