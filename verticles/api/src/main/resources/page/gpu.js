// Offers the machine's own user to install ggml for a GPU that is idle without it.

import { ask, lookUp, reasonOf } from "./api.js";
import { byId, showActions } from "./dom.js";
import { proof } from "./key.js";

/** @typedef {{state: string, text: string, commands: string[], is_new: boolean}} Gpu */

const ROUTE = "v1/shoal/gpu";
const POLL_MILLIS = 2000;

const offer = byId("gpu-offer", HTMLElement);
const state = byId("gpu-state", HTMLElement);

export async function offerGpu() {
  /** @type {Gpu | undefined} */
  const gpu = proof ? await lookUp(ROUTE).catch(() => undefined) : undefined;
  if (gpu?.is_new || gpu?.state === "installing") show(gpu);
}

/** @param {Gpu} gpu */
function show({ state: kind, text, commands, is_new }) {
  const mayInstall = is_new && commands.length > 0;
  offer.hidden = false;
  state.textContent = mayInstall ? `${text} Install it with these commands?` : text;
  Object.assign(byId("gpu-commands", HTMLElement), { hidden: !mayInstall, textContent: commands.join("\n") });
  showActions(
    byId("gpu-actions", HTMLElement),
    { "Install ggml": () => follow({ install: true }), "No, thanks": close, Close: close },
    mayInstall ? ["Install ggml", "No, thanks"] : [kind !== "installing" && "Close"],
  );
  if (kind === "installing") setTimeout(follow, POLL_MILLIS);
}

/** @param {object} [answer] */
async function follow(answer) {
  try {
    show(await (await ask(ROUTE, undefined, answer)).json());
  } catch (failure) {
    show({ state: "failed", text: reasonOf(failure), commands: [], is_new: false });
  }
}

function close() {
  offer.hidden = true;
  ask(ROUTE, undefined, { install: false }).catch(console.warn);
}
