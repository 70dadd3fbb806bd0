// A swarm that starts empty gets its models on the page. The steps build on one another. PageIT runs this.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { after, test } from "node:test";
import { chromium } from "playwright-core";
import { inspectPhone, repository } from "./inspect.js";
import { steer } from "./steering.js";
import { invite, ownPage, pageAddress, shoal } from "./swarm.js";

const [browserPath, seeingModel] = process.argv.slice(2);
const stories = readFileSync(`${repository}/verticles/src/main/resources/models/stories-q8_0.gguf`);

/** It holds the file's last byte back until the page has shown the pull's progress. */
const site = createServer(async ({ url, headers }, response) => {
  if (url !== "/stories.gguf") return response.writeHead(404).end();
  const [first = 0, asked = Infinity] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
  const last = Math.min(asked, stories.length - 1);
  if (headers.range) response.setHeader("Content-Range", `bytes ${first}-${last}/${stories.length}`);
  response.writeHead(headers.range ? 206 : 200, { "Content-Length": last + 1 - first }).flushHeaders();
  response.write(stories.subarray(first, last));
  if (last === stories.length - 1) await progressSeen;
  response.end(stories.subarray(last, last + 1));
}).listen(0, "127.0.0.1");
const progressSeen = once(site, "progress seen");
await once(site, "listening");
const origin = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (site.address()).port}`;

const settings = [`api.pullOrigins=${origin}`, "api.origins=*", "api.hosts=other.test", "coordinator.warmUpSeconds=0"];
const up = shoal(
  "up",
  "--name=desk",
  "--port=0",
  "--listen-addr=127.0.0.1",
  ...settings.map((each) => `--set=${each}`),
);
const browser = await chromium.launch({ executablePath: browserPath, args: ["--disable-gpu", "--disable-quic"] });
const address = await pageAddress(up);
const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce" });
page.setDefaultTimeout(120_000);
await steer(page, () => ({ grammar: 'root ::= "a"' }));
const row = page.locator("#stored li");
const field = page.getByLabel("Get a model");

after(async () => {
  up.kill("SIGKILL");
  site.close().closeAllConnections();
  await browser.close();
});

/** @param {string | RegExp} name */
const press = (name) => page.getByRole("button", { name, exact: true }).click();

/** @returns {Promise<number>} the conversation's tokens */
async function ask() {
  await page.getByLabel("Message", { exact: true }).fill("Hello");
  await press("Send");
  await page.getByRole("button", { name: "Retry" }).waitFor();
  assert.match(await page.locator(".assistant footer").innerText(), /1 machine/);
  return Number.parseInt(await page.locator("#gauge").innerText(), 10);
}

test("a swarm without a model is no problem, and suggests some", async () => {
  await page.goto(address);
  await page.getByText("No model is loaded.").waitFor();
  assert.ok(await page.locator("#problem").isHidden());
  await press("Get a model");
  assert.ok(await page.getByText("cannot be changed").isHidden());
  const suggestions = page.locator("#catalogue [data-fits]");
  await suggestions.first().waitFor();
  assert.match(await suggestions.first().innerText(), /^fits on desk.* tokens\/s/);
  assert.match(await suggestions.last().innerText(), /^needs .* more memory/);
  assert.match(await page.locator("#picks").innerText(), /To chat.*context.*reads.*writes.*To code.*For pictures/s);
  await inspectPhone(page, "picks");
  await field.fill("Smol");
  await press(/^smollm2:1.7b/);
  assert.equal(await field.inputValue(), "smollm2:1.7b");
});

test("only the machine's user gets an invitation, and not another account on loopback", async () => {
  const proof = { "X-Shoal-Local": (await ownPage()).replace(/.*#own=/, "") };
  assert.equal(await invite(address, proof), 200);
  assert.equal(await invite(address, {}), 403);
  assert.equal(await invite(address, { "X-Shoal-Local": "a guess" }), 403);
  assert.equal(await invite(address, { ...proof, Origin: origin }), 403);
  assert.equal(await invite(address, { ...proof, "Shoal-Door": "a member" }), 403);
});

test("a pull tells why it fails, or its progress, also after a reload", async () => {
  await field.fill(`${origin}/none.gguf`);
  await press("Pull");
  await page.locator("#models-trouble", { hasText: "404" }).waitFor();
  await field.fill(` ${origin}/stories.gguf `);
  await press("Pull");
  await row.getByText("of 5.6 MB").waitFor();
  await page.reload();
  await press("Models");
  await row.getByText("of 5.6 MB").waitFor();
  await inspectPhone(page, "pull");
  site.emit("progress seen");
  await row.getByText("not loaded · 5.6 MB").click();
  await row.getByText("on desk: 5.6 MB").waitFor();
  await press("Close");
});

test("a model loads when it is asked, and is unloaded and deleted", async () => {
  await page.getByText("stories.gguf is not loaded.").waitFor();
  assert.ok(await page.locator("#problem").isHidden());
  await press("Models");
  await press(/^Chat with .*stories/);
  await ask();
  await page.getByText("Ready on 1 machine").click();
  await page.locator("#summary", { hasText: /^8 layers/ }).waitFor();
  await press("Models");
  await press(/^Unload/);
  await page.getByText("stories.gguf is not loaded.").waitFor();
  page.once("dialog", (dialog) => dialog.accept());
  await press(/^Delete .*stories/);
  await page.getByText("No model is loaded.").waitFor();
  await press("Close");
});

test("only the machine's user adds a local file, and a picture reaches that model", async () => {
  await press("Models");
  await field.fill(seeingModel);
  await press("Pull");
  await page.locator("#models-trouble", { hasText: /\w/ }).waitFor();
  await row.getByText("seeing.gguf").waitFor({ state: "detached" });
  await page.goto("about:blank");
  await page.goto(await ownPage());
  await press("Models");
  await field.fill(seeingModel);
  await press("Pull");
  await row.getByText(/^not loaded/).waitFor();
  await press("Close");
  await press("New chat");
  await page.getByText("seeing.gguf is not loaded.").waitFor();
  const buffer = await page.locator("h1 img").screenshot();
  await page.setInputFiles("#files", { name: "fish.png", mimeType: "image/png", buffer });
  await page.getByAltText("fish.png").waitFor();
  const withPicture = await ask();
  await page.reload();
  await page.getByAltText("fish.png").evaluate((/** @type {HTMLImageElement} */ image) => image.decode());
  await press("New chat");
  assert.ok((await ask()) < withPicture);
});
