export { clearStorage } from "./disk.js";
export { dopplerPaging, p2pTransport, shardLoader, withExpertGroups } from "./doppler.js";
export { dopplerPrefill, dopplerPrefix } from "./doppler-state.js";
export { SwarmError } from "./errors.js";
export { getShardsForExpert } from "./experts.js";
export { whyUnsupported } from "./options.js";
export { P2PSwarm } from "./swarm.js";
export { TrackerClient } from "./tracker.js";
