// The dialog in which models are pulled, unloaded and deleted.

import { ask, events, lookUp, reasonOf } from "./api.js";
import { button, byId, element, iconButton, update } from "./dom.js";
import { bytes, dotted, percent, sentence } from "./format.js";
import { proof } from "./key.js";
import { mayChange, models, store, writes } from "./models.js";
import { me } from "./person.js";

/**
 * @import { Disk, Stored } from "./models.js"
 * @typedef {{name: string, size: number, licence: string, fits?: boolean, fit?: string, speed?: string, embeds?: boolean, capabilities?: string[]}} Offer
 * @typedef {{name: string, size: number, purpose: string, good_for: string, facts: string, abler?: ?Pick, sooner?: ?Pick, download?: string}} Pick
 * @typedef {{status?: string, completed?: number, total?: number}} Progress
 */

/** The machines measure their speed for the first look at the catalogue, which takes long on a busy one. */
const SURVEY_MILLIS = 120_000;

const dialog = byId("models-dialog", HTMLDialogElement);
const form = byId("pull", HTMLFormElement);
const field = byId("pull-name", HTMLInputElement);
const trouble = byId("models-trouble", HTMLElement);
const opener = byId("open-models", HTMLElement);

export class Library {
  /** @type {Offer[]} */
  #catalogue = [];
  /** @type {Pick[]} */
  #picks = [];
  /** @type {Map<string, Progress>} The pulls that this tab began. The swarm's list tells of the others. */
  #pulls = new Map();
  /** @type {Set<string>} The models whose figures are shown. */
  #unfolded = new Set();
  #refresh;
  #chatWith;

  /**
   * @param {() => void} refresh asks for the models again
   * @param {(model: string) => void} chatWith
   */
  constructor(refresh, chatWith) {
    this.#refresh = refresh;
    this.#chatWith = chatWith;
    for (const each of [opener, byId("first-model", HTMLElement)]) each.addEventListener("click", () => this.#open());
    field.addEventListener("input", () => this.show());
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      this.#pull(field.value.trim().replace(/^"(.*)"$/, "$1")); // Windows copies a path in quotes.
    });
  }

  show() {
    const [pull] = this.#pulls.values();
    opener.hidden = !store;
    opener.children[1].textContent = dotted("Models", pull?.total && percent((pull.completed ?? 0) / pull.total));
    if (!store || !dialog.open) return;
    form.hidden = !mayChange();
    byId("models-fixed", HTMLElement).hidden = mayChange();
    const names = [...new Set([...store.models.map(({ name }) => name), ...this.#pulls.keys()])];
    const list = byId("stored", HTMLElement);
    // Rows stay while their progress changes, or a click on a button could be lost.
    for (const [i, name] of names.entries())
      update(list.children[i] ?? list.appendChild(element("li")), this.#row(name));
    while (list.children.length > names.length) list.lastChild?.remove();
    const typed = field.value.trim().toLowerCase();
    const offers = this.#catalogue.filter(
      ({ name, capabilities = [] }) =>
        typed.split(/\s+/).every((word) => name.includes(word) || capabilities.includes(word)) && !names.includes(name),
    );
    byId("own-files", HTMLElement).hidden = !proof;
    update(byId("picks", HTMLElement), typed ? [] : this.#picks.map((pick) => this.#recommendation(pick)));
    update(
      byId("catalogue", HTMLElement),
      offers.map((offer) => this.#suggestion(offer)),
    );
  }

  #open() {
    dialog.showModal();
    this.show();
    this.#refresh();
    const status = byId("catalogue-status", HTMLElement);
    status.textContent = this.#catalogue.length ? "" : "Finding out which models fit on these machines …";
    lookUp("v1/shoal/catalogue", SURVEY_MILLIS).then(
      (found) => {
        const { models: offers = [], picks = [] } = /** @type {{models?: Offer[], picks?: Pick[]}} */ (found ?? {});
        this.#picks = picks;
        // Those that fit come first already. The smallest of them cannot chat, which is what this page is for.
        const leads = (/** @type {Offer} */ { fits, embeds }) => Number(Boolean(fits && !embeds));
        this.#catalogue = offers.toSorted((a, b) => leads(b) - leads(a));
        status.textContent = "";
        this.show();
      },
      (failure) => status.replaceChildren(reasonOf(failure)),
    );
  }

  /** @param {string} name */
  #choice(name, label = name) {
    return button(label, () => {
      field.value = name;
      field.focus();
      this.show();
    });
  }

  /** @param {Pick} pick */
  #recommendation({ name, purpose, good_for, facts, abler, sooner, download }) {
    const choice = this.#choice(name, `${purpose}: ${name}`);
    choice.append(element("small", {}, good_for), element("small", {}, facts));
    const slower = abler ? this.#choice(abler.name, `Slower, but better: ${abler.name}`) : "";
    if (sooner) choice.append(element("small", {}, download ?? ""));
    const smaller = sooner ? this.#choice(sooner.name, `To start sooner: ${sooner.name}`) : "";
    return element("li", {}, choice, smaller, slower);
  }

  /** @param {Offer} offer */
  #suggestion({ name, size, licence, fits, fit, speed, embeds, capabilities = [] }) {
    const choice = this.#choice(name);
    choice.append(
      element("small", {}, dotted(bytes(size), licence, ...capabilities)),
      element("small", { "data-fits": String(fits) }, dotted(fit, speed, embeds && "for search, not for chat")),
    );
    return element("li", {}, choice);
  }

  /** @param {string} name */
  #row(name) {
    const stored = store?.models.find((each) => each.name === name);
    const model = models.find(({ id }) => id === name);
    const pull =
      this.#pulls.get(name) ??
      (stored?.state === "pulling" ? { ...stored, status: stored.reason || "pulling" } : undefined);
    const facts = element("div");
    if (pull) facts.append(...progress(pull));
    else if (stored) {
      const kinds = model?.trained_for?.filter((each) => !["completion", "insert"].includes(each)) ?? [];
      const reason = stored.reason || model?.reason;
      const brief = dotted(stored.state === "ready" ? model?.state : stored.state, stored.size && bytes(stored.size));
      const figures = [
        dotted(
          model?.meta?.quantization.split("/")[0],
          model?.context_length && `context ${model.context_length.toLocaleString("en")}`,
          ...kinds,
        ),
        ...stored.disks.map(onDisk),
      ];
      const details = element(
        "details",
        this.#unfolded.has(name) ? { open: "" } : {},
        element("summary", {}, brief),
        ...figures.map((line) => element("small", {}, line)),
      );
      details.addEventListener("toggle", () => (details.open ? this.#unfolded.add(name) : this.#unfolded.delete(name)));
      const wrong = reason ? sentence(reason) : stored.missing.length ? `Switch on ${stored.missing.join(", ")}.` : "";
      facts.append(details, element("small", {}, wrong));
    }
    const actions = stored ? [...this.#actions(stored, model?.state === "loaded")] : [];
    const chat = () => {
      dialog.close();
      this.#chatWith(name);
    };
    if (model && writes(model) && !pull) actions.unshift(button("Chat", chat, { "aria-label": `Chat with ${name}` }));
    return [element("b", {}, name), facts, element("div", { class: "actions" }, ...actions)];
  }

  /**
   * @param {Stored} stored
   * @param {boolean} isLoaded
   */
  *#actions({ name, state, disks }, isLoaded) {
    /** @type {(label: string, action: () => void) => HTMLElement} */
    const offer = (label, action) => button(label, action, { "aria-label": `${label} ${name}` });
    const remove = (/** @type {boolean} */ sources_only) =>
      this.#attempt(() => {
        this.#pulls.delete(name);
        return ask("api/delete", undefined, { model: name, sources_only }, "DELETE");
      });
    if (isLoaded && me?.may_manage)
      yield iconButton("unload", `Unload ${name}`, () =>
        this.#attempt(() => ask("api/generate", undefined, { model: name, keep_alive: 0 })),
      );
    if (!mayChange()) return;
    // An address is listed without its query, and may need the terminal's rights.
    if (state === "failed" && !name.includes("://")) yield offer("Retry", () => this.#pull(name));
    if (state === "ready" && disks.some((disk) => disk.source_bytes))
      yield offer("Free safetensors", () => remove(true));
    const question = `Delete ${name} on all machines? Files that Shoal did not write stay.`;
    const end = () => confirm(question) && remove(false);
    yield state === "pulling" ? offer("Cancel", end) : iconButton("delete", `Delete ${name}`, end);
  }

  /** @param {string} model */
  async #pull(model) {
    if (this.#pulls.has(model)) return;
    this.#pulls.set(model, {});
    field.value = "";
    this.show();
    await this.#attempt(async () => {
      try {
        for await (const news of events("api/pull", undefined, { model })) {
          if (this.#pulls.has(model)) this.#pulls.set(model, /** @type {Progress} */ (news));
          this.show();
        }
      } catch (failure) {
        if (!this.#pulls.has(model)) return; // The user has cancelled it.
        field.value ||= model;
        throw failure;
      } finally {
        this.#pulls.delete(model);
      }
    });
  }

  /** @param {() => Promise<unknown>} action */
  async #attempt(action) {
    trouble.textContent = "";
    try {
      await action();
    } catch (failure) {
      trouble.textContent = reasonOf(failure);
    }
    this.#refresh();
  }
}

/** @param {Progress} progress */
function progress({ status = "pulling", completed = 0, total }) {
  return [
    element("progress", { "aria-label": "Pulled", ...(total && { max: String(total), value: String(completed) }) }),
    element("small", {}, dotted(total && `${bytes(completed)} of ${bytes(total)}`, status)),
  ];
}

/** @param {Disk} disk */
function onDisk({ machine, online, bytes: written, source_bytes, linked_bytes }) {
  const taken = dotted(
    written && bytes(written),
    source_bytes && `${bytes(source_bytes)} of safetensors`,
    linked_bytes && `${bytes(linked_bytes)} in that machine's own files`,
  );
  return taken && `on ${machine}${online ? "" : " (off)"}: ${taken}`;
}
