/** @param {number} count */
export function bytes(count) {
  if (count >= 1e9) return `${(count / 1e9).toFixed(1)} GB`;
  return `${(count / 1e6).toFixed(count < 1e7 ? 1 : 0)} MB`;
}

/** @param {number} value */
export const rounded = (value) => value.toFixed(value > 0 && value < 10 ? 1 : 0);

/**
 * @param {number} count
 * @param {string} noun
 */
export const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

/** @param {(string | false | 0 | null | undefined)[]} facts those that are no text are left out */
export const dotted = (...facts) => facts.filter(Boolean).join(" · ");

/** @param {string} text a message of the server; a model's name at its start keeps its case */
export const sentence = (text) =>
  text.replace(/^[a-z](?=[a-z]*,? )/, (first) => first.toUpperCase()) + (/[.?]$/.test(text) ? "" : ".");

/** @param {number} share 0 to 1 */
export const percent = (share) => `${Math.round(100 * share)} %`;
