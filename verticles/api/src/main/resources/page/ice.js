// What a machine tells a tab that wants to connect to other peers.

/**
 * @typedef {object} Ice
 * @property {RTCIceServer[]} ice_servers
 * @property {number} ice_seconds
 * @property {RTCIceTransportPolicy} ice_transport_policy
 * @property {number} relay_bytes
 * @property {number} relay_bytes_per_peer
 */

/**
 * TURN credentials are renewed halfway through their life. The old ones serve while the machine is away.
 * @param {Ice} first
 * @param {() => Promise<Ice>} askAgain
 * @returns {import("./peer/index.js").Options}
 */
export function iceOptions(first, askAgain) {
  let latest = Promise.resolve(first);
  let askedAt = Date.now();
  return {
    async iceServers() {
      if (first.ice_servers.length && Date.now() - askedAt > 500 * first.ice_seconds) {
        const older = latest;
        askedAt = Date.now();
        latest = askAgain().catch(() => older);
      }
      return (await latest).ice_servers;
    },
    iceTransportPolicy: first.ice_transport_policy,
    relayBytes: first.relay_bytes,
    relayBytesPerPeer: first.relay_bytes_per_peer,
  };
}
