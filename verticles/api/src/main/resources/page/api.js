import { byId } from "./dom.js";
import { sentence } from "./format.js";
import { load, save } from "./storage.js";

/** The coordinator answered with an error. */
export class Refusal extends Error {
  /**
   * @param {{message: string, code: string} | string} error Ollama's routes give only a text
   * @param {number} status
   */
  constructor(error, status = 200) {
    super(typeof error === "string" ? error : error.message);
    this.code = typeof error === "string" ? "" : error.code;
    this.status = status;
  }
}

/** @param {unknown} failure of a request */
export const reasonOf = (failure) =>
  failure instanceof Refusal ? sentence(failure.message) : "Shoal does not answer. Try again once it runs.";

/** @type {Set<string>} */
const unknownRoutes = new Set();
let key = load("key", "sessionStorage") ?? "";
const proof = takeProof();

/** The address that `shoal invite --page` prints shows that this tab is the machine's user's. It leaves the address bar at once. */
function takeProof() {
  const given = location.hash.match(/^#own=(\w+)$/)?.[1];
  if (!given) return load("proof", "sessionStorage");
  history.replaceState(null, "", location.pathname);
  save("proof", given, "sessionStorage");
  return given;
}

// Pasted into an open tab, that address changes only the fragment, which loads nothing.
addEventListener("hashchange", ({ newURL }) => {
  if (!newURL.includes("#own=")) return;
  history.replaceState(null, "", newURL);
  location.reload();
});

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
 * @param {string} method
 * @returns {Promise<Response>}
 */
export async function ask(path, signal, body, method = body ? "POST" : "GET") {
  const sent = key;
  const response = await fetch(path, {
    method,
    headers: {
      "Content-Type": "application/json",
      ...(key && { Authorization: `Bearer ${key}` }),
      ...(proof && { "X-Shoal-Local": proof }),
    },
    body: JSON.stringify(body),
    signal,
  });
  if (response.status === 401) {
    if (key === sent) await askForKey();
    return ask(path, signal, body, method);
  }
  if (!response.ok) throw new Refusal((await response.json()).error, response.status);
  return response;
}

/**
 * @template T
 * @param {string} path
 * @returns {Promise<T | undefined>} undefined where the server lacks the route, as a role's process does
 */
export async function lookUp(path) {
  try {
    return unknownRoutes.has(path) ? undefined : await (await ask(path)).json();
  } catch (failure) {
    if (!(failure instanceof Refusal && failure.status === 404)) throw failure;
    unknownRoutes.add(path);
  }
}

/**
 * Repeats a look at the server while the page is visible. The feed tells the user if the server is gone.
 * @param {number} millis between the end of one look and the next
 * @param {() => Promise<void>} look
 * @returns {() => void} looks again without that pause
 */
export function repeat(millis, look) {
  let timer = 0;
  let latest = Promise.resolve();
  function again() {
    latest = latest.then(async () => {
      clearTimeout(timer);
      if (document.hidden) return;
      await look().catch(console.warn);
      timer = window.setTimeout(again, millis);
    });
  }
  document.addEventListener("visibilitychange", again);
  again();
  return again;
}

/**
 * Yields the data of server-sent events, or lines of JSON. EventSource could send neither a body nor the key.
 * @param {string} path
 * @param {AbortSignal} [signal]
 * @param {object} [body]
 * @param {(text: string) => void} [onComment] gets the comments that say what the stream waits for
 * @returns {AsyncGenerator<unknown>}
 */
export async function* events(path, signal, body, onComment) {
  const response = await ask(path, signal, body);
  if (!response.body) return;
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      if (line.startsWith(": ") && line !== ": keep-alive") onComment?.(line.slice(2));
      if (!/^(data: )?\{/.test(line)) continue;
      const data = JSON.parse(line.slice(line.indexOf("{")));
      if (data.error) throw new Refusal(data.error);
      yield data;
    }
  }
}
