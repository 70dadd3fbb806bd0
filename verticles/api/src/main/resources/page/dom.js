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

/** @param {string | (() => string)} text */
export function copyButton(text, label = "Copy") {
  const made = button(label, () => {
    // navigator.clipboard does not exist on plain HTTP, which is how a phone reaches the swarm.
    const field = element("textarea", { readonly: "" }, typeof text === "string" ? text : text());
    made.after(field);
    field.select();
    made.textContent = document.execCommand("copy") ? "Copied" : "Copy failed";
    field.remove();
    made.focus();
    setTimeout(() => made.replaceChildren(label), 1500);
  });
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
