import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import axe from "axe-core";

export const repository = fileURLToPath(new URL("../../../../..", import.meta.url));

/**
 * Leaves a screenshot, and checks the page's accessibility.
 * @param {import("playwright-core").Page} page
 * @param {string} name
 */
export async function inspect(page, name) {
  await page.screenshot({ path: `${repository}/target/page/${name}.png` });
  await page.evaluate(`window.axe || (() => {${axe.source}})(), null`);
  const violations = await page.evaluate(
    "axe.run({ resultTypes: ['violations'] }).then((all) => all.violations.map((one) => one.id + one.nodes[0].html))",
  );
  assert.deepEqual(violations, []);
  assert.deepEqual(await page.locator("[hidden]:visible").allTextContents(), [], "a style shows what is hidden");
}

/** @type {import("playwright-core").BrowserContextOptions} */
export const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true, reducedMotion: "reduce" };

/**
 * Inspects the page at a phone's size in both themes, and checks that nothing sticks out of the screen.
 * @param {import("playwright-core").Page} page
 * @param {string} name
 */
export async function inspectPhone(page, name) {
  const size = page.viewportSize();
  await page.setViewportSize({ width: 390, height: 844 });
  for (const colorScheme of /** @type {const} */ (["dark", "light"])) {
    await page.emulateMedia({ colorScheme });
    await inspect(page, `${name}-${colorScheme}`);
  }
  const wide = () => [...document.querySelectorAll("html, dialog")].filter((e) => e.scrollWidth > e.clientWidth).length;
  assert.equal(await page.evaluate(wide), 0);
  if (size) await page.setViewportSize(size);
}
