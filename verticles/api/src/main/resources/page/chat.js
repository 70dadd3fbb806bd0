// The open conversation: its messages and the field to write in.

import { Answer, answerIn, answerNews, follow, keep } from "./answers.js";
import { Attachments, preview } from "./attachments.js";
import { fold, followOptions, showOptions, wantsThinking, withOptions } from "./chat-options.js";
import * as conversations from "./conversations.js";
import { showsDetails } from "./details.js";
import { button, byId, copyButton, element, iconButton, showIcon, update } from "./dom.js";
import { draftOf, keepDraft } from "./drafts.js";
import { dotted, sentence, waited } from "./format.js";
import { showGauge, tooLong } from "./gauge.js";
import { keptModel } from "./kept-model.js";
import { isAlone, isLost, others } from "./machine-choice.js";
import { markdown } from "./markdown.js";
import { choose, label, models } from "./models.js";
import { sees, thinks } from "./prompt.js";
import { addVersion, showVersion } from "./versions.js";
import { inWords, needsMachine } from "./waits.js";

/**
 * @import { Conversation, Message } from "./conversations.js"
 * @import { Settings } from "./prompt.js"
 */

const list = byId("messages", HTMLElement);
const scroller = byId("scroller", HTMLElement);
const composer = byId("composer", HTMLFormElement);
const prompt = byId("prompt", HTMLTextAreaElement);
const send = byId("send", HTMLButtonElement);
const touch = matchMedia("(pointer: coarse)");

/** The model may be computing on this machine, so drawing takes at most this share of the time. */
const DRAWING_SHARE = 0.1;
const ONLY_THOUGHT = "The model ended while it was thinking, and wrote no answer.";
const UNSEEN = "This conversation is long, so the model no longer sees the messages above.";

export class Chat {
  conversation = conversations.create();

  #settings;
  #onOpen;

  #attachments = new Attachments(
    () => this.#settings()?.model,
    () => this.#showComposer(),
  );

  /**
   * @param {() => Settings | undefined} settings undefined while no model can answer
   * @param {() => void} onKept
   * @param {() => void} onOpen of another conversation, which may have another model
   */
  constructor(settings, onKept, onOpen) {
    this.#settings = settings;
    this.#onOpen = onOpen;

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
    prompt.value ||= draftOf(this.conversation).text;
    prompt.addEventListener("input", () => {
      this.#keepDraft();
      this.#showComposer();
    });
    followOptions((change) => {
      this.#change(change);
      this.#showComposer();
    });
    addEventListener(
      "keydown",
      ({ key }) => key === "Escape" && !document.querySelector("dialog[open]") && this.stop(),
    );
    const draw = throttled(() => this.#running && this.#showLast());
    answerNews.addEventListener("growth", draw);
    setInterval(draw, 1000);
    answerNews.addEventListener("change", () => {
      this.#showLast();
      onKept();
    });
    conversations.onChange((id) => id === this.conversation.id && this.reread());
  }

  get #running() {
    return answerIn(this.conversation.id);
  }

  /** A conversation gets its model with its first question. */
  get model() {
    return this.conversation.model;
  }

  set model(id) {
    if (conversations.find(this.conversation.id)) this.#change({ model: id });
  }

  /** @param {Partial<Conversation>} change does not move the conversation to the top of the list */
  #change(change) {
    const stored = conversations.find(this.conversation.id);
    Object.assign(this.conversation, change);
    if (stored) conversations.keep({ ...stored, ...change }, stored.changed + 1);
  }

  #keepDraft() {
    keepDraft(this.conversation, prompt.value, this.#attachments.files);
  }

  /** Shows the open conversation as it is stored now. */
  reread() {
    const stored = conversations.find(this.conversation.id);
    if (this.#running || JSON.stringify(stored?.messages ?? []) === JSON.stringify(this.conversation.messages)) {
      Object.assign(this.conversation, { title: stored?.title, model: stored?.model });
      if (stored) Object.assign(this.conversation, { instructions: stored.instructions, thinks: stored.thinks });
    } else this.open(stored ?? conversations.create());
  }

  /** @param {Conversation} conversation */
  open(conversation) {
    follow(conversation);
    const isOther = conversation.id !== this.conversation.id;
    if (isOther) this.#keepDraft();
    this.conversation = answerIn(conversation.id)?.conversation ?? conversation;
    if (isOther) {
      const { text, attached } = draftOf(conversation);
      prompt.value = text;
      this.#attachments.replace(attached);
      fold(true);
    }
    list.replaceChildren();
    this.#showAll();
    this.#onOpen();
  }

  stop() {
    this.#running?.stop();
  }

  /** Shows what depends on the model's state. */
  showModel() {
    if (this.#running) this.#showLast();
    else this.#showComposer();
  }

  #showComposer() {
    const model = this.#settings()?.model;
    showIcon(send, this.#running ? "stop" : "send", this.#running ? "Stop" : "Send");
    send.disabled = !this.#running && (!model || this.#attachments.isReading || this.#hasUnseenPicture);
    const warning = tooLong(this.#attachments.files, model?.context_length ?? 0);
    update(byId("too-long", HTMLElement), [
      ...(warning ? [element("p", {}, warning)] : []),
      ...(this.#hasUnseenPicture ? [offerOfVision()] : []),
    ]);
    showOptions(this.conversation, model);
    list.classList.toggle("writing", Boolean(this.#running));
    list.classList.toggle("cannot-ask", !model || Boolean(this.#running));
    showGauge([...this.conversation.messages, this.#draft()], this.#settings()?.window);
  }

  /** Whether a picture waits for a model that can see it. */
  get #hasUnseenPicture() {
    const model = this.#settings()?.model;
    return Boolean(model) && !sees(model) && this.#attachments.files.some(({ picture }) => picture);
  }

  /** @returns {Message} */
  #draft() {
    return { role: "user", content: prompt.value, files: this.#attachments.files };
  }

  #send() {
    if (this.#running || !(prompt.value.trim() || this.#attachments.files.length) || !this.#settings()) return;
    if (this.#attachments.isReading || this.#hasUnseenPicture) return;
    keepDraft(this.conversation, "", []);
    this.conversation.messages.push(this.#draft(), blank());
    prompt.value = "";
    this.#attachments.replace([]);
    fold(true);
    this.#answer();
  }

  /**
   * Writes the last message, going on from its text.
   * @param {Partial<Settings>} [once] for this answer alone
   */
  #answer(once) {
    const settings = this.#settings();
    // A model that stands in on this device does not become the conversation's.
    if (settings && !isAlone) this.conversation.model = settings.model.id;
    if (thinks(settings?.model)) this.conversation.thinks = wantsThinking(this.conversation);
    if (settings) new Answer(this.conversation, { ...withOptions(settings, this.conversation), ...once }).start();
    else keep(this.conversation);
    this.#showAll();
  }

  /**
   * @param {number} index
   * @param {Message[]} fresh ends with an empty answer
   */
  #replace(index, ...fresh) {
    addVersion(this.conversation.messages, index, fresh);
    list.replaceChildren();
    this.#answer();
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
      if (asks) return this.#replace(index, { role: "user", content: field.value, files: message.files }, blank());
      const { thought } = message;
      addVersion(messages, index, [
        { ...blank(), content: field.value, thought, model: message.model, note: "Edited" },
        ...structuredClone(messages.slice(index + 1)),
      ]);
      keep(this.conversation);
      close();
    };
    field.addEventListener("keydown", ({ key }) => key === "Escape" && close());

    const actions = element(
      "footer",
      { class: "actions" },
      element("small", {}, "The earlier version is kept."),
      button(asks ? "Ask again" : "Save", accept, { class: "primary asks" }),
      button("Cancel", close),
    );
    list.children[index].replaceWith(element("article", { class: "editor" }, field, actions));
    field.focus();
    field.selectionStart = field.value.length;
  }

  /** @param {number} index */
  #arrows(index) {
    const { messages } = this.conversation;
    const { versions = [], version = 0 } = messages[index];
    /** @type {(name: string, words: string, to: number) => HTMLElement} */
    const arrow = (name, words, to) => {
      const turn = () => {
        showVersion(messages, index, to);
        while (list.children.length > index) list.lastChild?.remove();
        for (const each of messages.keys()) this.#show(each);
        keep(this.conversation);
        /** @type {?HTMLElement} */ (list.children[index].querySelector(".versions :enabled"))?.focus();
      };
      return iconButton(name, words, turn, to < 0 || to > versions.length ? { disabled: "" } : {});
    };
    const place = `${version + 1} / ${versions.length + 1}`;
    return versions.length
      ? [
          element(
            "span",
            { class: "versions" },
            arrow("back", "Earlier version", version - 1),
            place,
            arrow("forth", "Later version", version + 1),
          ),
        ]
      : [];
  }

  #markUnseen() {
    const unseen = this.conversation.messages.findLast((each) => each.tokens || each.unseen)?.unseen ?? 0;
    for (const [index, article] of [...list.children].entries()) {
      const mark = article.querySelector(":scope > .unseen");
      if (index !== unseen - 1) mark?.remove();
      else if (!mark) article.append(element("p", { class: "unseen" }, UNSEEN));
    }
  }

  #showAll() {
    for (const index of this.conversation.messages.keys()) this.#show(index);
    this.#markUnseen();
    this.#showComposer();
    scroller.scrollTop = scroller.scrollHeight;
    if (!touch.matches) prompt.focus();
  }

  #showLast() {
    if (list.children.length !== this.conversation.messages.length || !list.lastElementChild?.matches(".assistant"))
      return;
    const follows = scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight < 40;
    this.#show(this.conversation.messages.length - 1);
    this.#markUnseen();
    this.#showComposer();
    if (follows) scroller.scrollTop = scroller.scrollHeight;
  }

  /** @param {number} index */
  #show(index) {
    const message = this.conversation.messages[index];
    const edit = iconButton("edit", "Edit", () => this.#edit(index), { class: "asks" });
    if (list.children[index]?.matches(".editor"))
      list.children[index].replaceWith(frame(message, ...this.#arrows(index), edit));
    const article = list.children[index] ?? list.appendChild(frame(message, ...this.#arrows(index), edit));
    if (message.role === "user") return;
    const last = index === this.conversation.messages.length - 1;
    const busy = last ? this.#running : undefined;
    const [thought, answer, footer] = article.children;
    article.ariaBusy = String(Boolean(busy));
    thought.toggleAttribute("hidden", !message.thought);
    update(thought, [
      element("summary", {}, busy && !message.content ? "Thinking …" : "Thoughts"),
      new Text(message.thought),
    ]);
    update(answer, markdown(message.content));
    const model = this.#settings()?.model;
    if (busy)
      update(footer, [
        element("small", {}, whyWaiting(busy, model)),
        ...(busy.settings.thinking ? [] : this.#offerToAnswer(message)),
        ...offerOfDevice(busy),
        ...this.#offerOfModel(index, model?.wait?.alternative),
      ]);
    else footer.replaceChildren(...this.#footer(index, last, edit));
  }

  /** @param {Message} message the last one, whose thought is then closed where it stands */
  #offerToAnswer(message) {
    const answerNow = () => {
      this.stop();
      Object.assign(message, { complete: false, note: undefined, error: undefined, tokens: undefined });
      this.#answer({ thinking: "ends" });
    };
    return message.thought && !message.content ? [button("Answer now", answerNow)] : [];
  }

  /**
   * @param {number} index of the last message
   * @param {string} [id] of a model that would answer in place of the one that waits
   */
  #offerOfModel(index, id) {
    if (!id || !models.some((each) => each.id === id)) return [];
    const ask = () => {
      this.stop();
      choose(id);
      const { content, thought } = this.conversation.messages[index];
      if (content || thought) return this.#replace(index, blank());
      this.conversation.messages[index] = blank();
      this.#answer();
    };
    return [button(`Ask ${label(id)}`, ask)];
  }

  /**
   * @param {number} index
   * @param {boolean} last
   * @param {HTMLElement} edit
   */
  *#footer(index, last, edit) {
    const message = this.conversation.messages[index];
    const { content, complete, model, note, error, tokens } = message;
    const goOn = () => {
      Object.assign(message, { note: undefined, error: undefined, tokens: undefined });
      this.#answer();
    };
    if (error) yield element("p", { class: "error" }, error);
    else if (complete && message.thought && !content) yield element("p", { class: "error" }, ONLY_THOUGHT);
    yield* this.#arrows(index);
    if (content) yield* [copyButton(content), edit];
    if (last) yield iconButton("retry", "Retry", () => this.#replace(index, blank()), { class: "asks" });
    if (last && !complete) yield button("Continue", goOn, { class: "asks" });
    if (last) yield* this.#offerToAnswer(message);
    if (last && error) yield* this.#offerOfModel(index, message.alternative);
    const writer = model && content && label(model);
    const told = note ?? (error || complete ? "" : "Stopped");
    const facts = element("small", { class: "facts" }, dotted(writer, !tokens && told));
    if (tokens && told) facts.append(element("span", { class: "technical" }, writer ? ` · ${told}` : told));
    yield facts;
  }
}

/** @returns {Message} */
const blank = () => ({ role: "assistant", content: "" });

function offerOfVision() {
  const seeing = models.find((each) => sees(each) && each.ready) ?? models.find(sees);
  return seeing
    ? element(
        "p",
        {},
        "This model takes no pictures. ",
        button(`Use ${label(seeing.id)}`, () => choose(seeing.id)),
      )
    : element("p", {}, "This model takes no pictures, and no other here does. Remove the picture to send the text.");
}

/** @param {Answer} answer */
function offerOfDevice({ takeover }) {
  const kept = isAlone && !takeover.signal.aborted && keptModel();
  return kept ? [button(`Let ${kept.id} answer on this device`, () => takeover.abort())] : [];
}

/**
 * @param {Answer} answer
 * @param {Settings["model"]} [model]
 */
function whyWaiting({ reply, awaited, newsAt: since }, model) {
  if (reply.note) return `${reply.note} ${awaited ? `${awaited.text} …${waited(since)}` : ""}`;
  if (isLost)
    return `${others().length && !isAlone ? "Looking for another machine" : "Waiting for Shoal"} …${waited(since)}`;
  const hasBegun = reply.content || reply.thought;
  const state = stateOf(awaited, Boolean(hasBegun), model);
  const told = state?.text ?? (hasBegun ? undefined : model?.reason);
  if (told && showsDetails()) return sentence(told);
  if (state && needsMachine(state)) return `${inWords(state)}.`;
  const mayLeave = reply.pending && waited(since) ? ". You can come back later." : "";
  if (state && (state.count ?? -1) >= 0) return `${inWords(state)}${mayLeave}`;
  if (state) return `${inWords(state)} …${waited(since)}${mayLeave}`;
  if (hasBegun) return waited(since) && `Waiting for the next word …${waited(since)}`;
  if (!model?.ready) return `Waiting for the model …${waited(since)}${mayLeave}`;
  const beside = (model.requests ?? 0) > 1 ? ", in turn with other requests" : "";
  return `Reading the conversation${beside} …${waited(since)}${mayLeave}`;
}

/**
 * The model's wait is polled, so it is newer than the stream's word on it.
 * @param {Answer["awaited"]} ofStream
 * @param {boolean} hasBegun
 * @param {Settings["model"]} [model]
 */
function stateOf(ofStream, hasBegun, model) {
  if (needsMachine(model?.wait)) return model?.wait;
  const own = needsMachine(ofStream) && model?.ready ? undefined : ofStream;
  return own ?? (hasBegun ? undefined : model?.wait);
}

/**
 * @param {Message} message
 * @param {HTMLElement[]} actions of a question
 */
function frame({ role, content, files = [] }, ...actions) {
  if (role === "user") {
    return element(
      "article",
      { class: role, "aria-label": "You" },
      ...files.map(preview),
      content && element("div", { dir: "auto" }, content),
      element("footer", { class: "actions" }, ...actions),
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
