// What an answer waits for, in the words of those who only chat.

import { percent } from "./format.js";

/** @import { State } from "./api.js" */

/** @param {State} [state] whether it lasts until somebody sees to a machine */
export const needsMachine = (state) => state?.kind === "machine_off" || state?.kind === "machine_silent";

/** @param {State} state */
export function inWords({ kind, names = [], count = -1 }) {
  const done = count < 0 ? "" : `: ${percent(count / 100)}`;
  const [is, does] = names.length > 1 ? ["are", "do"] : ["is", "does"];
  switch (kind) {
    case "machine_off":
      return `This model needs ${names.join(" or ")}, which ${is} off`;
    case "machine_silent":
      return `This model needs ${names.join(" or ")}, which ${is} paused or ${does} not answer`;
    case "memory":
    case "turn":
    case "same_weights":
      return "Waiting for another model to make room";
    case "files":
      return "Waiting for the model's files";
    case "recovering":
      return "Waiting for another machine to take over";
    case "queued":
      return "Waiting for earlier questions";
    case "looking_at_picture":
      return `Looking at the picture${done}`;
    case "reading_prompt":
      return `Reading the conversation${done}`;
    default:
      return "Waiting for the model";
  }
}
