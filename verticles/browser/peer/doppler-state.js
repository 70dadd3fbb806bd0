// Moves the KV cache of an unmodified Doppler pipeline to and from the parts of a remote prefill.

import { SwarmError } from "./errors.js";

/**
 * @import { DopplerCache, DopplerPipeline, DopplerStateOptions }  from "./index.js"
 * @import { PrefillChoice, PrefillRequest, StatePart } from "./index.js"
 */

const PAGE = 16;
const PART_TOKENS = 512;
/** In q8_0, so many numbers share a scale of two bytes. */
const BLOCK = 32;
/** WebGPU's flags, which TypeScript does not declare. */
const [MAP_READ, COPY_SRC, COPY_DST] = [1, 4, 8];

/** @param {string | undefined} type */
function floatsOf(type) {
  if (type === "f32") return Float32Array;
  if (type === "f16" && "Float16Array" in globalThis) return Float16Array;
  throw new SwarmError("unsupported", `Keys and values cannot be ${type} here. Use the cacheType f32.`);
}

/** @param {DopplerPipeline} pipeline */
function plainCache({ kvCache, modelConfig }) {
  const isRecurrent = modelConfig.layerTypes?.some((type) => !type.endsWith("attention") || type.startsWith("linear"));
  if (kvCache.layout !== "contiguous" || kvCache.windowSize || !kvCache.kvSize || isRecurrent) {
    throw new SwarmError(
      "unsupported",
      "Only a contiguous KV cache, without a window or a recurrent state, can travel.",
    );
  }
  return kvCache;
}

/**
 * Visits each number of some positions with its two places: in Doppler's rows, and in the pages that travel.
 * @param {DopplerCache} cache
 * @param {number} count of positions
 * @param {DopplerStateOptions} options
 * @param {(inRows: number, keyInPages: number, valueInPages: number) => void} visit
 */
function eachNumber({ numHeads, headDim, kvSize }, count, { interleavedKeys }, visit) {
  const half = headDim / 2;
  for (let position = 0, inRows = 0; position < count; position++) {
    const slot = position % PAGE;
    for (let head = 0; head < numHeads; head++) {
      const keys = 2 * (position - slot) * kvSize + head * PAGE * headDim;
      for (let column = 0; column < headDim; column++) {
        const keyColumn = interleavedKeys ? 2 * (column % half) + Math.floor(column / half) : column;
        visit(inRows++, keys + keyColumn * PAGE + slot, keys + PAGE * kvSize + slot * headDim + column);
      }
    }
  }
}

/**
 * @param {DopplerCache} cache
 * @param {number} count of positions
 */
const pagedLength = ({ kvSize }, count) => 2 * kvSize * PAGE * Math.ceil(count / PAGE);

/**
 * @param {DopplerCache} cache
 * @param {number} count of positions
 * @param {Uint8Array<ArrayBuffer>} bytes
 * @param {string} type
 * @returns {ArrayLike<number> | undefined} nothing if the bytes are too few or too many
 */
function numbersOf(cache, count, bytes, type) {
  const length = pagedLength(cache, count);
  if (type !== "q8_0") {
    const Floats = floatsOf(type);
    return bytes.length === length * Floats.BYTES_PER_ELEMENT ? new Floats(bytes.slice().buffer) : undefined;
  }
  if (bytes.length !== (length / BLOCK) * (BLOCK + 2)) return undefined;
  const numbers = new Float32Array(length);
  const levels = new Int8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let from = 0, to = 0; to < length; ) {
    // A page's keys come first, and interleave the blocks of its positions. Its values do not.
    const lanes = Math.floor(to / (PAGE * cache.kvSize)) % 2 ? 1 : PAGE;
    for (let lane = 0; lane < lanes; lane++) {
      const scale = fromHalf(bytes[from + 2 * lane] | (bytes[from + 2 * lane + 1] << 8));
      for (let i = lane; i < BLOCK * lanes; i += lanes) numbers[to + i] = scale * levels[from + 2 * lanes + i];
    }
    from += lanes * (BLOCK + 2);
    to += lanes * BLOCK;
  }
  return numbers;
}

/** @param {number} bits of a finite F16 that is not negative. Older browsers lack Float16Array. */
const fromHalf = (bits) => (bits < 1024 ? bits : (1024 + (bits & 1023)) * 2 ** ((bits >> 10) - 1)) / 2 ** 24;

/**
 * @param {GPUDevice} device
 * @param {GPUBuffer} source
 * @param {number} offset
 * @param {number} size
 */
async function readBack(device, source, offset, size) {
  const staging = device.createBuffer({ size, usage: MAP_READ | COPY_DST });
  const encoder = device.createCommandEncoder();
  encoder.copyBufferToBuffer(source, offset, staging, 0, size);
  device.queue.submit([encoder.finish()]);
  await staging.mapAsync(MAP_READ);
  const bytes = staging.getMappedRange().slice(0);
  staging.destroy();
  return bytes;
}

/**
 * @param {DopplerPipeline} pipeline
 * @param {DopplerStateOptions} options
 */
export const dopplerPrefill = (pipeline, options = {}) =>
  /**
   * @param {PrefillRequest} request
   * @returns {AsyncGenerator<StatePart>}
   */
  async function* ({ tokens, cacheType = "f16" }) {
    const [Own, Sent] = [floatsOf(plainCache(pipeline).kvDtype), floatsOf(cacheType)];
    pipeline.reset();
    const { cache } = await pipeline.prefillKVOnly("", { inputIds: Array.from(tokens), useChatTemplate: false });
    const rowBytes = cache.kvSize * Own.BYTES_PER_ELEMENT;
    try {
      for (let first = 0; first < tokens.length; first += PART_TOKENS) {
        const count = Math.min(PART_TOKENS, tokens.length - first);
        /** @param {GPUBuffer} buffer */
        const rowsOf = async (buffer) =>
          new Own(await readBack(pipeline.gpuContext.device, buffer, first * rowBytes, count * rowBytes));
        for (const [layer, { keysGPU, valuesGPU }] of cache.layers.entries()) {
          const [keys, values] = await Promise.all([keysGPU, valuesGPU].map(rowsOf));
          const pages = new Sent(pagedLength(cache, count));
          eachNumber(cache, count, options, (at, key, value) => {
            pages[key] = keys[at];
            pages[value] = values[at];
          });
          yield { layer, part: layer, snapshot: false, first, end: first + count, bytes: new Uint8Array(pages.buffer) };
        }
      }
    } finally {
      cache.destroy();
    }
  };

/**
 * @param {DopplerPipeline} pipeline
 * @param {PrefillRequest | PrefillChoice} request
 * @param {AsyncIterable<StatePart>} parts
 * @param {DopplerStateOptions} options
 */
export async function dopplerPrefix(pipeline, { tokens, cacheType = "f16" }, parts, options = {}) {
  const Own = floatsOf(plainCache(pipeline).kvDtype);
  const { device } = pipeline.gpuContext;
  pipeline.reset();
  const cache = pipeline.kvCache.clone();
  const misfit = new SwarmError("malformed", "The peer's state does not fit this model. Read the prompt here.");
  try {
    for await (const { layer, snapshot, first, end, bytes, cacheType: sent = String(cacheType) } of parts) {
      const count = end - first;
      const follows = !snapshot && cache.layers[layer]?.seqLen === first && count > 0 && end <= tokens.length;
      const pages = follows && numbersOf(cache, count, bytes, sent);
      if (!pages) throw misfit;
      const [keys, values] = [new Own(count * cache.kvSize), new Own(count * cache.kvSize)];
      eachNumber(cache, count, options, (at, key, value) => {
        keys[at] = pages[key];
        values[at] = pages[value];
      });
      const [keyBuffer, valueBuffer] = [keys, values].map((rows) => {
        const buffer = device.createBuffer({ size: rows.byteLength, usage: COPY_SRC | COPY_DST });
        device.queue.writeBuffer(buffer, 0, rows.buffer);
        return buffer;
      });
      cache.updateFromGPU(layer, keyBuffer, valueBuffer, first, count);
      keyBuffer.destroy();
      valueBuffer.destroy();
    }
    if (cache.layers.some(({ seqLen }) => seqLen !== tokens.length)) throw misfit;
  } catch (failure) {
    cache.destroy();
    throw failure;
  }
  return { cache, seqLen: tokens.length, tokens: Array.from(tokens) };
}
