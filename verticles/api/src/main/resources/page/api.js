import { sentence } from "./format.js";
import { key, proof, refusal, refuse } from "./key.js";
import {
  absences,
  base,
  check,
  confirmMachine,
  heard,
  isHome,
  line,
  pause,
  unlessAborted,
  watching,
} from "./machine-choice.js";
import { anyOf } from "./signals.js";

const LOOK_UP_MILLIS = 30_000;
/** A stream that waits says so every 10 s. */
export const SILENCE_MILLIS = 25_000;
/** One that waits for other machines to fetch layers speaks only when there is news, so its silence may last so many times longer. */
const AFTER_A_REASON = 5;
/** A kept answer's stream beats every second. Other requests prove nothing, since another machine may answer under the same name. */
const BEAT_SILENCE_MILLIS = 4000;
const MOST_RETRIES = 3;

/**
 * What a request does, or why it waits. docs/embed/API.md has the kinds.
 * @typedef {{kind: string, text: string, names?: string[], count?: number, alternative?: string}} State
 */

/** Whether a stream has beaten. Behind a proxy that buffers, none does. */
let hasHeardBeats = false;

/** The coordinator answered with an error. */
export class Refusal extends Error {
  /**
   * @param {{message: string, code: string, wait?: State} | string} error Ollama's routes give only a text
   * @param {number} status
   */
  constructor(error, status = 200) {
    super(typeof error === "string" ? error : error.message);
    this.code = typeof error === "string" ? "" : error.code;
    this.wait = typeof error === "string" ? undefined : error.wait;
    this.status = status;
  }
}

/** @param {unknown} failure of a request */
export const reasonOf = (failure) =>
  failure instanceof Refusal ? sentence(failure.message) : "Shoal does not answer. Try again once it runs.";

/** @type {Set<string>} */
const unknownRoutes = new Set();

/** The headers that tell the present machine who asks. */
export const credentials = (bearer = key) => ({
  ...(bearer && { Authorization: `Bearer ${bearer}` }),
  ...(proof && isHome() && { "X-Shoal-Local": proof }),
});

/**
 * @param {string} path
 * @param {string} bearer a key, or nothing
 * @param {AbortSignal} [signal]
 * @param {object} [body]
 * @param {string} method
 */
export async function request(path, bearer, signal, body, method = body ? "POST" : "GET") {
  if (bearer) await unlessAborted(confirmMachine(), signal);
  const response = await fetch(base + path, {
    method,
    headers: { "Content-Type": "application/json", ...credentials(bearer) },
    body: JSON.stringify(body),
    signal: anyOf(signal, line.signal),
  });
  const error = response.ok ? undefined : await errorOf(response);
  heard();
  if (error) throw new Refusal(error, response.status);
  return response;
}

/**
 * An error that is no JSON is a proxy's. From 500 on it says that Shoal is gone, and counts as no answer.
 * @param {Response} response
 */
async function errorOf(response) {
  try {
    return (await response.json()).error;
  } catch (failure) {
    if (response.status >= 500 || !(failure instanceof SyntaxError)) throw failure;
    return response.status === 413
      ? "that is too large for the proxy in front of Shoal. Send less, or have its limit raised"
      : `the proxy in front of Shoal has refused that, with status ${response.status}`;
  }
}

/**
 * Asks with this device's key.
 * @param {string} path
 * @param {AbortSignal} [signal]
 * @param {object} [body]
 * @param {string} [method]
 * @returns {Promise<Response>}
 */
export async function ask(path, signal, body, method) {
  if (refusal) throw refusal;
  const sent = key;
  try {
    return await request(path, sent, signal, body, method);
  } catch (failure) {
    if (!(failure instanceof Refusal)) throw failure;
    // Only a question can meet a full queue, so any other request was taken for guessing.
    const isOfKey = failure.status === 401 || (failure.code === "rate_limit_exceeded" && !body);
    if (isOfKey && key === sent && !refusal) refuse(failure);
    throw failure;
  }
}

/**
 * Repeats work whose connection breaks, at whichever machine answers, and waits for as long as none does.
 * @template T
 * @param {AbortSignal} signal
 * @param {(patience: number, onProgress: () => void) => Promise<T>} attempt gets how many times the usual silence to bear
 * @returns {Promise<T>}
 */
export const insist = (signal, attempt) =>
  watching(async () => {
    const atFirst = absences;
    for (let retries = 0; ; ) {
      const before = absences;
      try {
        return await attempt(2 ** retries, () => {
          retries = 0;
        });
      } catch (failure) {
        const isRefused = failure instanceof Refusal;
        if (signal.aborted || (isRefused && (failure.code !== "service_unavailable" || failure.wait))) throw failure;
        // A machine that is shutting down refuses first, and its successor may need a moment.
        if (isRefused || retries) await pause(2000);
        await unlessAborted(check(), signal);
        retries = absences > before ? 0 : retries + 1;
        if (retries > MOST_RETRIES || (isRefused && absences === atFirst)) throw failure;
      }
    }
  });

/**
 * @template T
 * @param {string} path
 * @returns {Promise<T | undefined>} undefined where the server lacks the route, as a role's process does
 */
export async function lookUp(path, millis = LOOK_UP_MILLIS) {
  try {
    return unknownRoutes.has(path) ? undefined : await (await ask(path, AbortSignal.timeout(millis))).json();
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
 * @param {(state: State) => void} [onState] is told what the stream waits for
 * @param {number} [patience] how many times the usual silence it bears before the connection counts as broken; 0 for ever
 * @param {() => void} [onBeat]
 * @returns {AsyncGenerator<unknown>}
 */
export async function* events(path, signal, body, onState, patience = 0, onBeat) {
  const end = new AbortController();
  let timer = 0;
  let beats = false;
  /** @param {number} millis */
  function wait(millis) {
    clearTimeout(timer);
    if (patience) timer = window.setTimeout(() => end.abort(), beats ? BEAT_SILENCE_MILLIS : patience * millis);
  }
  try {
    wait(hasHeardBeats && !body ? BEAT_SILENCE_MILLIS : SILENCE_MILLIS);
    const response = await ask(path, anyOf(signal, end.signal), body);
    if (!response.body) return;
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      heard();
      wait(SILENCE_MILLIS);
      const lines = (rest + chunk.value).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        if (line === ":{}") {
          beats = hasHeardBeats = true;
          wait(BEAT_SILENCE_MILLIS);
          onBeat?.();
        } else if (line.startsWith(":{")) onState?.(JSON.parse(line.slice(1)));
        else if (line.startsWith(": ") && line !== ": keep-alive") wait(AFTER_A_REASON * SILENCE_MILLIS);
        if (!/^(data: )?\{/.test(line)) continue;
        const data = JSON.parse(line.slice(line.indexOf("{")));
        if (data.error) throw new Refusal(data.error);
        yield data;
      }
    }
  } catch (failure) {
    end.abort();
    throw failure;
  } finally {
    clearTimeout(timer);
  }
}
