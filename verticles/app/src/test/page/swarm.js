// Starts Shoal's processes for the browser test. SHOAL_COMMAND is the program as a JSON list of words.

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

const [program, ...flags] = JSON.parse(process.env.SHOAL_COMMAND ?? "");

/** @param {string[]} words */
export function shoal(...words) {
  const child = spawn(program, [...flags, ...words], { stdio: ["ignore", "pipe", "inherit"] });
  process.on("exit", () => child.kill("SIGKILL"));
  return child;
}

/** @param {ReturnType<typeof shoal>} up */
export async function pageAddress(up) {
  for await (const line of createInterface(up.stdout)) {
    const address = line.match(/http:\S+/);
    if (address) return address[0];
  }
  throw new Error("shoal up ended without an address");
}
