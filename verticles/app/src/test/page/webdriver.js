// Drives the system's Firefox and WebKit by WebDriver's commands. Playwright knows only builds of its own.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { connect } from "node:net";
import { resolve } from "node:path";
import { setTimeout } from "node:timers/promises";

const PATIENCE_MILLIS = 120_000;
const CAPABILITIES = { timeouts: { implicit: PATIENCE_MILLIS } };
const MARIONETTE_PORT = 2828;
const WEBKIT_PORT = 4444;
/** Marionette's name of each command, and its path in WebDriver's own protocol. */
const PATHS = {
  Navigate: "url",
  Refresh: "refresh",
  FindElement: "element",
  ElementClick: "element/ID/click",
  ElementSendKeys: "element/ID/value",
  ExecuteScript: "execute/sync",
};

/** @typedef {(command: keyof typeof PATHS, fields?: Record<string, unknown>) => Promise<object>} Send */

export class Driven {
  /**
   * @param {Send} send
   * @param {() => void} close
   */
  constructor(send, close) {
    this.send = send;
    this.close = close;
  }

  /** @param {string} xpath is waited for */
  async find(xpath) {
    const search = () => this.send("FindElement", { using: "xpath", value: xpath });
    // WebKit ends a search when the page that it began in is left.
    return Object.values(
      await search().catch((fault) => (fault.message.startsWith("no such frame") ? search() : Promise.reject(fault))),
    )[0];
  }

  /** @param {string} xpath */
  async click(xpath) {
    await this.send("ElementClick", { id: await this.find(xpath) });
  }

  /**
   * @param {string} xpath
   * @param {string} text or the path of a file, for a field that takes files
   */
  async type(xpath, text) {
    await this.send("ElementSendKeys", { id: await this.find(xpath), text });
  }
}

/**
 * @template T
 * @param {() => Promise<T>} attempt fails until a program listens, which it does not announce
 */
async function onceListening(attempt) {
  for (const end = Date.now() + PATIENCE_MILLIS; Date.now() < end; await setTimeout(100)) {
    const made = await attempt().catch(() => undefined);
    if (made) return made;
  }
  return attempt();
}

export async function firefox() {
  mkdirSync("firefox");
  const program = spawn("firefox-esr", ["--headless", "--marionette", "--profile", resolve("firefox")], {
    stdio: "ignore",
  });
  const socket = await onceListening(async () => {
    const made = connect(MARIONETTE_PORT, "127.0.0.1");
    await once(made, "connect");
    return made;
  });
  const chunks = socket[Symbol.asyncIterator]();
  /** A message is its length, a colon, and JSON. Only one is under way at a time. */
  async function receive() {
    for (let bytes = Buffer.alloc(0); ; ) {
      bytes = Buffer.concat([bytes, (await chunks.next()).value]);
      const body = bytes.subarray(bytes.indexOf(":") + 1);
      if (body.length === Number.parseInt(bytes.toString(), 10)) return JSON.parse(body.toString());
    }
  }
  /** @type {(command: string, fields?: object) => Promise<object>} */
  async function send(command, fields = {}) {
    const text = JSON.stringify([0, 1, `WebDriver:${command}`, fields]);
    socket.write(`${Buffer.byteLength(text)}:${text}`);
    const [, , error, result] = await receive();
    if (error) throw new Error(error.message);
    return result.value;
  }
  await receive();
  await send("NewSession", CAPABILITIES);
  return new Driven(send, () => {
    socket.destroy();
    program.kill("SIGKILL");
  });
}

export async function webKit() {
  const screen = spawn("Xvfb", ["-displayfd", "1", "-nolisten", "unix", "-nolock"], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  const DISPLAY = `:${String(await once(screen.stdout, "data")).trim()}`;
  const env = { ...process.env, DISPLAY, WEBKIT_DISABLE_COMPOSITING_MODE: "1" };
  const driver = spawn("WebKitWebDriver", [`--port=${WEBKIT_PORT}`], { stdio: "ignore", env });
  /** @type {(path: string, fields: object) => Promise<{sessionId: string}>} */
  async function post(path, fields) {
    const answer = await fetch(`http://127.0.0.1:${WEBKIT_PORT}/${path}`, {
      method: "POST",
      body: JSON.stringify(fields),
    });
    const { value } = await answer.json();
    if (!answer.ok) throw new Error(`${value.error}: ${JSON.stringify(fields)}`);
    return value;
  }
  await onceListening(() => fetch(`http://127.0.0.1:${WEBKIT_PORT}/status`));
  const { sessionId } = await post("session", { capabilities: { alwaysMatch: CAPABILITIES } });
  return new Driven(
    (command, fields = {}) => post(`session/${sessionId}/${PATHS[command].replace("ID", String(fields.id))}`, fields),
    () => {
      driver.kill();
      screen.kill();
    },
  );
}
