// The swarm's members, and invitations for more.

import { ask, lookUp, reasonOf, repeat } from "./api.js";
import { byId, copyButton, element, update } from "./dom.js";
import { isPersonal } from "./key.js";
import { listMembers } from "./machine-list.js";
import { qrCode } from "./qr.js";

/**
 * @typedef {{name: string, role: string, online: boolean, version: string, must_upgrade: boolean}} Member
 * @typedef {{model: string, machines: {machine: string, percent: number, off?: boolean}[], whole: boolean, lost_with: string[], trouble: string, mirrors?: string[]}} Copies
 * @typedef {{machine: string, may_invite: boolean, invites_here: boolean, members: Member[], copies?: Copies[]}} Roster
 * @typedef {{code: string, qr: string[], local_only: boolean, line?: string, powershell_line?: string, install_trouble?: string}} Invitation
 */

const REFRESH_MILLIS = 5000;
const MOST_NAMED = 3;
/** @type {Record<string, string>} */
const ROLES = {
  owner: "It has founded the swarm.",
  standby: "It computes, and takes over when another machine is off.",
  compute: "It computes when it is needed.",
  ask: "It only asks.",
};
const LOCAL_ONLY = "This swarm listens on loopback, so only this machine can join. Start it without --listen-addr.";

const dialog = byId("invite-dialog", HTMLDialogElement);
const form = byId("invite-form", HTMLFormElement);
const result = byId("invitation", HTMLElement);
const invite = byId("invite", HTMLElement);

export function followMembers() {
  repeat(REFRESH_MILLIS, async () => show(await lookUp("v1/shoal/members")));
  invite.addEventListener("click", () => {
    form.hidden = false;
    dialog.showModal();
  });
  dialog.addEventListener("close", () => result.replaceChildren());
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    result.replaceChildren("Making the invitation …");
    try {
      const wish = { ...Object.fromEntries(new FormData(form)), install: true };
      const answer = await ask("v1/shoal/invitations", undefined, wish);
      showInvitation(await answer.json());
    } catch (failure) {
      result.replaceChildren(element("p", { class: "error" }, reasonOf(failure)));
    }
  });
}

/** @param {Roster | undefined} roster a role's process has none */
function show(roster) {
  byId("roster", HTMLElement).hidden = !roster;
  if (!roster) return;
  invite.hidden = !roster.may_invite;
  byId("open-people", HTMLElement).hidden = !roster.may_invite;
  byId("invite-elsewhere", HTMLElement).hidden = isPersonal() || roster.invites_here;
  byId("invite-unproven", HTMLElement).hidden = isPersonal() || roster.may_invite || !roster.invites_here;
  update(
    byId("troubles", HTMLElement),
    troubles(roster).map((line) => element("li", {}, line)),
  );
  listMembers(
    roster.members.map(({ name, role, online, must_upgrade }) => ({
      name,
      role,
      isOn: online,
      mustUpgrade: must_upgrade,
      isHere: name === roster.machine,
      isNeeded: Boolean(roster.copies?.some(({ lost_with }) => lost_with.includes(name))),
      lines: [ROLES[role] ?? role, ...holdings(roster, name)],
    })),
  );
}

/** @param {Roster} roster */
function troubles({ members, copies = [] }) {
  const off = members.filter(({ online }) => !online).map(({ name }) => name);
  const named =
    off.length > MOST_NAMED + 1
      ? `${off.slice(0, MOST_NAMED).join(", ")} and ${off.length - MOST_NAMED} more`
      : off.join(", ");
  return [
    ...members
      .filter(({ must_upgrade }) => must_upgrade)
      .map(
        ({ name, version }) =>
          `${name} runs Shoal ${version}, and cannot work with this machine. On the older one, run: shoal upgrade`,
      ),
    ...copies.filter(({ trouble }) => trouble).map(({ model, trouble }) => `${model}: ${trouble}`),
    ...(off.length ? [`${named} ${off.length === 1 ? "is" : "are"} off.`] : []),
  ];
}

/**
 * What the swarm would lose with a machine, and how much a mirror has of the models that still depend on one machine.
 * @param {Roster} roster
 * @param {string} name
 */
function holdings({ members, copies = [] }, name) {
  if (members.length < 2 || !copies.length) return [];
  const lost = copies.filter(({ lost_with }) => lost_with.includes(name));
  const off = lost.flatMap(({ machines }) =>
    machines.filter((copy) => copy.off && copy.percent === 100 && copy.machine !== name).map(({ machine }) => machine),
  );
  const partial = copies.flatMap(({ model, machines, lost_with, mirrors = [] }) => {
    const percent = machines.find(({ machine }) => machine === name)?.percent ?? 0;
    return mirrors.includes(name) && lost_with.length && percent > 0 && percent < 100
      ? [`${percent}\u00a0% of ${model}`]
      : [];
  });
  const waiting = [...new Set(off)].filter((each) => !members.some((it) => it.name === each && it.must_upgrade));
  const until = waiting.length
    ? ` A copy is on ${waiting.join(" and ")}, which ${waiting.length > 1 ? "are" : "is"} off.`
    : "";
  return [
    ...(partial.length ? [`Has ${partial.join(", ")}.`] : []),
    lost.length
      ? `Without it the swarm loses ${lost.map(({ model }) => model).join(", ")}.${until}`
      : "No model depends on it.",
  ];
}

/** @param {Invitation} invitation */
function showInvitation({ code, qr, local_only, line, powershell_line, install_trouble }) {
  const command = `shoal join ${code}`;
  const copy = copyButton(command, "Copy");
  form.hidden = true;
  result.replaceChildren(
    qrCode(qr, "The invitation as a QR code"),
    element("p", {}, "Run this on the other machine:"),
    element("div", { class: "row" }, element("code", {}, command), copy),
    line && powershell_line
      ? element(
          "div",
          { id: "install-lines" },
          element("p", {}, "If it has no Shoal yet, paste this into its terminal instead:"),
          copyButton(line, "Copy the line for Linux or macOS"),
          copyButton(powershell_line, "Copy the line for PowerShell"),
        )
      : element("p", {}, `Shoal cannot be installed from here: ${install_trouble}`),
    element("small", {}, "It admits one machine within 24 hours. Keep it as secret as a password."),
    local_only ? element("p", {}, LOCAL_ONLY) : "",
  );
  copy.focus();
}
