// Has the machine read a document, and shows the text that the model will get.

import { ask, insist, Refusal, reasonOf } from "./api.js";
import { byId } from "./dom.js";
import { counted } from "./format.js";
import { isLost } from "./machine-choice.js";

/** @typedef {{file: File, chosen: string, text: string, pages: number, warnings: string[]}} Reading */

/** The machine's own limit. It would break off a much larger upload before the browser has read why. */
const MOST_BYTES = 20 * 2 ** 20;
/** A phone needs seconds to lay out more. */
const MOST_SHOWN = 200_000;

const dialog = byId("document-dialog", HTMLDialogElement);
const form = byId("document-form", HTMLFormElement);
const field = byId("document-pages", HTMLInputElement);
const status = byId("document-status", HTMLElement);

/**
 * @param {File} file the machine keeps its text for a while, in memory
 * @param {string} chosen pages, such as 1-3,7; empty for all
 * @param {AbortSignal} signal
 * @returns {Promise<Reading>}
 */
export async function readDocument(file, chosen, signal) {
  if (file.size > MOST_BYTES)
    throw new Error(`It has more than ${MOST_BYTES >> 20} MiB. Save only the part that you need.`);
  const content = await file.arrayBuffer();
  // A kept model answers without a machine, and plain text needs no reader.
  const plain = isLost && !chosen ? new TextDecoder().decode(content) : "";
  if (plain && !plain.includes("\0") && !/\uFFFD|^\s*%PDF/.test(plain))
    return { file, chosen, text: plain, pages: 1, warnings: [] };
  const reader = new FileReader();
  reader.readAsDataURL(new Blob([content]));
  await new Promise((resolve) => reader.addEventListener("loadend", resolve));
  const body = { name: file.name, data: String(reader.result).split(",")[1] ?? "", pages: chosen || undefined };
  try {
    /** @type {{text: string, pages: number, warnings?: {message: string}[]}} */
    const {
      text,
      pages,
      warnings = [],
    } = await insist(signal, async () => (await ask("v1/shoal/documents", signal, body)).json());
    return { file, chosen, text, pages, warnings: warnings.map(({ message }) => message) };
  } catch (failure) {
    // A refusal begins with the file's name, whose case must stay.
    throw failure instanceof Refusal && failure.message.startsWith(file.name) ? failure : new Error(reasonOf(failure));
  }
}

/** @param {Reading} reading */
export const pagesOf = ({ chosen, pages }) =>
  pages > 1 ? (chosen ? `Pages ${chosen} of ${pages}` : counted(pages, "page")) : undefined;

/**
 * @param {Reading} reading has no pages if the whole file was refused
 * @param {(chosen: string) => Promise<Reading | undefined>} choose gets each new choice of pages, also when the dialog closes
 * @param {() => string} warning
 */
export function showDocument(reading, choose, warning) {
  let asked = reading.chosen;
  /** @param {Reading} shown */
  function show({ text, pages, warnings }) {
    byId("document-text", HTMLElement).textContent =
      text.length > MOST_SHOWN ? `${text.slice(0, MOST_SHOWN)}\n… Choose later pages to see them here.` : text;
    form.hidden = pages === 1;
    field.placeholder = pages ? `All ${counted(pages, "page")}` : "";
    status.textContent = [warning(), ...warnings].join(" ").trim();
  }
  function apply() {
    asked = field.value.trim();
    status.textContent = "Reading …";
    const isLatest = () => form.onsubmit === submit;
    choose(asked).then(
      (next) => next && isLatest() && show(next),
      ({ message }) => isLatest() && status.replaceChildren(message),
    );
  }
  /** @param {Event} event */
  function submit(event) {
    event.preventDefault();
    apply();
  }
  const applyTyped = () => void (field.value.trim() !== asked && apply());
  byId("document-title", HTMLElement).textContent = reading.file.name;
  field.value = asked;
  show(reading);
  form.onsubmit = submit;
  // The dialog tells of its closing only later, when Send may have been pressed.
  byId("document-done", HTMLElement).onsubmit = applyTyped;
  dialog.onclose = applyTyped;
  dialog.showModal();
}
