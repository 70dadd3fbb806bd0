// A list of machines, in which a large swarm's unremarkable ones lie behind one line.

import { update } from "./dom.js";

const MOST_UNFOLDED = 5;

/**
 * @param {HTMLElement} list
 * @param {HTMLDetailsElement} fold has a summary and a list
 * @param {{item: Node, alike: string}[]} rows `alike` is the word under which a row is counted, or empty if it stays in sight
 */
export function showFolded(list, fold, rows) {
  const alike = rows.filter((row) => row.alike);
  const folded = alike.length > MOST_UNFOLDED ? alike : [];
  const words = folded.map((row) => row.alike);
  fold.hidden = !folded.length;
  fold.children[0].textContent = [...new Set(words)]
    .map((word) => `${words.filter((each) => each === word).length} ${word}`)
    .join(", ");
  update(
    list,
    rows.filter((row) => !folded.includes(row)).map((row) => row.item),
  );
  update(
    fold.children[1],
    folded.map((row) => row.item),
  );
}
