// Marked only parses. The nodes are made here, so HTML in a model's text stays text and no picture is ever fetched.

import { copyButton, element } from "./dom.js";
import { lexer } from "./marked.js";

/** @import { Cell, Token } from "./marked.js" */

/**
 * @param {string} text
 * @returns {Node[]}
 */
export function markdown(text) {
  try {
    return [...element("div", {}, ...nodes(lexer(text))).childNodes];
  } catch {
    return [element("p", {}, text)]; // Deep nesting can exhaust the stack.
  }
}

/**
 * @param {Token[]} tokens
 * @returns {(Node | string)[]}
 */
const nodes = (tokens = []) => tokens.flatMap(node);

/**
 * @param {Token} token
 * @returns {Node | string | (Node | string)[]}
 */
function node(token) {
  const inner = nodes(token.tokens);
  switch (token.type) {
    case "space":
    case "def":
      return [];
    case "paragraph":
      return element("p", { dir: "auto" }, ...inner);
    case "heading":
      return element(/** @type {const} */ (["h2", "h3", "h4", "h5"])[token.depth - 1] ?? "h6", {}, ...inner);
    case "blockquote":
    case "strong":
    case "em":
    case "del":
    case "br":
    case "hr":
      return element(token.type, {}, ...inner);
    case "list":
      return token.ordered
        ? element("ol", { start: String(token.start) }, ...nodes(token.items))
        : element("ul", {}, ...nodes(token.items));
    case "list_item":
      return element("li", {}, ...inner);
    case "checkbox":
      return token.checked ? "☑ " : "☐ ";
    case "table":
      return element("table", {}, row("th", token.header), ...token.rows.map((cells) => row("td", cells)));
    case "code":
      return code(token);
    case "codespan":
      return element("code", {}, token.text);
    case "link":
    case "image":
      return link(token, inner);
    case "text":
      return token.tokens ? inner : decoded(token.text);
    case "escape":
      return token.text;
    default:
      return token.block ? element("p", {}, token.raw.trimEnd()) : token.raw;
  }
}

/** @param {Token} token */
function code(token) {
  const head = element("div", {}, element("small", {}, token.lang ?? ""), copyButton(token.text));
  return element("div", { class: "code" }, head, element("pre", { tabindex: "0" }, element("code", {}, token.text)));
}

/**
 * @param {Token} token
 * @param {(Node | string)[]} label
 */
function link(token, label) {
  if (!/^(https?:\/\/|mailto:)/i.test(token.href)) return token.raw;
  return element(
    "a",
    { href: token.href, target: "_blank", rel: "noreferrer" },
    ...(label.length ? label : [token.href]),
  );
}

/**
 * @param {"th" | "td"} tag
 * @param {Cell[]} cells
 */
const row = (tag, cells) =>
  element("tr", {}, ...cells.map((cell) => element(tag, { align: cell.align ?? "left" }, ...nodes(cell.tokens))));

/** @param {string} text with character references such as `&lt;` */
const decoded = (text) =>
  text.replace(
    /&#?\w+;/g,
    (reference) => new DOMParser().parseFromString(reference, "text/html").body.textContent || " ",
  );
