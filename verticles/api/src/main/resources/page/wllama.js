// Runs a model in this browser, by wllama. That library is loaded only here.

/**
 * @import { Model } from "./models.js"
 * @import { P2PSwarm } from "./peer/index.js"
 */

/** A phone needs minutes to read more, and the KV cache competes with the weights for its memory. */
export const CONTEXT = 4096;
const FOLDER = "page/lib/wllama/";

function hasMemory64() {
  try {
    return Boolean(Reflect.construct(WebAssembly.Memory, [{ address: "i64", initial: 1n }]));
  } catch {
    return false;
  }
}

/** Safari lacks these two features, and needs a slower build. */
const isCompat = !("Suspending" in (globalThis.WebAssembly ?? {}) && hasMemory64());
const BUILD = isCompat ? ["compat/wllama.wasm", "compat/wllama.js"] : ["wllama.wasm"];

/** What must be kept for this browser to load a model without a network. */
export const FILES = ["index.min.js", ...BUILD].map((name) => FOLDER + name);

/** A GPU that is simulated in software is slower than the processor. */
async function hasGpu() {
  const adapter = await navigator.gpu?.requestAdapter().catch(() => null);
  return Boolean(!isCompat && adapter?.features.has("shader-f16") && !adapter.info.isFallbackAdapter);
}

/** Says what slows this browser down, if anything does. */
export async function handicap() {
  if (await hasGpu()) return "";
  if (crossOriginIsolated) return "This browser has no WebGPU for it, so the processor computes.";
  return "This browser has neither WebGPU nor threads for it, so one core computes, which is slow.";
}

/** Bytes of a swarm, read only when wllama asks for them. A plain Blob would put the model into memory twice. */
class SwarmBlob extends Blob {
  #swarm;
  #range;

  /**
   * @param {P2PSwarm} swarm
   * @param {{offset: number, size: number}} range
   */
  constructor(swarm, range) {
    super();
    this.#swarm = swarm;
    this.#range = range;
    Object.defineProperty(this, "size", { value: range.size });
  }

  slice(start = 0, end = this.size) {
    const size = Math.max(0, Math.min(end, this.size) - start);
    return new SwarmBlob(this.#swarm, { offset: this.#range.offset + Math.min(start, this.size), size });
  }

  async arrayBuffer() {
    const bytes = await this.#swarm.read(this.#range, { wait: false });
    return bytes.length === bytes.buffer.byteLength ? bytes.buffer : bytes.slice().buffer;
  }
}

/**
 * @param {P2PSwarm} swarm has all of the model, and may be left afterwards
 * @param {Model} model
 * @returns {Promise<Wllama>}
 */
export async function loadModel(swarm, model) {
  /** @type {{Wllama: typeof Wllama}} */
  const library = await import(new URL(FILES[0], location.href).href);
  // Not every browser lets wllama's own worker reach the kept files, so the page fetches them.
  const [binary, code] = await Promise.all(FILES.slice(1).map(async (path) => (await fetch(path)).blob()));
  const wasm = URL.createObjectURL(binary);
  const file = new SwarmBlob(swarm, { offset: 0, size: swarm.getStats().size });

  /** @param {boolean} onGpu */
  async function load(onGpu) {
    const engine = new library.Wllama(
      { default: wasm },
      { suppressNativeLog: true, logger: { ...console, debug() {} } },
    );
    engine.setCompat(code ? { wasm, worker: { code: await code.text() } } : null, "firefox_safari");
    try {
      // Stop is heard only between batches, so they are small.
      await engine.loadModel([file], {
        n_ctx: model.context_length,
        n_batch: 64,
        n_parallel: 1,
        n_gpu_layers: onGpu ? undefined : 0,
      });
      if (!engine.getLoadedContextInfo().n_vocab) throw new Error("wllama does not know this kind of model");
      return engine;
    } catch (failure) {
      await engine.exit();
      throw failure;
    }
  }

  try {
    return await ((await hasGpu()) ? load(true).catch(() => load(false)) : load(false));
  } finally {
    URL.revokeObjectURL(wasm);
  }
}
