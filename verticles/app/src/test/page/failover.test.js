// A member's page in Chromium, while the machine that coordinates is killed, and then the last one. PageIT runs this.

import assert from "node:assert/strict";
import { basename } from "node:path";
import { after, test } from "node:test";
import { chromium } from "playwright-core";
import { Device, testMishaps } from "./device.js";
import { inspect, inspectPhone, PHONE, repository } from "./inspect.js";
import { steer } from "./steering.js";
import { invitation, pageAddress, shoal } from "./swarm.js";

const END_OF_TURN = 2;
const [browserPath, model, tiny] = process.argv.slice(2);
const options = [
  "--port=0",
  "--listen-addr=127.0.0.1",
  "--set=coordinator.warmUpSeconds=0",
  "--set=coordinator.groups=never",
];

const owner = shoal("up", model, tiny, "--name=kitchen", ...options);
const member = shoal("join", await invitation(owner), "--name=attic", ...options);
const browser = await chromium.launch({ executablePath: browserPath, args: ["--disable-gpu", "--disable-quic"] });
const address = await pageAddress(member);
const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce" });
page.setDefaultTimeout(120_000);
const steering = { temperature: 0, max_tokens: 100, logit_bias: { [END_OF_TURN]: -100 } };
await steer(page, () => ({ ...steering }));

after(async () => {
  await page.screenshot({ path: `${repository}/target/page/failover.png` });
  owner.kill("SIGKILL");
  member.kill("SIGKILL");
  await browser.close();
});

/** @param {() => void} meanwhile */
async function story(meanwhile) {
  await page.getByRole("button", { name: "New chat" }).click();
  await page.locator("#summary", { hasText: "kitchen coordinates" }).waitFor({ state: "attached" });
  await page.locator("#send:enabled").waitFor();
  await page.getByLabel("Message", { exact: true }).fill("Tell a long story.");
  await page.keyboard.press("Enter");
  const reply = page.locator(".assistant").last();
  await reply.locator(".answer", { hasText: /^.{20}/s }).waitFor();
  meanwhile();
  await reply.getByRole("button", { name: "Retry" }).waitFor();
  return reply.locator(".answer, .error").allInnerTexts();
}

test("an answer goes on through the coordinator's death", async () => {
  await page.goto(address);
  await page.getByLabel("Model", { exact: true }).selectOption(basename(model));
  await page.locator(".machine", { hasText: /attic.*layers \d/ }).waitFor();
  await page.locator(".machine", { hasText: /attic.*[\d.]+ [kMG]i?B of / }).waitFor();
  const undisturbed = await story(() => {});
  assert.deepEqual(await story(() => owner.kill("SIGKILL")), undisturbed);
  await page.locator("#summary", { hasText: "attic coordinates" }).waitFor({ state: "attached" });
});

testMishaps(browser, address, tiny);

test("a phone goes on alone in mid-answer, and opens without a network", async () => {
  const phone = await Device.open(browser, address, PHONE);
  await phone.press("Menu");
  await phone.keep(basename(model));
  await phone.says(/no WebGPU for it, so the processor computes/);
  await inspectPhone(phone.page, "keep");

  await phone.press("Chat");
  await phone.page.getByLabel("Model", { exact: true }).selectOption(basename(model));
  await steer(phone.page, () => ({ ...steering, max_tokens: 4000 }));
  const reply = await phone.send("Tell a long story.");
  await reply.locator(".answer", { hasText: /^.{20}/s }).waitFor();
  member.kill("SIGKILL");
  await reply.getByText(/This device went on with .*Loading/).waitFor();
  const begun = (await reply.locator(".answer").innerText()).trim();
  await reply.locator(".answer", { hasText: new RegExp(`^.{${begun.length + 40}}`, "s") }).waitFor();
  await phone.press("Stop");
  const story = await reply.locator(".answer").innerText();
  assert.ok(story.startsWith(begun) && !story.slice(1).includes(begun), story);

  await phone.loseNetwork();
  await phone.page.getByText(/No machine can be reached. This device answers new questions with/).waitFor();
  assert.equal(await reply.locator(".answer").innerText(), story);
  await phone.press("Menu");
  await phone.press("New chat");
  assert.match(await phone.ask("What is the capital of France?"), /Paris.*This device answers with/s);
  await inspect(phone.page, "offline");
  await phone.close();
});
