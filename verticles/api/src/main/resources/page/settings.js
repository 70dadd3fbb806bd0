// What the user sets: the instructions, the sampling, how much the model sees, and the theme.

import { byId } from "./dom.js";
import { chosenModel } from "./models.js";
import { load, save } from "./storage.js";

const system = byId("system", HTMLTextAreaElement);
const limit = byId("num_ctx", HTMLInputElement);
const theme = byId("theme", HTMLSelectElement);
const samplers = ["temperature", "top_k", "top_p", "min_p", "repeat_penalty"].map((id) => byId(id, HTMLInputElement));

/** @returns {import("./prompt.js").Settings | undefined} */
export function currentSettings() {
  const model = chosenModel();
  if (!model?.takesRequests) return undefined;
  const sampling = Object.fromEntries(
    samplers.filter(({ value }) => value).map(({ id, valueAsNumber }) => [id, valueAsNumber]),
  );
  const wanted = (limit.validity.valid && limit.valueAsNumber) || model.num_ctx || Infinity;
  return { model, system: system.value, sampling, window: Math.min(wanted, model.context_length ?? 0) };
}

export function restoreSettings() {
  for (const field of [system, ...samplers, limit, theme]) {
    field.value = load(field.id) ?? field.value;
    field.addEventListener("input", () => save(field.id, field.value));
  }
  const applyTheme = () => document.documentElement.setAttribute("data-theme", theme.value);
  theme.addEventListener("input", applyTheme);
  applyTheme();
}
