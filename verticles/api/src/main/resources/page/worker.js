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

worker.addEventListener("message", (event) => {
  const { data, source, ports } = event;
  const done = data === "use" ? Promise.resolve(void opened.add(source.id)) : keep(data, opened.has(source.id));
  const reply = done.catch(({ name, message }) => ({ name, message }));
  event.waitUntil(reply.then((failure) => ports[0]?.postMessage(failure)));
});

/**
 * A page that came from its machine names its files. They are replaced all together, or not at all. A page from the cache only adds to them.
 * @param {string[]} named
 * @param {boolean} isFromCache
 */
async function keep(named, isFromCache) {
  const cache = await caches.open(SHELL);
  const there = isFromCache ? (await cache.keys()).map(({ url }) => url) : [];
  await cache.addAll([...new Set([scope, ...named.filter(isFile)])].filter((url) => !there.includes(url)));
  // A model may have to load during the very first visit, when the page is not this worker's yet.
  if (named.some((url) => url.endsWith(".wasm"))) await worker.clients.claim();
}

worker.addEventListener("fetch", (event) => {
  const { request } = event;
  if (request.method !== "GET" || request.cache === "no-store") return;
  if (request.mode === "navigate" && request.url.replace(/[?#].*/, "") === scope) event.respondWith(page(event));
  else if (isFile(request.url)) event.respondWith(file(event));
});

/** @param {string} url */
const isFile = (url) => url.startsWith(`${scope}page/`);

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
