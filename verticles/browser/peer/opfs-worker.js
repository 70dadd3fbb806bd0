// Keeps one swarm's records in one file of the origin private file system. Only a worker may write there in place.
// Records follow each other in the order in which they came, each behind its key and size, so that a part of a
// model takes only its own room.

/**
 * @typedef {object} SyncHandle
 * @property {(bytes: ArrayBufferView, options: {at: number}) => number} read
 * @property {(bytes: ArrayBufferView, options: {at: number}) => number} write
 * @property {(size: number) => void} truncate
 * @property {() => number} getSize
 * @property {() => void} close
 */

const HEAD = 8;
const OPEN_TRIES = 30;

/** @type {SyncHandle} */
let file;
let end = 0;
/** @type {Map<number, {at: number, size: number}>} A later record replaces an earlier one with its key. */
const records = new Map();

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

const commands = {
  /** @param {{folder: string, name: string}} place */
  async open({ folder, name }) {
    const directory = await (await navigator.storage.getDirectory()).getDirectoryHandle(folder, { create: true });
    file = await openExclusively(await directory.getFileHandle(name, { create: true }));
    const length = file.getSize();
    const head = new Int32Array(2);
    while (file.read(head, { at: end }) === HEAD && head[1] > 0 && end + HEAD + head[1] <= length) {
      records.set(head[0], { at: end + HEAD, size: head[1] });
      end += HEAD + head[1];
    }
    file.truncate(end); // A reload may have cut the last record off.
    return { size: end, records: [...records].map(([key, { size }]) => [key, size]) };
  },

  /** @param {{key: number, record: Uint8Array}} entry the record has its head already */
  write({ key, record }) {
    try {
      if (file.write(record, { at: end }) !== record.length) throw new Error("the disk is full");
    } catch (failure) {
      file.truncate(end);
      throw failure;
    }
    records.set(key, { at: end + HEAD, size: record.length - HEAD });
    end += record.length;
  },

  /** @param {{key: number, offset: number, size: number}} range */
  read({ key, offset, size }) {
    const bytes = new Uint8Array(size);
    const record = records.get(key);
    if (!record || file.read(bytes, { at: record.at + offset }) !== size) throw new Error("the file is cut off");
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
