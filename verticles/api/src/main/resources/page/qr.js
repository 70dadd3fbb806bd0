import { element } from "./dom.js";

const MODULE_PIXELS = 6;

/**
 * @param {string[]} rows of 0 and 1
 * @param {string} label
 */
export function qrCode(rows, label) {
  const side = String(rows.length);
  const canvas = element("canvas", { width: side, height: side, role: "img", "aria-label": label });
  canvas.style.width = `${MODULE_PIXELS * rows.length}px`;
  const pen = canvas.getContext("2d");
  for (const [y, row] of rows.entries()) for (const { index } of row.matchAll(/1/g)) pen?.fillRect(index, y, 1, 1);
  return canvas;
}
