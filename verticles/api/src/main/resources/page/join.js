// The page behind a person's link. It never sends the ticket: it only finds the address at which to use it.

import { deviceName } from "./device.js";
import { byId } from "./dom.js";

const PROBE_MILLIS = 4000;
const PAUSE_MILLIS = 1500;

const status = byId("status", HTMLElement);
const fragment = () => location.hash.replace(/^#/, "#join=");
const pause = () => new Promise((resolve) => setTimeout(resolve, PAUSE_MILLIS));

/** @returns {Promise<{secure: ?string, fingerprint: ?string}>} */
async function entrance() {
  for (;;) {
    try {
      const answer = await fetch("v1/shoal/entrance", { signal: AbortSignal.timeout(2 * PROBE_MILLIS) });
      if (answer.ok) return await answer.json();
      if (answer.status < 500) return { secure: null, fingerprint: null };
    } catch {
      status.textContent = "Shoal does not answer. Check that this device is in the same network. Trying again …";
    }
    await pause();
  }
}

/** @param {string} origin a browser does not tell whether its name or its certificate failed */
const works = (origin) =>
  fetch(origin, { method: "HEAD", mode: "no-cors", cache: "no-store", signal: AbortSignal.timeout(PROBE_MILLIS) }).then(
    () => true,
    () => false,
  );

/** @param {string} secure */
function showSteps(secure) {
  const isDesktopFirefox = /Firefox/.test(navigator.userAgent) && !/Android/.test(navigator.userAgent);
  const kind = isDesktopFirefox ? "Firefox" : deviceName().split(" ")[0];
  const own = document.querySelector(`[data-for~="${kind}"]`);
  own?.toggleAttribute("open", true);
  own?.parentElement?.prepend(own);
  byId("name", HTMLElement).textContent = new URL(secure).hostname;
  byId("steps", HTMLElement).hidden = false;
}

const plain = byId("plain", HTMLAnchorElement);
const pointPlain = () => plain.setAttribute("href", `./${fragment()}`);
addEventListener("hashchange", pointPlain);
pointPlain();

const { secure, fingerprint } = await entrance();
if (secure && !(await works(secure))) {
  if (fingerprint) showSteps(secure);
  status.textContent = fingerprint
    ? "This page goes on by itself once the certificate is installed."
    : `This device cannot reach ${secure} yet. If that needs a VPN, switch it on. This page goes on by itself.`;
  byId("unencrypted", HTMLElement).hidden = false;
  do await pause();
  while (!(await works(secure)));
}
if (secure || location.protocol === "https:") location.replace(`${secure ?? "."}/${fragment()}`);
else {
  status.textContent = "This swarm offers no encrypted connection.";
  byId("unencrypted", HTMLElement).hidden = false;
}
