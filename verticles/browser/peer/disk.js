// One swarm's file in the origin private file system (OPFS), under a quota for all swarms of the origin.

import { concat } from "./bytes.js";
import { mebibytes } from "./errors.js";

/** @import { Bytes } from "./bytes.js" */

const FOLDER = "shoal-peer";
/** A file has one writer, so each tab of a browser that is in the same swarm takes a file of its own. */
const MAX_TABS = 8;

const folder = async () => (await navigator.storage.getDirectory()).getDirectoryHandle(FOLDER, { create: true });

/**
 * @param {string} name
 * @returns {Promise<(() => void) | undefined>} what releases the file; undefined if a tab uses it
 */
function lock(name) {
  return new Promise((granted, failed) => {
    navigator.locks
      .request(`${FOLDER}/${name}`, { ifAvailable: true }, (held) =>
        held ? new Promise((release) => granted(() => release(undefined))) : granted(undefined),
      )
      .catch(failed);
  });
}

/** The files of all swarms, the one that was written longest ago first. */
async function listFiles() {
  const files = [];
  for await (const handle of (await folder()).values()) {
    if (handle instanceof FileSystemFileHandle) files.push(await handle.getFile());
  }
  return files.sort((a, b) => a.lastModified - b.lastModified);
}

/**
 * @param {string} name
 * @returns {Promise<boolean>} false if a tab uses the file
 */
async function removeUnused(name) {
  const release = await lock(name);
  if (!release) return false;
  await (await folder()).removeEntry(name).finally(release);
  return true;
}

/**
 * Deletes what is kept of the swarms that no tab is in.
 * @param {{only?: string, except?: string}} choice
 */
export async function clearStorage({ only, except } = {}) {
  for (const { name } of await listFiles()) {
    const [id] = name.split("-");
    if (id === (only ?? id) && id !== except) await removeUnused(name);
  }
}

/** A worker must come from the page's origin. Where this module does not, one of that origin imports it. */
function startWorker() {
  const url = new URL("./opfs-worker.js", import.meta.url);
  if (url.origin === location.origin) return new Worker(url, { type: "module" });
  const importer = new Blob([`import ${JSON.stringify(url)};`], { type: "text/javascript" });
  return new Worker(URL.createObjectURL(importer), { type: "module" });
}

export class Disk {
  /** @type {Map<number, number>} The size of each record that was there at the start. */
  found = new Map();
  #worker = startWorker();
  /** @type {Map<number, {resolve: (result: never) => void, reject: (failure: Error) => void}>} */
  #calls = new Map();
  #lastCall = 0;
  #name;
  #quota;
  #release;
  #size = 0;
  #hasGaps = false;
  /** The room that this file may take before the others are looked at again. */
  #granted = 0;
  /** @type {Promise<void> | undefined} */
  #clearing;

  /**
   * @param {string} id
   * @param {number} quota
   */
  static async open(id, quota) {
    for (let tab = 0; tab < MAX_TABS; tab++) {
      const release = await lock(`${id}-${tab}`);
      if (!release) continue;
      const disk = new Disk(`${id}-${tab}`, quota, release);
      try {
        /** @type {{size: number, hasGaps: boolean, records: [number, number][]}} */
        const { size, hasGaps, records } = await disk.#call("open", { folder: FOLDER, name: disk.#name });
        disk.#size = size;
        disk.#hasGaps = hasGaps;
        disk.found = new Map(records);
        return disk;
      } catch (failure) {
        disk.#end();
        throw failure;
      }
    }
    throw new Error(`${MAX_TABS} other tabs keep this swarm already`);
  }

  /**
   * @param {string} name
   * @param {number} quota
   * @param {() => void} release
   */
  constructor(name, quota, release) {
    this.#name = name;
    this.#quota = quota;
    this.#release = release;
    this.#worker.onmessage = ({ data: { id, result, error } }) => {
      if (error) this.#calls.get(id)?.reject(new Error(error));
      else this.#calls.get(id)?.resolve(/** @type {never} */ (result));
      this.#calls.delete(id);
    };
    this.#worker.onerror = () => this.#failCalls("its worker did not start");
  }

  /**
   * @param {number} key
   * @param {Bytes} bytes
   */
  async write(key, bytes) {
    const record = concat([new Uint8Array(Int32Array.of(key, bytes.length).buffer), bytes]);
    if (this.#hasGaps && (await this.#call("fill", { key, record }))) return;
    const size = record.length;
    while (this.#size + size > this.#granted) {
      this.#clearing ??= this.#makeRoom(size).finally(() => {
        this.#clearing = undefined;
      });
      await this.#clearing;
    }
    this.#size += size;
    await this.#call("append", { key, record }, [record.buffer]).catch((failure) => {
      this.#size -= size;
      throw failure;
    });
  }

  /** @param {number} key */
  async remove(key) {
    this.#hasGaps = true;
    /** @type {number} */
    const shrunk = await this.#call("remove", { key });
    this.#size -= shrunk;
  }

  /**
   * @param {number} key
   * @param {number} offset
   * @param {number} size
   * @returns {Promise<Bytes>}
   */
  read(key, offset, size) {
    return this.#call("read", { key, offset, size });
  }

  async close() {
    await this.#call("close", {}).finally(() => this.#end());
  }

  /**
   * Other tabs write too, so room is granted in steps of a sixteenth of what is free.
   * @param {number} bytes
   */
  async #makeRoom(bytes) {
    const others = (await listFiles()).filter(({ name }) => name !== this.#name);
    let free = others.reduce((left, { size }) => left - size, this.#quota - this.#size);
    for (const { name, size } of others) {
      if (free < bytes && (await removeUnused(name))) free += size;
    }
    if (free < bytes) throw new Error(`the quota of ${mebibytes(this.#quota)} is reached`);
    this.#granted = this.#size + Math.max(bytes, free / 16);
  }

  /**
   * @param {string} command
   * @param {object} fields
   * @param {Transferable[]} transfer
   * @returns {Promise<never>}
   */
  #call(command, fields, transfer = []) {
    const id = ++this.#lastCall;
    this.#worker.postMessage({ id, command, ...fields }, transfer);
    return new Promise((resolve, reject) => this.#calls.set(id, { resolve, reject }));
  }

  /** @param {string} reason */
  #failCalls(reason) {
    for (const { reject } of this.#calls.values()) reject(new Error(reason));
    this.#calls.clear();
  }

  #end() {
    this.#worker.terminate();
    this.#failCalls("the swarm was left");
    this.#release();
  }
}
