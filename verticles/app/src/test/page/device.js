// A device that keeps a model, and what may befall it. failover.test.js uses this.

import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFile } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { basename } from "node:path";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { steer } from "./steering.js";
import { shoal } from "./swarm.js";

/** @import { Browser, BrowserContext, BrowserContextOptions, Page } from "playwright-core" */

const STORY = "Once upon a time";

/** A device's way to the machine. The browser's own offline mode does not hold for a page that its service worker has opened. */
class Network {
  address = "";
  #isUp = true;
  /** @type {Set<import("node:net").Socket>} */
  #sockets = new Set();

  /** @param {string} machine */
  async leadTo(machine) {
    const { port, hostname } = new URL(machine);
    const server = createServer((near) => {
      if (!this.#isUp) return near.destroy();
      this.#sockets.add(near);
      pipeline(near, connect(Number(port), hostname), near, () => this.#sockets.delete(near.destroy()));
    });
    await once(server.listen(0, "127.0.0.1").unref(), "listening");
    this.address = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
    return this;
  }

  cut() {
    this.#isUp = false;
    for (const socket of this.#sockets) socket.destroy();
  }

  mend() {
    this.#isUp = true;
  }
}

export class Device {
  /** @type {string[]} */
  errors = [];

  /**
   * @param {Browser} browser
   * @param {string} address
   * @param {BrowserContextOptions & {first?: () => void}} options `first` runs before each page's own scripts
   */
  static async open(browser, address, { first, ...options } = {}) {
    const context = await browser.newContext({ reducedMotion: "reduce", ...options });
    context.setDefaultTimeout(120_000);
    await context.addInitScript(() => localStorage.setItem("shoal.temperature", "0"));
    if (first) await context.addInitScript(first);
    const device = new Device(context, await context.newPage(), await new Network().leadTo(address));
    await device.page.goto(device.network.address);
    return device;
  }

  /**
   * @param {BrowserContext} context
   * @param {Page} page
   * @param {Network} network
   */
  constructor(context, page, network) {
    this.network = network;
    this.context = context;
    this.page = page;
    page.on("pageerror", (error) => this.errors.push(String(error.stack)));
    page.on("console", (line) => line.text().includes("Content Security") && this.errors.push(line.text()));
  }

  /** @param {string} name */
  press = (name) => this.page.getByRole("button", { name, exact: true }).click();

  /** @param {RegExp} words in the menu's part for the kept model */
  says = (words) => this.page.locator("#keep", { hasText: words }).waitFor();

  /** @param {string} model */
  async choose(model) {
    await this.page.getByText("Without a network").click();
    await this.page.getByLabel("What to keep").selectOption(model);
  }

  /** @param {string} model */
  async keep(model) {
    await this.choose(model);
    await this.press("Keep on this device");
    await this.isReady();
  }

  async isReady() {
    await this.says(/Remove from this device/);
    await this.page.locator("#keep-progress").waitFor({ state: "hidden" });
    assert.match(await this.page.locator("#keep").innerText(), /answers on this device when no machine/);
  }

  /** @param {string} text */
  async send(text) {
    await this.page.getByLabel("Message", { exact: true }).fill(text);
    await this.press("Send");
    return this.page.locator(".assistant").last();
  }

  /** @param {string} text */
  async ask(text) {
    const reply = await this.send(text);
    await reply.getByRole("button", { name: "Retry" }).waitFor();
    return reply.innerText();
  }

  async loseNetwork() {
    this.network.cut();
    await this.page.reload();
  }

  /** Freezes the tab as a phone's system does, and wakes it. */
  async freeze() {
    // Playwright's own session keeps the page in front, where it would not freeze.
    const system = Reflect.get(this.page, "_connection").toImpl(this.page).delegate._mainFrameSession._client;
    await system.send("Emulation.setFocusEmulationEnabled", { enabled: false });
    await system.send("Page.setWebLifecycleState", { state: "frozen" });
    await system.send("Page.setWebLifecycleState", { state: "active" });
    await system.send("Emulation.setFocusEmulationEnabled", { enabled: true });
  }

  async close() {
    await this.context.close();
    this.network.cut();
    assert.deepEqual(this.errors, []);
  }
}

/** Runs in a page: flips a bit in the middle of each file of shoal-peer. */
async function damageStorage() {
  const folder = await (await navigator.storage.getDirectory()).getDirectoryHandle("shoal-peer");
  for await (const handle of folder.values()) {
    if (handle.kind !== "file") continue;
    const bytes = await (await handle.getFile()).bytes();
    bytes[bytes.length >> 1] ^= 1;
    const writer = await handle.createWritable();
    await writer.write(bytes);
    await writer.close();
  }
}

/**
 * @param {Browser} browser
 * @param {string} address
 * @param {string} file of a tiny model in the swarm, which continues stories
 */
export function testMishaps(browser, address, file) {
  const model = basename(file);

  test("a device is offered only what it can hold, is told when its storage is full, and hands its copy on", async () => {
    const first = () => Object.defineProperty(navigator, "deviceMemory", { value: 0.25 });
    const device = await Device.open(browser, address, { first });
    await device.choose(model);
    assert.equal(await device.page.locator("#keep-model option").count(), 1);
    assert.equal(
      await device.page.evaluate(async () => (await caches.match("page/lib/wllama/wllama.wasm"))?.ok),
      undefined,
    );
    const system = await device.context.newCDPSession(device.page);
    const origin = device.network.address;
    await system.send("Storage.overrideQuotaForOrigin", { origin, quotaSize: 1 });
    await device.press("Keep on this device");
    await device.says(/The browser has no room for the model/);
    await system.send("Storage.overrideQuotaForOrigin", { origin });
    await device.press("Fetch again");
    await device.isReady();

    // The machine gives this phone nothing, so all comes from the other tab.
    const noWebSeed = () => {
      const send = fetch;
      window.fetch = (address, options) =>
        String(address).endsWith("/file") ? Promise.reject(new TypeError()) : send(address, options);
    };
    const phone = await Device.open(browser, address, { first: noWebSeed });
    await phone.keep(model);
    await phone.says(/[\d.]+ MB of it came from other tabs/);
    await phone.close();
    await device.press("Remove from this device");
    const left = await device.page.evaluate(async () => {
      await import(`${location.origin}/page/peer/index.js`);
      const folder = await (await navigator.storage.getDirectory()).getDirectoryHandle("shoal-peer");
      return navigator.locks.request("shoal-copy", async () => (await folder.keys().next()).value);
    });
    assert.equal(left, undefined);
    await device.close();
  });

  test("a damaged or cleared copy is named, costs no conversation, and is fetched again", async () => {
    const device = await Device.open(browser, address);
    const { page } = device;
    await device.keep(model);
    await device.loseNetwork();
    await page.evaluate(damageStorage);
    await (await device.send(STORY)).getByText(/A piece of the kept model is damaged. Fetch it again/).waitFor();
    device.network.mend();
    await device.press("Fetch again");
    await device.isReady();
    await device.says(/1 damaged piece had to be fetched again/);

    await device.loseNetwork();
    await page.evaluate(async () =>
      (await navigator.storage.getDirectory()).removeEntry("shoal-peer", { recursive: true }),
    );
    device.network.mend();
    await page.reload();
    await device.says(/The browser has cleared the kept model/);
    assert.match(await page.locator(".user").innerText(), new RegExp(STORY));
    await device.close();
  });

  test("a second tab answers in a browser like Safari, without threads or WebGPU, and through a freeze", async () => {
    const first = () => {
      Reflect.deleteProperty(WebAssembly, "Suspending");
      Reflect.deleteProperty(Navigator.prototype, "gpu");
      Reflect.deleteProperty(window, "SharedArrayBuffer");
      Object.defineProperty(window, "crossOriginIsolated", { value: false });
    };
    const device = await Device.open(browser, address, { first });
    await device.keep(model);
    await device.says(/neither WebGPU nor threads for it, so one core computes/);
    const second = new Device(device.context, await device.context.newPage(), device.network);
    device.network.cut();
    await second.page.goto(device.network.address);
    // The answer must not end before the freeze.
    await second.page.evaluate(() => {
      const woken = new Promise((resolve) => document.addEventListener("resume", resolve));
      const send = fetch;
      window.fetch = (address, options) =>
        String(address).endsWith(".wasm") ? woken.then(() => send(address, options)) : send(address, options);
    });
    const reply = await second.send(STORY);
    await reply.getByText(/Loading the model/).waitFor();
    await second.freeze();
    await reply.locator(".answer", { hasText: /girl|boy|little/ }).waitFor();
    await reply.getByText(/The system paused this tab meanwhile/).waitFor();
    await second.close();
  });

  test("a kept model goes on with another model's answer only when the user says so", async () => {
    const device = await Device.open(browser, address);
    await device.keep(model);
    await device.page.getByLabel("Model", { exact: true }).selectOption({ index: 0 });
    assert.notEqual(await device.page.locator("#model").inputValue(), model);
    await steer(device.page, () => {
      device.network.cut();
      return {};
    });
    const reply = await device.send(STORY);
    await reply.getByRole("button", { name: `Let ${model} answer on this device` }).click();
    await reply.locator(".answer", { hasText: /girl|boy|little/ }).waitFor();
    await device.close();
  });

  test("a copy stays whole when the swarm gets its file again under another name", async () => {
    const device = await Device.open(browser, address);
    await device.keep(model);
    await copyFile(file, "renamed.gguf");
    assert.deepEqual(await once(shoal("rm", model), "exit"), [0, null]);
    assert.deepEqual(await once(shoal("pull", "./renamed.gguf"), "exit"), [0, null]);
    const invited = device.page.waitForResponse(/copies\/\w+$/);
    await device.page.reload();
    assert.match((await (await invited).json()).magnet, /renamed/);
    await device.page.evaluate(() => navigator.locks.request("shoal-copy", () => {})); // The copy has been verified.
    assert.match(String(await device.page.locator("#keep").textContent()), /answers on this device when no machine/);
    await device.close();
  });
}
