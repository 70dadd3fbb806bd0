// A person with a phone follows a link to an answer about a PDF. PhoneIT runs this in the phone's network, and acts on what it prints.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { chromium, devices } from "playwright-core";

const [executablePath, link, fingerprint] = process.argv.slice(2);
const trusted = `${homedir()}/.pki/nssdb`;
mkdirSync(trusted, { recursive: true });
execFileSync("certutil", ["-d", `sql:${trusted}`, "-N", "--empty-password"]);

async function open() {
  const browser = await chromium.launch({ executablePath, args: ["--disable-gpu", "--disable-quic"] });
  const page = await browser.newPage({ ...devices["Pixel 7"], reducedMotion: "reduce" });
  page.setDefaultTimeout(80_000);
  page.on("console", (message) => console.log("console:", message.text()));
  // Playwright's own interception would answer the preflights, in the machines' place.
  await page.addInitScript(
    (steering) => {
      const send = fetch;
      window.fetch = (address, options) =>
        String(address).endsWith("/completions")
          ? send(address, { ...options, body: JSON.stringify({ ...JSON.parse(String(options?.body)), ...steering }) })
          : send(address, options);
    },
    { temperature: 0, grammar: "root ::= [a-zA-Z .,]{500}" }, // The answer must outlast the cut.
  );
  await page.goto(link);
  return { browser, page };
}

const first = await open();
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

const { browser, page } = await open();
await page.getByRole("button", { name: "Join" }).tap();
await page.locator("#send:enabled").waitFor();
assert.match(page.url(), /^https:\/\/shoal-[0-9a-f]{6}\.local:8443\//);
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
const asked = page.waitForResponse("**/completions");
await page.getByRole("button", { name: "Send" }).tap();
const server = await (await asked).serverAddr();
const reply = page.locator(".assistant").last();
await reply.locator(".answer", { hasText: /^.{8}/s }).waitFor();
console.log("is answered by", server?.ipAddress);
const begun = (await reply.locator(".answer").innerText()).trim();
await reply.getByRole("button", { name: "Retry" }).waitFor();
const answer = await reply.locator(".answer").innerText();
const footer = await reply.locator("footer").innerText();
assert.ok(answer.startsWith(begun) && answer.includes("Biscuit"), answer);
assert.ok(footer.includes("went on at another machine") && !footer.includes("in other words"), footer);
console.log("has its answer:", JSON.stringify(answer));

await once(process.stdin.resume(), "end");
await page.reload();
await page.locator("#key-refused", { hasText: "no longer works" }).waitFor();
await browser.close();
console.log("is turned away");
