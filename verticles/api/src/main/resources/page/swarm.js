// The swarm's panel: the ring, and a card for each machine.

import { lookUp } from "./api.js";
import { byId, element, update } from "./dom.js";
import { showFolded } from "./folded-list.js";
import { bytes, counted, dotted, percent, rounded, sentence } from "./format.js";
import { ring } from "./ring.js";

/** @import { Experts, Group, Layers, Machine, Member, Swarm, Transfer } from "./feed.js" */

const HUES = 6;
/** @type {Record<string, string>} */
const SOURCES = { rendezvous: "rendezvous", peers: "peers", http: "web", local: "own disk" };
/** @type {Map<string, string>} A node keeps its colour when others come and go. */
const hues = new Map();

/** @type {Record<string, string>} What a helper without a share does. */
const IDLE_HELPER = { waiting: "no share at present", fetching: "fetches its rows" };

const list = byId("machines", HTMLElement);
const others = byId("other-machines", HTMLDetailsElement);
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
  showFolded(list, others, []);
  byId("summary", HTMLElement).textContent = model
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
  showFolded(
    list,
    others,
    machines.map((machine) => ({
      item: card(machine, swarm),
      alike: ["serving", "barred"].includes(machine.state) ? "" : machine.state,
    })),
  );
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
 */
function card(machine, swarm) {
  const { id, name, role, state, layers, host, cores, kernels } = machine;
  const made = element(
    "li",
    { class: "machine", "data-state": state, "data-hue": hue(id) },
    element("b", { class: "dot", title: `${id.slice(0, 8)} at ${host}` }, name || role),
    " ",
    // A role that runs from a profile has no name.
    element("code", {}, name ? (id === swarm.coordinator && state !== "lost" ? "coordinates" : "") : id.slice(0, 8)),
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
  const helps = helped(id, swarm);
  const shown = stages.length || !helps.length ? ranges : helps.map(({ group }) => group.layers);
  const spare = !stages.length && helps.length ? "spare for " : "";
  const busy = Math.min(
    1,
    stages.reduce((sum, stage) => sum + stage.busy, 0),
  );
  made.append(
    element("small", {}, dotted(host, counted(cores, "core"), `${kernels} kernels`)),
    means(machine),
    bar(
      swarm.layers,
      shown.map(([first, last]) => ({ hue: hue(id), from: first, size: last + 1 - first })),
    ),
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
  for (const { experts } of stages) if (experts) made.append(paging(experts));
  for (const group of swarm.groups ?? []) if (group.members[0].node === id) made.append(together(group, swarm));
  if (swarm.excluded?.includes(id)) made.append(element("small", {}, "kept out of groups after a false result"));
  made.append(...ways(id, swarm));
  const transfers = swarm.transfers.filter(({ node }) => node === id);
  if (transfers.length) made.append(progress(transfers));
  return made;
}

/**
 * An older coordinator tells none of these.
 *
 * @param {Machine} machine
 */
function means({ memory_bytes, used_bytes, tokens_per_second_alone, on_battery, in_use }) {
  return element(
    "small",
    { class: "means" },
    dotted(
      memory_bytes ? `${bytes(used_bytes ?? 0)} of ${bytes(memory_bytes)}` : "",
      tokens_per_second_alone ? `${rounded(tokens_per_second_alone)} tokens/s alone` : "",
      on_battery ? "on battery" : "",
      in_use ? "in use" : "",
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
