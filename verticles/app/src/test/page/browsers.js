// Holds the page to the oldest browsers that it names, by MDN's compatibility data. It goes by names: a method counts as too new if
// every interface that has one of that name got it too late. .ci/lint.sh runs this.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";

/** @type {import("@mdn/browser-compat-data").CompatData} */
const { api, css, javascript } = createRequire(import.meta.url)("@mdn/browser-compat-data");
const PAGE = new URL("../../../../api/src/main/resources/page/", import.meta.url);
const NAMED = /Safari ([\d.]+), Chrome (\d+) (?:and|or) Firefox (\d+)/g;

/** The page works without these. */
const OPTIONAL = [
  "imageSmoothingQuality",
  "deviceMemory",
  "requestAdapter",
  "isFallbackAdapter",
  "field-sizing",
  "resize",
];
/** Methods of the page's own objects. */
const OWN = ["draw"];

/** @param {string} ending */
const sources = (ending) =>
  readdirSync(PAGE)
    .filter((name) => name.endsWith(ending))
    .map((name) => readFileSync(new URL(name, PAGE), "utf8").replace(/\/\*.*?\*\/|\s\/\/ [^\n]*/gs, ""))
    .join("\n");

const named = [...sources(".html").matchAll(NAMED)].map((found) => found.slice(1).map(Number));
for (const each of named) assert.deepEqual(each, named[0], "the pages name different browsers");
const [safari_ios, chrome, firefox] = named[0];

/** @param {import("@mdn/browser-compat-data").Identifier} [feature] */
function isTooNew(feature) {
  const support = feature?.__compat?.support;
  return (
    Boolean(support) &&
    Object.entries({ safari_ios, chrome, firefox }).some(
      ([browser, oldest]) =>
        ![support?.[/** @type {"chrome"} */ (browser)] ?? []]
          .flat()
          .some(
            ({ version_added, flags, prefix, alternative_name }) =>
              !flags &&
              !prefix &&
              !alternative_name &&
              Number.parseFloat(String(version_added).replace("≤", "")) <= oldest,
          ),
    )
  );
}

/** @type {(text: string, pattern: RegExp) => string[]} */
const used = (text, pattern) => [...new Set(Array.from(text.matchAll(pattern), (found) => found[1]))];
/** @type {(features: import("@mdn/browser-compat-data").Identifier[]) => boolean} */
const allTooNew = (features) => features.some(Boolean) && features.filter(Boolean).every(isTooNew);

const scripts = sources(".js");
const styles = sources(".css");
const globals = { ...api, ...javascript.builtins };
const tooNew = [
  ...used(scripts, /\b([A-Z]\w+\.\w+)/g).filter((name) => {
    const [owner, member] = name.split(".");
    return isTooNew(globals[owner]?.[`${member}_static`] ?? globals[owner]?.[member]);
  }),
  ...used(scripts, /(?<![.\w#])(\w+)\(/g).filter((name) => isTooNew(globals[name] ?? api.Window[name])),
  ...used(scripts, /(?<!\.)\.(\w+(?=\()|[a-z]+[A-Z]\w+)/g).filter((name) =>
    allTooNew(Object.values(globals).map((owner) => Object(owner)[name] ?? Object(owner)[`${name}_static`])),
  ),
  ...used(styles, /^\s+([a-z-]+): /gm).filter((name) => isTooNew(css.properties[name])),
  ...used(styles, /([a-z-]+)\(/g).filter((name) =>
    allTooNew([css.types, ...Object.values(css.types)].map((type) => Object(type)[name])),
  ),
  ...used(styles, /:([a-z][a-z-]*)/g).filter((name) => isTooNew(css.selectors[name])),
  ...used(styles, /@([a-z-]+)/g).filter((name) => isTooNew(css["at-rules"][name])),
  // Until Safari 17.2, a nested rule cannot begin with the name of an element.
  ...used(
    styles.replace(/^@media.*?^}/gms, (block) => block.replace(/^ {2}/gm, "")).replace(/^@keyframes.*?^}/gms, ""),
    /^ +([a-z][^;\n]*) \{$/gm,
  ),
];
assert.deepEqual(
  tooNew.filter((name) => ![...OPTIONAL, ...OWN].includes(name)),
  [],
  "the oldest browsers that the page names lack these",
);
