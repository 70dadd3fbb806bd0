// The swarm's panel: the ring, and what each machine does for the chosen model.

import { lookUp } from "./api.js";
import { byId, element, update } from "./dom.js";
import { bytes, counted, dotted, percent, rounded, sentence } from "./format.js";
import { listWork } from "./machine-list.js";
import { ring } from "./ring.js";

/** @import { Experts, Group, Layers, Machine, Member, Swarm, Transfer } from "./feed.js" */

const HUES = 6;
/** @type {Record<string, string>} */
const SOURCES = {
  rendezvous: "from the owner's machine",
  peers: "from other machines",
  http: "from the web",
  local: "from its own disk",
};
/** @type {Map<string, string>} A node keeps its colour when others come and go. */
const hues = new Map();

/** @type {Record<string, string>} What a helper without a share does. */
const IDLE_HELPER = { waiting: "no share at present", fetching: "fetches its rows" };

const overview = byId("state", HTMLElement);
const panel = byId("swarm", HTMLElement);
panel.tabIndex = 0; // It may hold no control, and must still scroll by keyboard.

/** @param {string} id */
const hue = (id) => hues.get(id) ?? "none";

/** @param {Layers} layers */
const range = (layers) => [...new Set(layers)].join("–");

/**
 * @param {string} id
 * @param {Swarm} swarm
 */
const nameOf = (id, { nodes }) => nodes.find((each) => each.id === id)?.name || id.slice(0, 8);

/**
 * The groups in which a node is a helper.
 *
 * @param {string} id
 * @param {Swarm} swarm
 */
const helped = (id, { groups = [] }) =>
  groups.flatMap((group) =>
    group.members.slice(1).flatMap((member) => (member.node === id ? [{ group, member }] : [])),
  );

/** @param {import("./models.js").Model | undefined} model */
export function showNoPipeline(model) {
  panel.className = "resting";
  reading.hidden = true;
  listWork([]);
  byId("summary", HTMLElement).textContent = "A model is loaded when somebody asks it.";
  overview.textContent = model
    ? model.reason
      ? sentence(model.reason)
      : `${model.id} is ${model.state}.`
    : "No model is loaded.";
}

const reading = byId("reading", HTMLElement);
const READING_MILLIS = 1500;
let lookedAt = 0;

/**
 * All people get the same feed, so each page asks for its own person's prompts.
 * @param {Swarm | undefined} swarm
 */
async function showReading(swarm) {
  if (!swarm?.generations || swarm.tokens_per_second) {
    reading.hidden = true;
    lookedAt = 0;
    return;
  }
  lookedAt ||= Date.now();
  if (Date.now() - lookedAt < READING_MILLIS) return;
  lookedAt = Date.now();
  /** @type {{prompts?: {text: string}[]} | undefined} */
  const told = await lookUp(`v1/shoal/nodes?model=${encodeURIComponent(swarm.model ?? "")}`);
  reading.textContent = told?.prompts?.length ? sentence(told.prompts[0].text) : "";
  reading.hidden = !lookedAt || !reading.textContent;
}

/** @param {Swarm | undefined} swarm */
export function showSwarm(swarm) {
  showReading(swarm).catch(() => (reading.hidden = true));
  if (swarm) panel.classList.remove("resting");
  panel.classList.toggle("stale", !swarm);
  panel.classList.toggle("flowing", Boolean(swarm?.generations));
  byId("rate", HTMLElement).textContent = rounded(swarm?.tokens_per_second ?? 0);
  if (!swarm) return;
  /** @param {Machine} machine */
  const rank = ({ id, role }) =>
    swarm.stages.find(({ node }) => node === id)?.layers[0] ??
    (helped(id, swarm)[0]?.group.layers[0] ?? swarm.layers) + (role === "node" ? 0.5 : 1);
  const machines = swarm.nodes.toSorted((a, b) => rank(a) - rank(b));
  for (const { id, role } of machines) {
    if (role === "node" && !hues.has(id)) hues.set(id, String(hues.size % HUES));
  }
  update(byId("ring", SVGElement), ring(swarm, hue));
  listWork(machines.map((machine) => workOf(machine, swarm)));
  const working = machines.filter(({ state }) => state === "serving" || state === "helping").length;
  overview.textContent = swarm.ready
    ? `${swarm.generations ? "Answering" : "Ready"} on ${counted(working, "machine")}`
    : "Not ready";
  byId("summary", HTMLElement).textContent = dotted(
    swarm.layers && counted(swarm.layers, "layer"),
    counted(swarm.generations, "request"),
    swarm.hop_ms && `${rounded(swarm.hop_ms)} ms a link`,
    swarm.ready && `${nameOf(swarm.coordinator, swarm)}\u00a0coordinates`,
  );
}

/**
 * @param {Machine} machine
 * @param {Swarm} swarm
 * @returns {import("./machine-list.js").Work}
 */
function workOf(machine, swarm) {
  const { id, name, role, state, layers, host, cores, kernels } = machine;
  /** @type {HTMLElement[]} */
  const glance = [];
  const figures = [
    element(
      "small",
      {},
      dotted(`${id.slice(0, 8)} at ${host}`, id === swarm.coordinator && state !== "lost" && "coordinates"),
    ),
  ];
  const strain = dotted(machine.on_battery && "on battery", machine.in_use && "in use");
  // A role that runs from a profile has no name.
  const work = { name: name || `${role} ${id.slice(0, 8)}`, state, hue: hue(id), strain, glance, figures };
  const lie = swarm.liars?.find(({ node }) => node === id);
  if (lie) glance.push(element("small", { class: "lie" }, `It ${lie.charge}. Evidence: ${lie.evidence}`));
  if (state === "lost" || state === "barred") return work;
  if (role !== "node") {
    figures.push(...ways(id, swarm));
    return work;
  }
  const stages = swarm.stages.filter(({ node }) => node === id);
  const ranges = stages.length ? stages.map((stage) => stage.layers) : layers;
  const helps = helped(id, swarm);
  const shown = stages.length || !helps.length ? ranges : helps.map(({ group }) => group.layers);
  const spare = !stages.length && helps.length ? "spare for " : "";
  const busy = Math.min(
    1,
    stages.reduce((sum, stage) => sum + stage.busy, 0),
  );
  if (shown.length)
    glance.push(
      bar(
        swarm.layers,
        shown.map(([first, last]) => ({ hue: hue(id), from: first, size: last + 1 - first })),
      ),
    );
  figures.push(
    element("small", {}, dotted(counted(cores, "core"), `${kernels} kernels`)),
    means(machine),
    ...helps.map(({ group, member }) => helping(group, member, swarm)),
    element(
      "small",
      {},
      dotted(
        ranges.length ? `${spare}layers ${ranges.map(range).join(", ")}` : helps.length ? "" : "no layers yet",
        busy && `${rounded(stages[0].tokens_per_second)} tokens/s`,
        busy && `${percent(busy)} busy`,
      ),
    ),
  );
  for (const { experts } of stages) if (experts) figures.push(paging(experts));
  for (const group of swarm.groups ?? []) if (group.members[0].node === id) figures.push(together(group, swarm));
  if (swarm.excluded?.includes(id)) figures.push(element("small", {}, "kept out of groups after a false result"));
  figures.push(...ways(id, swarm));
  const transfers = swarm.transfers.filter(({ node }) => node === id);
  if (transfers.length) figures.push(progress(transfers));
  const share =
    transfers.reduce((sum, each) => sum + each.verified_bytes, 0) / transfers.reduce((sum, each) => sum + each.size, 0);
  if (share < 1) glance.push(element("small", {}, `fetching its part: ${percent(share)}`));
  return work;
}

/** @param {Machine} machine */
function means({ memory_bytes, used_bytes, tokens_per_second_alone }) {
  return element(
    "small",
    { class: "means" },
    dotted(
      memory_bytes ? `${bytes(used_bytes ?? 0)} of ${bytes(memory_bytes)} used` : "",
      tokens_per_second_alone ? `${rounded(tokens_per_second_alone)} tokens/s alone` : "",
    ),
  );
}

/**
 * @param {Group} group
 * @param {Member} member
 * @param {Swarm} swarm
 */
function helping({ layers, members }, { state, share, trouble }, swarm) {
  const what = `${nameOf(members[0].node, swarm)} with layers ${range(layers)}`;
  return element(
    "small",
    { class: "helps" },
    state === "unlinked"
      ? `cannot help ${what}: ${trouble}`
      : dotted(`helps ${what}`, IDLE_HELPER[state] ?? percent(share)),
  );
}

/**
 * @param {Group} group
 * @param {Swarm} swarm
 */
function together({ layers, members, gain, exchange_ms }, swarm) {
  let from = 0;
  const parts = members.map(({ node, share }) => {
    from += share;
    return { hue: hue(node), from: from - share, size: share };
  });
  const legend = members.map(({ node, share }) =>
    element("span", { class: "dot", "data-hue": hue(node) }, `${nameOf(node, swarm)} ${percent(share)}`),
  );
  return element(
    "div",
    { class: "together" },
    element("small", {}, `computes layers ${range(layers)} together`),
    bar(1, parts),
    element("small", {}, ...legend),
    element(
      "small",
      {},
      dotted(
        gain && `${gain.toFixed(2)} × its own speed`,
        exchange_ms && `${Math.ceil(1000 * exchange_ms)} µs an exchange`,
      ),
    ),
  );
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
 * Tells how a machine reaches the next one on a token's path.
 *
 * @param {string} id
 * @param {Swarm} swarm
 */
function ways(id, swarm) {
  /** @param {string} node */
  const name = (node) => nameOf(node, swarm);
  return swarm.links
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
  // Bytes without a known source leave the grey bar underneath.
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
    element("span", { class: "dot", "data-hue": source }, `${bytes(count)} ${SOURCES[source]}`),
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
