// Starts Shoal's processes for the browser test. SHOAL_COMMAND is the program as a JSON list of words.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { request } from "node:http";
import { createInterface } from "node:readline";

const [program, ...flags] = JSON.parse(process.env.SHOAL_COMMAND ?? "");

/** @param {string[]} words */
export function shoal(...words) {
  const child = spawn(program, [...flags, ...words], { stdio: ["ignore", "pipe", "inherit"] });
  process.on("exit", () => child.kill("SIGKILL"));
  return child;
}

/**
 * @param {ReturnType<typeof shoal>} command
 * @param {RegExp} pattern
 */
async function printed(command, pattern) {
  for await (const line of createInterface(command.stdout)) {
    const found = line.match(pattern);
    if (found) return found[0];
  }
  throw new Error(`shoal ended without printing ${pattern}`);
}

/** @param {ReturnType<typeof shoal>} machine */
export const pageAddress = (machine) => printed(machine, /http:\S+/);

/** The address under which the page of the running machine may invite. */
export const ownPage = () => printed(shoal("invite", "--page"), /http:\S+/);

/** @param {ReturnType<typeof shoal>} command */
export const invitation = (command) => printed(command, /sh1-[-\w]+/);

/**
 * Asks for an invitation, and returns the answer's status. fetch could not set the Host header.
 * @param {string} address
 * @param {Record<string, string>} headers
 */
export async function invite(address, headers) {
  const asked = request(`${address}/v1/shoal/invitations`, {
    method: "POST",
    headers: { "Content-Type": "application/json", ...headers },
  });
  const [answer] = await once(asked.end('{"role": "ask"}'), "response");
  return answer.resume().statusCode;
}
