// The menu's part for keeping a model on this device.

import { byId, element, showActions, update } from "./dom.js";
import { followCopy, progress } from "./fetching.js";
import { bytes, counted } from "./format.js";
import { amendCopy, copy, copyNews, inTurn, keptHash, noteCopy } from "./kept-model.js";
import { isLost } from "./machine-choice.js";
import { models, store, writes } from "./models.js";
import { CONTEXT, FILES, handicap } from "./wllama.js";

/** @import { Model } from "./models.js" */

/** wllama loads no larger file. */
const MAX_BYTES = 2e9;
/** A tab may take about half of a phone's memory, and the KV cache and the engine need their share of that. */
const MEMORY_SHARE = 0.25;
/** Only Chromium tells the memory, and rounds it. */
const GIGABYTES = /** @type {{deviceMemory?: number}} */ (navigator).deviceMemory ?? 4;
const ENGINE_BYTES = 30e6;
const DRAW_MILLIS = 500;

const part = byId("keep", HTMLDetailsElement);
const choice = byId("keep-model", HTMLSelectElement);
const bar = byId("keep-progress", HTMLProgressElement);

const ACTIONS = {
  "Keep on this device": keep,
  "Stop fetching": () => amendCopy({ state: "stopped", trouble: undefined }),
  "Fetch again": () => amendCopy({ state: "coming", trouble: undefined }),
  "Remove from this device": remove,
};

let freeBytes = Infinity;
let slowness = "";
let wasFrozen = false;

const sizeOf = (/** @type {Model} */ model) => model.meta?.size ?? Infinity;
const room = () => Math.max(0, Math.min(MAX_BYTES, MEMORY_SHARE * GIGABYTES * 2 ** 30, freeBytes - ENGINE_BYTES));

/** The smallest first. */
const fitting = () =>
  models
    .filter((model) => writes(model) && sizeOf(model) <= room())
    .filter(({ id }) => !store?.models.find(({ name }) => name === id)?.has_adapter)
    .sort((a, b) => sizeOf(a) - sizeOf(b));

function whyNot() {
  if (!isSecureContext) return "Encrypt your chats first. A browser keeps a model only then.";
  const parts = [navigator.serviceWorker, navigator.locks, navigator.storage?.getDirectory, globalThis.WebAssembly];
  if (!parts.every(Boolean)) return "This browser cannot keep a model. Update it, or leave its private mode.";
  if (!fitting().length) return `This device holds a model of up to ${bytes(room())}, and there is none so small.`;
  return "";
}

function keep() {
  const model = fitting().find(({ id }) => id === choice.value);
  if (!model) return;
  navigator.storage.persist?.();
  const capabilities = model.capabilities.filter((each) => each !== "vision"); // The projector stays behind.
  const context_length = Math.min(CONTEXT, model.context_length ?? CONTEXT);
  noteCopy({
    model: { ...model, capabilities, context_length, takesRequests: true, reason: undefined },
    state: "coming",
  });
}

async function remove() {
  const only = keptHash();
  noteCopy(undefined);
  const { clearStorage } = await import("./peer/index.js");
  if (only) await inTurn(new AbortController().signal, () => clearStorage({ only }));
  for (const name of await caches.keys()) for (const file of FILES) await (await caches.open(name)).delete(file);
  measure();
}

async function measure() {
  const { quota = Infinity, usage = 0 } = (await navigator.storage?.estimate?.().catch(() => undefined)) ?? {};
  freeBytes = quota - usage;
  slowness = await handicap();
  showKeeping();
}

/** @returns {(string | false | 0 | undefined)[]} */
function sentences() {
  if (!copy)
    return [
      whyNot() ||
        "A small model can answer on this device when no machine can be reached. Others who keep it may see this device's address.",
    ];
  const { model, state, came } = copy;
  const stats = progress();
  if (state === "stopped") return [`${model.id} cannot answer on this device yet.`];
  const damaged = (state === "whole" ? came : stats)?.corrupt;
  const mended = damaged && `${counted(damaged, "damaged piece")} had to be fetched again.`;
  if (state === "whole")
    return [
      `${model.id} answers on this device when no machine can be reached.`,
      came?.tabs && `${bytes(came.tabs)} of it came from other tabs.`,
      mended,
      slowness,
    ];
  if (stats?.size && stats.bytes === stats.size) return [`Trying ${model.id} …`];
  return [
    `Fetching ${model.id}${stats ? `: ${bytes(stats.bytes)} of ${bytes(stats.size)}.` : " …"}`,
    isLost && "It goes on when Shoal answers.",
    wasFrozen && "The system had paused this tab. Keep it in front until the model is here.",
    mended,
  ];
}

export function showKeeping() {
  part.hidden = !copy && !store;
  const offers = !copy && !whyNot();
  choice.hidden = !offers;
  const options = fitting().map((each) => element("option", { value: each.id }, `${each.id} (${bytes(sizeOf(each))})`));
  update(choice, offers ? options : []);
  byId("keep-state", HTMLElement).textContent = sentences().filter(Boolean).join(" ");
  update(byId("keep-trouble", HTMLElement), copy?.trouble ? [new Text(copy.trouble)] : []);
  bar.hidden = copy?.state !== "coming";
  bar.value = (progress()?.bytes ?? 0) / (copy ? sizeOf(copy.model) : 1);
  showActions(byId("keep-actions", HTMLElement), ACTIONS, [
    offers && "Keep on this device",
    copy?.state === "coming" && "Stop fetching",
    copy?.state === "stopped" && "Fetch again",
    Boolean(copy) && "Remove from this device",
  ]);
}

export function followKeeping() {
  function changed() {
    if (copy?.trouble) part.open = true;
    wasFrozen &&= copy?.state === "coming";
    showKeeping();
  }
  copyNews.addEventListener("change", changed);
  part.addEventListener("toggle", measure);
  document.addEventListener("resume", () => {
    wasFrozen = true;
    changed();
  });
  setInterval(() => copy?.state === "coming" && showKeeping(), DRAW_MILLIS);
  changed();
  followCopy();
}
