// A member's page in Chromium, while the machine that coordinates is killed. PageIT runs this.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";
import { invitation, pageAddress, shoal } from "./swarm.js";

const END_OF_TURN = 2;
const repository = fileURLToPath(new URL("../../../../..", import.meta.url));
const [browserPath, model] = process.argv.slice(2);
const options = [
  "--port=0",
  "--listen-addr=127.0.0.1",
  "--set=coordinator.warmUpSeconds=0",
  "--set=coordinator.groups=never",
];

const owner = shoal("up", model, "--name=kitchen", ...options);
const member = shoal("join", await invitation(owner), "--name=attic", ...options);
const browser = await chromium.launch({ executablePath: browserPath, args: ["--disable-gpu", "--disable-quic"] });
const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce" });
page.setDefaultTimeout(120_000);
const steering = { temperature: 0, max_tokens: 100, logit_bias: { [END_OF_TURN]: -100 } };
await page.route("**/completions", (route) =>
  route.continue({ postData: { ...route.request().postDataJSON(), ...steering } }),
);

after(async () => {
  await page.screenshot({ path: `${repository}/target/page/failover.png` });
  owner.kill("SIGKILL");
  member.kill("SIGKILL");
  await browser.close();
});

/** @param {() => void} meanwhile */
async function story(meanwhile) {
  await page.getByRole("button", { name: "New chat" }).click();
  await page.locator("#summary", { hasText: "kitchen coordinates" }).waitFor();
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
  await page.goto(await pageAddress(member));
  await page.locator(".machine", { hasText: /attic.*layers \d/ }).waitFor();
  await page.locator(".machine", { hasText: /attic.*[\d.]+ [kMG]i?B of / }).waitFor();
  const undisturbed = await story(() => {});
  assert.deepEqual(await story(() => owner.kill("SIGKILL")), undisturbed);
  await page.locator("#summary", { hasText: "attic coordinates" }).waitFor();
});
