// Bencode (BEP 3). A dictionary's keys are strings with one character for each byte.

import { concat, fromText, toLatin1, toText } from "./bytes.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @typedef {number | Bytes | Value[] | Dictionary} Value
 * @typedef {number | string | {[key: string]: Plain}} Plain
 */

const MAX_DEPTH = 64;
const MAX_VALUES = 1_000_000;
const [DICTIONARY, END, INTEGER, LIST, COLON] = fromText("deil:");

/** The getters return undefined for a key that is missing or has another type. */
export class Dictionary {
  /** @type {Map<string, Value>} */
  entries = new Map();
  /** The bytes that it was read from, which an info-hash is taken of. */
  encoded = new Uint8Array();

  /** @param {string} key */
  number(key) {
    const value = this.entries.get(key);
    return typeof value === "number" ? value : undefined;
  }

  /** @param {string} key */
  bytes(key) {
    const value = this.entries.get(key);
    return value instanceof Uint8Array ? value : undefined;
  }

  /** @param {string} key */
  text(key) {
    const value = this.bytes(key);
    return value && toText(value);
  }

  /**
   * The strings under a key, however deep they lie in lists.
   * @param {string} key
   */
  texts(key) {
    /** @type {(value: Value | undefined) => string[]} */
    const within = (value) =>
      Array.isArray(value) ? value.flatMap(within) : value instanceof Uint8Array ? [toText(value)] : [];
    return within(this.entries.get(key));
  }

  /** @param {string} key */
  dictionary(key) {
    const value = this.entries.get(key);
    return value instanceof Dictionary ? value : undefined;
  }
}

/**
 * Reads the dictionary that the bytes begin with. Its `encoded` tells where it ends.
 * @param {Bytes} bytes
 */
export function decode(bytes) {
  let at = 0;
  let values = 0;
  /** @param {string} what */
  const malformed = (what) => new Error(`malformed bencode at byte ${at}: ${what}`);

  /** @param {number} end the byte behind the digits */
  function integer(end) {
    const length = bytes.subarray(at, at + 21).indexOf(end);
    const digits = toLatin1(bytes.subarray(at, at + Math.max(0, length)));
    if (!/^-?\d+$/.test(digits)) throw malformed("a number is missing");
    at += length + 1;
    return Number(digits);
  }

  function string() {
    const length = integer(COLON);
    if (length < 0 || at + length > bytes.length) throw malformed("a string is cut off");
    at += length;
    return bytes.subarray(at - length, at);
  }

  /** @type {(depth: number) => Value} */
  function value(depth) {
    if (depth > MAX_DEPTH || ++values > MAX_VALUES) throw malformed("it is nested too deeply, or too long");
    const start = at;
    if (![DICTIONARY, INTEGER, LIST].includes(bytes[start])) return string();
    at++;
    if (bytes[start] === INTEGER) return integer(END);
    const made = bytes[start] === LIST ? /** @type {Value[]} */ ([]) : new Dictionary();
    while (bytes[at] !== END) {
      if (Array.isArray(made)) made.push(value(depth + 1));
      else made.entries.set(toLatin1(string()), value(depth + 1));
    }
    at++;
    if (made instanceof Dictionary) made.encoded = bytes.subarray(start, at);
    return made;
  }

  const whole = value(0);
  if (!(whole instanceof Dictionary)) throw malformed("it is no dictionary");
  return whole;
}

/** @type {(value: Plain) => Bytes} */
export function encode(value) {
  if (typeof value === "number") return fromText(`i${value}e`);
  if (typeof value === "string") return fromText(`${fromText(value).length}:${value}`);
  const entries = Object.keys(value)
    .sort()
    .flatMap((key) => [encode(key), encode(value[key])]);
  return concat([fromText("d"), ...entries, fromText("e")]);
}
