/** @import { ErrorCode } from "./index.js" */

export class SwarmError extends Error {
  /**
   * @param {ErrorCode} code
   * @param {string} message with cause and remedy
   */
  constructor(code, message) {
    super(message);
    this.name = "SwarmError";
    this.code = code;
  }
}

/** @param {unknown} failure */
export const reasonOf = (failure) => (failure instanceof Error ? failure.message : String(failure));

/**
 * Bounds a text that a stranger sent, before it goes into a message.
 * @param {unknown} text
 */
export const quoted = (text) => (typeof text === "string" ? text.replace(/\p{Cc}/gu, " ").slice(0, 300) : "");

/**
 * Shortens an address to its origin, since the rest may hold a passkey.
 * @param {string} url
 */
export const shown = (url) => (URL.canParse(url) ? new URL(url).origin : quoted(url));

/** @param {number} millis */
export const seconds = (millis) => `${Math.round(millis / 100) / 10} s`;

/** @param {number} bytes */
export const mebibytes = (bytes) => `${Math.round((10 * bytes) / 2 ** 20) / 10} MiB`;
