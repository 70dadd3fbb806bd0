// Compiles only while the module does what peer/index.d.ts declares.

import * as disk from "../peer/disk.js";
import * as doppler from "../peer/doppler.js";
import * as dopplerState from "../peer/doppler-state.js";
import * as errors from "../peer/errors.js";
import * as experts from "../peer/experts.js";
import type * as Declared from "../peer/index.js";
import * as options from "../peer/options.js";
import * as swarm from "../peer/swarm.js";
import * as tracker from "../peer/tracker.js";

export const module: Omit<typeof Declared, "Emitter"> = {
  ...disk,
  ...doppler,
  ...dopplerState,
  ...errors,
  ...experts,
  ...options,
  ...swarm,
  ...tracker,
};
