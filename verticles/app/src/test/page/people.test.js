// People join by their links, in Chromium, Firefox and WebKit. The steps build on one another. PageIT runs this.
// They take the way without encryption, on which a browser withholds all that needs a secure context.

import assert from "node:assert/strict";
import { once } from "node:events";
import { resolve } from "node:path";
import { after, test } from "node:test";
import { chromium } from "playwright-core";
import { inspectPhone, PHONE } from "./inspect.js";
import { steeringScript } from "./steering.js";
import { ownPage, pageAddress, shoal } from "./swarm.js";
import { firefox, webKit } from "./webdriver.js";

/** @import { Page } from "playwright-core" */

/** Makes a small model's answers short, and the same in every run. */
const STEERING = steeringScript({ temperature: 0, max_tokens: 24, stop: "." });

/** @type {(on: Page, name: string) => Promise<void>} */
const press = (on, name) => on.getByRole("button", { name, exact: true }).click();

const [browserPath, model] = process.argv.slice(2);
const settings = ["coordinator.warmUpSeconds=0", "compute.threads=1", "compute.device=cpu"];
const up = shoal("up", model, "--name=desk", "--port=0", ...settings.map((each) => `--set=${each}`));
// Chromium installs no app from a private window.
const profile = await chromium.launchPersistentContext("chromium", {
  executablePath: browserPath,
  args: ["--disable-gpu", "--disable-quic"],
  reducedMotion: "reduce",
});
profile.setDefaultTimeout(120_000);
/** The page of the machine's user. */
const [own] = profile.pages();
await pageAddress(up);

after(async () => {
  up.kill("SIGKILL");
  await profile.close();
});

/** @type {Page} */
let phone;
let link = "";

/** @param {string} button that makes the link */
async function makeLink(button) {
  const [answer] = await Promise.all([
    own.waitForResponse((each) => each.request().method() === "POST"),
    press(own, button),
  ]);
  await own.getByText((await answer.json()).link).waitFor();
  return own.locator("#person-link .row code").innerText();
}

test("Chromium can install the page", async () => {
  const tools = await profile.newCDPSession(own);
  const errors = async () => (await tools.send("Page.getInstallabilityErrors")).installabilityErrors;
  const address = await ownPage();
  const icon = await own.goto(new URL("page/icon.svg", address).href);
  assert.notDeepEqual(await errors(), []);
  assert.ok(icon);
  assert.equal((await fetch(icon.url(), { headers: { "If-None-Match": icon.headers().etag } })).status, 304);
  await own.goto(address);
  await own.evaluate(() => navigator.serviceWorker.ready);
  assert.deepEqual(await errors(), []);
});

test("the machine's user adds a person, who joins and may chat but not manage models", async () => {
  await own.setContent("<p>The harbour opens at nine. The ferry is called Marigold.</p>");
  await own.pdf({ path: "ferry.pdf" });
  await own.setContent(`<p>Monday</p>${"<br>".repeat(70)}<p>Tuesday</p>`);
  await own.pdf({ path: "pages.pdf" });
  await own.setContent('<img src="page/icon-192.png">');
  await own.pdf({ path: "scan.pdf" });
  await own.reload();
  await press(own, "People");
  await own.getByLabel("Add a person").fill(" Zoë <b> ");
  link = await makeLink("Make the link");
  await own.locator("#people li", { hasText: "Zoë <b>" }).waitFor();
  await inspectPhone(own, "people");

  const browser = profile.browser();
  assert.ok(browser);
  phone = await browser.newPage(PHONE);
  phone.setDefaultTimeout(120_000);
  await phone.addInitScript(STEERING);
  await phone.goto(link);
  await phone.locator("#plain").click();
  await phone.locator("#send:enabled").waitFor();
  assert.equal(await phone.evaluate(() => isSecureContext || location.hash), "");
  await own.locator("#people li", { hasText: "Lock out" }).waitFor();
  await phone.locator("#me", { hasText: "Zoë <b>" }).waitFor({ state: "attached" });
  for (const view of ["Menu", "Chat"]) {
    await press(phone, view);
    assert.doesNotMatch(await phone.locator("body").innerText(), /swarm|token|layer|prompt|gguf|Q\d_|pull|coordinat/i);
    await inspectPhone(phone, `plain-${view}`);
  }
});

test("a used link is no trouble where it was used, and elsewhere the key can be pasted instead", async () => {
  await phone.goto(link);
  await phone.locator("#send:enabled").waitFor();
  const key = await phone.evaluate(() => localStorage.getItem("shoal.key") ?? "");
  assert.equal(await phone.locator("dialog[open]").count(), 0);

  await phone.evaluate(() => localStorage.clear());
  await phone.goto(link);
  await phone.getByText("This link has been used").waitFor();
  await inspectPhone(phone, "spent");
  await phone.goto(new URL("/", link).href);
  await phone.getByLabel("Link or key", { exact: true }).fill(`Here it is: ${link}.`);
  await press(phone, "Connect");
  await press(phone, "Join");
  await phone.getByText("This link has been used").waitFor();
  await inspectPhone(phone, "key");
  await phone.getByLabel("Link or key", { exact: true }).fill(key);
  await press(phone, "Connect");
  await phone.locator("#send:enabled").waitFor();
});

test("a person sees the text that the model will get, and chooses pages", async () => {
  await phone.setInputFiles("#files", "pages.pdf");
  await phone.getByText("See the text, or choose pages").click();
  await phone.locator("#document-text", { hasText: /Monday.*Tuesday/s }).waitFor();
  await inspectPhone(phone, "document");
  await phone.getByLabel("Pages, such as").fill("2");
  await press(phone, "Use these");
  await phone.locator("#document-text", { hasText: "Tuesday", hasNotText: "Monday" }).waitFor();
  await press(phone, "Done");
  await press(phone, "Remove pages.pdf");
});

test("a scan is refused, and so is a question after the day's tokens", async () => {
  await phone.setInputFiles("#files", "scan.pdf");
  await phone.locator("#not-attached", { hasText: /^scan.pdf .*no text/ }).waitFor();
  await press(own, "Limit and rights of Zoë <b>");
  await own.getByLabel("Tokens a day").fill("1");
  await inspectPhone(own, "rights");
  await press(own, "Save");
  await own.getByText("at most 1 a day").waitFor();
  await phone.getByLabel("Message", { exact: true }).fill("Hello");
  await press(phone, "Send");
  await press(phone, "Retry");
  await phone.getByText("More comes at midnight.").waitFor();
});

for (const [name, start] of Object.entries({ Firefox: firefox, WebKit: webKit })) {
  test(`${name} joins by a link, asks about a PDF, and keeps the conversation`, async (context) => {
    await press(own, "Close");
    await press(own, "People");
    await own.getByLabel("Add a person").fill(name);
    const url = await makeLink("Make the link");
    const browser = await start();
    context.after(browser.close);
    await browser.send("Navigate", { url });
    await browser.click('//section[not(@hidden)]/a[@id="plain"]');
    await browser.find(`//*[@id="me"][.="${name}"]`);
    await browser.send("ExecuteScript", {
      script: `${STEERING}document.querySelector("#files").hidden = false`,
      args: [],
    });
    await browser.type('//*[@id="files"]', resolve("ferry.pdf"));
    await browser.find('//*[@id="attached"]/li[not(progress)]');
    await browser.type('//*[@id="prompt"]', "What is the ferry called?");
    await browser.click('//*[@id="send"][not(@disabled)]');
    const answered = '//article[.//*[@class="answer"][contains(., "Marigold")]]//button[@aria-label="Retry"]';
    await browser.find(answered);
    await browser.send("Refresh");
    await browser.find(answered);
    await browser.find(`//*[@id="me"][.="${name}"]`);
  });
}

// With the last person, the page would close to the network altogether.
test("a lost phone is locked out and told once, and the page then asks no more", async () => {
  own.once("dialog", (dialog) => dialog.accept());
  await own.getByRole("button", { name: /^Lock out .* of Zoë/ }).click();
  await phone.locator("#key-refused", { hasText: "no longer works. Ask whoever runs Shoal" }).waitFor();
  await press(phone, "Close");
  let asked = 0;
  phone.on("request", (request) => request.url().includes("/v1/") && asked++);
  await press(phone, "Retry");
  await phone.locator(".assistant .error", { hasText: "no longer works" }).waitFor();
  await inspectPhone(phone, "removed");
  assert.deepEqual([asked, await phone.locator("dialog[open]").count()], [0, 0]);
  await phone.close();
  await inspectPhone(own, "devices");
  own.once("dialog", (dialog) => dialog.accept());
  await press(own, "Remove Zoë <b>");
  await own.locator("#people li", { hasText: "Zoë" }).waitFor({ state: "detached" });
});

test("the page opens when its machine is dead", async () => {
  up.kill("SIGKILL");
  await once(up, "exit");
  await own.reload();
  await own.locator("#problem", { hasText: "Shoal does not answer." }).waitFor();
});
