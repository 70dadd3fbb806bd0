// Answers with the kept model, while no machine can be reached.

import { copy, copyNews, inTurn, keptModel, noteLoss, wantPieces, withPieces } from "./kept-model.js";
import { useShell } from "./shell.js";
import { loadModel } from "./wllama.js";

/** @import { Chunk } from "./kept-answer.js" */

const TURN_MILLIS = 15_000;
/** The model takes much of a phone's memory, so it is unloaded after this rest. */
const IDLE_MILLIS = 300_000;

/** A failure whose message is a sentence for the user. */
export class DeviceTrouble extends Error {}

/** @type {Promise<Wllama> | undefined} */
let engine;
let idleTimer = 0;

function unload() {
  engine?.then((loaded) => loaded.exit()).catch(() => {});
  engine = undefined;
}
copyNews.addEventListener("change", () => keptModel() || unload());

async function load() {
  const { model, magnet = "" } = /** @type {import("./kept-model.js").Copy} */ (copy);
  await useShell();
  wantPieces();
  return inTurn(AbortSignal.timeout(TURN_MILLIS), () =>
    withPieces(magnet, {}, (swarm, isWhole) => {
      if (!isWhole) throw new DeviceTrouble(noteLoss(swarm));
      return loadModel(swarm, model);
    }),
  );
}

/** @param {Error} failure */
function explain({ name, message }) {
  if (name === "TimeoutError") return "Another tab has the kept model open. Close that tab, and press Continue.";
  if (!/context size/.test(message))
    return `This device could not run the kept model (${message}). Close other apps, and press Continue.`;
  return "This conversation is too long for this device. Start a new chat.";
}

/**
 * @param {{messages?: object[], prompt?: string}} body as for OpenAI's API
 * @param {AbortSignal} signal
 * @param {() => void} onLoaded
 * @returns {AsyncGenerator<Chunk>}
 */
export async function* generateHere(body, signal, onLoaded) {
  clearTimeout(idleTimer);
  engine ??= load();
  try {
    const loaded = await engine;
    onLoaded();
    const request = { ...body, stream: true, abortSignal: signal };
    yield* await (body.messages ? loaded.createChatCompletion(request) : loaded.createCompletion(request));
  } catch (failure) {
    if (signal.aborted && /** @type {Error} */ (failure).name === "AbortError") return;
    unload();
    throw failure instanceof DeviceTrouble ? failure : new DeviceTrouble(explain(/** @type {Error} */ (failure)));
  } finally {
    clearTimeout(idleTimer);
    idleTimer = window.setTimeout(unload, IDLE_MILLIS);
  }
}
