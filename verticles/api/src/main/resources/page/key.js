// What this device shows the swarm: its key, or the proof that it is the machine's own user.

import { load, save } from "./storage.js";

export let key = load("key", "sessionStorage") ?? load("key") ?? "";
export const proof = takeFromAddress("own", "proof");
/**
 * Set while the swarm refuses the key. The page then asks nothing, since that would count as guessing.
 * @type {Error | undefined}
 */
export let refusal;
/** Fires "change" when the key or the refusal changes. */
export const keyNews = new EventTarget();

/** A person's key holds at every machine. The one of `api.keyFile` is one machine's. */
export const isPersonal = () => /^shoal-[a-z\d]{32}$/i.test(key);

/**
 * A secret stays with the tab. A link also stays in the address bar until it is used, since "Open in browser" takes only that along.
 * @param {string} field of the fragment
 * @param {string} name in the tab's storage
 */
export function takeFromAddress(field, name) {
  // Pasted into an open tab, such an address changes only the fragment, which loads nothing.
  addEventListener("hashchange", ({ newURL }) => {
    if (!newURL.includes(`#${field}=`)) return;
    history.replaceState(null, "", newURL);
    location.reload();
  });
  const given = location.hash.match(`^#${field}=(.+)`)?.[1];
  if (!given) return load(name, "sessionStorage");
  if (field !== "join") history.replaceState(null, "", location.pathname);
  save(name, given, "sessionStorage");
  return given;
}

/** @param {string} given a person's is kept for good, and a machine's until the tab is closed */
export function useKey(given) {
  key = given;
  save("key", isPersonal() ? null : key || null, "sessionStorage");
  if (isPersonal() || !key) save("key", key || null);
  refuse(undefined);
}

/** @param {Error | undefined} why */
export function refuse(why) {
  refusal = why;
  keyNews.dispatchEvent(new Event("change"));
}

addEventListener("storage", (event) => event.key === "shoal.key" && useKey(event.newValue ?? ""));
