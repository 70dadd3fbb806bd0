// The machine's user sees and cancels requests. PageIT runs this.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { chromium } from "playwright-core";
import { inspect, inspectPhone } from "./inspect.js";
import { isQuestion, steeringScript } from "./steering.js";
import { ownPage, pageAddress, shoal } from "./swarm.js";

const ENDLESS = { ignore_eos: true, temperature: 2, max_tokens: 7000 };

const [browserPath, model] = process.argv.slice(2);
const settings = ["api.port=0", "coordinator.warmUpSeconds=0", "compute.threads=1"].map((each) => `--set=${each}`);
const up = shoal("up", model, "--name=desk <b>", "--listen-addr=127.0.0.1", "--port=0", ...settings);
const address = new URL(await pageAddress(up)).origin;
const browser = await chromium.launch({ executablePath: browserPath, args: ["--disable-gpu"] });
const own = await browser.newPage({ reducedMotion: "reduce" });
const other = await browser.newPage({ reducedMotion: "reduce" });
for (const page of [own, other]) page.setDefaultTimeout(120_000);
await own.goto(await ownPage());

after(async () => {
  up.kill("SIGKILL");
  await browser.close();
});

/** @param {string} prompt */
const complete = (prompt) =>
  fetch(`${address}/v1/completions`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ prompt, ...ENDLESS }),
  }).then((response) => response.json());

test("a cancelled answer says so, and its page does not ask again", async () => {
  let questions = 0;
  other.on("request", (request) => isQuestion(request) && questions++);
  await other.addInitScript(steeringScript(ENDLESS));
  await other.goto(address);
  await other.getByLabel("Message", { exact: true }).fill("Tell me about Marigold");
  await other.getByRole("button", { name: "Send", exact: true }).click();
  const row = own.locator("#requests li", { hasText: /writing, \d+ tokens · on desk <b>/ });
  await row.getByRole("button").focus();
  const before = await row.locator("small").last().innerText();
  await row.filter({ hasNotText: before }).waitFor();
  assert.doesNotMatch(await own.locator("body").innerText(), /Marigold/);
  assert.ok(await other.locator("#requests").isHidden());

  await own.keyboard.press("Enter");
  await other.getByText("The swarm's owner has cancelled this request.").first().waitFor();
  await inspect(other, "cancelled");
  await own.getByText("No request is open.").waitFor();
  assert.equal(questions, 1);
  await other.close();
});

test("a long prompt shows its progress, a crowd is summed up, and all end at once", async () => {
  const answers = [complete("The tide is high. ".repeat(1400))];
  await own.locator("#requests li", { hasText: /reading a prompt, \d+ %/ }).waitFor();
  answers.push(...Array.from({ length: 80 }, () => complete("Once")));
  await own.waitForResponse(async (each) => each.url().endsWith("/requests") && (await each.json()).total === 81);
  await own.locator("#requests li", { hasText: /\d+ waiting/ }).waitFor();
  await inspect(own, "requests");
  await own.setViewportSize({ width: 390, height: 844 });
  await own.getByRole("button", { name: "Swarm", exact: true }).click();
  await inspectPhone(own, "requests");
  own.once("dialog", (question) => question.accept());
  await own.getByRole("button", { name: /^Cancel all for/ }).click();
  for (const { error } of await Promise.all(answers)) assert.equal(error.code, "request_cancelled");
});
