// A trained model is shown pictures on the page of a machine that runs already. TrainedPicturesIT runs this.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { chromium } from "playwright-core";
import { steer } from "./steering.js";

const [browserPath, api, folder] = process.argv.slice(2);
const browser = await chromium.launch({ executablePath: browserPath, args: ["--disable-gpu", "--disable-quic"] });
const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce" });
page.setDefaultTimeout(240_000);
await steer(page, () => ({ temperature: 0, max_tokens: 40 }));
await page.goto(new URL("/", api).href);

after(() => browser.close());

/** @param {string} question */
async function ask(question) {
  const answer = page.locator(".assistant").nth(await page.locator(".assistant").count());
  await page.getByLabel("Message", { exact: true }).fill(question);
  await page.getByRole("button", { name: "Send", exact: true }).click();
  await answer.getByRole("button", { name: "Retry" }).waitFor();
  return answer.innerText();
}

test("the model reads a word, and names its colour in the next turn", async () => {
  await page.setInputFiles("#files", `${folder}/both.png`);
  await page.getByAltText("both.png").waitFor();
  assert.match(await ask("What word is this?"), /ocean/i);
  assert.match(await ask("What colour are the letters?"), /green/i);
});

// The page saves a picture anew, so the tokens may differ from those recorded.
/** @type {Record<string, RegExp>} */
const expected = { "word.png": /ocean/i, "colour.png": /green/ };

for (const { picture, question } of JSON.parse(readFileSync(`${folder}/pictures.json`, "utf8")).cases) {
  test(`the model sees ${picture}`, async () => {
    await page.getByRole("button", { name: "New chat", exact: true }).click();
    await page.setInputFiles("#files", `${folder}/${picture}`);
    await page.getByAltText(picture).waitFor();
    assert.match(await ask(question), expected[picture]);
  });
}
