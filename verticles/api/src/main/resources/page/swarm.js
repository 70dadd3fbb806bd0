// The swarm's panel: the ring, and a card for each machine.

import { byId, element, update } from "./dom.js";
import { bytes, counted, dotted, rounded } from "./format.js";
import { ring } from "./ring.js";

/** @import { Experts, Machine, Swarm, Transfer } from "./feed.js" */

const HUES = 6;
/** @type {Record<string, string>} */
const SOURCES = { rendezvous: "rendezvous", peers: "peers", http: "web", local: "own disk" };
/** @type {Map<string, string>} A node keeps its colour when others come and go. */
const hues = new Map();

const panel = byId("swarm", HTMLElement);
panel.tabIndex = 0; // It may hold no control, and must still scroll by keyboard.

/** @param {string} id */
const hue = (id) => hues.get(id) ?? "none";

/** @param {Swarm | undefined} swarm */
export function showSwarm(swarm) {
  panel.classList.toggle("stale", !swarm);
  panel.classList.toggle("flowing", Boolean(swarm?.generations));
  byId("rate", HTMLElement).textContent = rounded(swarm?.tokens_per_second ?? 0);
  if (!swarm) return;
  /** @param {Machine} machine */
  const rank = ({ id, role }) =>
    swarm.stages.find(({ node }) => node === id)?.layers[0] ?? swarm.layers + Number(role !== "node");
  const machines = swarm.nodes.toSorted((a, b) => rank(a) - rank(b));
  for (const { id, role } of machines) {
    if (role === "node" && !hues.has(id)) hues.set(id, String(hues.size % HUES));
  }
  update(byId("ring", SVGElement), ring(swarm, hue));
  update(
    byId("machines", HTMLElement),
    machines.map((machine) => card(machine, swarm)),
  );
  byId("summary", HTMLElement).textContent = dotted(
    swarm.layers && counted(swarm.layers, "layer"),
    counted(swarm.generations, "request"),
    swarm.hop_ms && `${rounded(swarm.hop_ms)} ms a link`,
  );
}

/**
 * @param {Machine} machine
 * @param {Swarm} swarm
 */
function card({ id, name, role, state, layers, host, cores, kernels }, swarm) {
  const made = element(
    "li",
    { class: "machine", "data-state": state, "data-hue": hue(id) },
    element("b", { class: "dot" }, role),
    " ",
    element("code", { title: `${id.slice(0, 8)} at ${host}` }, name || id.slice(0, 8)),
    " ",
    element("span", { class: "state" }, state),
  );
  // An older coordinator tells of no liars.
  const lie = swarm.liars?.find(({ node }) => node === id);
  if (lie) made.append(element("small", { class: "lie" }, `It ${lie.charge}. Evidence: ${lie.evidence}`));
  if (state === "lost" || state === "barred") return made;
  if (role !== "node") {
    made.append(...ways(id, swarm));
    return made;
  }
  const stages = swarm.stages.filter(({ node }) => node === id);
  const ranges = stages.length ? stages.map((stage) => stage.layers) : layers;
  const busy = Math.min(
    1,
    stages.reduce((sum, stage) => sum + stage.busy, 0),
  );
  made.append(
    element("small", {}, dotted(host, counted(cores, "core"), `${kernels} kernels`)),
    bar(
      swarm.layers,
      ranges.map(([first, last]) => ({ hue: hue(id), from: first, size: last + 1 - first })),
    ),
    element(
      "small",
      {},
      dotted(
        ranges.length ? `layers ${ranges.map((range) => [...new Set(range)].join("–")).join(", ")}` : "no layers yet",
        busy && `${rounded(stages[0].tokens_per_second)} tokens/s`,
        busy && `${Math.round(100 * busy)} % busy`,
      ),
    ),
  );
  for (const { experts } of stages) if (experts) made.append(paging(experts));
  made.append(...ways(id, swarm));
  const transfers = swarm.transfers.filter(({ node }) => node === id);
  if (transfers.length) made.append(progress(transfers));
  return made;
}

/** @param {Experts} experts */
function paging({ resident_bytes, hits, late, misses }) {
  const uses = hits + late + misses;
  return element(
    "small",
    { class: "experts" },
    dotted(`${bytes(resident_bytes)} of experts in memory`, uses && `${Math.round((100 * misses) / uses)} % missed`),
  );
}

/**
 * Tells how a machine reaches the next one on a token's path. Roles of one machine need no such line.
 *
 * @param {string} id
 * @param {Swarm} swarm
 */
function ways(id, { links, nodes }) {
  /** @param {string} node */
  const name = (node) => nodes.find((each) => each.id === node)?.name || node.slice(0, 8);
  return links
    .filter(({ from, to, way }) => from === id && way && name(from) !== name(to))
    .map(({ to, way, why }) => element("small", { class: "way" }, dotted(`to ${name(to)}: ${way}`, why ?? "")));
}

/** @param {Transfer[]} transfers of one node */
function progress(transfers) {
  /** @param {(transfer: Transfer) => number} part */
  const ofAll = (part) => transfers.reduce((sum, transfer) => sum + part(transfer), 0);
  const verified = ofAll((each) => each.verified_bytes);
  const size = ofAll((each) => each.size);
  const left = Math.max(...transfers.map((each) => each.seconds_left ?? 0));
  const shares = Object.keys(SOURCES)
    .map((source) => ({ source, count: ofAll((each) => each.sources[source] ?? 0) }))
    .filter(({ count }) => count > 0);
  const total = shares.reduce((sum, { count }) => sum + count, 0);
  // An older node does not tell its sources, which leaves the grey bar underneath.
  const parts = [{ hue: "none", from: 0, size: verified }];
  let from = 0;
  for (const { source, count } of shares) {
    const share = (verified * count) / total;
    parts.push({ hue: source, from, size: share });
    from += share;
  }
  const text =
    verified < size
      ? dotted(`fetching ${bytes(verified)} of ${bytes(size)}`, left && `${left} s left`)
      : `fetched ${bytes(size)}`;
  const legend = shares.map(({ source, count }) =>
    element("span", { class: "dot", "data-hue": source }, `${SOURCES[source]} ${bytes(count)}`),
  );
  return element(
    "div",
    { class: "transfer" },
    bar(size, parts),
    element("small", {}, text),
    element("small", {}, ...legend),
  );
}

/**
 * @param {number} whole
 * @param {{hue: string, from: number, size: number}[]} parts
 */
function bar(whole, parts) {
  const spans = parts.map((part) => {
    const span = element("span", { "data-hue": part.hue });
    span.style.left = `${(100 * part.from) / whole}%`;
    span.style.width = `${(100 * part.size) / whole}%`;
    return span;
  });
  return element("div", { class: "bar" }, ...spans);
}
