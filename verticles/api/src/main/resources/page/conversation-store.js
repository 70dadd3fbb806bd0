// The conversations' place in IndexedDB. Every promise is rejected where the browser forbids storage, or it is full.

/** @import { Conversation } from "./conversations.js" */

const STORE = "conversations";

/** @type {Promise<IDBDatabase> | undefined} */
let opened;

/** @returns {Promise<IDBDatabase>} */
function open() {
  return new Promise((resolve, reject) => {
    const opening = indexedDB.open("shoal", 1);
    opening.onupgradeneeded = () => opening.result.createObjectStore(STORE, { keyPath: "id" });
    opening.onerror = () => reject(opening.error);
    opening.onsuccess = () => {
      opening.result.onversionchange = () => opening.result.close();
      resolve(opening.result);
    };
  });
}

/**
 * Resolves once the whole transaction is on the disk.
 * @template T
 * @param {IDBTransactionMode} mode
 * @param {(store: IDBObjectStore) => IDBRequest<T>} work
 * @returns {Promise<T>}
 */
async function transact(mode, work) {
  /** @param {IDBDatabase} database */
  const begin = (database) => database.transaction(STORE, mode, { durability: "strict" });
  opened ??= open();
  // A phone closes the connections of a page that has been in the background.
  const transaction = await opened.then(begin).catch(() => {
    opened = open();
    return opened.then(begin);
  });
  const request = work(transaction.objectStore(STORE));
  return new Promise((resolve, reject) => {
    transaction.oncomplete = () => resolve(request.result);
    transaction.onabort = () => reject(transaction.error);
  });
}

/**
 * @param {string} [id] of the only one that is wanted
 * @returns {Promise<Conversation[]>}
 */
export const read = (id) => transact("readonly", (store) => store.getAll(id));

/** @param {Conversation} conversation is left out if the stored one is newer, which another tab may have written */
export const write = (conversation) =>
  transact("readwrite", (store) => {
    const stored = store.get(conversation.id);
    stored.onsuccess = () => stored.result?.changed > conversation.changed || store.put(conversation);
    return stored;
  });

/** @param {string} id */
export const erase = (id) => transact("readwrite", (store) => store.delete(id));
