import { MIB } from "./bytes.js";
import { SwarmError } from "./errors.js";

/** @import { Options } from "./index.js" */

const MAX_SERVERS = 16;

/** index.d.ts explains each. */
const NUMBERS = {
  maxPeers: 30,
  maxParallel: 4,
  quotaBytes: 8192 * MIB,
  memoryBytes: 256 * MIB,
  uploadBytesPerSecond: Infinity,
  relayBytes: 2048 * MIB,
  relayBytesPerPeer: 500 * MIB,
  peerWaitMs: 6000,
  timeoutMs: 5000,
  silenceMs: 15_000,
};

const MAY_BE_ZERO = [
  "quotaBytes",
  "memoryBytes",
  "uploadBytesPerSecond",
  "relayBytes",
  "relayBytesPerPeer",
  "peerWaitMs",
];

/** @param {Options} options */
export function withDefaults(options) {
  const numbers = { ...NUMBERS };
  for (const name of /** @type {(keyof typeof NUMBERS)[]} */ (Object.keys(NUMBERS))) {
    const value = options[name] ?? NUMBERS[name];
    const least = MAY_BE_ZERO.includes(name) ? 0 : 1;
    if (typeof value !== "number" || !(value >= least)) {
      throw new SwarmError("malformed", `The option ${name} is ${value}; it must be a number of at least ${least}.`);
    }
    numbers[name] = value;
  }
  if (
    options.iceTransportPolicy === "relay" &&
    !options.iceServers?.length &&
    typeof options.iceServers !== "function"
  ) {
    throw new SwarmError("malformed", 'The iceTransportPolicy "relay" needs a TURN server in iceServers.');
  }
  return { ...options, ...numbers };
}

/**
 * The addresses that a tab can use, once each. It cannot reach a link's trackers by UDP or HTTP.
 * @param {string[]} addresses
 * @param {RegExp} schemes
 */
export function usable(addresses, schemes) {
  const urls = addresses.flatMap((address) =>
    URL.canParse(address, location.href) ? new URL(address, location.href) : [],
  );
  return [...new Set(urls.filter((url) => schemes.test(url.protocol)).map(String))].slice(0, MAX_SERVERS);
}

/** @returns {string | undefined} why this page cannot be a peer */
export function whyUnsupported() {
  if (!globalThis.isSecureContext) {
    return "This page is no secure context, so the browser gives it no WebCrypto to verify with. Open it by https or on localhost.";
  }
  return "RTCPeerConnection" in globalThis
    ? undefined
    : "This browser has no WebRTC. Switch it on, or use another one.";
}
