// Connects the page's parts.

import { announceTo } from "./announce.js";
import { Chat } from "./chat.js";
import * as conversations from "./conversations.js";
import { button, byId, element, update } from "./dom.js";
import { follow } from "./feed.js";
import { sentence } from "./format.js";
import { chosenModel, currentSettings, restoreSettings, showModels } from "./settings.js";
import { showSwarm } from "./swarm.js";
import { offerModel } from "./tab.js";

const UNREACHABLE = {
  message: "The coordinator does not answer",
  remedy: "Start it again, or check the network. This page reconnects by itself.",
};

const views = byId("views", HTMLElement).querySelectorAll("button");
const chat = new Chat(currentSettings, showConversations);

/** @param {string} name of the one part that a narrow screen shows */
function showView(name) {
  document.body.dataset.view = name;
  for (const view of views) view.ariaPressed = String(view.value === name);
}

/** @param {string} id of a stored conversation; any other opens a new one */
function open(id) {
  showView("chat");
  if (id !== chat.conversation.id) chat.open(conversations.find(id) ?? conversations.create());
  showConversations();
}

function showConversations() {
  const entries = conversations.all().map(({ id, messages }) => {
    const title = messages[0].content.trim().slice(0, 80);
    const remove = () => {
      if (!confirm(`Delete "${title}"?`)) return;
      if (id === chat.conversation.id) open("");
      conversations.remove(id);
      showConversations();
    };
    return element(
      "li",
      { "data-id": id },
      button(title, () => open(id), { "aria-current": String(id === chat.conversation.id) }),
      button("×", remove, { "aria-label": `Delete ${title}` }),
    );
  });
  update(byId("conversations", HTMLElement), entries);
  history.replaceState(null, "", chat.conversation.messages.length ? `#${chat.conversation.id}` : location.pathname);
}

let followed = "";
const reconnect = follow(
  () => followed,
  (swarm) => {
    const problem = swarm ? swarm.problem : UNREACHABLE;
    update(
      byId("problem", HTMLElement),
      problem ? [element("b", {}, sentence(problem.message)), new Text(` ${problem.remedy}`)] : [],
    );
    showSwarm(swarm);
    if (swarm) showModels(swarm.models);
    followChosenModel();
    announceTo(swarm?.stages.some(({ experts }) => experts) ? followed : "");
  },
);

function followChosenModel() {
  chat.showSendButton();
  const model = chosenModel();
  offerModel(model);
  if (!model?.ready || model.id === followed) return;
  followed = model.id;
  reconnect();
}

restoreSettings(followChosenModel);
for (const view of views) view.addEventListener("click", () => showView(view.value));
byId("new-chat", HTMLElement).addEventListener("click", () => open(""));
addEventListener("storage", showConversations);
open(location.hash.slice(1));
