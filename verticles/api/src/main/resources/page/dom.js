/**
 * Makes an element. A string becomes a text node, and is never read as HTML.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, string>} attributes
 * @param {(Node | string)[]} children
 */
export function element(tag, attributes = {}, ...children) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

/**
 * @template {Element} T
 * @param {string} id
 * @param {new () => T} type
 */
export function byId(id, type) {
  const found = document.getElementById(id);
  if (!(found instanceof type)) throw new Error(`The page has no #${id}.`);
  return found;
}

/**
 * @param {string} label
 * @param {() => void} action
 * @param {Record<string, string>} attributes
 */
export function button(label, action, attributes = {}) {
  const made = element("button", { type: "button", ...attributes }, label);
  made.addEventListener("click", action);
  return made;
}

/** @param {string} name of a symbol in index.html */
export function icon(name) {
  const [made, use] = ["svg", "use"].map((tag) => document.createElementNS("http://www.w3.org/2000/svg", tag));
  use.setAttribute("href", `#icon-${name}`);
  made.setAttribute("aria-hidden", "true");
  made.setAttribute("class", "icon");
  made.append(use);
  return made;
}

/**
 * @param {HTMLElement} control
 * @param {string} name of an icon
 * @param {string} label for screen readers, and under the pointer
 */
export function showIcon(control, name, label) {
  if (control.title === label) return;
  control.title = label;
  control.setAttribute("aria-label", label);
  control.replaceChildren(icon(name));
}

/**
 * @param {string} name of an icon
 * @param {string} label
 * @param {() => void} action
 * @param {Record<string, string>} attributes
 */
export function iconButton(name, label, action, attributes = {}) {
  const made = button("", action, attributes);
  made.classList.add("quiet");
  showIcon(made, name, label);
  return made;
}

/**
 * Shows a button for each of these names. A button that is replaced would lose the focus, so its text changes instead.
 * @template {string} Name
 * @param {HTMLElement} row
 * @param {Record<Name, () => unknown>} actions
 * @param {(NoInfer<Name> | false)[]} names
 */
export function showActions(row, actions, names) {
  const shown = names.filter((name) => name !== false);
  for (const [i, name] of shown.entries()) {
    const button = row.children[i] ?? row.appendChild(element("button", { type: "button" }));
    if (button.textContent !== name) Object.assign(button, { textContent: name, onclick: () => actions[name]() });
  }
  while (row.children.length > shown.length) row.lastChild?.remove();
}

/**
 * @param {string | (() => string)} text
 * @param {string} [label] without one, the button is an icon
 */
export function copyButton(text, label) {
  /** @type {(name: string, words: string) => void} */
  const show = (name, words) => (label ? made.replaceChildren(words) : showIcon(made, name, words));
  const made = button("", () => {
    // navigator.clipboard does not exist on plain HTTP, which is how a phone reaches the swarm.
    const field = element("textarea", { readonly: "" }, typeof text === "string" ? text : text());
    made.after(field);
    field.select();
    if (document.execCommand("copy")) show("check", "Copied");
    else show("close", "Copy failed");
    field.remove();
    made.focus();
    setTimeout(() => show("copy", label ?? "Copy"), 1500);
  });
  made.classList.toggle("quiet", !label);
  show("copy", label ?? "Copy");
  return made;
}

/**
 * Replaces only the children that differ, so that focus, selection and animation survive an update.
 * @param {Element} parent
 * @param {Node[]} children
 */
export function update(parent, children) {
  const old = [...parent.childNodes];
  children.forEach((child, i) => {
    if (i >= old.length) parent.append(child);
    else if (!old[i].isEqualNode(child)) old[i].replaceWith(child);
  });
  for (const extra of old.slice(children.length)) extra.remove();
}
