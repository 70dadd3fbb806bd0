// The dialog in which the machine's own user adds and removes people.

import { ask, lookUp, reasonOf, repeat } from "./api.js";
import { button, byId, copyButton, element, update } from "./dom.js";
import { ago, dotted, sentence } from "./format.js";
import { qrCode } from "./qr.js";

/**
 * @typedef {{name: string, last_seen: ?number}} Device
 * @typedef {Device & {may_manage: boolean, daily_tokens: number, tokens_this_week: number, devices: Device[]}} Person
 * @typedef {{name: string, link: string, qr: string[], local_only: boolean, fingerprint: ?string, trouble: ?string}} Link
 */

const REFRESH_MILLIS = 2000;
const LOCAL_ONLY = "This machine has no address in a local network, so no other device can open the link.";

const dialog = byId("people-dialog", HTMLDialogElement);
const form = byId("person-form", HTMLFormElement);
const name = byId("person-name", HTMLInputElement);
const manages = byId("person-manages", HTMLInputElement);
const result = byId("person-link", HTMLElement);
const status = byId("people-status", HTMLElement);

export function followPeople() {
  const refresh = repeat(REFRESH_MILLIS, async () => {
    if (!dialog.open) return;
    /** @type {{people: Person[]} | undefined} */
    const found = await lookUp("v1/shoal/people");
    const rows = found?.people.map((person) => row(person, refresh)) ?? [];
    update(byId("people", HTMLElement), rows.length ? rows : [element("li", {}, "Nobody has been added yet.")]);
  });
  byId("open-people", HTMLElement).addEventListener("click", () => {
    form.hidden = false;
    dialog.showModal();
    refresh();
  });
  dialog.addEventListener("close", () => {
    result.replaceChildren();
    status.replaceChildren();
  });
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    makeLink(name.value.trim(), manages.checked || undefined).then(refresh);
  });
}

/**
 * @param {Person} person
 * @param {() => void} refresh
 */
function row({ name, may_manage, daily_tokens, tokens_this_week, devices }, refresh) {
  const facts = dotted(
    `${tokens_this_week.toLocaleString("en")} tokens this week`,
    daily_tokens && `at most ${daily_tokens.toLocaleString("en")} a day`,
    may_manage && "manages models",
  );
  const path = `v1/shoal/people/${encodeURIComponent(name)}`;
  /** @param {string} device */
  const lockOut = (device) =>
    confirm(`Lock out ${name}'s ${device}? Their other devices go on working.`) &&
    attempt(`Locking out ${device} …`, () =>
      ask(`${path}?device=${encodeURIComponent(device)}`, undefined, undefined, "DELETE"),
    ).then(refresh);
  const lines = devices.map((each) => [
    dotted(each.name, each.last_seen ? `seen ${ago(each.last_seen)}` : "not seen yet"),
    button("Lock out", () => lockOut(each.name), { "aria-label": `Lock out ${each.name} of ${name}` }),
  ]);
  const change = () =>
    askForRights(name, daily_tokens, may_manage, (rights) =>
      attempt("Saving …", () => ask(path, undefined, rights)).then(refresh),
    );
  const remove = () =>
    confirm(`Remove ${name}? Their keys stop working on all machines.`) &&
    attempt(`Removing ${name} …`, async () => {
      await ask(path, undefined, undefined, "DELETE");
      result.replaceChildren();
      form.hidden = false;
    }).then(refresh);
  return element(
    "li",
    {},
    element("b", {}, name),
    element(
      "div",
      {},
      ...[[facts], ...(lines.length ? lines : [["no device yet"]])].map((line) => element("small", {}, ...line)),
    ),
    element(
      "div",
      { class: "actions" },
      button("Add a device", () => makeLink(name, may_manage), { "aria-label": `Add a device for ${name}` }),
      button("Limit and rights", change, { "aria-label": `Limit and rights of ${name}` }),
      button("Remove", remove, { "aria-label": `Remove ${name}` }),
    ),
  );
}

/**
 * @param {string} name
 * @param {boolean} [may_manage] undefined leaves the right as it is
 */
function makeLink(name, may_manage) {
  return attempt("Making the link …", async () => {
    showLink(await (await ask("v1/shoal/people", undefined, { name, may_manage })).json());
    form.reset();
  });
}

/**
 * @param {string} name
 * @param {number} dailyTokens
 * @param {boolean} mayManage
 * @param {(rights: object) => void} save
 */
function askForRights(name, dailyTokens, mayManage, save) {
  const dialog = byId("rights-dialog", HTMLDialogElement);
  const limit = Object.assign(byId("rights-limit", HTMLInputElement), { value: String(dailyTokens || "") });
  const right = Object.assign(byId("rights-manages", HTMLInputElement), { checked: mayManage });
  byId("rights-title", HTMLElement).textContent = name;
  byId("rights-form", HTMLFormElement).onsubmit = (event) => {
    event.preventDefault();
    dialog.close();
    save({ daily_tokens: Number(limit.value), may_manage: right.checked });
  };
  dialog.showModal();
}

/** @param {Link} made */
function showLink({ name, link, qr, local_only, fingerprint, trouble }) {
  const copy = copyButton(link, "Copy");
  form.hidden = true;
  result.replaceChildren(
    qrCode(qr, `The link for ${name} as a QR code`),
    element("p", {}, `Let ${name} scan this with the Camera app, or send the link:`),
    element("div", { class: "row" }, element("code", {}, link), copy),
    element("small", {}, "It admits one device within 24 hours, in your local network."),
    fingerprint ? element("small", {}, "The certificate's fingerprint: ", element("code", {}, fingerprint)) : "",
    trouble || local_only ? element("p", { class: "error" }, trouble ? sentence(trouble) : LOCAL_ONLY) : "",
    button("Add another person", () => {
      result.replaceChildren();
      form.hidden = false;
      byId("person-name", HTMLElement).focus();
    }),
  );
  copy.focus();
}

/**
 * @param {string} meanwhile
 * @param {() => Promise<unknown>} action
 */
async function attempt(meanwhile, action) {
  Object.assign(status, { className: "", textContent: meanwhile });
  await action().then(
    () => status.replaceChildren(),
    (failure) => Object.assign(status, { className: "error", textContent: reasonOf(failure) }),
  );
}
