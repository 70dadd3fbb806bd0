// Turns a model's text into nodes. HTML in it stays text, and no picture is ever fetched.

import { copyButton, element } from "./dom.js";
import { FORMULAS, formula } from "./formulas.js";

const TAGS = "p h2 h3 h4 h5 h6 blockquote strong em del br hr ol ul li table thead tbody tr th td pre code a span";
const LINK = /^(https?:\/\/|mailto:)/i;

/** @param {string} text */
const escaped = (text) => element("p", {}, text).innerHTML;

const parser = new marked.Marked({
  extensions: FORMULAS.map((rule) => ({ ...rule, renderer: ({ raw }) => `<span>${escaped(raw.trim())}</span>` })),
  tokenizer: { html: () => undefined, tag: () => undefined },
  walkTokens(token) {
    if (token.type === "image") token.type = "link";
    if (token.type === "heading") token.depth = Math.min(6, token.depth + 1);
    // These are TeX outside a formula, or in one that has not ended yet.
    if (token.type === "escape" && "\\{}[](),;".includes(token.text)) token.text = token.raw;
  },
  renderer: {
    checkbox: ({ checked }) => (checked ? "☑ " : "☐ "),
    link: ({ href, raw }) => !LINK.test(href) && escaped(raw),
  },
});

/**
 * @param {string} text
 * @returns {Node[]}
 */
export function markdown(text) {
  let html;
  try {
    html = parser.parse(text);
  } catch {
    return [element("p", {}, text)]; // Deep nesting can exhaust the stack.
  }
  const made = DOMPurify.sanitize(html, {
    ALLOWED_TAGS: TAGS.split(" "),
    ALLOWED_ATTR: ["href", "class", "start", "align"],
    RETURN_DOM_FRAGMENT: true,
  });
  for (const paragraph of made.querySelectorAll("p")) paragraph.dir = "auto";
  // A wide table scrolls, which a keyboard can only do where it has the focus.
  for (const table of made.querySelectorAll("table")) table.tabIndex = 0;
  for (const link of made.querySelectorAll("a")) {
    Object.assign(link, { target: "_blank", rel: "noreferrer" });
    link.textContent ||= link.href;
  }
  for (const span of made.querySelectorAll("span")) span.replaceWith(formula(span.textContent));
  for (const block of made.querySelectorAll("pre > code")) {
    block.parentElement?.replaceWith(
      code(block.textContent.replace(/\n$/, ""), block.className.replace("language-", "")),
    );
  }
  return [...made.childNodes];
}

/**
 * @param {string} text
 * @param {string} language
 */
function code(text, language) {
  const coloured = hljs.getLanguage(language)
    ? DOMPurify.sanitize(hljs.highlight(text, { language }).value, {
        ALLOWED_TAGS: ["span"],
        ALLOWED_ATTR: ["class"],
        RETURN_DOM_FRAGMENT: true,
      })
    : text;
  const head = element("div", {}, element("small", {}, language), copyButton(text));
  return element("div", { class: "code" }, head, element("pre", { tabindex: "0" }, element("code", {}, coloured)));
}
