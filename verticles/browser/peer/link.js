// Reads magnet links and .torrent files.

import { decode } from "./bencode.js";
import { toHex } from "./bytes.js";
import { reasonOf, SwarmError } from "./errors.js";

/**
 * @import { Bytes } from "./bytes.js"
 *
 * @typedef {object} Link Hashes are lower-case hex.
 * @property {string} [v1]
 * @property {string} [v2]
 * @property {string[]} trackers
 * @property {string[]} webSeeds
 * @property {Bytes} [info]
 * @property {Bytes} [layer] the first piece layer, not yet checked
 */

const BASE32 = "abcdefghijklmnopqrstuvwxyz234567";

/**
 * @param {string} text a link as it was pasted
 * @returns {Link}
 */
export function parseMagnet(text) {
  const query = text
    .replace(/[\r\n\t]/g, "")
    .replaceAll("&amp;", "&")
    .match(/^[\s"'<]*magnet:\?(.*?)[\s"'>]*$/i)?.[1];
  if (query === undefined) throw new SwarmError("malformed", "That is no magnet link: it must begin with magnet:?");
  // A plus sign is a blank only in a name. In an address it is itself.
  const fields = [...new URLSearchParams(query.replaceAll("+", "%2B"))];
  /** @param {string} name */
  const all = (name) =>
    fields.filter(([key]) => key.toLowerCase().replace(/\.\d+$/, "") === name).map(([, value]) => value.trim());
  /** @type {(name: string, form: RegExp) => string | undefined} */
  const first = (name, form) => all(name).flatMap((value) => value.toLowerCase().match(form)?.[1] ?? [])[0];

  const base32 = first("xt", /^urn:btih:([a-z2-7]{32})$/);
  const v1 = first("xt", /^urn:btih:([\da-f]{40})$/) ?? (base32 && fromBase32(base32));
  const v2 = first("xt", /^urn:btmh:1220([\da-f]{64})$/);
  if (!v1 && !v2) {
    throw new SwarmError("malformed", "The magnet link has no valid xt=urn:btih: or xt=urn:btmh:. Copy all of it.");
  }
  return { v1, v2, trackers: all("tr"), webSeeds: all("ws") };
}

/** @param {string} text */
function fromBase32(text) {
  const bits = Array.from(text, (digit) => BASE32.indexOf(digit).toString(2).padStart(5, "0")).join("");
  return toHex(Uint8Array.from(bits.match(/.{8}/g) ?? [], (byte) => Number.parseInt(byte, 2)));
}

/**
 * @param {Bytes} bytes
 * @returns {Link}
 */
export function parseTorrent(bytes) {
  try {
    const torrent = decode(bytes);
    const info = torrent.dictionary("info")?.encoded;
    if (!info) throw new Error("it has no info dictionary");
    const [layer] = torrent.dictionary("piece layers")?.entries.values() ?? [];
    return {
      trackers: [...torrent.texts("announce"), ...torrent.texts("announce-list")],
      webSeeds: torrent.texts("url-list"),
      info,
      layer: layer instanceof Uint8Array ? layer : undefined,
    };
  } catch (failure) {
    throw new SwarmError("malformed", `That is no .torrent file (${reasonOf(failure)}).`);
  }
}
