// The files that go with the next message: picked, dropped or pasted.

import { ask, insist, Refusal, reasonOf } from "./api.js";
import { button, byId, element } from "./dom.js";
import { bytes, decoded } from "./format.js";

/** @typedef {{name: string, text?: string, picture?: string}} Attachment a picture is a data: address */

const MOST_TEXT_BYTES = 1e6;
/** The machine's own limit. It would break off a much larger upload before the browser has read why. */
const MOST_PDF_BYTES = 20 * 2 ** 20;
/** A picture is sent again with every later question, so photographs are scaled down. */
const LONGEST_SIDE = 1280;

const picker = byId("files", HTMLInputElement);
const list = byId("attached", HTMLElement);
const refusals = byId("not-attached", HTMLElement);

export class Attachments {
  /** @type {Attachment[]} */
  files = [];
  /** @type {Map<File, AbortController>} */
  #reading = new Map();
  #sees;
  #onChange;

  /**
   * @param {() => boolean} sees whether the model takes pictures
   * @param {() => void} onChange
   */
  constructor(sees, onChange) {
    this.#sees = sees;
    this.#onChange = onChange;
    byId("attach", HTMLElement).addEventListener("click", () => picker.click());
    picker.addEventListener("change", (event) => {
      this.#add(event, picker.files);
      picker.value = "";
    });
    addEventListener("dragover", (event) => event.dataTransfer?.types.includes("Files") && event.preventDefault());
    addEventListener("drop", (event) => this.#add(event, event.dataTransfer?.files));
    byId("prompt", HTMLElement).addEventListener("paste", (event) => {
      // An office program copies a picture of the text along with it.
      if (!event.clipboardData?.types.includes("text/plain")) this.#add(event, event.clipboardData?.files);
    });
  }

  get isReading() {
    return this.#reading.size > 0;
  }

  clear() {
    refusals.replaceChildren();
    this.#set([]);
  }

  /**
   * @param {Event} event
   * @param {FileList | null} [given]
   */
  async #add(event, given) {
    if (!given?.length) return;
    event.preventDefault();
    refusals.replaceChildren();
    const readings = [...given].map((file) => ({ file, stop: new AbortController() }));
    for (const { file, stop } of readings) this.#reading.set(file, stop);
    this.#set(this.files);
    for (const { file, stop } of readings) {
      const made = await read(file, this.#sees(), stop.signal).catch(({ message }) => {
        if (!stop.signal.aborted)
          refusals.append(element("p", {}, message.startsWith(file.name) ? message : `${file.name}: ${message}`));
      });
      this.#set(this.#reading.delete(file) && made ? [...this.files, made] : this.files);
    }
  }

  /** @param {Attachment[]} files */
  #set(files) {
    this.files = files;
    /** @type {(name: string, remove: () => void, ...shown: (Node | string)[]) => HTMLElement} */
    const entry = (name, remove, ...shown) =>
      element("li", {}, ...shown, button("×", remove, { "aria-label": `Remove ${name}` }));
    list.replaceChildren(
      ...files.map((file) =>
        entry(
          file.name,
          () => this.#set(files.filter((other) => other !== file)),
          file.picture ? preview(file) : file.name,
        ),
      ),
      ...[...this.#reading].map(([file, stop]) =>
        entry(
          file.name,
          () => {
            stop.abort();
            this.#reading.delete(file);
            this.#set(files);
          },
          `Reading ${file.name} …`,
          element("progress", { "aria-label": `Reading ${file.name}` }),
        ),
      ),
    );
    this.#onChange();
  }
}

/** @param {Attachment} file */
export const preview = ({ name, text = "", picture }) =>
  picture
    ? element("img", { src: picture, alt: name })
    : element("details", {}, element("summary", {}, name), element("pre", { tabindex: "0" }, text));

/**
 * @param {File} file
 * @param {boolean} sees
 * @param {AbortSignal} signal
 * @returns {Promise<Attachment>}
 */
async function read(file, sees, signal) {
  if (/^image\/(?!svg)/.test(file.type)) return readPicture(file, sees);
  const isPdf = /\.pdf$/i.test(file.name) || (await file.slice(0, 5).text()) === "%PDF-";
  return isPdf ? readPdf(file, signal) : readText(file);
}

/**
 * @param {File} file is read by the machine, which keeps nothing of it
 * @param {AbortSignal} signal
 */
async function readPdf(file, signal) {
  if (file.size > MOST_PDF_BYTES)
    throw new Error(`It has more than ${MOST_PDF_BYTES >> 20} MiB. Attach only the pages that you need.`);
  const reader = new FileReader();
  reader.readAsDataURL(new Blob([await file.arrayBuffer()]));
  await new Promise((resolve) => reader.addEventListener("loadend", resolve));
  const body = { name: file.name, data: String(reader.result).split(",")[1] ?? "" };
  try {
    const { text } = await insist(signal, async () => (await ask("v1/shoal/documents", signal, body)).json());
    return { name: file.name, text };
  } catch (failure) {
    // A refusal begins with the file's name, whose case must stay.
    throw failure instanceof Refusal && failure.message.startsWith(file.name) ? failure : new Error(reasonOf(failure));
  }
}

/** @param {File} file */
async function readText(file) {
  if (file.size > MOST_TEXT_BYTES)
    throw new Error(`It has more than ${bytes(MOST_TEXT_BYTES)}. Attach a part of its text.`);
  const text = decoded(new Uint8Array(await file.arrayBuffer()));
  if (text.includes("\0")) throw new Error("It is no text file. Save it as text or as a PDF first.");
  return { name: file.name, text };
}

/**
 * @param {File} file
 * @param {boolean} sees
 * @returns {Promise<Attachment>}
 */
async function readPicture(file, sees) {
  if (!sees) throw new Error("This model takes no pictures. Choose one with vision.");
  const image = await createImageBitmap(file).catch(() => undefined);
  const pen = element("canvas").getContext("2d");
  if (!image || !pen) throw new Error("This browser cannot read it. Save it as PNG or JPEG.");
  const scale = Math.min(1, LONGEST_SIDE / Math.max(image.width, image.height));
  const [width, height] = [image.width, image.height].map((side) => Math.max(1, Math.round(side * scale)));
  Object.assign(pen.canvas, { width, height });
  pen.fillStyle = "white";
  pen.fillRect(0, 0, width, height);
  pen.imageSmoothingQuality = "high";
  pen.drawImage(image, 0, 0, width, height);
  return { name: file.name, picture: pen.canvas.toDataURL("image/jpeg", 0.85) };
}
