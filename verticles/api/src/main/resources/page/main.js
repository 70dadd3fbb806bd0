// Connects the page's parts.

import { followAddress } from "./address.js";
import { announceTo } from "./announce.js";
import { followPending, pendingIn } from "./answers.js";
import { Chat } from "./chat.js";
import * as conversations from "./conversations.js";
import { showsDetails } from "./details.js";
import { button, byId, element, showIcon, update } from "./dom.js";
import { follow } from "./feed.js";
import { keepEngine } from "./fetching.js";
import { sentence } from "./format.js";
import { offerGpu } from "./gpu.js";
import { releaseLeftOver } from "./kept-answer.js";
import { copy, copyNews, keptModel } from "./kept-model.js";
import { followKeeping, showKeeping } from "./kept-model-menu.js";
import { Library } from "./library.js";
import { isAlone, others } from "./machine-choice.js";
import { followMembers } from "./members.js";
import { Menu } from "./menu.js";
import { choose, chosenModel, followModels, label, NOT_LOADED, store } from "./models.js";
import { followPeople } from "./people.js";
import { askForKey, followPerson, isJoining, keyProblem } from "./person.js";
import { followRequests } from "./requests.js";
import { currentSettings, restoreSettings } from "./settings.js";
import { keepShell } from "./shell.js";
import { load, save } from "./storage.js";
import { showNoPipeline, showSwarm } from "./swarm.js";
import { offerModel } from "./tab.js";
import { inWords, needsMachine } from "./waits.js";

const UNREACHABLE = {
  message: "Shoal does not answer",
  remedy: "Start it again, or check the network. This page reconnects by itself.",
};
const UNABLE = { message: "Shoal cannot answer now", remedy: "If this lasts, ask whoever runs it." };
const SEARCHING = {
  message: "The machine that this page asked does not answer",
  remedy:
    "Looking for another one. If this lasts, check the network, or ask whoever runs Shoal whether you need a new link.",
};

/** A model that is loading is not ready, which is worth a warning only if it lasts. */
const LOADING_MILLIS = 15_000;

const fold = byId("fold", HTMLElement);
/** @type {Chat} */
const chat = new Chat(
  currentSettings,
  () => menu.show(),
  () => refreshModels(),
);
const menu = new Menu(chat, open);
const refreshModels = followModels(chat, showChosenModel);
const library = new Library(refreshModels, (model) => {
  open("");
  choose(model);
});
const reconnect = follow(() => chosenModel()?.id ?? "", showFeed);
/** @type {string | undefined} */
let followed;
/** @type {string | null | undefined} */
let fileInFeed;
let untroubledAt = 0;

/** @param {string} name of the one part that a narrow screen shows */
function showView(name) {
  document.body.dataset.view = name;
}

/** @param {boolean} folded */
function foldSwarm(folded) {
  document.body.classList.toggle("folded", folded);
  showIcon(fold, "swarm", folded ? "Show swarm" : "Hide swarm");
  save("folded", folded ? "" : null);
}

/** @param {string} id of a stored conversation; any other opens a new one */
function open(id) {
  showView("chat");
  if (id !== chat.conversation.id) chat.open(conversations.find(id) ?? conversations.create());
  menu.show();
}

/** @param {import("./feed.js").Swarm | undefined} swarm */
function showFeed(swarm) {
  if (swarm && followed === undefined) return;
  const model = chosenModel();
  // Where the chosen model has no coordinator, the feed tells of another one or of none.
  const rests = swarm && store && (model?.state === NOT_LOADED || swarm.model !== model?.loadedFile);
  fileInFeed = swarm?.model;
  if (rests || !swarm?.problem) untroubledAt = Date.now();
  const isLoading = store && model?.state !== "loaded" && Date.now() - untroubledAt < LOADING_MILLIS;
  const ofModel = rests || isLoading ? null : swarm?.problem && (showsDetails() ? swarm.problem : UNABLE);
  showProblem(swarm ? (missingMachine(model?.wait) ?? ofModel ?? null) : absence());
  if (rests) showNoPipeline(model);
  else showSwarm(swarm);
  announceTo(model && !rests && swarm?.stages.some(({ experts }) => experts) ? model.id : "");
}

/** @param {import("./api.js").State} [wait] of the chosen model */
function missingMachine(wait) {
  if (!wait || !needsMachine(wait)) return undefined;
  const other = wait.alternative ? `, or choose ${label(wait.alternative)}, which can answer now` : "";
  return { message: inWords(wait), remedy: `${wait.kind === "machine_off" ? "Switch it on" : "See to it"}${other}.` };
}

/** What to say while the machine does not answer. */
function absence() {
  const kept = isAlone && keptModel();
  if (kept)
    return {
      message: "No machine can be reached",
      remedy: `This device answers new questions with ${kept.id} until one is back.`,
    };
  if (isAlone && copy?.trouble) return { message: UNREACHABLE.message, remedy: copy.trouble };
  return others().length ? SEARCHING : UNREACHABLE;
}

/** @param {import("./feed.js").Problem | null} ofSwarm a refused key comes first, since it hides the swarm */
function showProblem(ofSwarm) {
  const ofKey = keyProblem();
  const problem = isJoining() ? null : (ofKey ?? ofSwarm);
  const shown = problem ? [element("b", {}, sentence(problem.message)), new Text(` ${problem.remedy} `)] : [];
  update(
    byId("problem", HTMLElement),
    ofKey && problem ? [...shown, button("Enter a link or key", () => askForKey())] : shown,
  );
}

/** Lets the page open while its machine is off, and a kept model answer. */
const keepFiles = () => navigator.serviceWorker && (copy?.magnet ? keepEngine() : keepShell()).catch(console.warn);

function showChosenModel() {
  const model = chosenModel();
  chat.showModel();
  library.show();
  offerModel(model);
  showKeeping();
  // A feed stays with the coordinator that it began with, so it misses one that has started since.
  const isStale =
    store && model && model.state !== NOT_LOADED && fileInFeed !== undefined && fileInFeed !== model.loadedFile;
  if ((model?.id ?? "") === followed && !isStale) return;
  fileInFeed = undefined;
  followed = model?.id ?? "";
  reconnect();
}

restoreSettings();
followKeeping();
copyNews.addEventListener("change", () => isAlone && showProblem(absence()));
followMembers();
followAddress();
offerGpu();
followPeople();
followRequests();
followPerson(() => {
  if (keyProblem()) showProblem(null);
  refreshModels();
});
foldSwarm(load("folded") !== null);
fold.addEventListener("click", () => foldSwarm(!document.body.classList.contains("folded")));
for (const each of byId("bar", HTMLElement).querySelectorAll("[data-view]"))
  each.addEventListener("click", () => showView(each.getAttribute("data-view") ?? ""));
const wanted = location.hash.slice(1);
conversations.loaded.then(() => {
  byId("menu-status", HTMLElement).replaceChildren();
  // The user may have been quicker than the browser's storage.
  if (!chat.conversation.messages.length)
    chat.open(conversations.find(wanted || (conversations.all().find(pendingIn)?.id ?? "")) ?? chat.conversation);
  followPending();
  releaseLeftOver();
  menu.show();
});
if (document.readyState === "complete") keepFiles();
else addEventListener("load", keepFiles);
