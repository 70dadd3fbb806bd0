// Takes the page's offer to install ggml, and prints what the page says before and afterwards. .ci/gpu-offer.sh gives it the page's address.

import { chromium } from "playwright-core";

const browser = await chromium.launch({
  executablePath: "/usr/bin/chromium",
  args: ["--disable-gpu", "--disable-quic"],
});
const page = await browser.newPage();
page.setDefaultTimeout(300_000);
const offer = page.locator("#gpu-offer");
await page.goto(process.argv[2]);
await offer.waitFor();
console.log(await offer.innerText());
await offer.getByRole("button", { name: "Install ggml" }).click();
await offer.getByRole("button", { name: "Close" }).waitFor();
console.log(await offer.innerText());
await browser.close();
