// The open conversation: its messages and the field to write in.

import * as conversations from "./conversations.js";
import { button, byId, copyButton, element, update } from "./dom.js";
import { markdown } from "./markdown.js";
import { write } from "./reply.js";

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

export class Chat {
  conversation = conversations.create();
  /** @type {AbortController | undefined} */
  #running;
  #settings;
  #onKept;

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
    addEventListener("keydown", (event) => event.key === "Escape" && this.stop());
    addEventListener("pagehide", () => this.stop());
    addEventListener("storage", (event) => {
      if (this.#running || !event.key?.endsWith(this.conversation.id)) return;
      this.open(conversations.find(this.conversation.id) ?? conversations.create());
    });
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

  showSendButton() {
    send.textContent = this.#running ? "Stop" : "Send";
    send.disabled = !this.#running && !this.#settings();
  }

  #send() {
    if (this.#running || !prompt.value.trim() || !this.#settings()) return;
    this.conversation.messages.push({ role: "user", content: prompt.value }, { role: "assistant", content: "" });
    prompt.value = "";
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
    const running = new AbortController();
    this.conversation.messages = [...history, reply];
    this.#running = running;
    this.#keep();
    this.#showAll();
    await write(
      history,
      reply,
      settings,
      running.signal,
      throttled(() => this.#running && this.#showLast()),
    );
    if (this.#running === running) this.stop();
  }

  #keep() {
    const last = this.conversation.messages.at(-1);
    if (!conversations.keep(this.conversation) && last) {
      last.error ??= "The browser did not store this conversation. Delete old ones, or allow site data.";
    }
    this.#onKept();
  }

  #showAll() {
    for (const index of this.conversation.messages.keys()) this.#show(index);
    this.showSendButton();
    scroller.scrollTop = scroller.scrollHeight;
    if (!touch.matches) prompt.focus();
  }

  #showLast() {
    const follows = scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight < 40;
    this.#show(this.conversation.messages.length - 1);
    this.showSendButton();
    if (follows) scroller.scrollTop = scroller.scrollHeight;
  }

  /** @param {number} index */
  #show(index) {
    const message = this.conversation.messages[index];
    const article = list.children[index] ?? list.appendChild(frame(message));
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
    const waiting = message.content || message.thought ? "" : "Reading the conversation …";
    footer.replaceChildren(...(busy ? [element("small", {}, waiting)] : this.#footer(message, last)));
  }

  /**
   * @param {Message} message
   * @param {boolean} last
   */
  *#footer({ content, thought, complete, note, error }, last) {
    if (error) yield element("p", { class: "error" }, error);
    else yield element("small", {}, note ?? "Stopped");
    if (content) yield copyButton(content);
    if (last) yield button("Retry", () => this.#answer(""));
    if (last && !complete) yield button("Continue", () => this.#answer(content, thought));
  }
}

/** @param {Message} message */
function frame({ role, content }) {
  if (role === "user") return element("article", { class: role, dir: "auto", "aria-label": "You" }, content);
  return element(
    "article",
    { class: role, "aria-label": "The model" },
    element("details", { class: "thought" }),
    element("div", { class: "answer" }),
    element("footer"),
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
