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
export const counted = (count, noun) => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

/** @param {(string | false | 0 | null | undefined)[]} facts those that are no text are left out */
export const dotted = (...facts) => facts.filter(Boolean).join(" · ");

/** @param {string} text a message of the server; a model's name at its start keeps its case */
export const sentence = (text) =>
  text.replace(/^[a-z](?=[a-z]*,? )/, (first) => first.toUpperCase()) + (/[.?]$/.test(text) ? "" : ".");

/** @param {number} share 0 to 1 */
export const percent = (share) => `${Math.round(100 * share)} %`;

/** @param {number} seconds since the epoch */
export function ago(seconds) {
  const minutes = Math.floor((Date.now() / 1000 - seconds) / 60);
  if (minutes < 2) return "just now";
  if (minutes < 120) return `${minutes} minutes ago`;
  return minutes < 48 * 60 ? `${Math.floor(minutes / 60)} hours ago` : `${Math.floor(minutes / 1440)} days ago`;
}

/** @param {number} since by Date.now(); a short wait needs no clock */
export const waited = (since) =>
  Date.now() - since < 3000 ? "" : ` ${Math.floor((Date.now() - since) / 1000)}\u00a0s`;

/** @param {Uint8Array} content UTF-8, UTF-16 with its byte order mark, or what older Windows programs write */
export function decoded(content) {
  const encoding = { "255,254": "utf-16le", "254,255": "utf-16be" }[content.subarray(0, 2).join()];
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(content);
  } catch {
    return new TextDecoder("windows-1252").decode(content);
  }
}

/** @param {number} millis since the epoch; 0 if that is not known */
export function period(millis, now = new Date()) {
  const daysAgo = (/** @type {number} */ days) => +new Date(now.getFullYear(), now.getMonth(), now.getDate() - days);
  if (millis >= daysAgo(0)) return "Today";
  if (millis >= daysAgo(1)) return "Yesterday";
  if (millis >= daysAgo(7)) return "Previous 7 days";
  return millis < 1e11 ? "Earlier" : new Date(millis).toLocaleDateString("en", { month: "long", year: "numeric" });
}
