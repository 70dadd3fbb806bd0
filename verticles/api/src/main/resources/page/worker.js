// The service worker. It keeps the page's files, so that the page opens while its machine is off. A machine that
// answers is always asked first, so no file is stale after an upgrade.

const SHELL = "shoal-shell";
/** A machine without power sends no refusal. */
const PATIENCE_MILLIS = 4000;

const worker = /** @type {PageWorker} */ (/** @type {unknown} */ (self));
const { scope } = worker.registration;
/** @type {Set<string>} The tabs that were opened from the cache. They get all files from there, so that these match. */
const opened = new Set();

worker.addEventListener("install", () => worker.skipWaiting());

// A page that came from its machine names its files. They are replaced all together, or not at all.
worker.addEventListener("message", (event) => {
  if (opened.has(event.source.id)) return;
  const files = new Set([scope, ...event.data.filter(isFile)]);
  event.waitUntil(caches.open(SHELL).then((cache) => cache.addAll([...files])));
});

worker.addEventListener("fetch", (event) => {
  const { request } = event;
  if (request.method !== "GET" || request.cache === "no-store") return;
  if (request.mode === "navigate" && request.url.replace(/[?#].*/, "") === scope) event.respondWith(page(event));
  else if (isFile(request.url)) event.respondWith(file(event));
});

/** @param {string} url */
const isFile = (url) => url.startsWith(`${scope}page/`) && !url.startsWith(`${scope}page/peer/`);

/** @param {PageFetch} event */
async function page({ request, resultingClientId }) {
  const asked = fetch(request);
  const kept = await caches.match(scope, { ignoreVary: true });
  if (!kept) return asked;
  /** @type {Response | undefined} */
  const fresh = await Promise.race([
    asked.catch(() => undefined),
    new Promise((resolve) => setTimeout(resolve, PATIENCE_MILLIS)),
  ]);
  if (fresh && fresh.status < 500) return fresh; // A proxy answers for a dead machine with 502.
  opened.add(resultingClientId);
  return kept;
}

/** @param {PageFetch} event */
async function file({ request, clientId }) {
  const kept = () => caches.match(request.url, { ignoreVary: true });
  if (opened.has(clientId)) return (await kept()) ?? fetch(request);
  return fetch(request).catch(async () => (await kept()) ?? Response.error());
}
