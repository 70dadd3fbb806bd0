import { MIB } from "./bytes.js";

/**
 * @import { Bytes } from "./bytes.js"
 * @import { Shards } from "./shards.js"
 */

const READ_AHEAD = 8 * MIB;

/**
 * A range of the content in order. The shards just ahead are fetched before all others.
 * @param {Shards} shards
 * @param {{offset: number, size: number}} range
 * @param {{signal?: AbortSignal, wait?: boolean}} options
 * @returns {ReadableStream<Bytes>}
 */
export function streamOf(shards, { offset, size }, { signal, wait = true }) {
  const { content } = shards;
  const end = offset + size;
  if (![offset, size].every(Number.isInteger) || offset < 0 || size < 0 || end > content.size) {
    throw new RangeError(`There are no ${size} bytes at ${offset}; the content has ${content.size}.`);
  }
  const cancelled = new AbortController();
  /** @type {Promise<Bytes>[]} */
  const ahead = [];
  let asked = offset;
  let given = offset;
  const stop = () => cancelled.abort(signal?.reason);
  if (signal?.aborted) stop();
  signal?.addEventListener("abort", stop, { signal: cancelled.signal });
  return new ReadableStream({
    async pull(stream) {
      while (asked < end && asked - given < READ_AHEAD) {
        const index = content.shardAt(asked);
        const start = content.offsetOf(index);
        const from = asked - start;
        const part = shards.get(index, wait, cancelled.signal).then((bytes) => bytes.subarray(from, end - start));
        part.catch(() => {}); // Its failure is thrown when its turn comes.
        ahead.push(part);
        asked = start + content.sizeOf(index);
      }
      const bytes = await ahead.shift()?.catch((failure) => {
        stop();
        throw failure;
      });
      given += bytes?.length ?? 0;
      if (bytes) stream.enqueue(bytes);
      if (given < end) return;
      stream.close();
      stop();
    },
    cancel: stop,
  });
}
