// The files that go with the next message: picked, dropped or pasted.

import { pagesOf, readDocument, showDocument } from "./documents.js";
import { button, byId, element, icon, iconButton } from "./dom.js";
import { counted, dotted } from "./format.js";
import { tooLong } from "./gauge.js";

/** @import { Reading } from "./documents.js" */

/** @typedef {{name: string, text?: string, pages?: string, picture?: string}} Attachment `pages` says which its text has, and a picture is a data: address */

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
  /** @type {WeakMap<Attachment, Reading>} */
  #readings = new WeakMap();
  #model;
  #onChange;

  /**
   * @param {() => import("./models.js").Model | undefined} model
   * @param {() => void} onChange
   */
  constructor(model, onChange) {
    this.#model = model;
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

  /** @param {Attachment[]} files */
  replace(files) {
    refusals.replaceChildren();
    for (const stop of this.#reading.values()) stop.abort();
    this.#reading.clear();
    this.#set(files);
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
      const made = await this.#read(file, stop.signal).catch((failure) => {
        if (!stop.signal.aborted) this.#refuse(file, failure.message, failure.code === "request_too_large");
      });
      this.#set(this.#reading.delete(file) && made ? [...this.files, made] : this.files);
    }
  }

  /**
   * @param {File} file
   * @param {string} why
   * @param {boolean} offersPages
   */
  #refuse(file, why, offersPages) {
    const choose = () => this.#open({ file, chosen: "", text: "", pages: 0, warnings: [] });
    const text = why.startsWith(file.name) ? why : `${file.name}: ${why}`;
    refusals.append(element("p", {}, text, " ", offersPages ? button("Choose pages", choose) : ""));
  }

  /**
   * @param {File} file
   * @param {AbortSignal} signal
   */
  async #read(file, signal) {
    const image = await createImageBitmap(file).catch(() => undefined);
    // Only Safari decodes an iPhone's photos.
    if (image || /^ftyp(hei|hev|mif1|avi)/.test(await file.slice(4, 12).text())) {
      return readPicture(file.name, image);
    }
    return this.#attachmentOf(await readDocument(file, "", signal));
  }

  /** @param {Reading} reading */
  #attachmentOf(reading) {
    const made = { name: reading.file.name, text: reading.text, pages: pagesOf(reading) };
    this.#readings.set(made, reading);
    return made;
  }

  /** @param {Reading} reading */
  #open(reading) {
    showDocument(
      reading,
      (chosen) => this.#choosePages(reading.file, chosen),
      () => tooLong(this.files, this.#model()?.context_length ?? 0),
    );
  }

  /**
   * The earlier pages go at once, so that they are never sent in place of the chosen ones.
   * @param {File} file
   * @param {string} chosen
   * @returns {Promise<Reading | undefined>} undefined if the user has chosen again meanwhile, or removed the file
   */
  async #choosePages(file, chosen) {
    const stop = new AbortController();
    this.#reading.get(file)?.abort();
    this.#reading.set(file, stop);
    refusals.replaceChildren();
    this.#set(this.files.filter((each) => this.#readings.get(each)?.file !== file));
    const reading = await readDocument(file, chosen, stop.signal).catch((/** @type {Error} */ failure) => failure);
    if (stop.signal.aborted) return undefined;
    this.#reading.delete(file);
    this.#set(reading instanceof Error ? this.files : [...this.files, this.#attachmentOf(reading)]);
    if (!(reading instanceof Error)) return reading;
    this.#refuse(file, reading.message, true);
    throw reading;
  }

  /** @param {Attachment} file */
  #chip(file) {
    const reading = this.#readings.get(file);
    if (!reading) return preview(file);
    const chip = button("", () => this.#open(reading), { class: "file" });
    const offer = `See the text${reading.pages > 1 ? ", or choose pages" : ""}`;
    chip.append(
      ...card(
        file,
        ...reading.warnings.map((text) => element("small", { class: "error" }, text)),
        element("small", {}, offer),
      ),
    );
    return chip;
  }

  /** @param {Attachment[]} files */
  #set(files) {
    this.files = files;
    /** @type {(name: string, remove: () => void, ...shown: (Node | string)[]) => HTMLElement} */
    const entry = (name, remove, ...shown) =>
      element("li", {}, ...shown, iconButton("close", `Remove ${name}`, remove));
    list.replaceChildren(
      ...files.map((file) =>
        entry(file.name, () => this.#set(files.filter((other) => other !== file)), this.#chip(file)),
      ),
      ...[...this.#reading].map(([file, stop]) =>
        entry(
          file.name,
          () => {
            stop.abort();
            this.#reading.delete(file);
            this.#set(this.files);
          },
          `Reading ${file.name} …`,
          element("progress", { "aria-label": `Reading ${file.name}` }),
        ),
      ),
    );
    this.#onChange();
  }
}

/**
 * @param {Attachment} file
 * @param {HTMLElement[]} more lines
 */
function card({ name, text = "", pages }, ...more) {
  const facts = dotted(pages, counted(text.length, "character"));
  return [
    icon("file"),
    element("span", {}, element("span", { class: "name" }, name), element("small", {}, facts), ...more),
  ];
}

/** @param {Attachment} file */
export const preview = (file) =>
  file.picture
    ? element("img", { src: file.picture, alt: file.name })
    : element(
        "details",
        {},
        element("summary", { class: "file" }, ...card(file)),
        element("pre", { tabindex: "0" }, file.text ?? ""),
      );

/**
 * @param {string} name
 * @param {ImageBitmap | undefined} image
 * @returns {Attachment}
 */
function readPicture(name, image) {
  const pen = element("canvas").getContext("2d");
  if (!image || !pen) throw new Error("This browser cannot read it. Save it as PNG or JPEG.");
  const scale = Math.min(1, LONGEST_SIDE / Math.max(image.width, image.height));
  const [width, height] = [image.width, image.height].map((side) => Math.max(1, Math.round(side * scale)));
  Object.assign(pen.canvas, { width, height });
  pen.fillStyle = "white";
  pen.fillRect(0, 0, width, height);
  pen.imageSmoothingQuality = "high";
  pen.drawImage(image, 0, 0, width, height);
  return { name, picture: pen.canvas.toDataURL("image/jpeg", 0.85) };
}
