// A person with a phone follows a link to an answer about a PDF. PhoneIT runs this in the phone's network, and acts on what it prints.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { chromium, devices } from "playwright-core";
import { isQuestion, steeringScript } from "./steering.js";

const [executablePath, link, fingerprint] = process.argv.slice(2);
const trusted = `${homedir()}/.pki/nssdb`;
mkdirSync(trusted, { recursive: true });
execFileSync("certutil", ["-d", `sql:${trusted}`, "-N", "--empty-password"]);

/** @param {string} address */
async function open(address) {
  const browser = await chromium.launchPersistentContext(`${homedir()}/profile`, {
    executablePath,
    args: ["--disable-gpu", "--disable-quic"],
    ...devices["Pixel 7"],
    reducedMotion: "reduce",
  });
  browser.setDefaultTimeout(80_000);
  browser.on("console", (message) => console.log("console:", message.text()));
  // The answer must outlast the cut.
  await browser.addInitScript(steeringScript({ temperature: 0, grammar: "root ::= [a-zA-Z .,]{500}" }));
  const [page] = browser.pages();
  await page.goto(address);
  return { browser, page };
}

/** Asks as Android does: once, and only over IPv6. @param {string} name */
async function lookUp(name) {
  const socket = createSocket("udp6");
  const labels = name.split(".").map((label) => String.fromCharCode(label.length) + label);
  socket.send(`\0\x07\0\0\0\x01\0\0\0\0\0\0${labels.join("")}\0\0\x01\0\x01`, 5353, "ff02::fb%switch");
  const [answer] = await once(socket.unref(), "message", { signal: AbortSignal.timeout(30_000) });
  return answer;
}

const first = await open(link);
await first.page.waitForURL(/\.local:8080\/join#/);
await first.page.locator("#plain").tap();
await first.page.locator("#send:enabled").waitFor();
await first.page.getByLabel("Message", { exact: true }).fill("Good morning");
await first.page.getByRole("button", { name: "Send" }).tap();
await first.page.locator(".answer", { hasText: /\w/ }).waitFor();
await first.page.getByRole("button", { name: "Stop" }).tap();
await first.page.getByRole("button", { name: "Menu" }).tap();
await first.page.getByRole("link", { name: "Encrypt your chats" }).tap();
await first.page.locator("#steps").waitFor();
const [download] = await Promise.all([
  first.page.waitForEvent("download"),
  first.page.getByRole("link", { name: "Download the certificate" }).click(),
]);
const root = `${homedir()}/root.crt`;
await download.saveAs(root);
assert.equal(new X509Certificate(readFileSync(root)).fingerprint256, fingerprint);
assert.ok(!(await first.page.locator("main").innerText()).includes(fingerprint), "the page does not vouch for itself");
const writer = await first.browser.newPage();
await writer.setContent("<h1>Our cat</h1><p>The name of our cat is Biscuit. She sleeps in the laundry basket.</p>");
const pdf = await writer.pdf();
await first.browser.close();
execFileSync("certutil", ["-d", `sql:${trusted}`, "-A", "-t", "C,,", "-n", "Shoal", "-i", root]);

let { browser, page } = await open(first.page.url());
await page.getByRole("button", { name: "Go on encrypted, with my chats" }).tap();
await page.waitForURL(/^https:/);
await page.getByRole("button", { name: "Menu" }).tap();
await page.locator("#conversations li", { hasText: "Good morning" }).waitFor();
await page.getByRole("button", { name: "New chat" }).tap();
await page.locator("#send:enabled").waitFor();
assert.match(page.url(), /^https:\/\/shoal-[0-9a-f]{6}\.local:8443\//);
assert.ok((await lookUp(new URL(page.url()).hostname)).includes(Buffer.of(192, 168, 7, 2)));
await page.waitForFunction(() => JSON.parse(localStorage.getItem("shoal.origins") ?? "[]").length >= 3);
const key = await page.evaluate(() => localStorage.getItem("shoal.key"));
console.log("key", key);

const scraped = await page.evaluate(async (key) => {
  const ask = async (/** @type {string} */ path) =>
    (await fetch(path, { headers: { Authorization: `Bearer ${key}` } })).json();
  const { trackers, magnet } = await ask(`/v1/shoal/peer?model=${(await ask("/v1/models")).data[0].id}`);
  const hash = magnet.match(/btih:(\w+)/)[1].match(/../g);
  const info_hash = String.fromCharCode(...hash.map((/** @type {string} */ byte) => Number.parseInt(byte, 16)));
  const socket = new WebSocket(trackers[0]);
  socket.onopen = () => socket.send(JSON.stringify({ action: "scrape", info_hash }));
  const answer = await new Promise((resolve, reject) => Object.assign(socket, { onmessage: resolve, onerror: reject }));
  return `${socket.url.split(":")[0]} ${JSON.parse(answer.data).files[info_hash].complete}`;
}, key);
assert.equal(scraped, "wss 1");

await page.setInputFiles("#files", { name: "cat.pdf", mimeType: "application/pdf", buffer: pdf });
await page.locator("#attached li").waitFor();
await page.locator("#attached progress").waitFor({ state: "detached" });
await page.getByLabel("Message", { exact: true }).fill("What is the name of our cat?");
const asked = page.waitForResponse((each) => isQuestion(each.request()));
await page.getByRole("button", { name: "Send" }).tap();
const server = await (await asked).serverAddr();
const begun = (await page.locator(".answer", { hasText: /^.{8}/s }).innerText()).trim();
await browser.close();
console.log("is answered by", server?.ipAddress);

await once(process.stdin, "data");
({ browser, page } = await open(page.url()));
browser.on("request", (request) => assert.ok(!isQuestion(request), "nothing is asked twice"));
await page.getByRole("button", { name: "Menu" }).tap();
await page.locator("#conversations [aria-current]", { hasText: "our cat" }).tap();
await page.getByRole("button", { name: "Retry" }).waitFor();
const answer = await page.locator(".answer").innerText();
assert.ok(
  answer.startsWith(begun) && answer.includes("Biscuit") && answer.length > 490 && answer.length <= 500,
  answer,
);
assert.match(String(await page.locator(".assistant footer").textContent()), /went on through . failover/);
console.log("has its answer:", JSON.stringify(answer));

await once(process.stdin.resume(), "end");
await page.reload();
await page.locator("#key-refused", { hasText: "no longer works" }).waitFor();
await browser.close();
console.log("is turned away");
