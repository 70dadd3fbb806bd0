// Whether the page shows how the swarm works. Who only chats is spared its terms, and can still ask for them.

import { byId } from "./dom.js";
import { isPersonal } from "./key.js";
import { load, save } from "./storage.js";

const choice = byId("details", HTMLInputElement);

export const showsDetails = () => choice.checked;

/** @type {(plain: string, technical: string) => string} */
export const worded = (plain, technical) => (showsDetails() ? technical : plain);

/** @param {boolean} manages whether the user manages models, which decides unless the user has chosen */
export function offerDetails(manages) {
  choice.checked = (load("details") ?? String(manages)) === "true";
  document.body.classList.toggle("plain", !choice.checked);
}

choice.addEventListener("change", () => {
  save("details", String(choice.checked));
  offerDetails(choice.checked);
});
offerDetails(!isPersonal() && !location.hash.startsWith("#join="));
