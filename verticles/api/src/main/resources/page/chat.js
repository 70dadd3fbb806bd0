// The open conversation: its messages and the field to write in.

import { Attachments, preview } from "./attachments.js";
import * as conversations from "./conversations.js";
import { button, byId, copyButton, element, update } from "./dom.js";
import { sentence, waited } from "./format.js";
import { showGauge, tooLong } from "./gauge.js";
import { isLost, others } from "./machine-choice.js";
import { markdown } from "./markdown.js";
import { awaited, write } from "./reply.js";

/**
 * @import { Conversation, Message } from "./conversations.js"
 * @import { Settings } from "./reply.js"
 */

const list = byId("messages", HTMLElement);
const scroller = byId("scroller", HTMLElement);
const composer = byId("composer", HTMLFormElement);
const prompt = byId("prompt", HTMLTextAreaElement);
const send = byId("send", HTMLButtonElement);
const touch = matchMedia("(pointer: coarse)");

/** The model may be computing on this machine, so drawing takes at most this share of the time. */
const DRAWING_SHARE = 0.1;
/** A phone may end a page without warning, so a growing answer is stored every few seconds. */
const KEEP_SECONDS = 3;

export class Chat {
  conversation = conversations.create();
  /** @type {AbortController | undefined} */
  #running;
  /** When the running answer was asked for, or last grew. */
  #newsAt = 0;
  #settings;
  #onKept;
  #attachments = new Attachments(
    () => this.#settings()?.model,
    () => this.#showComposer(),
  );

  /**
   * @param {() => Settings | undefined} settings undefined while no model can answer
   * @param {() => void} onKept
   */
  constructor(settings, onKept) {
    this.#settings = settings;
    this.#onKept = onKept;
    composer.addEventListener("submit", (event) => {
      event.preventDefault();
      if (this.#running) this.stop();
      else this.#send();
    });
    prompt.addEventListener("keydown", (event) => {
      if (event.key !== "Enter" || event.shiftKey || event.isComposing || touch.matches) return;
      event.preventDefault();
      this.#send();
    });
    prompt.addEventListener("input", () => this.#showComposer());
    addEventListener(
      "keydown",
      ({ key }) => key === "Escape" && !document.querySelector("dialog[open]") && this.stop(),
    );
    addEventListener("pagehide", () => this.stop());
    // The system may discard a frozen tab without another word.
    document.addEventListener("freeze", () => this.#running && conversations.keep(this.conversation));
    conversations.onChange((id) => id === this.conversation.id && this.reread());
  }

  /** Shows the open conversation as it is stored now. */
  reread() {
    const stored = conversations.find(this.conversation.id);
    if (this.#running || JSON.stringify(stored?.messages ?? []) === JSON.stringify(this.conversation.messages)) {
      this.conversation.title = stored?.title;
    } else this.open(stored ?? conversations.create());
  }

  /** @param {Conversation} conversation */
  open(conversation) {
    this.stop();
    this.conversation = conversation;
    list.replaceChildren();
    this.#showAll();
  }

  stop() {
    if (!this.#running) return;
    this.#running.abort();
    this.#running = undefined;
    this.#keep();
    this.#showLast();
  }

  /** Shows what depends on the model's state. */
  showModel() {
    if (this.#running) this.#showLast();
    else this.#showComposer();
  }

  #showComposer() {
    const model = this.#settings()?.model;
    send.textContent = this.#running ? "Stop" : "Send";
    send.disabled = !this.#running && (!model || this.#attachments.isReading);
    const warning = tooLong(this.#attachments.files, model?.context_length ?? 0);
    update(byId("too-long", HTMLElement), warning ? [element("p", {}, warning)] : []);
    list.classList.toggle("cannot-ask", !model || Boolean(this.#running));
    showGauge([...this.conversation.messages, this.#draft()], model?.context_length);
  }

  /** @returns {Message} */
  #draft() {
    return { role: "user", content: prompt.value, files: this.#attachments.files };
  }

  #send() {
    if (this.#running || !(prompt.value.trim() || this.#attachments.files.length) || !this.#settings()) return;
    if (this.#attachments.isReading) return;
    this.conversation.messages.push(this.#draft(), { role: "assistant", content: "" });
    prompt.value = "";
    this.#attachments.clear();
    this.#answer("");
  }

  /**
   * Writes the last message, going on from this text.
   * @param {string} content
   * @param {string} [thought]
   */
  async #answer(content, thought) {
    const settings = this.#settings();
    if (!settings) return;
    const history = this.conversation.messages.slice(0, -1);
    /** @type {Message} */
    const reply = { role: "assistant", content, thought };
    const before = this.conversation.messages.at(-1);
    const running = new AbortController();
    this.conversation.messages = [...history, reply];
    this.#running = running;
    this.#newsAt = Date.now();
    this.#keep();
    this.#showAll();
    const draw = throttled(() => this.#running && this.#showLast());
    let seconds = 0;
    const clock = setInterval(() => {
      if (this.#running !== running) return;
      if (++seconds % KEEP_SECONDS === 0 && Date.now() - this.#newsAt < 1000 * KEEP_SECONDS)
        conversations.keep(this.conversation);
      draw();
    }, 1000);
    await write(history, reply, settings, running.signal, () => {
      if (!awaited.has(reply)) this.#newsAt = Date.now();
      draw();
    });
    clearInterval(clock);
    // A retry that brought nothing must not cost the answer that was there.
    if (this.#running === running && reply.error && !reply.content && before?.content)
      Object.assign(reply, before, { error: reply.error });
    if (this.#running === running) this.stop();
  }

  /** @param {number} index of a question, which is then asked again, or of an answer, which is only changed */
  #edit(index) {
    const { messages } = this.conversation;
    const message = messages[index];
    const asks = message.role === "user";
    const field = element("textarea", { "aria-label": "Edited message", dir: "auto" }, message.content);
    const close = () => this.#show(index);
    const accept = () => {
      if (!field.value.trim() && !message.files?.length) return field.focus();
      message.content = field.value;
      if (asks) {
        messages.splice(index + 1, Infinity, { role: "assistant", content: "" });
        list.replaceChildren();
        this.#answer("");
      } else {
        Object.assign(message, { note: "Edited", complete: false, error: undefined, tokens: undefined });
        this.#keep();
        close();
      }
    };
    field.addEventListener("keydown", ({ key }) => key === "Escape" && close());
    const later = asks && index + 2 < messages.length;
    const actions = element(
      "footer",
      { class: "actions" },
      later ? element("small", {}, "All later messages will be replaced.") : "",
      button(asks ? "Ask again" : "Save", accept, { class: "primary asks" }),
      button("Cancel", close),
    );
    list.children[index].replaceWith(element("article", { class: "editor" }, field, actions));
    field.focus();
    field.selectionStart = field.value.length;
  }

  async #keep() {
    const { conversation } = this;
    const kept = conversations.keep(conversation);
    this.#onKept();
    const last = conversation.messages.at(-1);
    if ((await kept) || !last) return;
    last.error ??= "The browser did not store this conversation. Export it, and delete old ones or allow site data.";
    if (conversation === this.conversation) this.#showLast();
  }

  #showAll() {
    for (const index of this.conversation.messages.keys()) this.#show(index);
    this.#showComposer();
    scroller.scrollTop = scroller.scrollHeight;
    if (!touch.matches) prompt.focus();
  }

  #showLast() {
    const follows = scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight < 40;
    this.#show(this.conversation.messages.length - 1);
    this.#showComposer();
    if (follows) scroller.scrollTop = scroller.scrollHeight;
  }

  /** @param {number} index */
  #show(index) {
    const message = this.conversation.messages[index];
    const edit = button("Edit", () => this.#edit(index), { class: "asks" });
    if (list.children[index]?.matches(".editor")) list.children[index].replaceWith(frame(message, edit));
    const article = list.children[index] ?? list.appendChild(frame(message, edit));
    if (message.role === "user") return;
    const last = index === this.conversation.messages.length - 1;
    const busy = last && this.#running !== undefined;
    const [thought, answer, footer] = article.children;
    article.ariaBusy = String(busy);
    thought.toggleAttribute("hidden", !message.thought);
    update(thought, [
      element("summary", {}, busy && !message.content ? "Thinking …" : "Thoughts"),
      new Text(message.thought),
    ]);
    update(answer, markdown(message.content));
    const waiting = busy ? whyWaiting(message, this.#newsAt, this.#settings()?.model) : "";
    footer.replaceChildren(...(busy ? [element("small", {}, waiting)] : this.#footer(message, last, edit)));
  }

  /**
   * @param {Message} message
   * @param {boolean} last
   * @param {HTMLElement} edit
   */
  *#footer({ content, thought, complete, note, error }, last, edit) {
    if (error) yield element("p", { class: "error" }, error);
    if (note || !error) yield element("small", {}, note ?? "Stopped");
    if (content) yield* [copyButton(content), edit];
    if (last) yield button("Retry", () => this.#answer(""), { class: "asks" });
    if (last && !complete) yield button("Continue", () => this.#answer(content, thought), { class: "asks" });
  }
}

/**
 * @param {Message} reply
 * @param {number} since its last news
 * @param {Settings["model"]} [model]
 */
function whyWaiting(reply, since, model) {
  if (reply.note) return `${reply.note} ${awaited.has(reply) ? `${awaited.get(reply)} …${waited(since)}` : ""}`;
  if (isLost) return `${others().length ? "Looking for another machine" : "Waiting for Shoal"} …${waited(since)}`;
  const hasBegun = reply.content || reply.thought;
  const told = awaited.get(reply) || (hasBegun ? undefined : model?.reason);
  if (told) return sentence(told);
  if (hasBegun) return waited(since) && `Waiting for the next word …${waited(since)}`;
  if (!model?.ready) return `Waiting for the model …${waited(since)}`;
  const beside = (model.requests ?? 0) > 1 ? ", in turn with other requests" : "";
  return `Reading the conversation${beside} …${waited(since)}`;
}

/**
 * @param {Message} message
 * @param {HTMLElement} edit
 */
function frame({ role, content, files = [] }, edit) {
  if (role === "user") {
    const bubble = element("div", { dir: "auto" }, ...files.map(preview), content);
    return element(
      "article",
      { class: role, "aria-label": "You" },
      bubble,
      element("footer", { class: "actions" }, edit),
    );
  }
  return element(
    "article",
    { class: role, "aria-label": "The model" },
    element("details", { class: "thought" }),
    element("div", { class: "answer" }),
    element("footer", { class: "actions" }),
  );
}

/** @param {() => void} draw */
function throttled(draw) {
  let pause = 0;
  let due = false;
  return () => {
    if (due) return;
    due = true;
    setTimeout(() => {
      const began = performance.now();
      due = false;
      draw();
      pause = Math.max(50, (performance.now() - began) / DRAWING_SHARE);
    }, pause);
  };
}
