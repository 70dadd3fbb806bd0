// Three phones and a program outlive the desk and its address. LastingAddressIT runs this in their network, and acts on what it prints.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { homedir } from "node:os";
import { chromium, devices } from "playwright-core";
import { steeringScript } from "./steering.js";

/** @import { Page } from "playwright-core" */

const [executablePath, printed, key, ...links] = process.argv.slice(2);
const NO_MDNS = "--host-resolver-rules=MAP *.local ~NOTFOUND";
const baseUrl = printed.match(/Base URL +(\S+)/)?.[1];
const [container, encrypted, ...trusting] = Array.from(printed.matchAll(/^ {2}(\S.*)/gm), (found) => found[1]);

/**
 * @param {string} profile
 * @param {string} address
 * @param {string[]} more options of Chromium
 */
async function open(profile, address, ...more) {
  const browser = await chromium.launchPersistentContext(`${homedir()}/${profile}`, {
    executablePath,
    args: ["--disable-gpu", "--disable-quic", ...more],
    ...devices["Pixel 7"],
    reducedMotion: "reduce",
  });
  browser.setDefaultTimeout(80_000);
  await browser.addInitScript(steeringScript({ temperature: 0, max_tokens: 16, stop: "." }));
  const [page] = browser.pages();
  await page.goto(address);
  return page;
}

/** @type {(page: Page, name: string) => Promise<void>} */
const tap = (page, name) => page.getByRole("button", { name, exact: true }).tap();

/** @type {(page: Page, country: string, capital: string) => Promise<void>} */
async function ask(page, country, capital) {
  await page.locator("#send:enabled").waitFor();
  await tap(page, "New chat");
  await page.getByLabel("Message", { exact: true }).fill(`What is the capital of ${country}?`);
  await tap(page, "Send");
  await page.getByRole("button", { name: "Retry" }).waitFor();
  assert.match(await page.locator(".assistant").innerText(), new RegExp(capital));
}

/** @type {(page: Page, ...countries: string[]) => Promise<void>} */
async function assertChats(page, ...countries) {
  await page.locator("#menu-status:empty").waitFor({ state: "attached" });
  const titles = await page.locator("#conversations [aria-current]").allTextContents();
  assert.deepEqual(titles.map((title) => title.replace(/.* |\?/g, "")).sort(), countries);
}

/** Asks with OpenAI's SDK and its default retries, after these shell commands. */
function askAsProgram(address = baseUrl, before = ["true"]) {
  const sdk = new URL("../clients/node_modules/openai/index.mjs", import.meta.url);
  const program = `const { OpenAI } = await import("${sdk}");
    const messages = [{ role: "user", content: "What is the capital of France?" }];
    const { choices } = await new OpenAI().chat.completions.create({ model: "default", messages, temperature: 0, max_tokens: 12 });
    console.log(choices[0].message.content);`;
  const script = `${before.join(" && ")} && node --input-type=module -e "$0"`;
  const env = { ...process.env, OPENAI_BASE_URL: address, OPENAI_API_KEY: key };
  assert.match(String(execFileSync("sh", ["-c", script, program], { cwd: homedir(), env })), /Paris/);
}

/** @param {string} news */
async function tell(news) {
  console.log(news);
  await once(process.stdin, "data");
}

let named = await open("named", links[0]);
await named.waitForURL(/\.local:8080\/join#/);
await named.locator("#plain").tap();
await ask(named, "France", "Paris");
const bookmark = `${new URL(named.url()).origin}/`;
assert.equal(`${bookmark}v1`, baseUrl);
await named.goto(links[0]);
await named.waitForURL(bookmark);
await named.context().close();
console.log("one has joined by name");

/** @param {number} index */
async function joinWithoutMdns(index) {
  const page = await open(`numeric-${index}`, links[index], NO_MDNS);
  await page.getByText("your chats stay behind").waitFor();
  await page.locator("#plain").tap();
  await ask(page, "France", "Paris");
  await page.waitForFunction(() => localStorage.getItem("shoal.origins")?.includes("192.168.7.3"));
  return page;
}
const withoutMdns = await joinWithoutMdns(1);
await (await joinWithoutMdns(2)).context().close();
const earlier = await open("numeric-2", new URL("/", links[2]).href);
await earlier.getByText("Shoal has one that lasts").waitFor();
console.log("two have joined by address");
askAsProgram();
askAsProgram(container);
askAsProgram(encrypted, trusting);
await tell("all have asked");

// The desk is off.
await ask(withoutMdns, "Italy", "Rome");
named = await open("named", bookmark);
await ask(named, "Italy", "Rome");
askAsProgram();
await tell("all go on without the desk");

// The desk is back, at another address.
await ask(withoutMdns, "Spain", "Madrid");
await withoutMdns.context().close();
await tell("a page at the old address goes on");

// Only the desk is on.
await ask(earlier, "Spain", "Madrid");
await ask(named, "Spain", "Madrid");
console.log("open pages have found the desk");
await named.context().close();
named = await open("named", bookmark);
await assertChats(named, "France", "Italy", "Spain");
await tap(earlier, "Move there, with my chats");
await earlier.waitForURL(bookmark);
await assertChats(earlier, "France", "Spain");
await ask(earlier, "Italy", "Rome");
askAsProgram();
await Promise.all([named, earlier].map((page) => page.context().close()));
console.log("all go on at the new address");
process.stdin.destroy();
