// The open requests, which the machine's own user can cancel.

import { ask, lookUp, Refusal, reasonOf, repeat } from "./api.js";
import { button, byId, element, update } from "./dom.js";
import { counted, dotted } from "./format.js";
import { isPersonal, proof } from "./key.js";
import { isHome } from "./machine-choice.js";

/**
 * @typedef {{who: string, model: string, seconds: number}} Asked
 * @typedef {Asked & {id: string, state: string, machines: string[]}} Row
 * @typedef {Asked & {running: number, waiting: number}} Sum
 * @typedef {{requests: Row[], more: Sum[], total: number, whole_swarm: boolean, silent: string[], older: string[]}} List
 * @typedef {{id?: string, model?: string, who?: string}} Choice
 */

const PATH = "v1/shoal/requests";
const REFRESH_MILLIS = 1500;

const section = byId("requests", HTMLElement);
const rows = byId("request-list", HTMLElement);
const status = byId("requests-status", HTMLElement);
/** @type {Map<string, HTMLElement>} A line stays while its facts change, so that its button keeps the focus and takes a slow click. */
const lines = new Map();
/** The proof ends with the machine's process. */
let isProven = Boolean(proof);
let refresh = () => {};

export function followRequests() {
  refresh = repeat(REFRESH_MILLIS, async () => {
    try {
      show(isProven && isHome() && !isPersonal() ? await lookUp(PATH) : undefined);
    } catch (failure) {
      if (failure instanceof Refusal && failure.status === 403) isProven = false;
      show(undefined);
    }
  });
}

/** @param {List | undefined} list */
function show(list) {
  section.hidden = !list;
  if (!list) return;
  const { requests, more } = list;
  const wanted = [
    ...requests.map((row) =>
      line(row, { id: row.id }, dotted(row.state, row.machines.length && `on ${row.machines.join(" + ")}`)),
    ),
    ...more.map((sum) =>
      line(
        sum,
        { who: sum.who, model: sum.model },
        dotted(sum.running && `${number(sum.running)} running`, sum.waiting && `${number(sum.waiting)} waiting`),
      ),
    ),
  ];
  for (const [key, old] of lines) if (!wanted.includes(old) && lines.delete(key)) old.remove();
  for (const [i, each] of wanted.entries()) if (rows.children[i] !== each) rows.insertBefore(each, rows.children[i]);
  const models = list.total > 1 ? [...new Set([...requests, ...more].map(({ model }) => model))].sort() : [];
  update(
    byId("request-actions", HTMLElement),
    models.map((model) => button(`Cancel all for ${model}`, () => cancel({ model }))),
  );
  byId("requests-note", HTMLElement).textContent = note(list);
}

/** @param {number} count */
const number = (count) => count.toLocaleString("en");

/**
 * @param {Asked} asked
 * @param {Choice} choice
 * @param {string} state
 */
function line({ who, model, seconds }, choice, state) {
  const key = JSON.stringify(choice);
  const label = choice.id ? `Cancel request ${choice.id} of ${who}` : `Cancel all of ${who} for ${model}`;
  const item =
    lines.get(key) ??
    element(
      "li",
      {},
      element("div"),
      button(choice.id ? "Cancel" : "Cancel all", () => cancel(choice), { "aria-label": label }),
    );
  lines.set(key, item);
  update(item.children[0], [
    element("b", {}, who),
    element("small", {}, dotted(model, seconds < 100 ? `${seconds}\u00a0s` : `${Math.ceil(seconds / 60)}\u00a0min`)),
    element("small", {}, state),
  ]);
  return item;
}

/** @param {List} list */
function note({ requests, more, total, whole_swarm, silent, older }) {
  const omitted = more.reduce((rest, sum) => rest - sum.running - sum.waiting, total - requests.length);
  return [
    !total && "No request is open.",
    omitted && `Others have ${counted(omitted, "more request")}.`,
    !whole_swarm && "Requests at other machines are left out: only an administrator sees them.",
    silent.length && `No reply from ${silent.join(", ")}, so requests there may be left out.`,
    older.length && `Requests at ${older.join(", ")} are left out, since another version of Shoal runs there.`,
  ]
    .filter(Boolean)
    .join(" ");
}

/** @param {Choice} choice */
async function cancel(choice) {
  const whose = choice.who ? ` of ${choice.who}` : "";
  if (!choice.id && !confirm(`Cancel all running and waiting requests${whose} for ${choice.model}?`)) return;
  status.textContent = await ask(`${PATH}/cancel`, undefined, choice).then(() => "", reasonOf);
  refresh();
}
