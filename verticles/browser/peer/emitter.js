/** @template {Record<keyof Events, unknown[]>} Events */
export class Emitter {
  /** @type {{[Name in keyof Events]?: Set<(...values: Events[Name]) => void>}} */
  #listeners = {};

  /**
   * @template {keyof Events} Name
   * @param {Name} name
   * @param {(...values: Events[Name]) => void} listener
   */
  on(name, listener) {
    this.#listeners[name] ??= new Set();
    this.#listeners[name].add(listener);
    return this;
  }

  /**
   * @template {keyof Events} Name
   * @param {Name} name
   * @param {(...values: Events[Name]) => void} listener
   */
  off(name, listener) {
    this.#listeners[name]?.delete(listener);
    return this;
  }

  /**
   * A listener that throws is reported to the page, and stops neither the others nor the swarm.
   * @template {keyof Events} Name
   * @param {Name} name
   * @param {Events[Name]} values
   */
  emit(name, ...values) {
    for (const listener of [...(this.#listeners[name] ?? [])]) {
      try {
        listener(...values);
      } catch (failure) {
        reportError(failure);
      }
    }
  }
}
