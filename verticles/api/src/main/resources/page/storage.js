// A browser may forbid storage or run out of it. The page works without, and only forgets.

const PREFIX = "shoal.";

/** @typedef {"localStorage" | "sessionStorage"} Area */

/**
 * @param {string} name
 * @param {Area} area
 */
export function load(name, area = "localStorage") {
  try {
    return window[area].getItem(PREFIX + name);
  } catch {
    return null;
  }
}

/**
 * @param {string} name
 * @param {string | null} value null deletes it
 * @param {Area} area
 * @returns {boolean} whether the browser took it
 */
export function save(name, value, area = "localStorage") {
  try {
    if (value === null) window[area].removeItem(PREFIX + name);
    else window[area].setItem(PREFIX + name, value);
    return true;
  } catch {
    return false;
  }
}

/** @param {string} start */
export function namesFrom(start) {
  try {
    return Object.keys(localStorage)
      .filter((key) => key.startsWith(PREFIX + start))
      .map((key) => key.slice(PREFIX.length));
  } catch {
    return [];
  }
}
