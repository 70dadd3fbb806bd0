// Tells a swarm that pages experts what is being typed, so that it can fetch them before the message is sent.

import { ask } from "./api.js";
import { byId } from "./dom.js";

const INTERVAL_MILLIS = 700;
const MOST_CHARACTERS = 4096;

const prompt = byId("prompt", HTMLTextAreaElement);
const note = byId("announcing", HTMLElement);
let model = "";
let due = false;

/** @param {string} id of the chosen model if it pages experts; else empty, and no draft leaves the page */
export function announceTo(id) {
  model = id;
  note.hidden = !id;
}

function announce() {
  due = false;
  if (!model || !prompt.value.trim()) return;
  // A prefetch that fails costs only time, and sending the message will show the cause.
  ask("v1/shoal/prefetch", undefined, { model, prompt: prompt.value.slice(-MOST_CHARACTERS) }).catch(console.warn);
}

prompt.addEventListener("input", () => {
  if (due || !model) return;
  due = true;
  setTimeout(announce, INTERVAL_MILLIS);
});
