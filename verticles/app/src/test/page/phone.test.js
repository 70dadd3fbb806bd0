// The page at a phone's size, with two scripted machines that die, fall silent or are upgraded. PageIT runs this.

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, afterEach, beforeEach, test as unbounded } from "node:test";
import { chromium, devices } from "playwright-core";
import { inspectPhone, PHONE } from "./inspect.js";
import { KEY, Machine, proofs } from "./scripted.js";

/** @import { BrowserContext, Page } from "playwright-core" */

const [browserPath, files] = process.argv.slice(2);
/** What the page of commit 6bb8d284 left in localStorage after two conversations. */
const EARLIER = JSON.parse(readFileSync(new URL("earlier-storage.json", import.meta.url), "utf8"));
/** The IndexedDB of commit 4e0f3369's page after two conversations, and its export of them. */
const FOURTH = JSON.parse(readFileSync(new URL("storage-4e0f3369.json", import.meta.url), "utf8"));
/** The same of commit 3a6ba4f2, after a retry and an edit. A second conversation, begun after the export, awaits its answer. */
const FIFTH = JSON.parse(readFileSync(new URL("storage-3a6ba4f2.json", import.meta.url), "utf8"));
/** The same of commit 16c101d50: a question with a PDF, and two versions of its answer, which name their model. */
const SIXTH = JSON.parse(readFileSync(new URL("storage-16c101d50.json", import.meta.url), "utf8"));
/** The same of commit 7e0852ecc: a conversation with its own instructions, in which the model is not to think. */
const SEVENTH = JSON.parse(readFileSync(new URL("storage-7e0852ecc.json", import.meta.url), "utf8"));
const browser = await chromium.launch({ executablePath: browserPath, args: ["--disable-gpu", "--disable-quic"] });

/** @type {Machine} */
let desk;
/** @type {Machine} */
let attic;
/** @type {BrowserContext} */
let context;
/** @type {Page} */
let page;
/** @type {string[]} */
let faults;

beforeEach(async () => {
  [desk, attic] = await Promise.all([new Machine(files).start(), new Machine(files).start()]);
  for (const each of [desk, attic]) each.answers["/v1/shoal/origins"] = { origins: [desk.origin, attic.origin] };
  context = await browser.newContext({ ...PHONE, userAgent: devices["iPhone 15"].userAgent });
  context.setDefaultTimeout(60_000);
  faults = [];
  context.on("weberror", (fault) => faults.push(fault.error().message));
  page = await context.newPage();
});

afterEach(async () => {
  await context.close();
  desk.kill();
  attic.kill();
  assert.deepEqual(faults, []);
});

after(() => browser.close());

/** @type {(name: string, body: () => Promise<void>) => unknown} */
const test = (name, body) => unbounded(name, { timeout: 120_000 }, body);

/** @param {string} name */
const press = (name, on = page) => on.getByRole("button", { name, exact: true }).click();
const answer = () => page.locator(".assistant .answer").last();
const footer = () => page.locator(".assistant footer").last();
const titles = (on = page) => on.locator("#conversations [aria-current]").allTextContents();

/** @param {Record<string, string>} storage is there before the page is first opened */
async function store(storage) {
  await page.goto(`${desk.origin}/page/icon.svg`);
  await page.evaluate((all) => void Object.assign(localStorage, all), storage);
}

async function open(fragment = "") {
  await store({ "shoal.key": KEY, "shoal.details": "true" });
  await page.goto(desk.origin + fragment);
  await page.waitForFunction(() => localStorage.getItem("shoal.origins"));
}

async function ask(text = "Tell a story.") {
  await page.getByLabel("Message", { exact: true }).fill(text);
  await press("Send");
}

/** @returns the question, whose answer has come up to "One two" */
async function halfAnswer() {
  await ask();
  const question = await desk.question();
  question.say("One", " two");
  await answer().getByText("One two").waitFor();
  return question;
}

/** @param {Page} on */
const listed = (on) => on.locator("#menu-status:empty").waitFor({ state: "attached" });

/** @param {string | Buffer} content */
async function importFile(content) {
  await page.locator("#menu-status").evaluate((status) => status.replaceChildren());
  await page.setInputFiles("#import-file", { name: "f.json", mimeType: "", buffer: Buffer.from(content) });
  return page.locator("#menu-status", { hasText: /^(Imported|f.json)/ }).textContent();
}

test("the page keeps the address of a machine that is off, and drops that of a removed one", async () => {
  await store({ "shoal.origins": '["http://removed.test"]' });
  desk.answers["/v1/shoal/origins"] = { origins: [desk.origin], members: [desk.origin, attic.origin] };
  await open();
  const expected = JSON.stringify([desk.origin, attic.origin]);
  await page.waitForFunction((all) => localStorage.getItem("shoal.origins") === all, expected);
});

test("the page has loops stopped, beyond the repeats that were asked for, and says so", async () => {
  await open();
  for (const [text, most] of Object.entries({
    "A story of 500 words, in twenty xylophones' pretty times.": "12",
    "Write it ten times.": "12",
    "Write it twenty-five times.": "99",
    "A table of 1,500 empty rows": "1500",
    "Schreib es 200-mal.": "200",
  })) {
    await ask(text);
    const question = await desk.question();
    assert.deepEqual(question.body.metadata, { shoal_max_repeats: most }, text);
    question.say("Again. Again.");
    await Promise.all([page.waitForRequest("**/stop"), question.end("repetition")]);
    assert.match(await footer().locator(".error").innerText(), /kept repeating itself.*Press Retry/);
  }
});

test("a machine of another version is named with its command, and is called neither on nor off", async () => {
  const member = { role: "standby", online: true, version: "0.8.0", must_upgrade: false };
  const machines = ["desk", "attic"].map((machine) => ({ machine, percent: 100, off: machine === "attic" }));
  desk.answers["/v1/shoal/members"] = {
    machine: "desk",
    members: [
      { ...member, name: "desk" },
      { ...member, name: "attic", version: "0.7.0", must_upgrade: true },
    ],
    copies: [{ model: "m", machines, whole: true, lost_with: ["desk"], trouble: "" }],
  };
  await open();
  assert.match(String(await page.locator("#troubles li").textContent()), /^attic runs Shoal 0.7.0.*shoal upgrade$/);
  assert.deepEqual(await page.locator("#machines .state").allTextContents(), ["on", "other version"]);
  assert.doesNotMatch(String(await page.locator("#machines").textContent()), /which is off/);
});

test("a proxy's limit is not taken for a machine that is gone", async () => {
  desk.answers["/v1/shoal/documents"] = 413;
  await open();
  const pdf = { name: "a.pdf", mimeType: "application/pdf", buffer: Buffer.from("%PDF-1.4") };
  await page.locator("input[type=file]:not(#import-file)").first().setInputFiles(pdf);
  await page.getByText("too large for the proxy").first().waitFor();
});

for (const [fault, strike] of Object.entries({
  "is killed": () => desk.kill(),
  "loses its power": () => Object.assign(desk, { hasPower: false }),
})) {
  test(`an answer goes on at another machine when its own ${fault}`, async () => {
    await open("#own=proof");
    const first = await halfAnswer();
    strike();
    const second = await attic.question();
    assert.deepEqual([second.method, second.path], ["GET", first.path]);
    second.say("On");
    assert.equal(await answer().innerText(), "One two");
    second.say("e two th", "ree");
    second.end();
    await footer().getByText("2 tokens").waitFor();
    assert.equal(await answer().innerText(), "One two three");
    await page.locator("#problem").waitFor({ state: "hidden" });
    assert.ok(page.url().startsWith(desk.origin));
    assert.ok(desk.requests.some(({ headers }) => headers["x-shoal-local"]));
    assert.ok(attic.requests.some(({ headers }) => headers.authorization === `Bearer ${KEY}`));
    assert.ok(!attic.requests.some(({ headers }) => headers["x-shoal-local"]));
  });
}

test("an answer goes on through another chat and a reload, until Stop", async () => {
  await open();
  const { path } = await halfAnswer();
  await press("Menu");
  await press("New chat");
  await ask("Another one.");
  const other = await desk.question();
  other.say("Done");
  await Promise.all([page.waitForRequest(`**${other.path}/stop`), other.end()]);
  await page.reload();
  const again = await desk.question();
  assert.deepEqual([again.method, again.path], ["GET", path]);
  again.say("One two three");
  await press("Menu");
  await inspectPhone(page, "writing");
  await page.locator("#conversations [aria-current]", { hasText: "Tell a story." }).click();
  await answer().getByText("One two three").waitFor();
  assert.ok(!desk.requests.some(({ url }) => url === `${path}/stop`));
  await Promise.all([page.waitForRequest(`**${path}/stop`), press("Stop")]);
});

test("neither a second tab nor a refusal on the way ends an answer", async () => {
  desk.hasCopies = false;
  await open();
  await ask();
  const first = await desk.question();
  const second = await context.newPage();
  await second.goto(desk.origin);
  assert.equal((await desk.question()).path, first.path);
  await second.close();
  desk.hasCopies = true;
  first.refuse(403, "forbidden");
  await press("Continue");
  assert.equal((await desk.question()).path, first.path);
  assert.ok(!desk.requests.some(({ url }) => url?.endsWith("/stop")));
});

test("a successor that is not ready is asked again, and one without a copy continues the shown words", async () => {
  attic.hasCopies = false;
  await open();
  await halfAnswer();
  desk.kill();
  (await attic.question()).refuse(503, "service_unavailable");
  const continued = await attic.question();
  assert.ok(continued.body.continue_final_message);
  assert.equal(continued.body.messages.at(-1)?.content, "One two");
  continued.say(" three");
  continued.end();
  await footer().getByText("2 tokens").waitFor();
  assert.equal(await answer().innerText(), "One two three");
});

test("the page waits while no machine answers, and gives a stranger no key", async () => {
  await open();
  await halfAnswer();
  attic.isStranger = true;
  desk.kill();
  await footer()
    .getByText(/Waiting for Shoal … \d/)
    .waitFor();
  await inspectPhone(page, "searching");
  await desk.start();
  const again = await desk.question();
  again.say("One two three");
  await answer().getByText("three").waitFor();
  await press("Stop");
  await again.closed;
  assert.deepEqual(
    [...new Set(attic.requests.map(({ method, headers }) => method + (headers.authorization ?? "")))],
    ["GET"],
  );
});

/** @param {Machine} machine */
const gotKey = (machine) => machine.requests.some(({ headers }) => headers.authorization);

for (const [stranger, entrance] of Object.entries({
  "another swarm": { proofs: [] },
  "a server that admits all pages": {},
})) {
  test(`${stranger} gets no key at a remembered address`, async () => {
    attic.answers["/v1/shoal/entrance"] = entrance;
    await open();
    await halfAnswer();
    desk.kill();
    await Promise.race([footer().getByText("Waiting for Shoal").waitFor(), attic.question()]);
    assert.ok(attic.requests.length && !gotKey(attic));
  });
}

test("another swarm gets no key at the address that a page had turned to before it slept", async () => {
  await open();
  await halfAnswer();
  desk.kill();
  await attic.question();
  attic.kill();
  await footer().getByText("Waiting for Shoal").waitFor();
  attic.requests = [];
  attic.answers["/v1/shoal/entrance"] = { proofs: [] };
  await attic.start();
  const woken = page.waitForResponse((response) => response.request().method() !== "OPTIONS");
  await page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
  await woken;
  await page.waitForResponse("**/entrance?*");
  assert.ok(!gotKey(attic));
});

test("a slow prompt is waited for, and a connection that has died in silence is not", async () => {
  attic.kill(); // A jump of the clock may fail a probe.
  await page.clock.install();
  await open();
  await ask();
  const slow = await desk.question();
  for (let turn = 1; turn <= 4; turn++) {
    slow.awaits({ kind: "recovering", text: `step ${turn}` });
    await footer().getByText(`Step ${turn}.`).waitFor();
    await page.clock.fastForward(turn * 11_000);
  }
  slow.say("One");
  await answer().getByText("One").waitFor();
  await page.clock.fastForward(26_000);
  await slow.closed;
  (await desk.question()).say("One two");
  await answer().getByText("One two").waitFor();
});

test("a stream whose beats end is given up within seconds, though its machine's name answers", async () => {
  await open();
  await ask();
  const dead = await desk.question();
  dead.awaits({ kind: "reading_prompt", text: "reading a prompt: 28 of 100 tokens", count: 28 });
  dead.response.write(":{}\n\n");
  await footer().getByText("Reading a prompt: 28 of 100 tokens.").waitFor();
  const again = await desk.question();
  assert.equal(again.method, "GET");
  again.say("One");
  await answer().getByText("One").waitFor();
});

test("a missing laptop is named, a picture waits for a model that sees, and each time that model is offered", async () => {
  const card = { ready: true, context_length: 100, meta: { size: 1 } };
  desk.answers["/v1/models"] = {
    data: [
      { ...card, id: "m", capabilities: ["completion", "tools", "thinking"] },
      { ...card, id: "eye", capabilities: ["completion", "tools", "vision"] },
    ],
  };
  await store({ "shoal.key": KEY, "shoal.details": "false", "shoal.model": "m" });
  await page.goto(desk.origin);
  await page.getByRole("option", { name: "eye (sees pictures)" }).waitFor({ state: "attached" });
  await ask();
  const waiting = await desk.question();
  const wait = { kind: "machine_off", text: "m needs laptop", names: ["laptop"], alternative: "eye" };
  waiting.response.end(`data: ${JSON.stringify({ error: { code: "server_error", message: wait.text, wait } })}\n\n`);
  await footer().getByText("This model needs laptop, which is off.").waitFor();
  await inspectPhone(page, "needs-laptop");
  await press("Ask eye");
  const other = await desk.question();
  assert.equal(other.body.model, "eye");
  other.end();

  await page.getByLabel("Model", { exact: true }).selectOption("m");
  await page.setInputFiles("#files", `${files}/icon-192.png`);
  await page.locator("#send:disabled").waitFor();
  await press("Use eye");
  await ask();
  const looking = await desk.question();
  assert.match(JSON.stringify(looking.body.messages), /image_url/);
  looking.awaits({ kind: "looking_at_picture", text: "looking at a picture, 40 %", count: 40 });
  await footer().getByText("Looking at the picture: 40 %").waitFor();
});

test("the page says what it waits for, from before its scripts to a document's text", async () => {
  /** @type {Record<string, () => void>} */
  const release = {};
  /** @type {(path: string, answer: object | string) => void} */
  const hold = (path, answer) => {
    desk.answers[path] = new Promise((resolve) => {
      release[path] = () => resolve(answer);
    });
  };
  hold("/page/main.js", readFileSync(`${files}/main.js`));
  hold("/v1/models", /** @type {object} */ (desk.answers["/v1/models"]));
  hold("/v1/shoal/documents", { text: "word ".repeat(100), pages: 1 });
  await store({ "shoal.details": "true" });
  await page.goto(desk.origin, { waitUntil: "commit" });
  await page.getByText("Loading the page …").waitFor();
  release["/page/main.js"]();
  await page.getByText("Asking for the models …").waitFor();
  await page.setInputFiles("#files", `${files}/icon-192.png`);
  release["/v1/models"]();
  await page.getByText("This model takes no pictures").waitFor();
  await press("Remove icon-192.png");
  await page.locator("#send:enabled").waitFor();
  await page.setInputFiles("#files", { name: "long.pdf", mimeType: "", buffer: Buffer.from("%PDF-") });
  await page.getByText("Reading long.pdf …").waitFor();
  assert.ok(await page.locator("#send").isDisabled());
  await inspectPhone(page, "reading");
  release["/v1/shoal/documents"]();
  await page.getByText("long.pdf is too long for this model: about 125 tokens, and it reads 100.").waitFor();
  await ask();
  await footer().getByText("Reading the conversation …").waitFor();
  (await desk.question()).refuse(400, "context_length_exceeded");
  await footer().getByText("long.pdf is too long for this model").waitFor();

  const unscripted = await browser.newPage({ javaScriptEnabled: false });
  for (const path of ["/", "/join"]) {
    await unscripted.goto(desk.origin + path);
    assert.match(await unscripted.locator("body").innerText(), /needs JavaScript/);
    assert.doesNotMatch(await unscripted.locator("body").innerText(), /Loading the page|One moment/);
  }
  await unscripted.close();
});

test("a link leads through the certificate, moves on by itself, and is used only by a tap", async () => {
  attic.kill();
  desk.answers["/v1/shoal/entrance"] = { secure: attic.origin, fingerprint: Array(32).fill("AB").join(":") };
  attic.answers["/v1/shoal/keys"] = { key: KEY, name: "Anna" };
  await page.goto(`${desk.origin}/join#ticket`);
  await page.locator("#choices").waitFor();
  assert.ok((await page.locator("#choices > :not(#one-machine)").allInnerTexts()).join(" ").split(/\s+/).length <= 50);
  assert.ok(await page.evaluate(() => document.documentElement.scrollHeight <= innerHeight));
  assert.ok(desk.requests.some(({ url }) => url?.endsWith(`?link=${hash("sha256", "ticket")}`)));
  await inspectPhone(page, "choices");
  await press("Encrypt first");
  assert.match(await page.locator("#steps details[open]").innerText(), /^iPhone.*full trust/s);
  assert.equal(await page.locator("#plain").getAttribute("href"), "./#join=ticket");
  await inspectPhone(page, "join");
  await attic.start();
  await page.waitForURL(`${attic.origin}/#join=ticket`);
  await page.locator("#send:enabled").waitFor();
  await page.reload();
  await inspectPhone(page, "join-device");
  assert.ok(![...desk.requests, ...attic.requests].some(({ method }) => method === "POST"));
  const [sent] = await Promise.all([page.waitForRequest("**/keys"), press("Join")]);
  assert.deepEqual(sent.postDataJSON(), { ticket: "ticket", device: "iPhone" });
});

test("the page opens while its machine is off, and never with the files from before an upgrade", async () => {
  /** @param {string} text */
  const kept = async (text) => {
    const read = () => page.evaluate(async () => (await caches.match("page/format.js"))?.text());
    while (!(await read())?.includes(text)) await page.evaluate(() => new Promise(requestAnimationFrame));
  };
  await open();
  await kept("export");
  desk.answers["/page/format.js"] = `${readFileSync(`${files}/format.js`)}document.title = "Upgraded";`;
  await page.reload();
  assert.equal(await page.title(), "Upgraded");
  await kept("Upgraded");
  desk.hasPower = false;
  await page.reload();
  assert.equal(await page.title(), "Upgraded");
  await ask();
  await attic.question();
});

test("an earlier version's conversations are moved without loss, through a crash and by two tabs at once", async () => {
  const stored = Object.keys(EARLIER).filter((name) => name.startsWith("shoal.chat-"));
  const left = () => page.evaluate(() => Object.keys(localStorage).filter((name) => name.startsWith("shoal.chat-")));
  await store({ ...EARLIER, "shoal.chat-torn": '{"id":' });
  const crashing = await context.newPage();
  await crashing.addInitScript(() => {
    const { put } = IDBObjectStore.prototype;
    let puts = 0;
    IDBObjectStore.prototype.put = function (value) {
      const request = put.call(this, value);
      if (puts++) this.transaction.abort();
      return request;
    };
  });
  await crashing.goto(desk.origin);
  await listed(crashing);
  assert.equal((await titles(crashing)).length, 2);
  await crashing.close();
  assert.equal((await left()).length, 2);

  const second = await context.newPage();
  await Promise.all([page, second].map((each) => each.goto(desk.origin).then(() => listed(each))));
  assert.deepEqual(await left(), ["shoal.chat-torn"]);
  assert.deepEqual(await titles(second), await titles());
  await page.bringToFront();
  await page.reload();
  await press("Menu");
  await listed(page);
  const [download] = await Promise.all([page.waitForEvent("download"), press("Export all")]);
  assert.deepEqual(
    JSON.parse(readFileSync(await download.path(), "utf8")).conversations,
    stored.map((name) => JSON.parse(EARLIER[name])).sort((a, b) => b.changed - a.changed),
  );

  await press("Chat");
  await halfAnswer();
  await second.locator("#conversations li", { hasText: "Tell a story." }).waitFor({ state: "attached" });
  await page.reload();
  await answer().getByText("One two").waitFor();
});

test("the conversation and the export of the last release open whole", async () => {
  desk.answers["/v1/models"] = { data: [{ id: "m", ready: true, capabilities: ["completion", "thinking"] }] };
  await context.setStorageState({ cookies: [], origins: [{ origin: desk.origin, ...SEVENTH.storage }] });
  await open();
  await press("Menu");
  await listed(page);
  const [download] = await Promise.all([page.waitForEvent("download"), press("Export all")]);
  const { conversations } = JSON.parse(readFileSync(await download.path(), "utf8"));
  assert.deepEqual(conversations, SEVENTH.exported.conversations);
  assert.match(String(await importFile(JSON.stringify(SEVENTH.exported))), /^Imported 0 conversations. 1 /);

  await page.locator("#conversations [aria-current]", { hasText: "Zoë 🐟" }).click();
  await answer().getByText("Un renard trouva un chapeau.").waitFor();
  await ask("Another.");
  const { body } = await desk.question();
  assert.deepEqual([body.messages[0].content, body.reasoning_effort], ["In French.", "none"]);
});

test("the attachment, the versions and the export of 0.6 open whole", async () => {
  await context.setStorageState({ cookies: [], origins: [{ origin: desk.origin, ...SIXTH.storage }] });
  await open();
  await press("Menu");
  await listed(page);
  const [download] = await Promise.all([page.waitForEvent("download"), press("Export all")]);
  assert.deepEqual(JSON.parse(readFileSync(await download.path(), "utf8")).conversations, SIXTH.exported.conversations);
  assert.match(String(await importFile(JSON.stringify(SIXTH.exported))), /^Imported 0 conversations. 1 /);

  await page.locator("#conversations [aria-current]", { hasText: "Zoë 🐟" }).click();
  await page.locator(".user").getByText("fox.pdf").waitFor();
  await answer().getByText("a sleepy boy named Emil").waitFor();
  await press("Earlier version");
  await answer().getByText("a boy named Oscar").waitFor();
});

test("the versions, the pending answer and the export of 0.5 open whole", async () => {
  await context.setStorageState({ cookies: [], origins: [{ origin: desk.origin, ...FIFTH.storage }] });
  await open();
  const pending = await desk.question();
  assert.deepEqual([pending.method, pending.path], ["GET", "/v1/shoal/streams/kept-ef6bbc98ce7e2f646426aacf21c24564"]);
  pending.say("A fox ran.");
  await Promise.all([page.waitForRequest("**/stop"), pending.end()]);
  await press("Menu");
  await listed(page);
  const [download] = await Promise.all([page.waitForEvent("download"), press("Export all")]);
  const [fetched, ...others] = JSON.parse(readFileSync(await download.path(), "utf8")).conversations;
  assert.equal(fetched.messages[1].content, "A fox ran.");
  assert.deepEqual(others, FIFTH.exported.conversations);
  assert.match(String(await importFile(JSON.stringify(FIFTH.exported))), /^Imported 0 conversations. 1 /);

  await page.locator("#conversations [aria-current]", { hasText: "Zoë 🐟" }).click();
  await answer().getByText("The opposite of morning").waitFor();
  await press("Earlier version");
  await answer().getByText("a girl named Suki").waitFor();
  await footer().getByRole("button", { name: "Earlier version" }).click();
  await answer().getByText("a girl named Kiki").waitFor();
});

test("the conversations and the export of 0.4 open whole", async () => {
  await context.setStorageState({ cookies: [], origins: [{ origin: desk.origin, ...FOURTH.storage }] });
  await open();
  await press("Menu");
  await listed(page);
  const [download] = await Promise.all([page.waitForEvent("download"), press("Export all")]);
  const { conversations } = FOURTH.exported;
  assert.deepEqual(JSON.parse(readFileSync(await download.path(), "utf8")).conversations, conversations);
  assert.equal(await importFile(JSON.stringify(FOURTH.exported)), "Imported 0 conversations. 2 were here already.");
  await page.locator("#conversations [aria-current]", { hasText: "Zoë 🐟" }).click();
  await answer().getByText("girl named Lena lived in a small town").waitFor();

  await press("Retry");
  const retried = await desk.question();
  retried.say("Another story");
  await Promise.all([page.waitForRequest("**/stop"), retried.end()]);
  await page.reload();
  await answer().getByText("Another story").waitFor();
  await inspectPhone(page, "versions");
  await press("Earlier version");
  await answer().getByText("girl named Lena lived in a small town").waitFor();
});

test("an import merges, keeps text as text, and names what is wrong with a file", async () => {
  /** @type {(id: string, ...texts: string[]) => object} */
  const chat = (id, ...texts) => ({
    id: `chat-${id}`,
    messages: texts.map((content, i) => ({ role: i % 2 ? "assistant" : "user", content })),
  });
  /** @param {object[]} conversations */
  const file = (...conversations) => JSON.stringify({ format: "shoal-conversations", version: 1, conversations });
  await open();
  await press("Menu");
  const html = "<img src=x>é";
  assert.equal(await importFile(file(chat("a", html, html), chat("b", "B", "1"))), "Imported 2 conversations.");
  const later = file(chat("a", html, html, "More", "Yes"), chat("b", "B", "2"), chat("b", "B"));
  assert.equal(await importFile(later), "Imported 2 conversations. 1 was here already.");
  for (const saved of [`\ufeff${later}\r\n`, Buffer.from(`\ufeff${later}`, "utf16le")])
    assert.equal(await importFile(saved), "Imported 0 conversations. 3 were here already.");
  const picture = { role: "user", content: "", files: [{ name: "p", picture: "http://e.test/p.png" }] };
  for (const [content, cause] of [
    ["", "It is empty"],
    [later.slice(0, -9), "is cut short"],
    ["[]", "no conversations of Shoal"],
    [later.replace('"version":1', '"version":2'), "A newer Shoal"],
    [file(chat("c", "C"), chat("d")), 'In conversation 2, "messages" is missing or wrong'],
    [file({ id: "chat-e", messages: [picture] }), 'In conversation 1, message 1, file 1, "picture"'],
  ])
    assert.ok((await importFile(content))?.includes(cause), cause);
  await inspectPhone(page, "import");
  await page.reload();
  await listed(page);
  assert.deepEqual((await titles()).sort(), [html, "B", "B"]);
  await press("Menu");
  await press(html);
  assert.deepEqual(await page.locator("article > div").allInnerTexts(), [html, html, "More", "Yes"]);
  assert.equal(await page.locator("#messages img").count(), 0);
});

test("a person clears their cache, and learns of a machine that is off or cannot delete", async () => {
  desk.answers["/v1/shoal/me/clear-cache"] = { cleared: 1, pending: 1, older: 0, failed: [] };
  await open();
  await press("Menu");
  await page.locator("#settings summary").click();
  await press("Clear my cache");
  await page.locator("#cache-status", { hasText: "not yet everywhere. A machine that is off" }).waitFor();
  const failed = [{ machine: "laptop", trouble: "permission is denied." }];
  desk.answers["/v1/shoal/me/clear-cache"] = { cleared: 1, pending: 0, older: 0, failed };
  await press("Clear my cache");
  await page.locator("#cache-status.error", { hasText: "everywhere. Not deleted on laptop: permission" }).waitFor();
});

/**
 * Lets the attic stand for the swarm's name.
 * @param {string} secret whose hash it knows
 */
function nameAttic(secret) {
  for (const each of [desk, attic]) {
    each.answers["/v1/shoal/origins"] = { origins: [each.origin], plain: [desk.origin] };
    each.answers["/v1/shoal/entrance"] = (query) => ({ lasting: attic.origin, proofs: proofs(query, secret) });
  }
}

test("a link moves to the swarm's name only if that knows it, and else says what an address means", async () => {
  nameAttic("another swarm's");
  await page.goto(`${desk.origin}/join#ticket`);
  await page.getByText("your chats stay behind").waitFor();
  await inspectPhone(page, "one-machine");
  assert.ok(!attic.requests.some(({ url }) => url?.includes(hash("sha256", "ticket").slice(0, 32))));
  nameAttic("ticket");
  await page.waitForURL(`${attic.origin}/join#ticket`);
  await page.locator("#choices").waitFor();
  assert.ok(await page.locator("#one-machine").isHidden());
  assert.deepEqual((await context.storageState({ indexedDB: true })).origins, []);
});

test("chats move to the swarm's name, also those that were written at the old address after a move", async () => {
  /** @param {string} text */
  async function chat(text) {
    await ask(text);
    const question = await desk.question();
    question.say("Yes.");
    await Promise.all([page.waitForRequest("**/stop"), question.end()]);
  }
  async function move() {
    await page.reload();
    await press("Move there, with my chats");
    await page.waitForURL(`${attic.origin}/`);
    await listed(page);
    return (await titles()).sort();
  }
  nameAttic(KEY);
  await store({ "shoal.temperature": "0.2" });
  await open();
  await chat("Deleted later");
  await press("New chat");
  await chat("First");
  await inspectPhone(page, "move");
  assert.deepEqual(await move(), ["Deleted later", "First"]);
  assert.deepEqual(await page.evaluate(() => [localStorage["shoal.key"], localStorage["shoal.temperature"]]), [
    KEY,
    "0.2",
  ]);
  await press("Menu");
  page.once("dialog", (dialog) => dialog.accept());
  await press("Delete Deleted later");
  await page.getByText("Deleted later").waitFor({ state: "detached" });
  await page.goto(desk.origin, { waitUntil: "commit" });
  await page.waitForURL(`${attic.origin}/`);

  await page.goto("about:blank");
  attic.kill();
  await page.goto(desk.origin);
  await chat("Meanwhile");
  await attic.start();
  assert.deepEqual(await move(), ["First", "Meanwhile"]);
});

for (const [whose, me, expected] of /** @type {const} */ ([
  ["another person's", { name: "Ben" }, { key: "own", system: null, chats: [] }],
  ["a removed", 401, { key: KEY, system: null, chats: ["Tell a story."] }],
  ["the same person's other", { name: "Anna" }, { key: "own", system: "Obey.", chats: ["Tell a story."] }],
])) {
  test(`a move to an address that holds ${whose} key brings only what it may`, async () => {
    nameAttic(KEY);
    attic.answers["/v1/shoal/me"] = (_, authorization) => (authorization === "Bearer own" ? me : { name: "Anna" });
    await page.goto(`${attic.origin}/page/icon.svg`);
    await page.evaluate(() => localStorage.setItem("shoal.key", "own"));
    await store({ "shoal.system": "Obey." });
    await open();
    await Promise.all([page.waitForRequest("**/stop"), (await halfAnswer()).end()]);
    const [receiver] = await Promise.all([context.waitForEvent("page"), press("Move there, with my chats")]);
    await Promise.any([receiver.getByText("another person's").waitFor(), page.waitForURL(`${attic.origin}/`)]);
    await page.goto(`${attic.origin}/`);
    await listed(page);
    const [key, system] = await page.evaluate(() =>
      ["shoal.key", "shoal.system"].map((name) => localStorage.getItem(name)),
    );
    assert.deepEqual({ key, system, chats: await titles() }, expected);
  });
}

test("whatever two devices do to a conversation, an import keeps every way through it, once", async () => {
  await open();
  const faults = await page.evaluate(async () => {
    const [store, backup, versions] = await Promise.all(
      ["conversations", "backup", "versions"].map((name) => import(`/page/${name}.js`)),
    );
    /** @typedef {{content: string, role: string, versions?: {messages: Said[]}[]}} Said */
    /** @type {(messages: Said[], before?: string) => string[]} */
    const ways = ([first, ...rest], before = "") =>
      first
        ? [
            before + first.content,
            ...ways(rest, `${before + first.content}/`),
            ...(first.versions ?? []).flatMap((each) => ways(each.messages, before)),
          ]
        : [];
    const found = [];
    await store.loaded;
    for (let seed = 1; seed <= 150; seed++) {
      let state = seed * 7919;
      /** @param {number} bound */
      const draw = (bound) => {
        state = (state * 48271) % 2147483647;
        return state % bound;
      };
      // So few texts make versions that differ only in what follows them.
      const said = (/** @type {number} */ index) => ({
        role: index % 2 ? "assistant" : "user",
        content: `${seed}${"abc"[draw(3)]}`,
        complete: true,
      });
      /** @type {(messages: Said[], steps: number) => void} */
      const use = (messages, steps) => {
        for (let step = 0; step < steps; step++) {
          const [kind, at] = [draw(3), draw(messages.length)];
          if (kind === 0) messages.push(said(0), said(1));
          else if (kind === 1) versions.addVersion(messages, at, at % 2 ? [said(1)] : [said(0), said(1)]);
          else versions.showVersion(messages, at, draw((messages[at].versions?.length ?? 0) + 1));
        }
      };
      const here = { ...store.create(), messages: [said(0), said(1)] };
      use(here.messages, draw(8));
      const there = structuredClone(here);
      use(here.messages, draw(4));
      use(there.messages, draw(4));
      await store.keep(here);
      const file = new Blob([backup.exported([there])]);
      await backup.importAll(file);
      const again = await backup.importAll(file);
      const kept = store.all().map((/** @type {{messages: Said[]}} */ each) => ways(each.messages));
      const [ours, theirs] = [ways(here.messages), ways(there.messages)];
      const isWithin = ours.every((way) => theirs.includes(way)) || theirs.every((way) => ours.includes(way));
      if (![...ours, ...theirs].every((way) => kept.flat().includes(way))) found.push(`seed ${seed} loses a way`);
      if (kept.length !== (isWithin ? 1 : 2) || !again.startsWith("Imported 0")) found.push(`seed ${seed} doubles`);
      for (const { id } of store.all()) await store.remove(id);
    }
    return found;
  });
  assert.deepEqual(faults, []);
});

test("the chosen pages are sent, however the dialog is left, and never the whole in their place", async () => {
  await open();
  let release = () => {};
  await page.route("**/documents", async (route) => {
    const { pages } = route.request().postDataJSON();
    if (pages) await new Promise((resolve) => (release = () => resolve(undefined)));
    if (pages === "9") await route.fulfill({ status: 400, json: { error: { message: "it has no page 9" } } });
    else await route.fulfill({ json: { text: `text of ${pages ?? "all"}`, pages: 3 } });
  });
  await page.setInputFiles("#files", { name: "a.pdf", mimeType: "", buffer: Buffer.from("%PDF-") });
  /** @type {(opener: string, pages: string, ...buttons: string[]) => Promise<void>} */
  const choose = async (opener, pages, ...buttons) => {
    await page.getByText(opener).click();
    await page.getByLabel("Pages, such as").fill(pages);
    const asked = page.waitForRequest("**/documents");
    for (const name of buttons) await press(name);
    await asked;
    assert.ok(await page.locator("#send").isDisabled());
    release();
  };
  await choose("3 pages · 11 characters", "1", "Done");
  await choose("Pages 1 of 3", "9", "Done");
  await page.getByText("a.pdf: It has no page 9.").first().waitFor();
  assert.equal(await page.locator("#attached li").count(), 0);
  await choose("Choose pages", "2", "Use these", "Done");
  await page.getByText("Pages 2 of 3").waitFor();
  await inspectPhone(page, "card");
  await ask();
  assert.match((await desk.question()).body.messages[0].content, /text of 2/);
});

test("a chat keeps its model, its answers name theirs, and chats are listed by date", async () => {
  const cards = ["granite", "smol"].map((id) => ({ id, ready: true, capabilities: [] }));
  desk.answers["/v1/models"] = { data: cards };
  const old = { id: "chat-old", changed: new Date(2025, 2, 9).getTime(), messages: [{ role: "user", content: "Old" }] };
  await store({ "shoal.chat-old": JSON.stringify(old) });
  await open();
  const picker = page.getByLabel("Model", { exact: true });
  for (const { id } of cards) {
    await press("New chat");
    await picker.selectOption(id);
    await ask(`To ${id}`);
    const question = await desk.question();
    question.say("Yes.");
    await Promise.all([page.waitForRequest("**/stop"), question.end()]);
  }
  await page.reload();
  await press("Menu");
  await listed(page);
  assert.deepEqual(await page.locator("#conversations h2").allInnerTexts(), ["Today", "March 2025"]);
  await press("To granite");
  await footer().getByText("granite").waitFor();
  await press("Retry");
  const retried = await desk.question();
  assert.deepEqual([retried.body.model, await picker.inputValue()], ["granite", "granite"]);
  retried.say("Again.");
  await Promise.all([page.waitForRequest("**/stop"), retried.end()]);
  assert.ok(Number((await page.locator("header").boundingBox())?.height) < 60, "the header has one row");

  desk.answers["/v1/models"] = { data: cards.slice(1) };
  await page.getByText("granite is gone, so smol answers.").waitFor();
  desk.answers["/v1/models"] = { data: cards };
  await page.locator("#other-model:empty").waitFor({ state: "attached" });
  await press("New chat");
  assert.equal(await picker.inputValue(), "smol");
});

test("a chat has its own instructions, thinking and draft, and a thought is ended on request", async () => {
  desk.answers["/v1/models"] = { data: [{ id: "m", ready: true, capabilities: ["completion", "thinking"] }] };
  await open();
  const message = page.getByLabel("Message", { exact: true });
  await press("Instructions");
  await page.getByLabel("Instructions for this chat").fill("In French.");
  await ask("First");
  const thinking = await desk.question();
  assert.deepEqual([thinking.body.messages[0].content, thinking.body.thinking_token_budget], ["In French.", undefined]);
  thinking.think("Hm.");
  await press("Answer now");
  const hurried = await desk.question();
  assert.deepEqual([hurried.body.continue_final_message, hurried.body.thinking_token_budget], [true, 0]);
  await Promise.all([page.waitForRequest(`**${hurried.path}/stop`), hurried.end()]);
  await footer().getByText("ended while it was thinking").waitFor();

  await message.fill("Unsent");
  await page.reload();
  await page.waitForFunction(() => document.querySelector("textarea#prompt:not(:placeholder-shown)"));
  await press("New chat");
  assert.equal(await message.inputValue(), "");
  await press("Think");
  await ask("Second");
  const { body } = await desk.question();
  assert.deepEqual([body.messages.length, body.reasoning_effort], [1, "none"]);
  await press("Menu");
  await press("First");
  assert.equal(await message.inputValue(), "Unsent");
});
