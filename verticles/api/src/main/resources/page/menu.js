// The list of conversations: search, rename, export, import and delete.

import { answerIn, drop, pendingIn } from "./answers.js";
import { exportAll, exportOne, importAll } from "./backup.js";
import * as conversations from "./conversations.js";
import { button, byId, element, iconButton, update } from "./dom.js";
import { period } from "./format.js";
import { clearCacheSoon } from "./person.js";

/** @import { Conversation } from "./conversations.js" */

const search = byId("search", HTMLInputElement);
const picker = byId("import-file", HTMLInputElement);
const status = byId("menu-status", HTMLElement);

/** @param {string} text */
const folded = (text) => text.normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase();

export class Menu {
  #chat;
  #open;

  /**
   * @param {{conversation: Conversation, reread: () => void}} chat
   * @param {(id: string) => void} open
   */
  constructor(chat, open) {
    this.#chat = chat;
    this.#open = open;
    search.addEventListener("input", () => this.show());
    conversations.onChange(() => this.show());
    byId("export-all", HTMLElement).addEventListener("click", () => exportAll(conversations.all()));
    byId("import", HTMLElement).addEventListener("click", () => picker.click());
    picker.addEventListener("change", () => this.#import());
    for (const each of document.querySelectorAll(".new-chat")) each.addEventListener("click", () => open(""));
  }

  async #import() {
    const [file] = picker.files ?? [];
    if (!file) return;
    Object.assign(status, { className: "", textContent: `Importing ${file.name} …` });
    await importAll(file).then(
      (done) => status.replaceChildren(done),
      ({ message }) => Object.assign(status, { className: "error", textContent: `${file.name}: ${message}` }),
    );
    picker.value = "";
    this.#chat.reread();
    this.show();
  }

  show() {
    const words = folded(search.value).match(/\S+/g);
    const all = conversations.all();
    const found = all.filter(({ title, messages }) => {
      if (!words) return true;
      const text = folded([title, ...messages.map(conversations.fullText)].join("\n"));
      return words.every((word) => text.includes(word));
    });
    byId("export-all", HTMLButtonElement).disabled = !all.length;
    search.hidden = !all.length && !words;
    Object.assign(byId("not-found", HTMLElement), {
      hidden: found.length > 0,
      textContent: words ? "No conversation has these words." : "Your chats will be listed here.",
    });
    /** @type {Map<string, HTMLElement[]>} */
    const periods = new Map();
    for (const each of found) {
      const name = period(each.changed);
      const entries = periods.get(name) ?? [];
      entries.push(this.#entry(each.id, conversations.titleOf(each), Boolean(answerIn(each.id) ?? pendingIn(each))));
      periods.set(name, entries);
    }
    const list = byId("conversations", HTMLElement);
    for (const [i, [name, entries]] of [...periods].entries()) {
      const part = list.children[i] ?? list.appendChild(element("div", {}, element("h2"), element("ul")));
      update(part.children[0], [new Text(name)]);
      update(part.children[1], entries);
    }
    while (list.children.length > periods.size) list.lastChild?.remove();
    const { id, messages } = this.#chat.conversation;
    if (!location.hash.startsWith("#join="))
      history.replaceState(null, "", messages.length ? `#${id}` : location.pathname);
  }

  /**
   * @param {string} id
   * @param {string} title
   * @param {boolean} isAnswering
   */
  #entry(id, title, isAnswering) {
    const isOpen = id === this.#chat.conversation.id;
    const remove = async () => {
      if (!confirm(`Delete "${title}"?`)) return;
      drop(id);
      if (isOpen) this.#open("");
      await conversations.remove(id);
      clearCacheSoon();
      this.show();
    };
    const rename = () => {
      const typed = prompt("Name of this conversation", title);
      if (typed === null) return;
      conversations.keep(Object.assign(this.#chat.conversation, { title: typed.trim() }));
      this.show();
    };
    return element(
      "li",
      { "data-id": id },
      button(title, () => this.#open(id), { "aria-current": String(isOpen) }),
      ...(isOpen
        ? [
            iconButton("edit", "Rename", rename),
            iconButton("export", "Export", () => exportOne(this.#chat.conversation)),
          ]
        : []),
      iconButton("delete", `Delete ${title}`, remove),
      isAnswering && !isOpen ? element("small", { class: "answering" }, "is being answered …") : "",
    );
  }
}
