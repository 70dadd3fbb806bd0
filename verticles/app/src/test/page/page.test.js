// One user's visit in Chromium, on `shoal up` with a published model. The steps build on one another. PageIT runs this.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { basename } from "node:path";
import { after, test } from "node:test";
import { chromium } from "playwright-core";
import { inspect, inspectPhone, repository } from "./inspect.js";
import { isQuestion, steer } from "./steering.js";
import { invite, ownPage, pageAddress, shoal } from "./swarm.js";

const KEY = "a key that the page must know";
const END_OF_TURN = 2;

const [browserPath, model] = process.argv.slice(2);

const otherSite = createServer((_, response) => response.end()).listen(0, "127.0.0.1");
await once(otherSite, "listening");
const otherPort = /** @type {import("node:net").AddressInfo} */ (otherSite.address()).port;

// The second model is the bundled one without its chat template.
const stories = readFileSync(`${repository}/verticles/src/main/resources/models/stories-q8_0.gguf`, "latin1");
writeFileSync("stories.gguf", stories.replace("chat_template", "hidden_string"), "latin1");
writeFileSync("key", KEY);
const settings = [
  "api.keyFile=key",
  `api.origins=http://localhost:${otherPort}/`,
  "cluster.name=page",
  "quic.host=127.0.0.1",
  "quic.port=0",
  "coordinator.nodes=2",
  "coordinator.warmUpSeconds=0",
  "compute.threads=1",
  "compute.device=cpu",
];
const up = shoal("up", model, "stories.gguf", "--port=0", ...settings.map((each) => `--set=${each}`));
const browser = await chromium.launch({ executablePath: browserPath, args: ["--disable-gpu", "--disable-quic"] });
const address = await pageAddress(up);
const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce" });
context.setDefaultTimeout(120_000);
const page = await context.newPage();
const reply = page.locator(".assistant").last();
/** @type {ReturnType<typeof shoal> | undefined} */
let node;
/** @type {Promise<string>} */
let memberAddress;

/** @type {string[]} */
const faults = [];
page.on("pageerror", (error) => faults.push(error.message));
page.on("request", (request) => request.url().startsWith(address) || faults.push(request.url()));
page.on("console", (line) => line.text().includes("Content Security") && faults.push(line.text()));

/** These fields are added to the page's requests, so that the real model writes what a step needs. */
let steering = {};
await steer(page, () => ({ temperature: 0, ...steering }));

after(async () => {
  up.kill("SIGKILL");
  node?.kill("SIGKILL");
  otherSite.close();
  await browser.close();
});

/** @param {string} name */
const button = (name) => page.getByRole("button", { name, exact: true });

/**
 * @param {string} text
 * @param {object} fields
 */
async function ask(text, fields = {}) {
  steering = fields;
  await page.locator("#send:enabled").waitFor();
  await page.getByLabel("Message", { exact: true }).focus();
  await page.keyboard.insertText(text);
  await page.keyboard.press("Enter");
}

/** @param {number} characters */
async function awaitGrowth(characters) {
  const wanted = (await reply.locator(".answer").innerText()).length + characters;
  await reply.locator(".answer", { hasText: new RegExp(`^[^]{${wanted}}`) }).waitFor();
}

test("the page and its feed ask for the key", async () => {
  assert.equal((await fetch(`${address}/v1/shoal/events`)).status, 401);
  await page.goto(address);
  const field = page.getByLabel("Link or key", { exact: true });
  await field.fill("wrong");
  await field.press("Enter");
  await page.locator("#key-refused", { hasText: "That key was refused" }).waitFor();
  await field.fill(` ${KEY} `);
  await field.press("Enter");
  await page.locator("#hint", { hasText: "SmolLM2" }).waitFor();
});

test("the remedy of a problem works, and pieces show by source", async () => {
  await page.locator("#problem", { hasText: "Let another machine join (shoal invite)" }).waitFor();
  await page.getByText("shoal invite --page").waitFor();
  await page.goto(await ownPage());
  await button("Invite a machine").click();
  assert.ok(!page.url().includes("own="));
  await button("Make the invitation").click();
  const code = (await page.locator("#invitation code").innerText()).replace("shoal join ", "");
  // PageIT scans this picture, and compares it with the code.
  await page.locator("#invitation canvas").screenshot({ path: "invitation.png" });
  writeFileSync("invitation.txt", code);
  await inspectPhone(page, "invitation");
  await context.grantPermissions(["clipboard-read"]);
  await button("Copy the line for Linux or macOS").click();
  assert.match(await page.evaluate(() => navigator.clipboard.readText()), new RegExp(`^bash -c .* ${code}$`));
  await button("Close").click();
  node = shoal(
    "join",
    code,
    "--name=attic",
    "--no-standby", // A standby may have copied the models before it is given layers, and then fetches none.
    "--port=0",
    "--listen-addr=127.0.0.1",
    "--set=compute.threads=1",
    "--set=compute.device=cpu",
  );
  memberAddress = pageAddress(node);
  const attic = page.locator(".machine", { has: page.locator("b", { hasText: "attic" }) });
  await attic.locator("summary").click();
  await attic.locator(".transfer", { hasText: /[\d.]+ MB from (the owner's machine|other machines)/ }).waitFor();
  await attic.locator("summary", { hasText: "runs the model" }).waitFor();
  assert.match(await attic.innerText(), /It computes when it is needed.*layers \d/s, "a card stays open");
  assert.equal(await page.locator(".machine").count(), 2);
  await page.locator("#problem").waitFor({ state: "hidden" });
  assert.equal(await page.locator("#ring .layer").count(), 30);
  assert.equal(await page.locator("#ring .link").count(), 3);
});

test("no invitation is made for another origin or by a member, and no tab is asked to join without a tracker", async () => {
  assert.equal(await invite(address, { "X-Api-Key": KEY, Origin: `http://localhost:${otherPort}` }), 403);
  assert.equal(await invite(address, {}), 401);
  assert.equal(await invite(address, { "X-Api-Key": KEY }), 403);
  assert.equal(await invite(await memberAddress, {}), 403);
  assert.ok(await page.locator("#tab").isHidden());
});

test("a question is asked and answered by keyboard", async () => {
  await ask("What is the capital of France?", { stop: "." });
  await reply.getByText(/tokens\/s · 2 machines/).waitFor();
  assert.match(await reply.innerText(), /Paris/);
});

test("an edited question is asked again, and the gauge has the server's count", async () => {
  await button("Edit").first().click();
  await page.getByLabel("Edited message").fill("What is the capital of Italy?");
  await button("Ask again").click();
  await reply.getByText("Rome").waitFor();
  await page.getByText(/^4\d of 8,192 tokens$/).waitFor();
  assert.equal(await page.locator("article").count(), 2);
  await button("Edit").last().click();
  await page.getByLabel("Edited message").fill("It is Rome.");
  await button("Save").click();
  await page.reload();
  await reply.getByText("It is Rome.").waitFor();
  await button("Earlier version").first().click();
  await reply.getByText("Paris").waitFor();
  await button("Later version").first().click();
  await reply.getByText("It is Rome.").waitFor();
});

test("text files go with a question, and other files are refused with the reason", async () => {
  const file = (/** @type {string} */ name, /** @type {Buffer} */ buffer, mimeType = "") => ({
    name,
    buffer,
    mimeType,
  });
  await page.setInputFiles("#files", [
    file("a", Buffer.from("\ufeffZoë\r\n", "utf16le")),
    file("b", Buffer.from("é```", "latin1")),
    file("c.zip", Buffer.of(80, 75, 0)),
    file("d.png", readFileSync("invitation.png"), "image/png"),
  ]);
  await page.locator("#not-attached", { hasText: /c.zip is / }).waitFor();
  await page.getByText("This model takes no pictures, and no other here does.").waitFor();
  await page.getByRole("button", { name: "Remove d.png" }).click();
  const request = page.waitForRequest(isQuestion);
  await ask("Who?", { grammar: 'root ::= "She."' });
  assert.equal(
    (await request).postDataJSON().messages.at(-1).content,
    "File a:\n```\nZoë\n```\n\nFile b:\n````\né```\n````\n\nWho?",
  );
  await button("Retry").waitFor();
});

test("an answer goes on when a node is killed", async () => {
  await ask("Tell a long story.", { logit_bias: { [END_OF_TURN]: -100 } });
  await page.locator("#rate", { hasText: /[1-9]/ }).waitFor();
  await awaitGrowth(10);
  node?.kill("SIGKILL");
  await page.locator('.machine[data-state="lost"]').waitFor();
  await page.locator("#problem").waitFor({ state: "hidden" });
  await awaitGrowth(20);
});

test("Escape stops an answer, and it goes on after a reload", async () => {
  await page.keyboard.press("Escape");
  await page.getByText("Ready on 1 machine").waitFor();
  const before = await reply.locator(".answer").innerText();
  await page.reload();
  assert.equal(await reply.locator(".answer").innerText(), before);
  await page.locator("#send:enabled").waitFor();
  const request = page.waitForRequest(isQuestion);
  await button("Continue").press("Enter");
  assert.equal((await request).postDataJSON().continue_final_message, true);
  await awaitGrowth(20);
  await button("Stop").click();
  assert.ok((await reply.locator(".answer").innerText()).startsWith(before.slice(0, 25)));
});

test("Markdown is rendered, HTML stays text, and thoughts are folded", async () => {
  const text =
    "<think>Hm.</think>**a** &lt; <img src=x> [b](javascript:c) ![d](http://e.test/f)\n```js\n<i>\n```\n|g|\n|-|\n|h|";
  await button("New chat").click();
  await ask("<b>Hello</b>", { grammar: `root ::= ${JSON.stringify(text)}` });
  await button("Retry").waitFor();
  assert.equal(await reply.locator("p").first().innerText(), "a < <img src=x> [b](javascript:c) d");
  assert.deepEqual(await reply.locator("strong, a, pre, td").allInnerTexts(), ["a", "d", "<i>", "h"]);
  assert.equal(await page.locator(":is(#messages, #conversations) :is(img, b, i)").count(), 0);
  assert.equal(await reply.locator("details").innerText(), "Thoughts");
  await reply.locator("summary").press("Enter");
  assert.match(await reply.locator("details").innerText(), /Hm\./);
});

test("a conversation of an earlier version opens, with formulas and coloured code", async () => {
  const formulas = ["a_1 * b_1 * c", "x^2", "\\boxed{x \\in \\{2, 3\\}}\n- 1", "\\href{http://e.test}{x}"];
  const plain = "From $5 to $10, $HOME/$USER, \\{a\\} and \\( b";
  const content = `$${formulas[0]}$ and \\(${formulas[1]}\\):\n\\[${formulas[2]}\\]\n\n$$${formulas[3]}$$\n\n${plain}\n~~~python\nreturn "$a$"\n~~~`;
  const messages = [
    { role: "user", content: "Café sums" },
    { role: "assistant", content, complete: true },
  ];
  await page.evaluate(
    (text) => localStorage.setItem("shoal.chat-old", text),
    JSON.stringify({ id: "chat-old", changed: 1, messages }),
  );
  await page.reload();
  await button("Café sums").click();
  assert.deepEqual(await reply.locator(".katex annotation").allTextContents(), formulas);
  assert.equal(await reply.locator("p").last().innerText(), plain);
  assert.equal(await reply.locator("[href]:not(use)").count(), 0);
  assert.deepEqual(await reply.locator(".hljs-keyword, .hljs-string").allInnerTexts(), ["return", '"$a$"']);
  assert.equal(await page.evaluate(async () => (await document.fonts.load("1em KaTeX_Main")).length), 1);
});

test("a conversation is renamed, found by its words and exported", async () => {
  page.once("dialog", (dialog) => dialog.accept("Roots"));
  await button("Rename").click();
  await page.reload();
  await button("Roots").waitFor();
  await page.getByRole("searchbox").fill(" BOXED cafe");
  assert.deepEqual(await page.locator("[aria-current]").allInnerTexts(), ["Roots"]);
  const [download] = await Promise.all([page.waitForEvent("download"), button("Export").click()]);
  assert.equal(download.suggestedFilename(), "Roots.md");
  assert.match(readFileSync(await download.path(), "utf8"), /^# Roots\n\n## You\n\nCafé sums\n\n## The model\n\n\$a_1/);
  await page.getByRole("searchbox").clear();
});

test("the swarm's panel stays folded", async () => {
  await button("Hide swarm").click();
  await page.reload();
  assert.ok(await page.locator("#swarm").isHidden());
  await button("Show swarm").click();
});

test("the page is accessible in light and dark, and fits a phone", async () => {
  const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  await inspect(page, "light");
  const light = await background();
  await page.emulateMedia({ colorScheme: "dark" });
  assert.notEqual(await background(), light);
  await inspect(page, "dark");
  await page.setViewportSize({ width: 360, height: 720 });
  for (const view of ["Menu", "Swarm", "Chat"]) {
    await button(view).click();
    assert.equal((await page.locator(`#${view.toLowerCase()}`).boundingBox())?.width, 360);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360);
    await inspectPhone(page, view.toLowerCase());
  }
});

test("another model is chosen, and tells when its context is full", async () => {
  await button("New chat").click();
  await page.getByLabel("Model", { exact: true }).selectOption({ label: "stories.gguf" });
  await ask("Once upon a time ".repeat(200));
  await reply.getByText("This message is too long for this model.").waitFor();
  await ask("Once upon a time", { stop: "." });
  await reply.getByText("lived in a small town").waitFor();
  await page.locator("#summary", { hasText: /^8 layers/ }).waitFor({ state: "attached" });
});

test("a long conversation goes on, and shows what the model no longer sees", async () => {
  await page.getByLabel("Model", { exact: true }).selectOption(basename(model));
  await page.evaluate(() => localStorage.setItem("shoal.num_ctx", "128"));
  await page.reload();
  for (const text of ["My cat sleeps all day. ".repeat(12), "What is the capital of Spain?"]) {
    await page.getByLabel("Message", { exact: true }).fill(text);
    await button("Send").click();
    await button("Retry").waitFor();
  }
  assert.match(await reply.innerText(), /Madrid/);
  assert.match(await page.locator("article:has(.unseen) + article").innerText(), /Spain/);
  await inspectPhone(page, "unseen");
});

test("a conversation is deleted", async () => {
  await button("Menu").click();
  page.once("dialog", (dialog) => dialog.accept());
  const cleared = page.waitForRequest(/me\/clear-cache$/);
  await button("Delete <b>Hello</b>").click();
  await button("Delete <b>Hello</b>").waitFor({ state: "detached" });
  await cleared;
  await page.reload();
  await page.locator("#conversations li").first().waitFor({ state: "attached" });
  assert.equal(await page.locator("#conversations li").count(), 3);
});

test("only the pages of api.origins may ask", async () => {
  const other = await context.newPage();
  for (const [host, expected] of [
    ["localhost", 200],
    ["127.0.0.1", "refused"],
  ]) {
    await other.goto(`http://${host}:${otherPort}`);
    const status = await other.evaluate(
      ([url, key]) =>
        fetch(url, { headers: { "X-Api-Key": key } }).then(
          (answer) => answer.status,
          () => "refused",
        ),
      [`${address}/api/tags`, KEY],
    );
    assert.equal(status, expected);
  }
  await other.close();
});

test("the end of the coordinator is told, and the page never asked another host", async () => {
  up.kill("SIGTERM");
  assert.deepEqual(await once(up, "exit"), [0, null]);
  await page.locator("#problem", { hasText: "Shoal does not answer." }).waitFor();
  assert.deepEqual(faults, []);
});
