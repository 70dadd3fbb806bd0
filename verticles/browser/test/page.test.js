// The coordinator's page as a peer, on `shoal up --tracker` with a relay. BrowserIT runs this.
// The argument is a model with a chat template. Screenshots go to verticles/app/target/page.

import assert from "node:assert/strict";
import { cpSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { after, test } from "node:test";
import * as lab from "./lab.js";
import { MIB, Tab, until } from "./lab.js";

const [model] = process.argv.slice(2);
writeFileSync("turn.secret", "s3cret\n");
cpSync(`${lab.REPOSITORY}/config`, "config", { recursive: true });
const relay = await lab.startRelay("s3cret");
const keys = [
  "webrtc.generate=true",
  "prefill.serve=true",
  `webrtc.servers=${relay.url}`,
  "webrtc.turnSecretFile=turn.secret",
  `upload.bytesPerSecondPerPeer=${16 * MIB}`,
  "api.host=0.0.0.0",
  "coordinator.warmUpSeconds=0",
  "compute.threads=1",
  "compute.device=cpu",
];
const up = lab.shoal(
  "up",
  model,
  "--tracker",
  "--port=8080",
  "--listen-addr=127.0.0.1",
  ...keys.map((key) => `--set=${key}`),
);
const address = "http://localhost:8080/";
const browser = await lab.startBrowser();
await until(
  async () => (await fetch(`${address}health`).catch(() => undefined))?.ok,
  () => up.lines.join("\n"),
);
const invitation = await (await fetch(`${address}v1/shoal/peer?model=${basename(model)}`)).json();
const { page } = await Tab.open(browser, address);
const card = page.locator("#tab");
const press = (name, on = page) => on.getByRole("button", { name, exact: true }).click();
const shoot = (name, on = page) => on.screenshot({ path: `${lab.REPOSITORY}/verticles/app/target/page/${name}.png` });
const completions = [];
page.on("request", (request) => /\/kept-\w+$/.test(request.url()) && completions.push(request.url()));
page.on("console", (line) => line.text().includes("Content Security") && Tab.errors.push(line.text()));

after(async () => {
  await browser.close();
  assert.deepEqual(Tab.errors, []);
});

async function say(text) {
  await page.getByLabel("Message", { exact: true }).fill(text);
  await press("Send");
  const reply = page.locator(".assistant").last();
  await reply.getByRole("button", { name: "Retry" }).waitFor();
  return reply;
}

test("the coordinator tells a page how to join, under the name that the page knows it by", () => {
  assert.equal(invitation.problem, null);
  assert.match(invitation.magnet, /^magnet:\?xt=urn:btih:\w{40}&xt=urn:btmh:/);
  assert.match(invitation.trackers.join(), /^ws:\/\/localhost:\d+/);
  const [{ urls, username }] = invitation.ice_servers;
  assert.equal(urls, relay.url);
  assert(Math.abs(Number.parseInt(username, 10) - Date.now() / 1000 - invitation.ice_seconds) < 300);
  assert(!JSON.stringify(invitation).includes("s3cret"));
});

test("a user joins, pauses, reloads, and sees pieces come from a node and from another tab", async () => {
  await page.setViewportSize({ width: 1280, height: 900 });
  await card.waitFor();
  await shoot("peer-offer");
  // One eighth of the pieces can come before the reload, another only through the second tab, and the rest only from the node.
  const rationed = (offers) => lab.rationed(offers, `${address}page/peer`);
  await page.evaluate(rationed((_, index) => index % 8 === 0));
  await press("Join as a peer");
  await card.getByText(/nodes \d\d/).waitFor();
  await press("Pause");

  const { page: second } = await Tab.open(browser, address);
  await second.setViewportSize({ width: 390, height: 844 });
  await second.emulateMedia({ colorScheme: "dark" });
  await press("Swarm", second);
  await second.evaluate(rationed((_, index) => index % 8 === 1));
  await press("Join as a peer", second);
  await second.getByText(/nodes 1\d /).waitFor();
  await second.locator("#tab").scrollIntoViewIfNeeded();
  await shoot("peer-phone", second);
  assert(await second.evaluate(() => document.documentElement.scrollWidth <= innerWidth));

  await page.bringToFront();
  await page.addInitScript(rationed((kind, index) => kind === "tab" || index % 8 !== 1));
  await page.reload();
  await card.getByText(/tabs \d\d/).waitFor();
  await shoot("peer-arriving");
  // On a busy machine the whole file takes longer than one wait.
  for (const megabytes of [50, 100]) {
    await until(async () => (await card.innerText()).match(/nodes (\d+) MB/)?.[1] >= megabytes);
  }
  await card.getByText(`All ${Math.round(statSync(model).size / 1e6)} MB here`).waitFor();
  assert.match(await card.innerText(), /nodes .*tabs .*stored .*verified by SHA-256/s);
  await second.close();

  await page.evaluate(
    readFileSync(`${lab.REPOSITORY}/verticles/browser/test/node_modules/axe-core/axe.min.js`, "utf8"),
  );
  assert.deepEqual(await page.evaluate(async () => (await axe.run("#tab")).violations.map(({ id }) => id)), []);
});

test("with the user's consent the fastest peer answers, and HTTP does when that fails", async () => {
  await page.getByText("Settings", { exact: true }).click();
  await page.getByLabel("Temperature").fill("0");
  await card
    .getByText(/Node \w+ would read your messages. It is [\d.]+ ms away, and the coordinator [\d.]+ ms/)
    .waitFor();
  const question = "What is the capital of France? Answer in one word.";
  const byHttp = await (await say(question)).locator(".answer").innerText();
  assert.match(byHttp, /Paris/);
  assert.equal(completions.length, 1);

  await press("New chat");
  await page.getByLabel("Use the fastest peer").check();
  const reply = await say(question);
  assert.equal(await reply.locator(".answer").innerText(), byHttp);
  assert.match(await reply.innerText(), /through Node \w+/);
  assert.equal(completions.length, 1);
  await shoot("peer-answer");

  await press("New chat");
  await lab.tamper({ run: (code) => page.evaluate(code) }, (data) =>
    String(data).includes("inference_request") ? undefined : data,
  );
  assert.equal(await (await say(question)).locator(".answer").innerText(), byHttp);
  assert.equal(completions.length, 2);
  await card.getByText(/did not finish the answer: no token came for 10 s/).waitFor();
});

test("a tab gets a prompt's keys and values layer by layer, as a prefix file has them", async () => {
  writeFileSync("text.txt", "The quick brown fox jumps over the lazy dog. ".repeat(8));
  const maker = lab.shoal("prefix", "make", model, "--text-file=text.txt", "--device=cpu", "--json");
  const made = JSON.parse((await maker.says(/^{.*}$/))[0]);
  const counter = lab.shoal("tokenize", `--model=${model}`, readFileSync("text.txt", "utf8"), "--json");
  const tokens = JSON.parse((await counter.says(/\[[\d, ]+\]/))[0]).slice(0, made.tokens);

  const tab = await Tab.open(browser, await lab.startSite());
  await tab.join(invitation.magnet, { trackers: invitation.trackers, quotaBytes: 0, remotePrefill: true });
  await until(() => tab.run(() => swarm.getFastestPeer()?.kind === "node"));
  const read = async ([ids, msPerToken]) => {
    const parts = [];
    const options = { local: { msPerToken, bytesPerToken: 23_040 }, timeoutMs: 120_000 };
    for await (const { layer, first, end, bytes } of swarm.prefill({ tokens: ids }, options)) {
      parts.push({ layer, first, end, hash: await hashOf(bytes) });
    }
    return parts;
  };
  // Each of the 30 layers has a checksum of 4 bytes and 12,288 bytes for each page of 16 tokens.
  const [file, pages] = [readFileSync(made.file), made.tokens / 16];
  const expected = Array.from({ length: 30 }, (_, layer) => {
    const end = file.length - (29 - layer) * pages * (4 + 12_288);
    return { layer, first: 0, end: made.tokens, hash: lab.sha256(file.subarray(end - pages * 12_288, end)) };
  });
  assert.deepEqual(await tab.run(read, [tokens, 10_000]), expected);
  await assert.rejects(tab.run(read, [tokens, 0.000_001]), /it would take .*, and this tab 0 s. Read it here/);
  await assert.rejects(tab.run(read, [[1, 99_999], 100_000]), /a token id is 99999/);
  await lab.tamper(tab, lab.inBase64);
  assert.deepEqual(await tab.run(read, [tokens, 10_000]), expected);
  await tab.page.close();
});

test("leaving keeps the copy until it is deleted", async () => {
  await press("Leave");
  await press("Delete the copy");
  await until(() => page.evaluate(async () => (await navigator.storage.estimate()).usage < 2 ** 20));
});

test("another page gets through the relay with the coordinator's credentials, and has a prompt continued", async () => {
  const tab = await Tab.open(browser, await lab.startSite());
  const options = { trackers: invitation.trackers, iceServers: invitation.ice_servers, iceTransportPolicy: "relay" };
  await tab.run(
    async ([module, magnet, options]) => {
      window.said = [];
      window.swarm = new (await import(module)).P2PSwarm(magnet, { ...options, remoteGeneration: true });
      await swarm.on("warning", (line) => said.push(line)).requestShard(0, { wait: true });
    },
    [`${address}page/peer/index.js`, invitation.magnet, { ...options, ...lab.PATIENT }],
  );
  await until(() => tab.run(() => swarm.getFastestPeer()?.relayed));
  const request = { prompt: "Once upon a time", maxTokens: 8, options: { temperature: 0 } };
  const tokens = await tab.run(
    async (request) => (await Array.fromAsync(swarm.generate(request))).map(({ peer, ...rest }) => rest),
    request,
  );
  const body = JSON.stringify({ prompt: request.prompt, max_tokens: 8, temperature: 0 });
  const byHttp = await fetch(`${address}v1/completions`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body,
  });
  assert.equal(tokens.map(({ text }) => text).join(""), (await byHttp.json()).choices[0].text);
  assert.deepEqual([tokens.filter(({ token }) => token >= 0).length, tokens.at(-1).reason], [8, "length"]);
  assert.deepEqual((await tab.stats()).said, []);
});

test("a page that is no secure context does not offer to join", async () => {
  const { page: insecure } = await Tab.open(browser, address.replace("localhost", lab.HOST));
  await insecure.locator(".machine").first().waitFor();
  assert(await insecure.locator("#tab").isHidden());
});
