// Keeps one swarm's records in one file of the origin private file system. Only a worker may write there in place.
// Records follow each other in the order in which they came, each behind its key and size, so that a part of a
// model takes only its own room. A removed record stays as a gap, which later ones fill.

/**
 * @typedef {object} SyncHandle
 * @property {(bytes: ArrayBufferView, options: {at: number}) => number} read
 * @property {(bytes: ArrayBufferView, options: {at: number}) => number} write
 * @property {(size: number) => void} truncate
 * @property {() => number} getSize
 * @property {() => void} close
 *
 * @typedef {{at: number, length: number}} Place of a record or a gap, with its head
 */

const HEAD = 8;
/** The key of a gap. It is no shard's, so no reader takes it for one. */
const GAP = -(2 ** 31);
const MAX_LENGTH = 2 ** 31 - 1;
const OPEN_TRIES = 30;

/** @type {SyncHandle} */
let file;
let end = 0;
/** @type {Map<number, Place>} A later record replaces an earlier one with its key. */
const records = new Map();
/** @type {Set<Place>} */
const gaps = new Set();

/** @param {FileSystemFileHandle} handle */
async function openExclusively(handle) {
  for (let tries = 1; ; tries++) {
    try {
      // @ts-expect-error The DOM's types lack what only workers have.
      return await handle.createSyncAccessHandle();
    } catch (failure) {
      // After a reload, the last page's worker may hold the file for a moment.
      if (tries === OPEN_TRIES) throw failure;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}

/**
 * @param {ArrayBufferView} bytes
 * @param {number} at
 */
function writeAt(bytes, at) {
  if (file.write(bytes, { at }) !== bytes.byteLength) throw new Error("the disk is full");
}

/** @param {Place} place becomes one gap with its neighbours, or is cut off the end */
function free({ at, length }) {
  for (const gap of gaps) {
    if ((gap.at + gap.length !== at && at + length !== gap.at) || length + gap.length > MAX_LENGTH) continue;
    gaps.delete(gap);
    at = Math.min(at, gap.at);
    length += gap.length;
  }
  if (at + length === end) {
    end = at;
    file.truncate(end);
  } else {
    writeAt(Int32Array.of(GAP, length - HEAD), at);
    gaps.add({ at, length });
  }
}

/**
 * @param {number} key
 * @param {Place} place
 */
function note(key, place) {
  const earlier = records.get(key);
  records.set(key, place);
  if (earlier) free(earlier);
}

const commands = {
  /** @param {{folder: string, name: string}} place */
  async open({ folder, name }) {
    const directory = await (await navigator.storage.getDirectory()).getDirectoryHandle(folder, { create: true });
    file = await openExclusively(await directory.getFileHandle(name, { create: true }));
    const length = file.getSize();
    const head = new Int32Array(2);
    while (file.read(head, { at: end }) === HEAD && head[1] > 0 && end + HEAD + head[1] <= length) {
      const place = { at: end, length: HEAD + head[1] };
      end += place.length;
      if (head[0] === GAP) gaps.add(place);
      else note(head[0], place);
    }
    file.truncate(end); // A reload may have cut the last record off.
    return {
      size: end,
      hasGaps: gaps.size > 0,
      records: [...records].map(([key, { length }]) => [key, length - HEAD]),
    };
  },

  /** @param {{key: number, record: Uint8Array}} entry the record has its head already */
  append({ key, record }) {
    try {
      writeAt(record, end);
    } catch (failure) {
      file.truncate(end);
      throw failure;
    }
    end += record.length;
    note(key, { at: end - record.length, length: record.length });
  },

  /**
   * @param {{key: number, record: Uint8Array}} entry
   * @returns {boolean} false if it fits no gap. What is left of a gap needs a head and a byte.
   */
  fill({ key, record }) {
    const fitting = [...gaps].filter(({ length }) => length === record.length || length > record.length + HEAD);
    const [gap] = fitting.sort((a, b) => a.length - b.length);
    if (!gap) return false;
    gaps.delete(gap);
    if (gap.length > record.length) free({ at: gap.at + record.length, length: gap.length - record.length });
    writeAt(record, gap.at);
    note(key, { at: gap.at, length: record.length });
    return true;
  },

  /**
   * @param {{key: number}} record
   * @returns {number} by how many bytes the file has shrunk
   */
  remove({ key }) {
    const before = end;
    const place = records.get(key);
    records.delete(key);
    if (place) free(place);
    return before - end;
  },

  /** @param {{key: number, offset: number, size: number}} range */
  read({ key, offset, size }) {
    const bytes = new Uint8Array(size);
    const place = records.get(key);
    if (!place || file.read(bytes, { at: place.at + HEAD + offset }) !== size) throw new Error("the file is cut off");
    return bytes;
  },

  close() {
    file.close();
  },
};

addEventListener("message", async ({ data }) => {
  try {
    const result = await commands[/** @type {keyof typeof commands} */ (data.command)](data);
    postMessage({ id: data.id, result }, { transfer: result instanceof Uint8Array ? [result.buffer] : [] });
  } catch (failure) {
    const isFull = failure instanceof Error && failure.name === "QuotaExceededError";
    postMessage({ id: data.id, error: isFull ? "the browser grants no more room" : String(failure) });
  }
});
