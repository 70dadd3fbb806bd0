import { byId } from "./dom.js";
import { load, save } from "./storage.js";

/** The coordinator answered with an error. */
export class Refusal extends Error {
  /** @param {{message: string, code: string}} error */
  constructor(error) {
    super(error.message);
    this.code = error.code;
  }
}

let key = load("key", "sessionStorage") ?? "";

async function askForKey() {
  const dialog = byId("key-dialog", HTMLDialogElement);
  byId("key-refused", HTMLElement).hidden = !key;
  dialog.showModal();
  await new Promise((resolve) => dialog.addEventListener("close", resolve, { once: true }));
  const field = byId("key", HTMLInputElement);
  key = field.validity.valid ? field.value.trim() : "";
  save("key", key, "sessionStorage");
}

/**
 * @param {string} path
 * @param {AbortSignal} [signal]
 * @param {object} [body]
 * @returns {Promise<Response>}
 */
export async function ask(path, signal, body) {
  const response = await fetch(path, {
    method: body ? "POST" : "GET",
    headers: { "Content-Type": "application/json", ...(key && { Authorization: `Bearer ${key}` }) },
    body: JSON.stringify(body),
    signal,
  });
  if (response.status === 401) {
    await askForKey();
    return ask(path, signal, body);
  }
  if (!response.ok) throw new Refusal((await response.json()).error);
  return response;
}

/**
 * Yields the data of server-sent events. EventSource could send neither a body nor the key.
 * @param {string} path
 * @param {AbortSignal} signal
 * @param {object} [body]
 * @returns {AsyncGenerator<unknown>}
 */
export async function* events(path, signal, body) {
  const response = await ask(path, signal, body);
  if (!response.body) return;
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines.filter((each) => each.startsWith("data: {"))) {
      const data = JSON.parse(line.slice("data: ".length));
      if (data.error) throw new Refusal(data.error);
      yield data;
    }
  }
}
