// The list of machines. The roster and the chosen model's pipeline each know something of a machine, and it gets one card for both.

import { byId, element, update } from "./dom.js";
import { dotted } from "./format.js";

/**
 * @typedef {{name: string, isHere: boolean, isOn: boolean, mustUpgrade: boolean, role: string, isNeeded: boolean, lines: string[]}} Membership
 * @typedef {{name: string, state: string, hue: string, strain: string, glance: HTMLElement[], figures: HTMLElement[]}} Work
 *   `glance` is always in sight, and `figures` after a tap
 */

/** More machines that are alike lie behind one line. */
const MOST_UNFOLDED = 5;
/** @type {Record<string, string>} By a node's state. */
const DOING = {
  serving: "runs the model",
  helping: "runs the model",
  standby: "in reserve",
  ready: "passes requests on",
  resting: "paused",
  leaving: "signing off",
  lost: "off",
  barred: "shut out",
};

const list = byId("machines", HTMLElement);
const fold = byId("other-machines", HTMLDetailsElement);
/** @type {Map<string, HTMLElement>} A card stays while its figures change, so that it stays open. */
let cards = new Map();
/** @type {Membership[]} */
let members = [];
/** @type {Work[]} */
let workers = [];

/** @param {Membership[]} all */
export function listMembers(all) {
  members = all;
  show();
}

/** @param {Work[]} all in the order of their layers */
export function listWork(all) {
  workers = all;
  show();
}

function show() {
  const names = [...new Set([...workers, ...members].map(({ name }) => name))];
  cards = new Map(names.map((name) => [name, cards.get(name) ?? emptyCard()]));
  const rows = [...cards].map(([name, card]) => ({ card, alike: fill(card, name) }));
  const alike = rows.filter((row) => row.alike);
  const folded = alike.length > MOST_UNFOLDED ? alike : [];
  const words = folded.map((row) => row.alike);
  fold.hidden = !folded.length;
  update(fold.children[0], [
    new Text([...new Set(words)].map((word) => `${words.filter((each) => each === word).length} ${word}`).join(", ")),
  ]);
  place(
    list,
    rows.filter((row) => !folded.includes(row)),
  );
  place(fold.children[1], folded);
}

const emptyCard = () => element("li", { class: "machine" }, element("details", {}, element("summary"), element("div")));

/**
 * @param {Element} parent
 * @param {{card: HTMLElement}[]} rows
 */
function place(parent, rows) {
  if (parent.children.length !== rows.length || rows.some(({ card }, i) => parent.children[i] !== card))
    parent.replaceChildren(...rows.map(({ card }) => card));
}

/**
 * @param {HTMLElement} card
 * @param {string} name
 * @returns {string} the words under which the machine is counted, or nothing if it stays in sight
 */
function fill(card, name) {
  const member = members.find((each) => each.name === name);
  const work = workers.find((each) => each.name === name);
  const state = work?.state ?? (member?.isOn ? "idle" : "lost");
  const doing = member?.mustUpgrade ? "other version" : (DOING[state] ?? "on");
  const [summary, figures] = card.children[0].children;
  Object.assign(card.dataset, { state, hue: work?.hue ?? "none" });
  update(summary, [
    element("b", { class: "dot" }, name),
    element("small", {}, dotted(member?.isHere && "this one", work?.strain)),
    element("span", { class: "state" }, doing),
    ...(work?.glance ?? []),
  ]);
  update(figures, [...(member?.lines ?? []).map((line) => element("small", {}, line)), ...(work?.figures ?? [])]);
  const standsOut =
    ["serving", "barred"].includes(state) || member?.isHere || member?.isNeeded || member?.role === "owner";
  return standsOut ? "" : doing;
}
