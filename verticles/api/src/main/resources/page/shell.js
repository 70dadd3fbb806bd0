// The page's side of worker.js, which keeps the page's files for when its machine is off.

/** @type {Set<string>} An observer also hears of what is loaded after the browser's own list is full. */
const loaded = new Set();
/** @param {PerformanceEntry[]} entries */
function note(entries) {
  for (const { name } of entries) if (name.includes("/page/")) loaded.add(name);
}
const observer = new PerformanceObserver((list) => note(list.getEntries()));
observer.observe({ type: "resource", buffered: true });

/**
 * @param {string[] | "use"} message
 * @returns {Promise<void>} fails if the worker could not do it
 */
async function tell(message) {
  const { active } = await navigator.serviceWorker.ready;
  const { port1, port2 } = new MessageChannel();
  return new Promise((resolve, reject) => {
    port1.onmessage = ({ data }) => (data ? reject(Object.assign(new Error(data.message), data)) : resolve());
    active?.postMessage(message, [port2]);
  });
}

/**
 * Keeps the files that the page has loaded. Browsers allow that only by HTTPS and on localhost.
 * @param {string[]} more paths that the page may need later
 */
export async function keepShell(more = []) {
  await navigator.serviceWorker.register("page/worker.js", { scope: "./" });
  note(observer.takeRecords());
  await tell([...loaded, ...more.map((path) => new URL(path, location.href).href)]);
}

/** From now on this tab gets the kept files at once. A machine without power would keep it waiting. */
export const useShell = () => tell("use");
