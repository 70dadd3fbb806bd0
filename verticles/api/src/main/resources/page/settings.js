// What the user chooses: the model, the system prompt, the temperature and the theme.

import { byId, element, update } from "./dom.js";
import { bytes, dotted, modelName } from "./format.js";
import { chats } from "./reply.js";
import { load, save } from "./storage.js";

/** @import { Model } from "./feed.js" */

const choices = byId("models", HTMLElement);
const system = byId("system", HTMLTextAreaElement);
const temperature = byId("temperature", HTMLInputElement);
const theme = byId("theme", HTMLSelectElement);

/** @type {Model[]} */
let models = [];
let wanted = load("model") ?? "";

/** @param {Model} model */
const writes = (model) => model.capabilities.includes("completion");

export const chosenModel = () => models.find(({ id }) => id === wanted) ?? models.find(writes);

/** @returns {import("./reply.js").Settings | undefined} */
export function currentSettings() {
  const model = chosenModel();
  if (!model?.ready) return undefined;
  return { model, system: system.value, temperature: temperature.value ? temperature.valueAsNumber : undefined };
}

/** @param {() => void} onModel */
export function restoreSettings(onModel) {
  for (const field of [system, temperature, theme]) {
    field.value = load(field.id) ?? field.value;
    field.addEventListener("input", () => save(field.id, field.value));
  }
  const applyTheme = () => document.documentElement.style.setProperty("color-scheme", theme.value);
  theme.addEventListener("input", applyTheme);
  applyTheme();
  choices.addEventListener("change", (event) => {
    wanted = /** @type {HTMLInputElement} */ (event.target).value;
    save("model", wanted);
    showModels(models);
    onModel();
  });
}

/** @param {Model[]} served */
export function showModels(served) {
  models = served;
  update(choices, models.toSorted((a, b) => a.id.localeCompare(b.id)).map(choice));
  for (const radio of choices.querySelectorAll("input")) radio.checked = radio.value === chosenModel()?.id;
  byId("hint", HTMLElement).textContent = hint(chosenModel());
}

/** @param {Model} model */
function choice(model) {
  const radio = element("input", { type: "radio", name: "model", value: model.id });
  radio.disabled = !writes(model);
  const facts = dotted(
    model.meta && bytes(model.meta.size),
    model.meta?.quantization,
    model.ready ? "ready" : "not ready",
    radio.disabled && model.capabilities.join(", "),
  );
  return element("label", {}, radio, modelName(model.id), element("small", {}, facts));
}

/** @param {Model | undefined} model */
function hint(model) {
  if (!model)
    return models.length ? "No model here writes text. Add a chat model to shoal up." : "No model is known yet.";
  const name = modelName(model.id);
  if (!model.ready) return `${name} is not ready yet.`;
  return chats(model)
    ? `${name} answers. Conversations are kept in this browser.`
    : `${name} has no chat template, so it continues your text. Try "Once upon a time".`;
}
