// What a device asks without a key: whether its link can still be used, and where the swarm can be reached. Of a secret only hashes
// travel, since the connection may not be encrypted.

/** @typedef {{lasting?: ?string, secure: ?string, fingerprint: ?string, link_is_open?: boolean}} Entrance */

export const SPENT = "This link has been used, or is older than a day. Ask whoever runs Shoal for a new link.";

/** @param {?string} ticket */
export const entrancePath = (ticket) => `v1/shoal/entrance${ticket ? `?link=${sha256(ticket.toLowerCase())}` : ""}`;

/** A name that ends in .local takes some resolvers two seconds. */
export const PROBE_MILLIS = 4000;

/** @param {string} origin a browser does not tell whether its name or its certificate failed */
export const works = (origin) =>
  fetch(origin, { method: "HEAD", mode: "no-cors", cache: "no-store", signal: AbortSignal.timeout(PROBE_MILLIS) }).then(
    () => true,
    () => false,
  );

/**
 * Whether a machine of this swarm answers there. Without a certificate it shows that by knowing the secret's hash.
 * @param {string} origin
 * @param {string} secret a ticket or a key
 */
export const isOfSwarm = async (origin, secret) =>
  origin.startsWith("https:") ? works(origin) : (await challenge(origin, secret)) === true;

/**
 * @param {string} origin
 * @param {string} secret
 * @returns {Promise<boolean | undefined>} whether the machine there knows the secret's hash; undefined if it does not say
 */
export async function challenge(origin, secret) {
  const hash = sha256(secret.toLowerCase());
  const nonce = Array.from(crypto.getRandomValues(new Uint8Array(16)), (each) => (each % 16).toString(16)).join("");
  try {
    const answer = await fetch(`${origin}/v1/shoal/entrance?challenge=${hash.slice(-8)}${nonce}`, {
      signal: AbortSignal.timeout(PROBE_MILLIS),
    });
    return (await answer.json()).proofs.includes(sha256(nonce + hash.slice(0, 32))) === true;
  } catch {
    return undefined;
  }
}

/**
 * SHA-256 (FIPS 180-4). Browsers offer theirs only to encrypted pages.
 * @param {string} text ASCII; no ticket or key is longer than the 55 characters that count
 */
function sha256(text) {
  /** @type {number[]} */
  const primes = [];
  for (let n = 2; primes.length < 64; n++) if (primes.every((prime) => n % prime)) primes.push(n);
  const fraction = (/** @type {number} */ root) => ((root % 1) * 2 ** 32) | 0;
  /** @type {(word: number, ...bits: number[]) => number} */
  const turned = (word, ...bits) => bits.reduce((all, by) => all ^ ((word >>> by) | (word << (32 - by))), 0);
  const words = new Int32Array(64);
  const padded = `${text.slice(0, 55)}\x80`;
  for (let i = 0; i < padded.length; i++) words[i >> 2] |= padded.charCodeAt(i) << (24 - 8 * (i % 4));
  words[15] = 8 * (padded.length - 1);
  const start = primes.slice(0, 8).map((prime) => fraction(Math.sqrt(prime)));
  const end = primes.reduce(([a, b, c, d, e, f, g, h], prime, i) => {
    const [early, late] = [words[i - 15], words[i - 2]];
    if (i >= 16)
      words[i] =
        words[i - 16] + words[i - 7] + (turned(early, 7, 18) ^ (early >>> 3)) + (turned(late, 17, 19) ^ (late >>> 10));
    const sum = h + turned(e, 6, 11, 25) + ((e & f) ^ (~e & g)) + fraction(Math.cbrt(prime)) + words[i];
    return [(sum + turned(a, 2, 13, 22) + ((a & b) ^ (a & c) ^ (b & c))) | 0, a, b, c, (d + sum) | 0, e, f, g];
  }, start);
  return end.map((word, i) => ((word + start[i]) >>> 0).toString(16).padStart(8, "0")).join("");
}
