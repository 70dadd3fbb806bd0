// The swarm's models, and the picker that chooses one.

import { lookUp, reasonOf, repeat } from "./api.js";
import { worded } from "./details.js";
import { byId, element, update } from "./dom.js";
import { copyNews, keptModel } from "./kept-model.js";
import { refusal } from "./key.js";
import { isAlone, wayNews } from "./machine-choice.js";
import { me } from "./person.js";
import { chats, sees, thinks } from "./prompt.js";
import { load, save } from "./storage.js";

/**
 * @typedef {{size: number, quantization: string, digest: string}} Meta
 * @typedef {{id: string, ready: boolean, capabilities: string[], trained_for?: string[], context_length?: number, num_ctx?: number, meta?: Meta}} Card
 * @typedef {{name: string, state: string, reason?: string, wait?: import("./api.js").State, loaded_as?: string, requests: number}} Load
 * @typedef {Card & {file: string, loadedFile?: string, state: string, reason?: string, wait?: import("./api.js").State, requests?: number, takesRequests: boolean}} Model
 * @typedef {{machine: string, online: boolean, bytes: number, source_bytes: number, linked_bytes: number}} Disk
 * @typedef {{name: string, file: string, source: string, size: number, state: string, reason?: string, completed: number, total: number, missing: string[], has_adapter: boolean, disks: Disk[]}} Stored
 * @typedef {{may_change: boolean, models: Stored[]}} Store
 */

export const NOT_LOADED = "not loaded";
const REFRESH_MILLIS = 2000;

const picker = byId("model", HTMLSelectElement);
const dialog = byId("models-dialog", HTMLDialogElement);

/** @type {Model[]} */
export let models = [];
/** @type {Store | undefined} A role's process has none. */
export let store;
/** The model of a new chat. */
let wanted = load("model") ?? "";
/** @type {() => string | undefined} */
let ofChat = () => undefined;
/** Why the list of models is not known; empty once it is. */
let unlisted = "Asking for the models …";

export const mayChange = () => Boolean(store?.may_change && me?.may_manage);

/** @param {Model} model */
export const writes = ({ capabilities }) => !capabilities.length || capabilities.includes("completion");

/** While no machine can be reached, only the kept model answers. */
function choices() {
  const kept = isAlone && keptModel();
  return kept ? [{ ...kept, ready: true, state: "on this device" }] : models.filter(writes);
}

/** @returns {Model | undefined} */
export function chosenModel() {
  const writers = choices();
  return (
    writers.find(({ id }) => id === ofChat()) ??
    writers.find(({ id }) => id === wanted) ??
    writers.find(({ file }) => file === wanted) ??
    writers.find(({ state }) => state !== NOT_LOADED) ??
    writers.at(0)
  );
}

/** Fires "change" when the user picks a model. */
const choiceNews = new EventTarget();

/** @param {string} id becomes the model of the open chat, and of new ones */
export function choose(id) {
  wanted = id;
  save("model", id);
  choiceNews.dispatchEvent(new Event("change"));
}

/**
 * @param {{model: string | undefined}} chat the open one
 * @param {() => void} onChange
 * @returns {() => void} shows what is known, and asks again at once
 */
export function followModels(chat, onChange) {
  ofChat = () => chat.model;
  picker.addEventListener("change", () => choose(picker.value));
  choiceNews.addEventListener("change", () => {
    chat.model = wanted;
  });
  for (const news of [choiceNews, wayNews, copyNews])
    news.addEventListener("change", () => {
      show();
      onChange();
    });
  show();
  const again = repeat(REFRESH_MILLIS, async () => {
    unlisted = await refresh().then(() => "", reasonOf);
    // The choice must not change under the user when another model is loaded.
    if (!isAlone && !ofChat()) wanted = chosenModel()?.id ?? wanted;
    show();
    onChange();
  });
  return () => {
    show();
    onChange();
    again();
  };
}

async function refresh() {
  /** @type {[{data: Card[]} | undefined, {models: Load[]} | undefined]} */
  const [listed, loads] = await Promise.all([lookUp("v1/models"), lookUp("v1/shoal/loads")]);
  const cards = listed?.data ?? [];
  const stored = (/** @type {string} */ id) => store?.models.find(({ name }) => name === id);
  // This route may ask every machine about its disk, so it is spared where nothing is new.
  if (dialog.open || !store || !cards.every(({ id }) => stored(id)))
    store = await lookUp("v1/shoal/models?recent=true");
  // Coordinators call a set of parts by its joined name.
  const fileOf = (/** @type {string} */ id) => stored(id)?.file.replace(/-\d{5}-of-\d{5}(?=\.gguf$)/, "") ?? id;
  models = cards.map((card) => {
    const file = fileOf(card.id);
    const found = loads?.models.find(({ name }) => fileOf(name) === file);
    const otherwise = card.ready ? "ready" : loads ? NOT_LOADED : "not ready";
    return {
      ...card,
      file,
      state: found?.state ?? otherwise,
      loadedFile: found?.loaded_as ? fileOf(found.loaded_as) : file,
      reason: found?.reason,
      wait: found?.wait,
      requests: found?.requests,
      takesRequests: card.ready || Boolean(loads),
    };
  });
}

/** @param {string} id the type of its weights is shown to those who only chat where it tells two models apart */
export function label(id) {
  const short = (/** @type {string} */ name) => name.replace(/([-_.:](i?q\d\w*|b?f\d\d))?(\.gguf)?$/i, "");
  return worded(models.filter((each) => short(each.id) === short(id)).length > 1 ? id : short(id), id);
}

/** @param {Model} model */
function marked(model) {
  const marks = [sees(model) && "sees pictures", thinks(model) && "thinks"].filter(Boolean).join(", ");
  return label(model.id) + (marks && ` (${marks})`);
}

function show() {
  const chosen = chosenModel();
  update(
    picker,
    choices()
      .sort((a, b) => a.id.localeCompare(b.id))
      .map((each) => element("option", { value: each.id }, marked(each))),
  );
  picker.hidden = !chosen;
  if (chosen && picker.value !== chosen.id) picker.value = chosen.id;
  const state = byId("model-state", HTMLElement);
  state.hidden = !chosen;
  state.textContent = chosen?.state ?? "";
  state.dataset.online = String(chosen?.ready);
  const own = ofChat();
  byId("other-model", HTMLElement).textContent =
    own && chosen && own !== chosen.id && !isAlone ? `${label(own)} is gone, so ${label(chosen.id)} answers.` : "";
  byId("hint", HTMLElement).textContent = hint(chosen);
  byId("first-model", HTMLElement).hidden = Boolean(chosen) || !mayChange();
}

/** @param {Model | undefined} model */
function hint(model) {
  if (refusal) return "Join with your link first.";
  if (!model && unlisted) return unlisted;
  if (!model && !store && !models.length) return "No model is known yet.";
  if (!model)
    return models.length
      ? "No model here writes text."
      : `There is no model yet.${me?.may_manage === false ? " Ask whoever runs Shoal to get one." : ""}`;
  const name = label(model.id);
  if (!model.takesRequests) return `${name} is not ready yet.`;
  if (!chats(model))
    return `${name} ${worded("does not chat", "has no chat template")}, so it continues your text. Try "Once upon a time".`;
  return `${name} ${model.state === NOT_LOADED ? "loads when you ask" : "answers"}. Conversations are kept in this browser.`;
}
