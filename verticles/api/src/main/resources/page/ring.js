// Draws the pipeline: the model's layers inside, and around them the machines in the order in which a token passes them.

/** @import { Swarm } from "./feed.js" */

const LAYER_RADIUS = 72;
const PATH_RADIUS = 120;
const MACHINE_RADIUS = 25;

/** The layers leave this share of the circle open on each side of the coordinator. */
const GAP = 0.06;

/**
 * @param {Swarm} swarm
 * @param {(node: string) => string} hue
 */
export function ring({ layers, stages, links, coordinator, nodes }, hue) {
  /** @param {string} id */
  const label = (id) => [...(nodes.find((each) => each.id === id)?.name || id.slice(0, 4))].slice(0, 6).join("");
  /** @param {number} layer */
  const turn = (layer) => GAP + ((1 - 2 * GAP) * layer) / layers;
  const stops = [0, ...stages.map(({ layers: [first, last] }) => turn((first + last + 1) / 2)), 1];
  /** @param {number} stop */
  const room = (stop) => Math.PI * PATH_RADIUS * Math.min(stops[stop] - stops[stop - 1], stops[stop + 1] - stops[stop]);
  return [
    ...Array.from({ length: layers }, (_, layer) => {
      const owner = stages.find(({ layers: [first, last] }) => first <= layer && layer <= last);
      return arc("layer", owner ? hue(owner.node) : "", LAYER_RADIUS, turn(layer + 0.1), turn(layer + 0.9));
    }),
    ...links.map((link, i) => arc("link", hue(link.from), PATH_RADIUS, stops[i], stops[i + 1])),
    machine(label(coordinator), hue(coordinator), 0, MACHINE_RADIUS),
    ...stages.map(({ node }, i) =>
      machine(label(node), hue(node), stops[i + 1], Math.min(MACHINE_RADIUS, 0.9 * room(i + 1))),
    ),
  ];
}

/**
 * @param {string} label
 * @param {string} hue
 * @param {number} turn
 * @param {number} radius
 */
function machine(label, hue, turn, radius) {
  const transform = `translate(${point(PATH_RADIUS, turn)}) scale(${radius / MACHINE_RADIUS})`;
  return shape(
    "g",
    { transform, "data-hue": hue },
    shape("circle", { r: String(MACHINE_RADIUS) }),
    shape("text", {}, label),
  );
}

/**
 * @param {string} kind
 * @param {string} hue
 * @param {number} radius
 * @param {number} from
 * @param {number} to
 */
function arc(kind, hue, radius, from, to) {
  const d = `M ${point(radius, from)} A ${radius} ${radius} 0 ${to - from > 0.5 ? 1 : 0} 1 ${point(radius, to)}`;
  return shape("path", { class: kind, "data-hue": hue, d });
}

/**
 * @param {number} radius
 * @param {number} turn clockwise from the top, 0 to 1
 */
const point = (radius, turn) => `${radius * Math.sin(2 * Math.PI * turn)} ${-radius * Math.cos(2 * Math.PI * turn)}`;

/**
 * @param {string} tag
 * @param {Record<string, string>} attributes
 * @param {(Node | string)[]} children
 */
function shape(tag, attributes, ...children) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}
